/**
 * Link: the one connection of an open cache. It reconnects by itself, and keeps the process alive only while a reply is awaited.
 * Invalidations come over the same connection as the replies.
 */
import type { Socket } from 'node:net';
import {
  CacheError,
  fakedWallMs,
  ignore,
  realClock,
  realTimers,
  testBeds,
  TestClock,
  within,
  type TestBedLink,
} from '../base';
import { addressText, type Client } from '../net';
import { connectTo } from '../parts/external/connect';
import type { CommandArgument, PushReply, Reply } from '../resp';
import { LocalServer } from './local-server';
import type { Checked } from './options';
import { awaitedClockOf, PrivateServer } from './private-server';
import { isOutage, keepingAlive, quietNetwork, Remote } from './remote';
import { toldTimeIn } from './test-time';

export interface LinkEvents {
  /** Null stands for all keys. */
  invalidated(keys: readonly Buffer[] | null): void;
  lost(): void;
  failed(error: Error): void;
}

/** The time of expiries and of `loadTimeoutMs`. */
export type CacheClock = TestBedLink['clock'];

const REAL_CLOCK: CacheClock = { wallMs: realClock.wallMs, after: (ms, task) => realTimers.after(ms, task, true) };
/** Silence is counted in checks, so that a process that was busy does not blame the server. */
const SILENT_CHECKS_MAX = 4;
/** In a failover, a write can lose its connection to the master, and then one to a proxy that still waits for that master. */
const REPEATS_MAX = { usual: 1, withSentinels: 4 };
const RETRY_MS = { first: 50, max: 2000 };

/** How many caches of this test's own thread use each server, by its folder. */
const usersInTest = new Map<string, number>();

export class Link {
  readonly local: LocalServer | PrivateServer | null;
  /** It finds the server before each connection. */
  private readonly finder: LocalServer | PrivateServer | Remote;
  clock = REAL_CLOCK;
  isTracking = false;
  private client: Client | null = null;
  private socket: Socket | null = null;
  private connecting: Promise<void> | null = null;
  private failures = 0;
  private loss = new CacheError('CONNECT_FAILED', 'the cache is not connected');
  private isClosed = false;
  private batches = 0;
  private leftMs = -Infinity;
  private awaited = 0;
  private isWatched = false;

  /** @throws CacheError BAD_SETTING */
  constructor(
    private readonly options: Checked,
    private readonly events: LinkEvents,
  ) {
    // The programs that a test starts share its cache, even while the test waits for them. So that needs a process of its own.
    this.local =
      options.private && (options.test === null || process.platform === 'win32')
        ? new PrivateServer(options)
        : options.url === undefined
          ? new LocalServer(options)
          : null;
    this.finder = this.local ?? new Remote(options.url!, options);
    this.countUsers(1);
  }

  get address(): string {
    return addressText(this.finder.server.address);
  }

  get isConnected(): boolean {
    return this.client !== null;
  }

  /** The number of the commands that will leave together, or null if all have left. */
  get unsentBatch(): number | null {
    return this.client?.inTurn === true ? this.batches : null;
  }

  /** Rejects for a mistake in the setup. An application must be able to start during an outage, so that is only reported. */
  async open(): Promise<void> {
    await keepingAlive(this.connect(true)).catch((error: CacheError) => {
      if (!isOutage(error) || (this.local !== null && error.code === 'CONNECT_FAILED')) throw error;
      if (this.local === null)
        error.message += '. If the server runs, check that url has rediss:// exactly if the port has TLS';
      this.failed(error);
    });
  }

  /** Rejects at once while there is no connection. */
  async send(...words: CommandArgument[]): Promise<Reply> {
    const { client } = this;
    if (client === null) throw this.loss;
    if (!client.inTurn) this.batches++;
    this.awaited++;
    if (this.awaited === 1) this.beginWaiting();
    try {
      return await client.command(...words);
    } catch (error) {
      // After a failover, the same name may lead to the new master, but this connection stays at the former one.
      if ((error as Error).message.startsWith('READONLY') && client === this.client) this.leave(error as Error);
      throw error;
    } finally {
      this.awaited--;
      if (this.awaited === 0) this.socket?.unref();
    }
  }

  /** Waits for a connection that is being made, and repeats the work if it loses one. So it outlasts the restart of a local server, and a failover. */
  async insist<Result>(work: () => Promise<Result>): Promise<Result> {
    const hasSentinels = this.finder instanceof Remote && this.finder.masterName !== null;
    for (let left = hasSentinels ? REPEATS_MAX.withSentinels : REPEATS_MAX.usual; ; left--) {
      try {
        return await work();
      } catch (error) {
        if (left === 0 || this.connecting === null || (this.failures > 0 && this.local === null)) throw error;
        await keepingAlive(this.connecting);
      }
    }
  }

