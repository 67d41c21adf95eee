/**
 * The HTTP port of cache-admin: turns requests into values, and answers and errors into responses.
 */
import { createPrivateKey, X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server, type ServerResponse } from 'node:http';
import { createServer as createTlsServer } from 'node:https';
import { createSecureContext } from 'node:tls';
import { CacheError, decodeText, readSettingsBytes, systemReason, type Timers, type World } from '../../../base';
import { certificateOf, isLoopback, reloadCertificate } from '../../../net';
import { Problem } from '../../../operations';
import { limitConnections, type Sample } from '../../../parts/prometheus';
import type { Platform } from '../platform';
import { RawAnswer } from './answers';
import type { Request } from './router';

export const API_PATH = '/api/v1';
const BODY_BYTES_MAX = 256 * 1024;
/** Checks and the audit log walk an input by recursion, so a much deeper one would overflow the stack. */
const BODY_DEPTH_MAX = 32;
const CONNECTIONS_MAX = 8192;
/** This is longer than the pause between two polls of an agent, so that its connection stays. */
const KEEP_ALIVE_MS = 30_000;

/** The certificate that each HTTPS server presents. Its file may have a newer one, which was not loaded. */
const certificates = new WeakMap<Server, string>();
const REQUEST_MS_MAX = 2 * KEEP_ALIVE_MS;
const TRANSFER_SILENCE_MS_MAX = 300_000;

export interface Service {
  /** Answers a request whose body or answer may have any size. Returns null for all others. */
  transfer?(message: IncomingMessage): Promise<unknown> | null;
  answer(request: Request): Promise<unknown>;
  /** A higher limit for the body, for a sender that is known already; otherwise null. */
  bodyBytesMaxOf?(token: string): number | null;
}

/** @throws CacheError BAD_SETTING, LISTEN_FAILED (rejects) */
export async function serveHttp({ settings, world }: Platform, service: Service): Promise<Server> {
  const { bind, 'tls-cert-file': certificate } = settings;
  if (certificate !== '') return listenHttp(world, settings, service, tlsServer({ settings, world }));
  if (isLoopback(bind) || bind === 'localhost') return listenHttp(world, settings, service);
  throw new CacheError(
    'BAD_SETTING',
    `bind ${bind} needs tls-cert-file and tls-key-file, because tokens, passwords and private keys would cross the network as plain text`,
  );
}

/** @throws CacheError LISTEN_FAILED (rejects) */
export async function listenHttp(
  world: World,
  settings: { bind: string; port: number },
  service: Service,
  server = createServer(),
): Promise<Server> {
  limitConnections(server, CONNECTIONS_MAX);
  server.keepAliveTimeout = KEEP_ALIVE_MS;
  server.headersTimeout = REQUEST_MS_MAX;
  // An upload may take hours, so `answerTo` limits each request by itself.
  server.requestTimeout = 0;
  server.on('request', (message: IncomingMessage, response: ServerResponse) => {
    answerTo(world.timers, service, message, response).then(
      (answer) => send(response, 200, answer),
      (error: Error) => {
        const problem = problemOf(error);
        if (problem.code === 'internal') world.log('warning', `A request has failed: ${error.stack}`);
        const { code, details, message: detail, status } = problem;
        send(response, status, { status, code, detail, ...details });
      },
    );
  });
  try {
    await once(server.listen(settings.port, settings.bind), 'listening');
  } catch (cause) {
    throw new CacheError('LISTEN_FAILED', `${settings.bind}:${settings.port}: ${systemReason(cause)}`, { cause });
  }
  return server.on('error', (error) => world.log('warning', `The HTTP port has failed: ${error.message}`));
}

export function certificateSamplesOf(server: Server | null): Sample[] {
  const pem = server === null ? undefined : certificates.get(server);
  if (pem === undefined) return [];
  const seconds = certificateOf(new X509Certificate(pem)).expiresAtMs / 1000;
  return [['slotcache_admin_certificate_expiry_timestamp_seconds', seconds, { certificate: 'admin' }]];
}

function tlsServer({ settings, world }: Pick<Platform, 'settings' | 'world'>): Server {
  const read = () => ({ options: readPair(settings) });
  const current = read();
  const server = createTlsServer(current.options);
  certificates.set(server, current.options.cert);
  const renew = ({ options }: typeof current): void => {
    server.setSecureContext(options);
    certificates.set(server, options.cert);
  };
  return server.once('listening', () =>
    server.once('close', reloadCertificate(world, settings, { current, read, renew })),
  );
}

