/**
 * Host: the server behind one address that clients have named. It starts with the first of them, and nobody stops it.
 *
 * So it keeps the process alive only while it owes a reply that will come by itself. It also ends its periodic work
 * soon after the last command, because a running timer would keep all modules of a finished Jest file in memory.
 */
import { realTimers, type Timers } from '../../base';
import type { Connection, ConnectionHandler } from '../../net';
import type { CommandArgument, Reply } from '../../resp';
import { LocalClient } from '../../nodes/server';
import { ExpiryCycle } from '../../storage';
import { afterFakedTime, inMicrotask } from '../faked-globals';
import { TestServer } from '../test-server';
import { InsertionOrder } from './insertion-order';
import { InstantSocket, type SocketHost } from './instant-socket';
import { OriginalRedis } from './original';

const HOSTS = Symbol.for('slotcache.hosts');
const REST_AFTER_MS = 500;
const OWING_POLL_MS = 5;
/** After so many replies the event loop gets a turn, so that a loop that polls a key does not starve all timers. */
const DELIVERIES_PER_TURN_MAX = 1000;

/** The hosts are kept with the class of ioredis. So `import` and `require` share them, and they last as long as it does. */
export function hostAt(address: string): Host {
  const hosts = ((OriginalRedis as { [HOSTS]?: Map<string, Host> })[HOSTS] ??= new Map());
  if (hosts.get(address)?.hasStopped !== false) hosts.set(address, new Host());
  return hosts.get(address)!;
}

export class Host implements SocketHost {
  readonly server: TestServer;
  private readonly client: LocalClient;
  private readonly expiry: ExpiryCycle;
  /** For each interval of the server: the function that starts it, and the one that cancels its latest start. */
  private readonly intervals = new Map<() => () => void, () => void>();
  /** The sockets that may have an unanswered command. */
  private readonly waiting = new Set<InstantSocket>();
  private cancelReview: (() => void) | null = null;
  private isResting = false;
  private isInTurn = false;
  private deliveries = 0;
  private expiredUntilMs: number | null = null;

  constructor() {
    this.server = TestServer.startSealed(this.timers());
    this.server.node.keyEvents.useOrder(new InsertionOrder());
    this.client = new LocalClient(this.server.node);
    this.expiry = new ExpiryCycle(this.server.node.keyspace);
    this.wake();
  }

  get hasStopped(): boolean {
    return this.server.hasStopped;
  }

  /** Applications log in with credentials that no test has set up. Only those that a test did set up are checked. */
  checksPasswordOf(username: unknown): boolean {
    const { users } = this.server.node;
    return users.requiresPassword || (username !== 'default' && users.get(String(username)) !== undefined);
  }

  /** @throws CacheError REPLY */
  checkLogin(username: string, password: string): void {
    new LocalClient(this.server.node).run(['AUTH', username, password]);
  }

  /** @throws CacheError REPLY */
  run(database: number, words: readonly CommandArgument[], binary = false): Reply {
    this.removeExpired();
    this.client.run(['SELECT', database]);
    return this.client.run(words, { binary });
  }

  connect(awaitsReply: () => boolean): InstantSocket {
    return new InstantSocket(this, awaitsReply);
  }

  accept(connection: Connection): ConnectionHandler {
    return this.server.accept(connection);
  }

  serve(socket: InstantSocket, event: () => void): void {
    if (this.hasStopped) return;
    this.wake();
    this.waiting.add(socket);
    this.removeExpired();
    event();
    this.server.node.turn.flush();
  }

  later(task: () => void): void {
    this.wake();
    this.deliveries++;
    if (this.deliveries > DELIVERIES_PER_TURN_MAX) realTimers.endOfTurn(task);
    else inMicrotask(task);
  }

  /** Redis keeps a key during the millisecond of its expiry. A test that has advanced by exactly the TTL expects it gone. */
  private removeExpired(): void {
    const { keyspace, isKeyspaceFrozen, world } = this.server.node;
    const nowMs = world.clock.wallMs();
    if (nowMs === this.expiredUntilMs || isKeyspaceFrozen) return;
    this.expiredUntilMs = nowMs;
    this.client.betweenCommands(() => {
      keyspace.setTime(nowMs + 1);
      this.expiry.run(() => false);
      keyspace.setTime(nowMs);
    });
  }

  private timers(): Timers {
    return {
      ...realTimers,
      every: (intervalMs, task) => {
        const start = (): (() => void) => realTimers.every(intervalMs, task);
        this.intervals.set(start, this.isResting ? () => undefined : start());
        return () => {
          this.intervals.get(start)?.();
          this.intervals.delete(start);
        };
      },
      // The real timer ends a blocked command even if the test never advances its faked ones.
      commandTimeout: (delayMs, task) => {
        const timeOut = (): void => {
          task();
          this.server.node.turn.flush();
        };
        const cancels = [afterFakedTime(delayMs, timeOut), realTimers.after(delayMs, timeOut, true)];
        return () => cancels.forEach((cancel) => cancel());
      },
    };
  }

  private wake(): void {
    if (this.isResting) for (const start of this.intervals.keys()) this.intervals.set(start, start());
    this.isResting = false;
    if (this.isInTurn) return;
    this.isInTurn = true;
    realTimers.endOfTurn(() => {
      this.isInTurn = false;
      this.deliveries = 0;
      this.review();
    });
  }

  /** A blocked command does not count as owed. It has a timer of its own, or only another client can end it. */
  private review(): void {
    for (const socket of this.waiting) if (!socket.writable || !socket.awaitsReply()) this.waiting.delete(socket);
    this.cancelReview?.();
    this.cancelReview =
      this.waiting.size > this.server.node.blocking.count
        ? realTimers.after(OWING_POLL_MS, () => this.review(), true)
        : realTimers.after(REST_AFTER_MS, () => this.rest());
  }

  private willAnnounceExpiry(): boolean {
    const { keyspace, settings } = this.server.node;
    if (settings.getText('notify-keyspace-events') === '') return false;
    return Array.from({ length: keyspace.databaseCount }, (_, index) => index)
      .filter((index) => keyspace.hasDatabase(index))
      .map((index) => keyspace.database(index))
      .some((database) => database.expiring + database.expiringHashes > 0);
  }

  private rest(): void {
    if (this.isInTurn || this.hasStopped) return;
    if (this.willAnnounceExpiry()) return this.review();
    this.isResting = true;
    for (const cancel of this.intervals.values()) cancel();
  }
}
