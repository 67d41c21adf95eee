/**
 * openRedis: the options with which an application's own clients reach its Redis, wherever that is.
 *
 * Locally it is one server for the project, with an append-only file and without eviction. The clients only reconnect, so each process
 * keeps one idle connection of its own, and starts the server again when that closes.
 */
import { connect, type Socket } from 'node:net';
import type { ConnectionOptions } from 'node:tls';
import { ASYNC_DISPOSE, CacheError, checkOptions, ignore, realTimers } from '../base';
import { namingOf } from '../net';
import { LocalServer } from './local-server';
import { placeOf, warningsOf, type SharedCacheOptions } from './options';
import { startRelay } from './relay';
import { isOutage, keepingAlive, Remote } from './remote';

export interface OpenRedisOptions {
  /** The name of your application. All programs of one user that give the same project share a local server. At a `url`, it does not change the keys. */
  readonly project?: string | undefined;
  /** A cluster or a Redis in place of the local server. The default comes from the environment, as for `openCache`. With `false`, that is ignored. */
  readonly url?: string | false | undefined;
  /** Options such as `ca` for the TLS of the clients. */
  readonly tls?: SharedCacheOptions['tls'];
  /** An empty local server that ends with this process. It is the default under a test runner, unless there is a `url`. It does not follow fake timers. */
  readonly private?: boolean | undefined;
  /** How long a local server that this process starts outlives its last user. The default is two minutes. */
  readonly lingerMs?: number | undefined;
}

/** The options for each client. Add your own to a copy, as in `{ ...redis.ioredis, lazyConnect: true }`. */
export interface OpenedRedis extends AsyncDisposable {
  /** For `new Redis(…)` of ioredis or iovalkey. At a server of the network, a blocking command must wait for less than 4 s. */
  readonly ioredis: { path?: string; host?: string; port?: number; socketTimeout?: number };
  /** For `connection` of BullMQ. They are those for ioredis, but allow a wait of 15 s. */
  readonly bullmq: OpenedRedis['ioredis'];
  /** For `createClient(…)` of node-redis, also with Sentinels. */
  readonly nodeRedis: { socket: { path: string; tls: false } | { host: string; port: number } };
  /** Lets a local server end, once your clients are closed too. A program need not call it before it ends. */
  close(): Promise<void>;
}

/** Without these limits, a client waits for many minutes for a machine that has lost its power or its network. */
const CONNECT_MS = 1000;
const REPLY_MS = 4000;
/** The blocking commands of BullMQ wait for up to 10 s. */
const BULLMQ_REPLY_MS = 15_000;
const RESTART_MS = 1000;

/**
 * Gives the options for ioredis, node-redis and BullMQ. Without a `url` or its variables, it starts a local server that keeps its data on disk.
 * @throws CacheError BAD_SETTING, CONNECT_FAILED, FILE_FAILED; REPLY if the login is refused (rejects)
 * @example
 * const redis = await openRedis({ project: 'shop' });
 * console.log(redis.ioredis); // for new Redis(…)
 */
export async function openRedis(options: OpenRedisOptions): Promise<OpenedRedis> {
  checkOptions('openRedis()', options, ['project', 'url', 'tls', 'private', 'lingerMs']);
  const place = placeOf(options, "openRedis({ project: 'shop' })");
  const report = warningsOf('Redis cannot be reached');
  const { url } = place;
  return keepingAlive(
    url === undefined
      ? openLocal(new LocalServer({ ...place, name: null }), report)
      : openRemote(url, options.tls, report),
  );
}

async function openLocal(local: LocalServer, report: (error: Error) => void): Promise<OpenedRedis> {
  const { path } = local;
  let socket: Socket | undefined;
  let isClosed = false;
  const attempt = async (): Promise<void> => {
    if (isClosed) return;
    socket = connect(path).unref();
    await untilLoaded(socket);
    socket.once('close', () => void restart());
  };
  const restart = (): Promise<void> =>
    local.reach(attempt).catch((error: Error) => {
      report(error);
      realTimers.after(RESTART_MS, () => void restart());
    });
  const close = async (): Promise<void> => {
    isClosed = true;
    socket!.destroy();
  };
  await local.reach(attempt);
  return { ioredis: { path }, bullmq: { path }, nodeRedis: { socket: { path, tls: false } }, ...closing(close) };
}

/** The server accepts connections while it loads its files, but node-redis does not wait for the end of that. */
function untilLoaded(socket: Socket): Promise<void> {
  return new Promise((resolve, reject) => {
    const ping = () => socket.write('PING\r\n');
    socket
      .on('connect', ping)
      .on('data', (reply) => (String(reply).startsWith('-LOADING') ? realTimers.after(50, ping) : resolve()))
      .on('error', ignore)
      .on('close', () =>
        reject(
          new CacheError('CONNECT_FAILED', `the local server does not answer: ${socket.errored?.message ?? 'closed'}`),
        ),
      );
  });
}

async function openRemote(
  url: string,
  given: OpenRedisOptions['tls'],
  report: (error: Error) => void,
): Promise<OpenedRedis> {
  const remote = new Remote(url, { timeoutMs: CONNECT_MS, tls: given });
  const { masterName: name, sentinels } = remote;
  const { address, database, password, user, usesTls } = remote.server;
  // An application must be able to start during an outage, but a wrong login would only show in the clients' endless attempts.
  await remote
    .reach(() => remote.ping(remote.server))
    .catch((error: CacheError) => (isOutage(error) ? report(error) : Promise.reject(error)));
  const tls = given ?? (usesTls ? {} : undefined);
  const login = { ...(user && { username: user }), ...(password && { password }) };
  const own = { ...address, ...(tls && { tls: { ...tls, ...namingOf([tls.servername ?? address.host]) } }) };
  const viaSentinels = {
    sentinels,
    name,
    ...(user && { sentinelUsername: user }),
    ...(password && { sentinelPassword: password }),
    ...(tls && { tls, sentinelTLS: tls, enableTLSForSentinelMode: true }),
    connectTimeout: CONNECT_MS,
    sentinelCommandTimeout: CONNECT_MS,
  };
  const ioredis = { ...(name === null ? own : viaSentinels), ...login, db: database, socketTimeout: REPLY_MS };
  const checkServerIdentity: ConnectionOptions['checkServerIdentity'] = (host, certificate) =>
    namingOf([tls?.servername ?? remote.server.address.host]).checkServerIdentity!(host, certificate);
  let relay: ReturnType<typeof startRelay> | undefined;
  return {
    ioredis,
    bullmq: { ...ioredis, socketTimeout: BULLMQ_REPLY_MS },
    get nodeRedis() {
      const place =
        name === null
          ? { ...address, ...own.tls }
          : { path: (relay ??= startRelay(remote, report)).path, ...tls, checkServerIdentity };
      const socket = { ...place, tls: tls !== undefined } as OpenedRedis['nodeRedis']['socket'];
      // The replies to these pings spare the relay its own checks.
      return { socket, ...login, database, pingInterval: CONNECT_MS };
    },
    ...closing(async () => relay?.close()),
  };
}

function closing(close: () => Promise<void>) {
  return { close, [ASYNC_DISPOSE]: close } as Pick<OpenedRedis, 'close' | typeof Symbol.asyncDispose>;
}
