/**
 * TestBed: what a test can do with a single server and with a cluster alike.
 */
import {
  CacheError,
  checkOptions,
  demand,
  disposable,
  fakedWallMs,
  realClock,
  realTimers,
  sleep,
  testBeds,
  TestClock,
  type Log,
} from '../base';
import { LocalClient, type DataNode } from '../nodes/server';
import { ExpiryCycle } from '../storage';
import { commandsOf, type Data } from './data';
import { keepRunning } from './faked-globals';
import { Faults, type Fault } from './faults';
import { HOST } from './runtime/endpoint';
import { TestNetwork } from './runtime/test-network';
import type { TestProcess } from './runtime/test-process';

export interface CommonOptions {
  /** The keys at the start. */
  readonly data?: Data;
  /** Takes the time from the global `Date`, which vitest, Jest and sinon fake. */
  readonly followFakeTimers?: boolean;
  /** Gets the lines that the daemons would log. */
  readonly log?: Log;
}

export interface KeyOptions {
  /** The database is 0 by default. */
  readonly database?: number;
}

const DELAY_MS_MAX = 2 ** 31 - 1;

export function databaseOf(options: KeyOptions): number {
  checkOptions('the second argument', options, ['database']);
  return options.database ?? 0;
}

export abstract class TestBed {
  host = HOST;
  port = 0;
  protected readonly network = new TestNetwork();
  protected readonly faults = new Faults();
  /** @internal */ readonly clock: TestClock;
  /** @internal */ readonly resetListeners = new Set<() => void>();
  private release: (() => void) | null = null;
  private stopped: Promise<void> | null = null;

  constructor({ followFakeTimers = false, log }: CommonOptions) {
    demand(typeof followFakeTimers === 'boolean', "'followFakeTimers' is true or false");
    demand(log === undefined || typeof log === 'function', "'log' is a function, such as console.log");
    this.clock = new TestClock(followFakeTimers ? fakedWallMs : null);
  }

  /** The running masters. */
  protected abstract get masters(): readonly DataNode[];
  protected abstract get serverProcesses(): readonly TestProcess[];
  protected abstract masterOf(key: string, database: number): DataNode;
  protected abstract close(): Promise<void>;

  /** `redis://host:port`, for clients. It includes the password of `requirepass`. */
  abstract get url(): string;

  /** @internal */ get hasStopped(): boolean {
    return this.stopped !== null;
  }

  /** Stores keys, in place of those with the same names. The option `database` is 0 by default. */
  seed(data: Data, options: KeyOptions = {}): void {
    this.checkRunning();
    const database = databaseOf(options);
    const clients = new Map(this.masters.map((node) => [node, new LocalClient(node)]));
    if (database !== 0) for (const client of clients.values()) client.run(['SELECT', database]);
    for (const words of commandsOf(data)) clients.get(this.masterOf(String(words[1]), database))!.run(words);
  }

  /**
   * Removes all keys, and undoes `fail`, `delay` and `advance`. Clients, scripts and functions stay.
   * @example
   * beforeEach(() => server.flush());
   */
  async flush(): Promise<void> {
    this.checkRunning();
    this.delay(0);
    await this.network.quiet();
    this.faults.rules.clear();
    this.clock.offsetMs = 0;
    await this.atMasters((client) => client.run(['FLUSHALL']));
    for (const listener of this.resetListeners) listener();
  }

  /**
   * Lets time pass at once: keys expire, and blocked commands time out. It first waits for commands that are on their
   * way, which is all that `advance(0)` does.
   * @example await redis.set('code', '1234', 'EX', 60); await server.advance(61_000);
   */
  async advance(durationMs: number): Promise<void> {
    this.checkRunning();
    await this.network.quiet();
    this.clock.advance(durationMs);
    await this.atMasters((client, node) =>
      client.betweenCommands(() => new ExpiryCycle(node.keyspace).run(() => false)),
    );
    await this.network.quiet();
  }

  /**
   * Makes commands fail without running, until the returned function is called. Calls within scripts are not affected.
   * @example
   * server.fail({ command: 'GET', key: 'user:*', reply: 'ERR boom', times: 1 });
   */
  fail(fault: Fault = {}): () => void {
    this.checkRunning();
    return this.faults.add(fault);
  }

  /**
   * Holds each command for so many real milliseconds. 0 ends that, also for the commands that are held.
   * @example
   * server.delay(50);
   */
  delay(delayMs: number): void {
    this.checkRunning();
    demand(delayMs >= 0, `a delay is in milliseconds, not ${delayMs}`);
    for (const each of this.serverProcesses) {
      each.delayMs = Math.min(delayMs, DELAY_MS_MAX);
      each.deliver();
    }
  }

  /**
   * Closes all ports and connections. `await using` calls it too.
   * @example
   * afterAll(() => server.stop());
   */
  stop(): Promise<void> {
    if (testBeds().get(this.port) === this) testBeds().delete(this.port);
    return (this.stopped ??= this.close().finally(this.release));
  }

  /** @internal Lets the process end although this runs. */
  unref(): void {
    this.release?.();
  }

  protected checkRunning(): void {
    if (this.hasStopped) throw new CacheError('CLOSED', 'the server or cluster has stopped; start another one');
  }

  /** If the start fails, nothing stays open. */
  protected async begin(start: () => Promise<void>): Promise<this & AsyncDisposable> {
    this.release = keepRunning();
    try {
      await start();
    } catch (error) {
      await this.stop();
      throw error;
    }
    if (this.port !== 0) testBeds().set(this.port, this);
    return disposable(this);
  }

  private async atMasters(work: (client: LocalClient, node: DataNode) => void): Promise<void> {
    for (const node of this.masters) {
      // A script that exceeds `busy-reply-threshold` makes the work throw.
      const untilMs = realClock.monotonicMs() + node.settings.values['busy-reply-threshold'];
      while (node.suspension.isActive && realClock.monotonicMs() < untilMs) await sleep(realTimers, 1);
      work(new LocalClient(node), node);
    }
  }
}
