/**
 * Requests to cache-admin. All URLs are relative, so the console works under any path of a reverse proxy.
 *
 * The token is sent in a header and not as a cookie. So no other site can send a request in the user's name, and no other
 * port of the same host receives the token.
 */
import { signal } from '@preact/signals';
import type { ApiRequest } from '../../src/platform/api';
import { SERVER_NAME } from './mode';
import { stored } from './preferences';
import { adjustClock } from './time';

const READ_MS_MAX = 15_000;
/** A little more than the admin waits for a long change. */
const CHANGE_MS_MAX = 75_000;

export const token = stored<string>('token', '');
/** Why the last login has ended; '' if the user ended it. */
export const logoutReason = signal('');

export class Refusal extends Error {
  /** @param code that of the API, or `unreachable` if no answer of cache-admin came */
  constructor(
    readonly code: string,
    message: string,
    readonly hints: readonly string[] = [],
  ) {
    super(message);
  }
}

/** Rejects with a Refusal. */
export async function request<Answer>(wanted: ApiRequest<Answer>): Promise<Answer> {
  return valueOf(await requestText(wanted));
}

export interface AnswerText {
  readonly text: string;
  readonly isJson: boolean;
}

export function valueOf<Answer>({ isJson, text }: AnswerText): Answer {
  return (isJson ? JSON.parse(text) : text) as Answer;
}

export async function requestText(wanted: ApiRequest): Promise<AnswerText> {
  const response = await send(wanted);
  const text = await response.text().catch(() => unreachable(wanted));
  const type = response.headers.get('content-type') ?? '';
  // Such as the login page of a reverse proxy.
  if (type.startsWith('text/html'))
    throw new Refusal('unreachable', 'a web page came instead of an answer of cache-admin');
  return { text, isJson: type.startsWith('application/json') };
}

export async function send(wanted: ApiRequest, signal?: AbortSignal): Promise<Response> {
  const { body, method, path } = wanted;
  const sent = token.peek();
  const type = body instanceof File ? 'application/octet-stream' : 'application/json';
  // The preview of an undo takes the longer, the more data there are.
  const isEndless = method === 'POST' && path === '/changes';
  const response = await fetch(`api/v1${path}`, {
    method,
    headers: { ...(sent && { authorization: `Bearer ${sent}` }), ...(body && { 'content-type': type }) },
    body: body === undefined ? null : body instanceof File ? body : JSON.stringify(body),
    signal: signal ?? (isEndless ? null : AbortSignal.timeout(method === 'GET' ? READ_MS_MAX : CHANGE_MS_MAX)),
  }).catch(() => unreachable(wanted));
  if (response.ok) {
    adjustClock(response.headers.get('date'));
    return response;
  }
  if (response.headers.get('content-type') !== 'application/problem+json')
    unreachable(wanted, `a proxy in front of cache-admin answers with status ${response.status}`);
  const problem = (await response.json().catch(() => unreachable(wanted))) as Refusal & { detail: string };
  if (response.status === 401 && sent !== '' && sent === token.peek()) {
    logoutReason.value = 'The token has expired, was revoked, or is unknown.';
    token.value = '';
  }
  throw new Refusal(problem.code, problem.detail, problem.hints);
}

function unreachable({ method }: ApiRequest, reason = `${SERVER_NAME} does not answer`): never {
  const hints = method === 'GET' ? [] : ['The request may have taken effect. Check before you repeat it.'];
  throw new Refusal('unreachable', reason, hints);
}

/** Uploads a file to the path of a ticket, or downloads from it. The browser streams both, without a limit of time. */
export async function transfer({ path }: { path: string }, file: File | undefined): Promise<void> {
  if (file !== undefined) await send({ method: 'PUT', path, body: file }, new AbortController().signal);
  else Object.assign(document.createElement('a'), { href: `api/v1${path}`, download: '' }).click();
}

export function saveFile(name: string, contents: BlobPart): void {
  const link = document.createElement('a');
  // With its real type, an HTML file could be opened as a page of this origin.
  link.href = URL.createObjectURL(new Blob([contents], { type: 'application/octet-stream' }));
  link.download = name;
  link.click();
  setTimeout(() => URL.revokeObjectURL(link.href), 60_000);
}