  async close(): Promise<void> {
    const { client, isClosed, local } = this;
    this.isClosed = true;
    if (!isClosed && local instanceof PrivateServer) local.close();
    // The next test of the file expects an empty cache.
    if (!isClosed && this.countUsers(-1) === 0 && client !== null)
      await keepingAlive(within(realTimers, this.options.timeoutMs, '', (local as LocalServer).reset(client))).catch(
        ignore,
      );
    this.socket?.destroy();
  }

  /** Returns null unless this thread runs a test, and the server is that test's. */
  private countUsers(change: number): number | null {
    const { local, options } = this;
    if (!(local instanceof LocalServer) || options.test?.isOwn !== true) return null;
    const count = (usersInTest.get(local.folder) ?? 0) + change;
    usersInTest.set(local.folder, count);
    return count;
  }

  private async connect(isOpening: boolean): Promise<void> {
    const { events, local, options } = this;
    let own: Client | null = null;
    const given = {
      binary: true,
      timeoutMs: options.timeoutMs,
      ...(options.tls && local === null && { tls: options.tls }),
      push: ({ values: [kind, keys] }: PushReply) => {
        if (String(kind) === 'invalidate') events.invalidated(keys as Buffer[] | null);
        else if (String(kind) === 'message' && local instanceof LocalServer)
          local.readSettings(own!).catch(() => undefined);
      },
      closed: (cause: Error | null) => own !== null && own === this.client && this.lost(cause),
    };
    const attempt = async (): Promise<Client> => {
      if (this.isClosed) throw new CacheError('CLOSED', 'the cache is closed');
      this.socket?.destroy();
      const network = quietNetwork((socket) => (this.socket = socket));
      own = await connectTo(this.finder.server, given, network);
      await within(realTimers, options.timeoutMs, 'the server of the cache', this.prepare(own, isOpening)).catch(
        (cause: CacheError) => {
          // A server that is dying still accepts connections for a moment.
          throw local !== null && cause.code === 'CLOSED'
            ? new CacheError('CONNECT_FAILED', cause.message, { cause })
            : cause;
        },
      );
      return own;
    };
    try {
      this.client = await this.finder.reach(attempt);
    } catch (error) {
      this.socket?.destroy();
      throw error;
    }
    this.failures = 0;
    const [, port] = /^(?:127\.0\.0\.1|localhost):(\d+)$/.exec(this.address) ?? [];
    const bed = testBeds().get(Number(port));
    if (local instanceof LocalServer && options.test !== null)
      this.clock = awaitedClockOf(new TestClock(options.test.isOwn ? fakedWallMs : toldTimeIn(local.folder)));
    else this.clock = bed?.clock ?? REAL_CLOCK;
    bed?.resetListeners.add(this.dropAll);
  }

  private readonly dropAll = (): void => this.events.invalidated(null);

  /** A server without RESP3 or without tracking works too, but this process then keeps no copies. */
  private async prepare(client: Client, isOpening: boolean): Promise<void> {
    const tracking = this.options.nearBytes > 0 ? [['CLIENT', 'TRACKING', 'ON']] : [];
    const replies = await client.pipeline([['HELLO', 3], ...tracking]);
    this.isTracking = replies.every((reply) => !(reply instanceof CacheError));
    if (this.local instanceof LocalServer) await this.local.configure(client, isOpening);
  }

  private beginWaiting(): void {
    this.socket!.ref();
    if (this.isWatched) return;
    const { timeoutMs } = this.options;
    let silentChecks = 0;
    let bytesRead = -1;
    this.isWatched = true;
    const cancel = realTimers.every(timeoutMs / SILENT_CHECKS_MAX, () => {
      const socket = this.socket!;
      silentChecks = socket.bytesRead === bytesRead ? silentChecks + 1 : 1;
      bytesRead = socket.bytesRead;
      this.isWatched = this.awaited > 0;
      if (!this.isWatched) cancel();
      else if (silentChecks >= SILENT_CHECKS_MAX) socket.destroy(new Error(`no answer within ${timeoutMs} ms`));
    });
  }

  /** If the name still leads to a replica, writes must fail for a while, and not each open a connection. */
  private leave(cause: Error): void {
    const { socket } = this;
    const nowMs = realClock.monotonicMs();
    if (nowMs < this.leftMs + RETRY_MS.max) return;
    this.leftMs = nowMs;
    this.lost(cause);
    socket!.destroy();
  }

  private lost(cause: Error | null): void {
    this.client = null;
    this.loss = new CacheError('CLOSED', `the connection to its server is lost${cause ? `: ${cause.message}` : ''}`, {
      cause,
    });
    this.events.invalidated(null);
    this.events.lost();
    this.reconnect();
  }

  private reconnect(): void {
    if (this.isClosed) return;
    this.connecting = this.connect(false)
      .catch((error: CacheError) => this.failed(error))
      .finally(() => (this.connecting = null));
  }

  private failed(error: CacheError): void {
    if (this.isClosed) return;
    this.loss = error;
    this.failures++;
    realTimers.after(Math.min(RETRY_MS.max, RETRY_MS.first * 2 ** this.failures), () => this.reconnect());
    this.events.failed(error);
  }
}
