/**
 * Blocking: commands that wait: BLPOP and similar ones for a key, WAIT for replicas.
 *
 * A handler that finds nothing calls `call.block`. Its command is then *parked*: its bytes are copied, and the session
 * neither replies nor runs later commands. It still reads, to notice that the client disconnects.
 *
 * A change of a key marks the key's queue as *ready*; nothing else happens while the change is made. After the command
 * that made the change, and never inside an EXEC, `serve` goes through the ready queues in the order in which they
 * became ready, and through the commands of a queue in the order in which they came. If the key holds the type that a
 * command waits for, its handler runs again. If it finds something it replies, and its session continues at the end of
 * the turn. If it calls `call.block` again it keeps its position and its timeout. Serving may make more queues ready
 * (BLMOVE); `serve` ends when none is left. Redis 7.2 does the same (blocked.c), except that there a command that ran
 * in vain moves to the end of the queue.
 *
 * A command may also ask to run again at a certain time, because a value can become useful by age (XREADGROUP CLAIM).
 *
 * A queue belongs to a database number, like a watched key: SWAPDB exchanges contents, and clients keep their numbers.
 * The keyspace is observed only while a command waits for a key; then a write to another key costs one table lookup.
 */
import { Output, type Bytes } from '../../base';
import type { CommandSpec } from '../../commands';
import { BatchedCommand, type ReceivedCommand, type ReplyWriter } from '../../resp';
import { NumberList, type Database, type Keyspace, type KeyspaceObserver } from '../../storage';
import { KeyQueues, type KeyOwner } from './key-queues';

/** The type of a missing key. */
const NO_TYPE = -1;

/** What a blocked command waits for. */
export interface Wait {
  /** The keys are the arguments `firstKey` to `firstKey + keyCount − 1`. A repeated key counts once. */
  readonly firstKey: number;
  readonly keyCount: number;
  /** In ms; 0 means no timeout. Ignored if a command that runs again finds nothing again. */
  readonly timeoutMs: number;
  /** TYPE_…: the command runs again when one of the keys holds a value of this type and was changed. */
  readonly type: number;
  /** The command also runs again when a key was deleted or has another type now, to reply that (XREADGROUP). */
  readonly wakesOnDeletion?: boolean;
  /** Returns the word that replaces argument i when the command runs again, or null: the ID that "$" stood for (XREAD). */
  readonly replacementOf?: (i: number) => Bytes | null;
  /** Writes the reply after the timeout; by default a null array. */
  readonly replyTimeout?: (reply: ReplyWriter) => void;
  /** Called when the wait ends for any reason. */
  readonly onEnd?: () => void;
}

/** For a command that waits for no key: only its timeout, or an `unblock` of its session, ends the wait. */
export const NO_KEYS = { firstKey: 0, keyCount: 0, type: NO_TYPE };

/** What a session must offer so that its commands can be parked. */
export interface BlockingSession {
  database: Database;
  /** Runs the parked command again. Returns whether its wait is over. */
  retry(parked: Parked): boolean;
  /**
   * Ends the wait with an error, or, if `error` is null, with the reply for a timeout. Returns whether a command was
   * parked.
   */
  unblock(error: string | null): boolean;
}

/** A blocked command, and its entries in the queues of its keys. */
export class Parked implements KeyOwner {
  lastEntry = 0;
  readonly names: Uint8Array;
  readonly type: number;
  readonly wakesOnDeletion: boolean;
  readonly replyTimeout: (reply: ReplyWriter) => void;
  readonly onEnd: (() => void) | null;
  /** What remains of the timeout after the current timer. Not 0 only if the timeout is too long for one timer. */
  remainingMs: number;
  cancelTimer: (() => void) | null = null;

  constructor(
    readonly session: BlockingSession,
    readonly spec: CommandSpec,
    readonly args: BatchedCommand,
    wait: Wait,
  ) {
    this.names = args.buffer;
    this.type = wait.type;
    this.wakesOnDeletion = wait.wakesOnDeletion === true;
    this.replyTimeout = wait.replyTimeout ?? replyNullArray;
    this.onEnd = wait.onEnd ?? null;
    this.remainingMs = wait.timeoutMs;
  }
}

/** The longest delay of a timer of Node. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** The tag of a queue is the sum of READY, if it is to be served, and of DELETION_WAITER for each such command in it. */
const READY = 1;
const DELETION_WAITER = 2;

