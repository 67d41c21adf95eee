/**
 * Requests to one bucket of S3, signed with Signature Version 4.
 *
 * The signature covers the SHA-256 of the body, so the server refuses a damaged upload. A bucket with Object Lock
 * demands Content-MD5 too. No redirection is followed, and nothing but the endpoint, or the bucket's name under it, is ever contacted.
 */
import { createHash, createHmac, subtle } from 'node:crypto';
import type { IncomingHttpHeaders } from 'node:http';
import { backOffMs, CacheError, collect, MIB, pause, type World } from '../../../base';
import { timeText } from '../../../parts/documents';
import { httpResponse } from '../../../net';

export interface Bucket {
  readonly endpoint: URL;
  readonly name: string;
  readonly region: string;
  /** Whether the name is part of the host name, and not of the path. */
  readonly isInHost: boolean;
  /** It is called for each request, because temporary keys are renewed. `sessionToken` may be empty. */
  keys(): Readonly<Record<'accessKey' | 'secretKey' | 'sessionToken', string>>;
  /** Certificate authorities in PEM; undefined for those of Node. */
  readonly ca: string | undefined;
}

export interface S3Request {
  readonly method: 'GET' | 'PUT' | 'POST' | 'DELETE';
  /** Without a key, the request is about the bucket. */
  readonly key?: string;
  readonly query?: Readonly<Record<string, string>>;
  /** Their names are in small letters. */
  readonly headers?: Readonly<Record<string, string>>;
  readonly body?: Buffer<ArrayBuffer>;
}

interface S3Answer {
  readonly status: number;
  readonly headers: IncomingHttpHeaders;
  readonly body: Buffer;
}

export const RANGE_NOT_SATISFIABLE = 416;
const TRIES = 4;
const SILENCE_MS_MAX = 30_000;
const ANSWER_BYTES_MAX = 16 * MIB;
/** The files of temporary keys are not replaced at the same moment, so the errors about keys may pass too. */
const PASSING = /^(?:RequestTimeout|BadDigest|SignatureDoesNotMatch|InvalidAccessKeyId)$|Token/;
const ENTITIES: Readonly<Record<string, string>> = { amp: '&', lt: '<', gt: '>', quot: '"', apos: "'" };

export class S3Client {
  constructor(
    private readonly world: Pick<World, 'clock' | 'timers'>,
    private readonly bucket: Bucket,
  ) {}

  /** Repeats the request after a failure of the network or the server. @throws CacheError FILE_FAILED (rejects) */
  async send(request: S3Request, signal: AbortSignal): Promise<S3Answer> {
    const { key = '', method } = request;
    for (let failures = 0; ; failures++) {
      const answer = await this.sendOnce(request, signal).catch((error: Error) => error);
      signal.throwIfAborted();
      const failure = answer instanceof Error ? { reason: answer.message, mayPass: true } : failureOf(method, answer);
      if (failure === null) return answer as S3Answer;
      if (!failure.mayPass || failures + 1 === TRIES)
        throw new CacheError('FILE_FAILED', `cannot ${method} s3://${this.bucket.name}/${key}: ${failure.reason}`);
      await pause(this.world.timers, backOffMs(250, 2000, failures), signal);
    }
  }

  private async sendOnce(request: S3Request, signal: AbortSignal): Promise<S3Answer> {
    const { body = Buffer.alloc(0), key, method, query = {} } = request;
    const { ca, isInHost, name, region } = this.bucket;
    const { accessKey, secretKey, sessionToken } = this.bucket.keys();
    const endpoint = new URL(this.bucket.endpoint);
    if (isInHost && !endpoint.hostname.startsWith(`${name}.`)) endpoint.hostname = `${name}.${endpoint.hostname}`;
    const path = `/${[...(isInHost ? [] : [name]), ...(key?.split('/') ?? [])].map(escaped).join('/')}`;
    const parameters = Object.keys(query).sort();
    const search = parameters.map((each) => `${each}=${escaped(query[each])}`).join('&');
    const bodyHash = Buffer.from(await subtle.digest('SHA-256', body)).toString('hex');
    const time = timeText(this.world.clock.wallMs()).replace(/[-:]|\.\d+/g, '');
    // The names must be in alphabetical order.
    const signed = {
      ...(method === 'PUT' && { 'content-md5': createHash('md5').update(body).digest('base64') }),
      host: endpoint.host,
      'x-amz-content-sha256': bodyHash,
      'x-amz-date': time,
      ...(sessionToken !== '' && { 'x-amz-security-token': sessionToken }),
    };
    const names = Object.keys(signed).join(';');
    const lines = Object.entries(signed).map((header) => header.join(':'));
    const canonical = [method, path, search, ...lines, '', names, bodyHash].join('\n');
    const scope = [time.slice(0, 8), region, 's3', 'aws4_request'];
    const text = ['AWS4-HMAC-SHA256', time, scope.join('/'), createHash('sha256').update(canonical).digest('hex')];
    const signature = [...scope, text.join('\n')]
      .reduce((secret, part) => createHmac('sha256', secret).update(part).digest(), Buffer.from(`AWS4${secretKey}`))
      .toString('hex');
    const authorization = `${text[0]} Credential=${accessKey}/${text[2]}, SignedHeaders=${names}, Signature=${signature}`;
    const response = await httpResponse(endpoint, {
      method,
      path: search === '' ? path : `${path}?${search}`,
      headers: { ...request.headers, ...signed, authorization },
      body,
      ca,
      signal,
      timeout: SILENCE_MS_MAX,
    });
    return { status: response.statusCode!, headers: response.headers, body: await collect(response, ANSWER_BYTES_MAX) };
  }
}

/** The texts of all elements with this name that have no children. S3 uses neither attributes nor CDATA in them. */
export function textsOf(xml: Buffer, element: string): string[] {
  return [...xml.toString().matchAll(new RegExp(`<${element}>([^<]*)</`, 'g'))].map(([, text]) =>
    text.replace(/&(#?)(\w+);/g, (all, isNumber: string, name: string) =>
      isNumber ? String.fromCharCode(Number(`0${name}`)) : (ENTITIES[name] ?? all),
    ),
  );
}

function failureOf(method: string, { body, status }: S3Answer): { reason: string; mayPass: boolean } | null {
  // The end of an upload in parts can fail after its status 200 was sent.
  const failsLate = method === 'POST' && status === 200 && body.includes('<Error>');
  if ((status < 300 && !failsLate) || status === RANGE_NOT_SATISFIABLE) return null;
  const [code = `status ${status}`] = textsOf(body, 'Code');
  const remedy = /^(?:SecondLevel|PathStyle)DomainForbidden$/.test(code) ? "; set 'backup-s3-addressing host'" : '';
  const reason = [code, ...textsOf(body, 'Message')].join(': ').slice(0, 300) + remedy;
  return { reason, mayPass: failsLate || status >= 500 || status === 429 || PASSING.test(code) };
}

function escaped(text: string): string {
  return encodeURIComponent(text).replace(/[!'()*]/g, (char) => `%${char.charCodeAt(0).toString(16).toUpperCase()}`);
}
