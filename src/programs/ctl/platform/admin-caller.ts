/**
 * Sends requests to cache-admin. A request that was certainly not sent, or that may be repeated, is tried again until the
 * timeout, so that a restart of the admin does not end a command.
 */
import type { Readable } from 'node:stream';
import { text } from 'node:stream/consumers';
import * as v from 'valibot';
import { clientOf, type AdminClient, type ApiRequest } from '../../../platform/api';
import { readJson, realTimers, sleep } from '../../../base';
import { httpRequest, httpResponse, type HttpAnswer } from '../../../net';
import { EXIT, Failure } from '../failure';

const PROBLEM = v.object({ code: v.string(), detail: v.string(), hints: v.optional(v.array(v.string()), []) });

export interface AdminOptions {
  readonly url: URL;
  readonly token: string;
  /** Certificate authorities in PEM; undefined for those of the system. */
  readonly ca: string | undefined;
  readonly timeoutMs: number;
}

const NO_PLATFORM =
  "This verb is for the platform. For a single cluster, see 'slotcache --help' and 'slotcache console'.";
const PAUSE_MS = 200;
/** The admin may wait for a config server this long. */
const ANSWER_MS_MIN = 70_000;
const TRANSFER_SILENCE_MS_MAX = 300_000;
/** Making a plan changes nothing, and a plan runs once. */
const REPEATABLE = /^(GET |POST \/plans\/|POST \/tasks$)/;

export function adminClient(options: AdminOptions): AdminClient {
  return clientOf((request) => sendToAdmin(options, request));
}

export function sendToAdmin<Answer>(options: AdminOptions, request: ApiRequest<Answer>): Promise<Answer> {
  return callAdmin(options, `${request.method} ${request.path}`, request.body);
}

/** Sends a request that the compiler has not checked. An answer that is not JSON is a string. Rejects with a Failure. */
export async function callAdmin<Answer>(options: AdminOptions, route: string, body?: object): Promise<Answer> {
  const { origin } = options.url;
  const untilMs = performance.now() + options.timeoutMs;
  for (;;) {
    const reply = await send(options, route, body).catch((error: NodeJS.ErrnoException) => error);
    if (!(reply instanceof Error)) return answerOf(origin, reply) as Answer;
    const wasSent = /^(ECONNRESET|EPIPE|ABORT_ERR)$/.test(reply.code ?? '');
    if (wasSent && !REPEATABLE.test(route)) throw new Failure(EXIT.refused, `the outcome is unknown: ${reply.message}`);
    // Only a login works without a token, so waiting for an admin that is starting would be in vain.
    if (reply.code === 'ECONNREFUSED' && options.token === '' && route !== 'POST /login')
      throw new Failure(EXIT.unreachable, `cache-admin at ${origin} does not answer: ${reply.message}\n${NO_PLATFORM}`);
    if (performance.now() >= untilMs || !(wasSent || reply.code === 'ECONNREFUSED'))
      throw new Failure(EXIT.unreachable, `cache-admin at ${origin} does not answer: ${reply.message}`);
    await sleep(realTimers, PAUSE_MS);
  }
}

/** A ticket works once, so nothing is tried again. */
export async function transfer({ ca, url }: AdminOptions, path: string, upload?: Readable): Promise<Readable> {
  const method = upload === undefined ? 'GET' : 'PUT';
  const request = { method, path: fullPath(url, path), ca, body: upload, timeout: TRANSFER_SILENCE_MS_MAX };
  const response = await httpResponse(url, request).catch((error: Error) => {
    throw new Failure(EXIT.unreachable, `the transfer with cache-admin at ${url.origin} has failed: ${error.message}`);
  });
  const { headers, socket, statusCode: status = 0 } = response;
  if (status === 200) return response;
  const body = await text(response);
  socket.destroy();
  return answerOf(url.origin, { status, headers, body }) as never;
}

function fullPath(url: URL, path: string): string {
  return `${url.pathname.replace(/\/$/, '')}/api/v1${path}`;
}

function send(options: AdminOptions, route: string, body?: object): Promise<HttpAnswer> {
  const { ca, timeoutMs, token, url } = options;
  const [method, path] = route.split(' ');
  const text = body === undefined ? '' : JSON.stringify(body);
  // Node gives the body of a DELETE no length by itself.
  const headers = {
    'content-type': 'application/json',
    'content-length': String(Buffer.byteLength(text)),
    ...(token !== '' && { authorization: `Bearer ${token}` }),
  };
  const signal = AbortSignal.timeout(Math.max(ANSWER_MS_MIN, timeoutMs));
  return httpRequest(url, {
    method,
    path: fullPath(url, path),
    headers,
    ca,
    signal,
    body: text,
  });
}

function answerOf(origin: string, { body, headers, status }: HttpAnswer): unknown {
  const type = headers['content-type'] ?? '';
  // HTML that is not a download is the page of some other web server.
  if (status === 200 && (type.startsWith('text/plain') || 'content-disposition' in headers)) return body;
  if (!/^application\/(problem\+)?json/.test(type))
    throw new Failure(EXIT.unreachable, `${origin} is not a cache-admin: it answers ${status} with '${type}'`);
  if (status === 200) return JSON.parse(body);
  const { code, detail, hints } = readJson(PROBLEM, body, `the answer of ${origin}`);
  const lines = [detail, ...hints.map((hint) => `  try: ${hint}`)];
  throw new Failure(code === 'invalid' ? EXIT.usage : EXIT.refused, lines.join('\n'));
}