export class Blocking implements KeyspaceObserver {
  /** Number of blocked commands. */
  count = 0;
  /** Number of blocked commands with a timeout. */
  timedCount = 0;
  /** Number of keys whose deletion ends a wait. */
  deletionKeyCount = 0;

  private readonly queues: KeyQueues<Parked>;
  /** It may also have queues that are gone by now. Their tags tell them apart. */
  private readonly ready = new NumberList();
  /** When commands run again without a change of their keys, in ms since the epoch. */
  private readonly retriesAtMs = new Map<Parked, number>();

  constructor(
    private readonly keyspace: Keyspace,
    /** Runs `task` once after `delayMs` unless the returned function is called first. */
    private readonly after: (delayMs: number, task: () => void) => () => void,
  ) {
    this.queues = new KeyQueues(keyspace.hash);
  }

  /** Number of keys that commands wait for. */
  get keyCount(): number {
    return this.queues.queueCount;
  }

  /** Whether `serve` has anything to do. */
  get isAnyReady(): boolean {
    return this.ready.length > 0;
  }

  /** Blocks a command of `session`. */
  park(session: BlockingSession, spec: CommandSpec, command: ReceivedCommand, wait: Wait): Parked {
    const parked = new Parked(session, spec, copyOf(command, wait), wait);
    const { starts, ends } = parked.args;
    if (this.keyCount === 0 && wait.keyCount > 0) this.keyspace.observe(this);
    try {
      for (let i = wait.firstKey; i < wait.firstKey + wait.keyCount; i++) {
        const queue = this.queues.add(parked, session.database.index, starts[i], ends[i]);
        if (queue !== 0 && parked.wakesOnDeletion) this.countDeletionWaiter(queue, 1);
      }
    } catch (error) {
      this.leaveQueues(parked);
      throw error;
    }
    this.count++;
    if (parked.remainingMs > 0) {
      this.timedCount++;
      this.startTimer(parked);
    }
    return parked;
  }

  /** Removes a command from all queues and stops its timer. */
  remove(parked: Parked): void {
    this.leaveQueues(parked);
    this.retriesAtMs.delete(parked);
    parked.onEnd?.();
    this.count--;
    if (parked.cancelTimer !== null) {
      this.timedCount--;
      parked.cancelTimer();
      parked.cancelTimer = null;
    }
  }

  /** Runs the commands that wait for changed keys, until no queue is ready. */
  serve(): void {
    const { ready } = this;
    for (let i = 0; i < ready.length; i++) {
      const queue = ready.at(i);
      if (!this.isReady(queue)) continue;
      this.queues.addToTag(queue, -READY);
      this.serveQueue(queue);
    }
    ready.truncate(0);
  }

  /** Gives back the memory that wide commands have needed. Must be called between commands. */
  trim(): void {
    if (!this.isAnyReady) this.queues.trim();
  }

  // ── retries by time ──────────────────────────────────────────────────────────────────────────────────────────

  /** Lets a command that waits for keys run again after the first `checkRetries` from this time on. */
  retryAt(parked: Parked, atMs: number): void {
    this.retriesAtMs.set(parked, atMs);
  }

  /** A change that observers do not see may have brought that time forward for the commands of a key. */
  retryEarly(database: Database, key: Bytes): void {
    if (this.retriesAtMs.size > 0) this.keyChanging(database, key);
  }

  checkRetries(): void {
    for (const [parked, atMs] of this.retriesAtMs)
      if (atMs <= this.keyspace.nowMs) this.makeReady(this.queues.queueOf(parked.lastEntry));
  }

  // ── changes of keys ──────────────────────────────────────────────────────────────────────────────────────────

  keyChanging(database: Database, key: Bytes): void {
    const queue = this.queues.find(database.index, key);
    if (queue !== 0) this.makeReady(queue);
  }

  emptying({ index }: Database): void {
    if (this.deletionKeyCount === 0) return;
    for (const queue of this.queues.all())
      if (this.queues.databaseOf(queue) === index && this.wakesOnDeletion(queue)) this.makeReady(queue);
  }

