/**
 * AdminClient: posts JSON to cache-admin over connections that are kept open.
 */
import { setMaxListeners } from 'node:events';
import type { Agent } from 'node:http';
import { MIB } from '../base';
import { httpRequest, keepAliveAgent } from '../net';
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

  private constructor(
    readonly url: string,
    private readonly agent: Agent,
  ) {
    setMaxListeners(0, this.closing.signal);
  }

  /** @param authorities the trusted certificates in PEM, or null for those of Node */
  static async open(url: string, authorities: string | null): Promise<AdminClient> {
    return new AdminClient(url.replace(/\/+$/, ''), await keepAliveAgent(new URL(url), authorities ?? undefined));
  }

  /** Resolves with the body of the answer. */
  async post(path: string, key: string | null, body: object): Promise<string> {
    const headers = { 'content-type': 'application/json', ...(key === null ? {} : { authorization: `Bearer ${key}` }) };
    const options = { method: 'POST', agent: this.agent, headers, body: JSON.stringify(body), ...LIMITS };
    const { status, body: text } = await httpRequest(new URL(this.url + path), {
      ...options,
      signal: this.closing.signal,
    });
    if (status < 200 || status > 299) throw new AdminRefusal(status, text);
    return text;
  }

  close(): void {
    this.closing.abort();
    this.agent.destroy();
  }
}

function detailOf(body: string): string | null {
  try {
    const { detail } = JSON.parse(body) as { detail?: unknown };
    return typeof detail === 'string' ? detail.replace(/\s+/g, ' ') : null;
  } catch {
    return null;
  }
}
