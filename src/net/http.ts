/**
 * HTTP requests. node:http and node:https are loaded by the first request, because most programs never make one.
 */
import type { Agent, IncomingHttpHeaders, IncomingMessage, RequestOptions } from 'node:http';
import type { Readable } from 'node:stream';
import { urlToHttpOptions } from 'node:url';
import type { Timers } from '../base';

/** A URL with http: or https:, or a place that speaks plain HTTP. */
export type HttpTarget = URL | { readonly host: string; readonly port: number; readonly path: string };

/** `timeout` limits the silence of the connection, in ms. Without an `agent`, the connection serves one request. */
export interface HttpOptions extends Pick<RequestOptions, 'method' | 'path' | 'agent' | 'signal' | 'timeout'> {
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: string | Uint8Array | Readable | undefined;
  /** Certificate authorities in PEM, instead of those of Node. */
  readonly ca?: string | undefined;
  /** A longer body fails the request. With 0 the body is not read, and the request ends when its status is known. */
  readonly bytesMax?: number;
}

export interface HttpAnswer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: string;
}

/** Resolves with any status, and follows no redirection. Rejects with Node's errors, such as ECONNREFUSED or ABORT_ERR. */
export async function httpRequest(target: HttpTarget, options: HttpOptions = {}): Promise<HttpAnswer> {
  const { bytesMax = Infinity, ...rest } = options;
  const response = await httpResponse(target, rest);
  if (bytesMax === 0) response.destroy();
  const { statusCode = 0, headers } = response;
  return { status: statusCode, headers, body: bytesMax === 0 ? '' : await bodyOf(response, bytesMax) };
}

/** Like `httpRequest`, but the caller reads the body of the answer, or destroys it. */
export async function httpResponse(
  target: HttpTarget,
  options: Omit<HttpOptions, 'bytesMax'>,
): Promise<IncomingMessage> {
  const { body, ...rest } = options;
  const place = target instanceof URL ? urlToHttpOptions(target) : target;
  const http = await moduleFor(target);
  return new Promise((resolve, reject) => {
    const request = http.request({ ...place, agent: false, ...rest }, resolve);
    request.on('timeout', () => request.destroy(new Error('no answer in time')));
    request.on('error', reject);
    if (typeof body === 'object' && 'pipe' in body) body.on('error', (error) => request.destroy(error)).pipe(request);
    else request.end(body);
  });
}

/** Makes a GET request. Resolves with null unless a whole answer with status 200 arrives within the limits. */
export async function fetchText(
  timers: Timers,
  target: HttpTarget,
  limitMs: number,
  bytesMax = Infinity,
): Promise<string | null> {
  const ending = new AbortController();
  const cancel = timers.after(limitMs, () => ending.abort());
  const answer = await httpRequest(target, { signal: ending.signal, bytesMax }).catch(() => null);
  cancel();
  return answer?.status === 200 ? answer.body : null;
}

/** Returns an agent that keeps connections to `url` open between requests, until it is destroyed. */
export async function keepAliveAgent(url: URL): Promise<Agent> {
  const options = { keepAlive: true, maxFreeSockets: 2 };
  return new (await moduleFor(url)).Agent(options);
}

function moduleFor(target: HttpTarget): Promise<Pick<typeof import('node:http'), 'request' | 'Agent'>> {
  return target instanceof URL && target.protocol === 'https:' ? import('node:https') : import('node:http');
}

async function bodyOf(response: AsyncIterable<Buffer>, bytesMax: number): Promise<string> {
  const chunks: Buffer[] = [];
  let bytes = 0;
  for await (const chunk of response) {
    bytes += chunk.length;
    if (bytes > bytesMax) throw new Error('the answer is too long');
    chunks.push(chunk);
  }
  // A TextDecoder would drop the byte order mark of CSV.
  return Buffer.concat(chunks).toString();
}