  swapping(a: Database, b: Database): void {
    const { keyspace, queues } = this;
    const { expiredKeyPolicy } = keyspace;
    keyspace.expiredKeyPolicy = 'hide';
    for (const { index } of [a, b]) {
      for (const queue of queues.all()) {
        if (queues.databaseOf(queue) !== index) continue;
        const key = queues.keyOf(queue);
        if (a.peek(key) !== 0 || b.peek(key) !== 0) this.makeReady(queue);
      }
    }
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
  }

  private makeReady(queue: number): void {
    if (this.isReady(queue)) return;
    this.ready.push(queue);
    this.queues.addToTag(queue, READY);
  }

  // ── serving ──────────────────────────────────────────────────────────────────────────────────────────────────

  private serveQueue(queue: number): void {
    const { queues } = this;
    for (let entry = queues.first(queue); entry !== 0; entry = queues.next(entry)) {
      const parked = queues.ownerOf(entry);
      if (parked === null) continue;
      const type = this.typeOf(queue);
      // Earlier commands have taken everything. The others, however many, need not run.
      if (type === NO_TYPE && !this.wakesOnDeletion(queue)) return;
      if (type === parked.type || parked.wakesOnDeletion) this.retry(parked);
    }
  }

  /**
   * A command that finds nothing again has changed nothing for others. It must not make its own queue ready, or it
   * would run for ever.
   */
  private retry(parked: Parked): void {
    const { ready } = this;
    const readyBefore = ready.length;
    if (parked.session.retry(parked)) return;
    const madeReady = ready.all.slice(readyBefore);
    ready.truncate(readyBefore);
    for (const queue of madeReady) {
      if (this.isReady(queue)) this.queues.addToTag(queue, -READY);
      // The command may have removed an expired key. No later change reports that deletion.
      if (this.wakesOnDeletion(queue) && this.typeOf(queue) === NO_TYPE) this.makeReady(queue);
    }
  }

  /** The type of the value at the key of a queue, or NO_TYPE. */
  private typeOf(queue: number): number {
    const record = this.keyspace.database(this.queues.databaseOf(queue)).peek(this.queues.keyOf(queue));
    return record === 0 ? NO_TYPE : this.keyspace.records.type(record);
  }

  // ── queues and timers ────────────────────────────────────────────────────────────────────────────────────────

  private isReady(queue: number): boolean {
    return (this.queues.tagOf(queue) & READY) !== 0;
  }

  private wakesOnDeletion(queue: number): boolean {
    return this.queues.tagOf(queue) >= DELETION_WAITER;
  }

  private countDeletionWaiter(queue: number, change: 1 | -1): void {
    if (this.wakesOnDeletion(queue)) this.deletionKeyCount--;
    this.queues.addToTag(queue, change * DELETION_WAITER);
    if (this.wakesOnDeletion(queue)) this.deletionKeyCount++;
  }

  private leaveQueues(parked: Parked): void {
    const { queues } = this;
    if (parked.wakesOnDeletion) {
      for (let entry = parked.lastEntry; entry !== 0; entry = queues.earlierOfOwner(entry))
        this.countDeletionWaiter(queues.queueOf(entry), -1);
    }
    queues.remove(parked);
    if (this.keyCount === 0) this.keyspace.unobserve(this);
  }

  private startTimer(parked: Parked): void {
    const delayMs = Math.min(parked.remainingMs, TIMER_MS_MAX);
    parked.remainingMs -= delayMs;
    parked.cancelTimer = this.after(delayMs, () => {
      if (parked.remainingMs > 0) this.startTimer(parked);
      else parked.session.unblock(null);
    });
  }
}

/** The replaced arguments follow the message, whose bytes stay as they are. */
function copyOf(command: ReceivedCommand, { replacementOf }: Wait): BatchedCommand {
  const copy = BatchedCommand.copyOf(command);
  if (replacementOf === undefined) return copy;
  const words = new Output();
  for (let i = 0; i < copy.argc; i++) {
    const word = replacementOf(i);
    if (word === null) continue;
    copy.starts[i] = copy.commandEnd + words.length;
    copy.ends[i] = copy.starts[i] + word.length;
    words.bytes(word.buffer, word.start, word.end);
  }
  if (words.length > 0) copy.buffer = Buffer.concat([copy.buffer, words.take()]);
  return copy;
}

function replyNullArray(reply: ReplyWriter): void {
  reply.nullArray();
}
