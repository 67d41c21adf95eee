/**
 * DiskLife: one run of a data node on a simulated disk, from its start, which may fail, to a crash or an orderly
 * stop.
 *
 * The caller decides when clients send commands, when time passes and when the disk completes its operations. After
 * the machine has crashed, no reply or event counts. Executed commands are added to the history, and acknowledged
 * ones to the durability model. The next run is checked against both.
 */
import { CacheError, Random, realWorld } from '../../src/base';
import { DataNode, serverSettings } from '../../src/nodes/server';
import { DiskCrash, type SimulatedDisk } from '../../src/testing/disk';
import { DiskClient, isError } from './disk-client';
import { History, Recorder, type State } from './disk-history';
import { DurabilityModel, type Kill, type Source } from './durability-model';
import type { VirtualTime } from './disk-time';
import type { Sentence } from './sentences';
import { TIGHT_LIMITS } from './keyspace-stress';

const CLIENTS = 3;
/** A start that takes more turns than this hangs. */
const START_TURNS_MAX = 10_000;
/**
 * Commands that can change a stream without a call of the keyspace observer, for example the time when a consumer was
 * seen, or pending entries.
 */
const ON_STREAMS = /^(X|EXEC$)/i;

export type Values = Readonly<Record<string, string | number>>;

/** The data that are passed from one run to the next. */
export interface TrialContext {
  readonly time: VirtualTime;
  readonly history: History;
  readonly durability: DurabilityModel;
  /** What the next start loads. */
  source: Source;
}

export class DiskLife {
  readonly node: DataNode;
  /** Whether the node has reported a failure. It must not acknowledge any write after that. */
  hasFailed = false;
  /** Description of the first fault that was found, or null. */
  fault: string | null = null;
  /** Whether the disk was too slow for the guarantee of `everysec`. */
  isDiskSlow = false;
  readonly log: string[] = [];
  private hasEnded = false;
  /** The number of the disk operation in which the machine crashes. */
  private lastOperation = Infinity;
  private readonly clients: DiskClient[] = [];
  private recorder: Recorder | null = null;
  private nextClientId = 1;
  private lastReply = '';

  constructor(
    readonly context: TrialContext,
    readonly disk: SimulatedDisk,
    seed: number,
    values: Values,
  ) {
    const { time, durability, history } = context;
    time.clear();
    const settings = serverSettings();
    const source = { appendonly: context.source === 'aof' ? 'yes' : 'no' };
    settings.assign({ port: 0, dir: '/data', 'enable-debug-command': 'yes', ...TIGHT_LIMITS, ...values, ...source });
    const world = realWorld({
      clock: time.clock,
      timers: time.timers,
      random: new Random(seed),
      files: disk,
      log: (_level, message) => {
        this.log.push(message);
        if (!this.isDead) durability.readLogMessage(message, history.last, time.nowMs);
      },
    });
    this.node = new DataNode(world, settings);
    this.node.on('failed', () => (this.hasFailed = true));
    durability.usePolicy(settings.values['appendfsync'], time.nowMs);
    settings.onChange('appendfsync', (policy) => durability.usePolicy(policy, time.nowMs));
  }

  /** Crashes the machine in the `count`-th disk operation from now. */
  dieIn(count: number): void {
    this.disk.crashAfter(count);
    this.lastOperation = this.disk.operationCount + count;
  }

  /** Whether the machine has crashed. */
  get isDead(): boolean {
    return this.disk.operationCount >= this.lastOperation;
  }

  /** Whether the node accepts commands: it has started, it has not stopped or failed, and no fault was found. */
  get isUp(): boolean {
    return this.recorder !== null && !this.isDead && !this.hasFailed && !this.hasEnded && this.fault === null;
  }

  /** The settings that the next run finds in its configuration file. */
  get policies(): Values {
    const { settings } = this.node;
    return { appendfsync: settings.values['appendfsync'], save: settings.getText('save')! };
  }

  /** What a restart would load if this run ended now. */
  get source(): Source {
    if (this.recorder === null) return this.context.source;
    return this.node.persistence.appendOnly.state === 'on' ? 'aof' : 'rdb';
  }

  // ── from the start to the end ────────────────────────────────────────────────────────────────────────────────

  /**
   * Starts the node and returns the state that it has loaded. Returns null if the machine crashed or the start
   * failed. An error is a `fault` unless its code is in `allowedErrors`.
   */
  async start(allowedErrors: readonly string[]): Promise<State | null> {
    const { history, durability, time } = this.context;
    let outcome: { error: Error | null } | null = null;
    void this.node.start().then(
      () => (outcome = { error: null }),
      (error: Error) => (outcome = { error }),
    );
    for (let turns = 0; outcome === null && turns < START_TURNS_MAX; turns++) {
      // The start needs a few promise callbacks.
      for (let i = 0; i < 10; i++) await Promise.resolve();
      this.attempt(() => time.turn());
      this.runDisk();
    }
    const { error } = outcome ?? { error: new Error('the start hangs') };
    if (this.isDead) return null;
    if (error !== null) {
      const isAllowed = error instanceof CacheError && allowedErrors.includes(error.code);
      if (!isAllowed) this.fault ??= `the start failed: ${error.message}`;
      durability.readLogMessage(error.message, history.last, time.nowMs);
      return null;
    }
    this.recorder = new Recorder(this.node);
    return this.recorder.state;
  }