function readPair(settings: Platform['settings']): { cert: string; key: string } {
  const files = [settings['tls-cert-file'], settings['tls-key-file']];
  try {
    const [cert, key] = files.map((path) => decodeText(readSettingsBytes(path)));
    createSecureContext({ cert, key });
    // OpenSSL accepts an empty file, and a key of another algorithm than the certificate's.
    if (!new X509Certificate(cert).checkPrivateKey(createPrivateKey(key))) throw new Error('they are not a pair');
    return { cert, key };
  } catch (cause) {
    const message = `cannot use tls-cert-file '${files[0]}' with tls-key-file '${files[1]}': ${systemReason(cause)}`;
    throw new CacheError('BAD_SETTING', message, { cause });
  }
}

async function answerTo(timers: Timers, service: Service, message: IncomingMessage, response: ServerResponse) {
  const transfer = service.transfer?.(message) ?? null;
  if (transfer !== null) {
    // Closing the connection under a running upload could destroy a refusal before the client reads it.
    response.setHeader('connection', 'keep-alive').setTimeout(TRANSFER_SILENCE_MS_MAX);
    return transfer;
  }
  message.once(
    'close',
    timers.after(REQUEST_MS_MAX, () => message.complete || message.socket.destroy()),
  );
  return service.answer(await readRequest(message, service));
}

async function readRequest(message: IncomingMessage, service: Service): Promise<Request> {
  const { headers, method = '', socket, url = '' } = message;
  const [path, query = ''] = url.split(/\?(.*)/s);
  const token = /^Bearer +(\S+)$/i.exec(headers.authorization ?? '')?.[1] ?? '';
  const from = socket.remoteAddress ?? '';
  const input =
    method === 'GET'
      ? Object.fromEntries(new URLSearchParams(query))
      : await readJson(message, service.bodyBytesMaxOf?.(token) ?? BODY_BYTES_MAX);
  if (isDeeperThan(BODY_DEPTH_MAX, input))
    throw new Problem('invalid', `the body is nested deeper than ${BODY_DEPTH_MAX} levels`);
  return { method, path, token, from, input };
}

function isDeeperThan(levels: number, value: unknown): boolean {
  if (typeof value !== 'object' || value === null) return false;
  return levels === 0 || Object.values(value).some((inner) => isDeeperThan(levels - 1, inner));
}

function readJson(message: IncomingMessage, bytesMax: number): Promise<unknown> {
  return new Promise((resolve, reject) => {
    const chunks: Buffer[] = [];
    let bytes = 0;
    message.on('data', (chunk: Buffer) => {
      if ((bytes += chunk.length) <= bytesMax) chunks.push(chunk);
      else reject(new Problem('invalid', `the body has more than ${bytesMax} bytes`));
    });
    message.on('error', () => reject(new Problem('invalid', 'the body is incomplete')));
    message.on('end', () => {
      try {
        resolve(bytes === 0 ? {} : JSON.parse(decodeText(Buffer.concat(chunks))));
      } catch {
        reject(new Problem('invalid', 'the body is not JSON'));
      }
    });
  });
}

/** A CacheError comes from a node or an agent that the operation has asked. */
function problemOf(error: Error): Problem {
  if (error instanceof Problem) return error;
  if (error instanceof CacheError)
    return new Problem(error.code === 'REPLY' ? 'refused' : 'unavailable', error.message);
  return new Problem('internal', 'the request has failed; the log of cache-admin has the cause');
}

function send(response: ServerResponse, status: number, answer: unknown): void {
  response.setHeader('cache-control', 'no-store');
  response.setHeader('x-content-type-options', 'nosniff');
  if (answer instanceof RawAnswer) return answer.send(response);
  const isText = typeof answer === 'string';
  const type = isText ? 'text/plain; charset=utf-8' : status === 200 ? 'application/json' : 'application/problem+json';
  response.writeHead(status, {
    'content-type': type,
    ...(status === 401 && { 'www-authenticate': 'Bearer' }),
    // The rest of a refused body is not awaited.
    ...(!response.req.complete && !response.hasHeader('connection') && { connection: 'close' }),
  });
  response.end(isText ? answer : JSON.stringify(answer ?? null));
}
