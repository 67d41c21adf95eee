/**
 * AdminClient: posts JSON to cache-admin over connections that are kept open.
 */
import { setMaxListeners } from 'node:events';
import type { Agent } from 'node:http';
import * as v from 'valibot';
import { MIB, systemFile, jsonOrNull } from '../../base';
import { httpRequest, keepAliveAgent, readCertificates } from '../../net';
import { POLL_MS } from './protocol';

const LIMITS = { timeout: POLL_MS + 8000, bytesMax: 16 * MIB };

/** The admin has answered with a status other than 2xx. */
export class AdminRefusal extends Error {
  constructor(
    readonly status: number,
    body: string,
  ) {
    super(detailOf(body) ?? `HTTP status ${status}`);
  }
}

export class AdminClient {
  /** Ends the requests that have no connection yet when the client is closed. */
  private readonly closing = new AbortController();
  /** The last usable content of the file of authorities. */
  private known: { readonly text: string; readonly pem: string } | null = null;

  private constructor(
    readonly url: string,
    private readonly agent: Agent,
    private readonly authoritiesFile: string | null,
  ) {
    setMaxListeners(0, this.closing.signal);
  }

  /** @param authoritiesFile the trusted certificates in PEM, or null for those of Node */
  static async open(url: string, authoritiesFile: string | null): Promise<AdminClient> {
    return new AdminClient(url.replace(/\/+$/, ''), await keepAliveAgent(new URL(url)), authoritiesFile);
  }

  /** Resolves with the body of the answer. */
  async post(path: string, key: string | null, body: object): Promise<string> {
    const headers = { 'content-type': 'application/json', ...(key === null ? {} : { authorization: `Bearer ${key}` }) };
    const options = { method: 'POST', agent: this.agent, headers, body: JSON.stringify(body), ...LIMITS };
    const { status, body: text } = await httpRequest(new URL(this.url + path), {
      ...options,
      ca: this.authorities(),
      signal: this.closing.signal,
    });
    if (status < 200 || status > 299) throw new AdminRefusal(status, text);
    return text;
  }

  close(): void {
    this.closing.abort();
    this.agent.destroy();
  }

  /** Each request reads the file, so that a new authority needs no restart. A half-written file changes nothing. */
  private authorities(): string | undefined {
    if (this.authoritiesFile === null) return undefined;
    try {
      // Checking the certificates takes far longer than reading them.
      const text = systemFile(this.authoritiesFile);
      if (text !== this.known?.text)
        this.known = { text, pem: readCertificates('tls-ca-cert-file', this.authoritiesFile) };
    } catch (error) {
      if (this.known === null) throw error;
    }
    return this.known.pem;
  }
}

function detailOf(body: string): string | null {
  return jsonOrNull(v.object({ detail: v.string() }), body)?.detail.replace(/\s+/g, ' ') ?? null;
}