  /** Sends a command from one of the clients. Connects the client again if necessary. */
  say(clientIndex: number, words: Sentence): void {
    const { history, durability } = this.context;
    this.attempt(() => {
      const { recorder } = this;
      if (recorder === null) return;
      this.client(clientIndex).say(words, () => {
        if (ON_STREAMS.test(words[0] ?? '')) recorder.touchStreams();
        this.note();
        return history.last;
      });
      if (/^(SAVE|FLUSHALL|EXEC|SHUTDOWN)$/i.test(words[0] ?? '')) durability.mayHaveSaved(history.last);
    });
  }

  /** Sends a command and completes the turn. Returns the reply, or '' if there is none. */
  ask(clientIndex: number, words: Sentence): string {
    this.lastReply = '';
    this.say(clientIndex, words);
    this.turn();
    return this.lastReply;
  }

  private client(clientIndex: number): DiskClient {
    const present = this.clients[clientIndex % CLIENTS] as DiskClient | undefined;
    if (present?.isClosed === false) return present;
    return (this.clients[clientIndex % CLIENTS] = new DiskClient(
      this.node,
      this.nextClientId++,
      this.context.time.timers,
      (reply, unit) => this.replied(reply, unit),
    ));
  }

  private replied(reply: string, unit: number): void {
    if (this.isDead) return;
    this.lastReply = reply;
    const { history, durability, time } = this.context;
    if (isError(reply) || history.changesOf(unit).length === 0) return;
    if (this.hasFailed) this.fault ??= `a write was acknowledged after the node had reported a failure: ${reply}`;
    durability.acknowledge(unit, time.nowMs);
  }

  turn(): void {
    this.attempt(() => this.context.time.turn());
    this.attempt(() => this.noteIfChanged());
  }

  pass(durationMs: number): void {
    this.attempt(() => this.context.time.run(durationMs));
    this.attempt(() => this.noteIfChanged());
  }

  /** Completes pending operations of the disk. */
  runDisk(limit = Infinity): void {
    this.attempt(() => void this.disk.runPending(limit));
  }

  /** Lets time pass while the disk completes its operations without delay. */
  settle(durationMs: number): void {
    for (let left = durationMs; left > 0 && !this.isDead; left -= 100) {
      this.pass(Math.min(100, left));
      this.runDisk();
    }
    for (let i = 0; i < 4; i++) this.turn();
  }

  /** Does the same as SHUTDOWN: syncs, and saves if there are save points. The process does not end yet. */
  shutDown(): void {
    const { history, durability } = this.context;
    this.attempt(() => {
      const { source } = this;
      durability.mayHaveSaved(history.last);
      if (this.node.shutdown() === 'ready' && !this.isDead && source === 'aof' && !this.hasFailed)
        durability.noteDurable(history.last);
    });
  }

  /** Stops the node in an orderly way. */
  async stop(): Promise<void> {
    const { source } = this;
    const stopped = this.node.stop();
    for (let i = 0; i < 10; i++) await Promise.resolve();
    this.attempt(() => this.context.time.turn());
    await stopped.catch((error: Error) => {
      // A stop must report a save that a fault of the disk has spoilt.
      const isOfDisk = /^the data are not saved: (Input.output error|No space left|the machine stopped)/.test(
        error.message,
      );
      if (!(error instanceof DiskCrash) && !isOfDisk) this.fault ??= `the stop failed: ${error.message}`;
    });
    this.attempt(() => this.noteIfChanged());
    this.context.source = source;
    this.hasEnded = true;
    const isWhole =
      !this.hasFailed && !this.log.some((message) => /could not be written completely|Fail to/.test(message));
    if (!this.isDead && isWhole && source === 'aof') this.context.durability.noteDurable(this.context.history.last);
  }

  /** Ends the run. Returns the disk for the next one. */
  die(random: Random, kill: Kill): SimulatedDisk {
    if (!this.hasEnded) this.context.source = this.source;
    this.context.time.clear();
    return this.disk.crash(random, kill);
  }

  /**
   * Runs an action that can crash the machine. Any other exception is a fault, because it would have ended the
   * process.
   */
  private attempt(action: () => void): void {
    if (this.isDead) return;
    try {
      action();
    } catch (error) {
      if (!(error instanceof DiskCrash)) this.fault ??= `exception: ${(error as Error).stack}`;
    }
  }

  private noteIfChanged(): void {
    const { recorder } = this;
    const changes = recorder?.take() ?? [];
    if (changes.length > 0) this.context.history.add(changes);
  }

  private note(): void {
    this.context.history.add(this.recorder?.take() ?? []);
  }
}
