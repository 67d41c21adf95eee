/**
 * openRedis: the URL and the options with which an application's own clients reach its Redis, wherever that is.
 *
 * Locally it is one server for the project, with an append-only file and without eviction. Each connection of a client leads
 * through a Passage (redis/passage.ts): that of ioredis directly, and the others through a relay.
 */
import { randomUUID } from 'node:crypto';
import { ASYNC_DISPOSE, checkOptions } from '../base';
import type { Listener } from '../net';
import { checkedPlaceOf, warningsOf, type SharedCacheOptions } from './options';
import { connectorTo } from './redis/connector';
import { destinationOf } from './redis/destination';
import { LocalDestination } from './redis/local-destination';
import { newPassword, startRelay, urlOfRelay } from './redis/relay';
import { environmentOfRelay, startRelayThread } from './redis/relay-thread';
import { keepingAlive } from './remote';

export interface OpenRedisOptions {
  /** The name of your application. All programs of one user that give the same project share a local server. At a `url`, the database belongs to the first project that opens it. */
  readonly project?: string | undefined;
  /** A cluster or a Redis in place of the local server. The default comes from the environment, as for `openCache`. With `false`, that is ignored. */
  readonly url?: string | false | undefined;
  /** Options such as `ca` for the TLS of the clients. */
  readonly tls?: SharedCacheOptions['tls'];
  /** With `true`, an empty local server that follows fake timers, and ends with this process. With `false`, a test does not get a server of its own. */
  readonly private?: boolean | undefined;
  /** How long a local server that this process starts outlives its last user. The default is two minutes. */
  readonly lingerMs?: number | undefined;
}

/** The ways to the server. With each, a command runs once, or its caller gets an error. Add your own options to a copy, as in `{ ...redis.ioredis, lazyConnect: true }`. */
export interface OpenedRedis extends AsyncDisposable {
  /** A plain `redis://` URL of 127.0.0.1 with a password, for any client and for child processes. It follows failovers, and serves until `close` or the end of this process. */
  readonly url: string;
  /** For `new Redis(…)` of ioredis or iovalkey. They take less CPU than the URL. */
  readonly ioredis: { path?: string; host?: string; port?: number; socketTimeout?: number };
  /** For `connection` of BullMQ. */
  readonly bullmq: OpenedRedis['ioredis'];
  /** For `createClient(…)` of node-redis. */
  readonly nodeRedis: { socket: { path: string; tls: false } | { host: string; port: number } };
  /** Ends the URL, and lets a local server end once your clients are closed too. A program need not call it before it ends. */
  close(): Promise<void>;
}

/** On these systems, a socket with such a name needs no file. */
const SOCKET_PREFIXES: Partial<Record<string, string>> = { linux: '\0', win32: '\\\\.\\pipe\\' };

/**
 * Gives a URL, and the options for ioredis, node-redis and BullMQ. Without a `url` or its variables, it starts a local server that keeps its data on disk.
 * @throws CacheError BAD_SETTING, CONNECT_FAILED, FILE_FAILED; REPLY if the login is refused (rejects)
 * @example
 * const redis = await openRedis({ project: 'shop' });
 * console.log(redis.ioredis); // for new Redis(…)
 */
export async function openRedis(options: OpenRedisOptions): Promise<OpenedRedis> {
  checkOptions('openRedis()', options, ['project', 'url', 'tls', 'private', 'lingerMs']);
  const place = { ...(await checkedPlaceOf(options, "openRedis({ project: 'shop' })")), tls: options.tls };
  const destination = destinationOf(place);
  await keepingAlive(destination.open());
  const report = warningsOf('Redis cannot be reached');
  const password = newPassword();
  const { database } = destination;
  const isLocal = destination instanceof LocalDestination;
  const path = isLocal
    ? destination.local.path
    : `${SOCKET_PREFIXES[process.platform] ?? '/tmp/'}slotcache-${randomUUID()}`;
  // The address only describes the server, because the connector finds it.
  const ioredis = {
    ...(isLocal ? { path } : destination.remote.server.address),
    db: database,
    Connector: connectorTo(destination),
  };
  const env = environmentOfRelay();
  let relay: Promise<Listener | void> | undefined;
  let thread: ReturnType<typeof startRelayThread> | undefined;
  const close = async (): Promise<void> => {
    destination.close();
    void relay?.then((listener) => listener?.close());
    await thread?.close();
  };
  return {
    get url() {
      const claimed = !isLocal && destination.isClaimed ? destination.database : undefined;
      thread ??= startRelayThread({ ...place, claimed }, env, password, report);
      return urlOfRelay(thread.port, password, database);
    },
    ioredis,
    bullmq: { ...ioredis },
    // node-redis repeats no command, so it needs the relay only to follow a master and to notice its silence.
    get nodeRedis() {
      const socket = { path, tls: false as const };
      if (isLocal) return { socket };
      relay ??= startRelay(destination, { address: { path }, password, report, isQuiet: true }).catch(report);
      return { socket, password, database };
    },
    close,
    [ASYNC_DISPOSE]: close,
  } as OpenedRedis;
}
