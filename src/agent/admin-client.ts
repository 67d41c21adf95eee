/**
 * AdminClient: posts JSON to cache-admin over connections that are kept open.
 */
import * as http from 'node:http';
import { POLL_MS } from './protocol';

const SILENCE_MS_MAX = POLL_MS + 8000;
const ANSWER_CHARACTERS_MAX = 16 * 2 ** 20;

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
  private constructor(
    readonly url: string,
    private readonly agent: http.Agent,
  ) {}

  /** @param authorities PEM; null for those of Node */
  static async open(url: string, authorities: string | null): Promise<AdminClient> {
    const { Agent } = url.startsWith('https:') ? await import('node:https') : http;
    const options = { keepAlive: true, maxFreeSockets: 2, ...(authorities === null ? {} : { ca: authorities }) };
    return new AdminClient(url.replace(/\/+$/, ''), new Agent(options));
  }

  /** Resolves with the body of the answer. */
  async post(path: string, key: string | null, body: object): Promise<string> {
    const headers = { 'content-type': 'application/json', ...(key === null ? {} : { authorization: `Bearer ${key}` }) };
    const response = await new Promise<http.IncomingMessage>((resolve, reject) => {
      const options = { method: 'POST', agent: this.agent, headers, timeout: SILENCE_MS_MAX };
      const request = http.request(this.url + path, options, resolve);
      request.on('timeout', () => request.destroy(new Error('no answer in time')));
      request.on('error', reject).end(JSON.stringify(body));
    });
    const text = await new Promise<string>((resolve, reject) => {
      let received = '';
      response.setEncoding('utf8').on('data', (part: string) => {
        received += part;
        if (received.length > ANSWER_CHARACTERS_MAX) response.destroy(new Error('the answer is too long'));
      });
      response.on('error', reject).on('end', () => resolve(received));
    });
    const { statusCode = 0 } = response;
    if (statusCode < 200 || statusCode > 299) throw new AdminRefusal(statusCode, text);
    return text;
  }

  close(): void {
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
