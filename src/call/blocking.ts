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
 * A queue belongs to a database number, like a watched key: SWAPDB exchanges contents, and clients keep their numbers.
 * The keyspace is observed only while a command waits for a key; then a write to another key costs one table lookup.
 */
import { Bytes } from '../base';
import type { CommandSpec } from '../commands';
import { BatchedCommand, type ReceivedCommand, type ReplyWriter } from '../resp';
import type { Database, Keyspace, KeyspaceObserver } from '../storage';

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
  /**
   * Arguments that replace the original ones when the command runs again, by index: the ID that "$" stood for (XREAD).
   */
  readonly replaced?: ReadonlyMap<number, Uint8Array>;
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
export class Parked {
  readonly entries: QueueEntry[] = [];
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
    this.type = wait.type;
    this.wakesOnDeletion = wait.wakesOnDeletion === true;
    this.replyTimeout = wait.replyTimeout ?? replyNullArray;
    this.onEnd = wait.onEnd ?? null;
    this.remainingMs = wait.timeoutMs;
  }
}

/** The longest delay of a timer of Node. */
const TIMER_MS_MAX = 2 ** 31 - 1;
/** Number of different fingerprints of keys; a power of two. */
const FINGERPRINTS = 1024;

export class Blocking implements KeyspaceObserver {
  /** Number of blocked commands. */
  count = 0;
  /** Number of blocked commands with a timeout. */
  timedCount = 0;
  /** Number of keys that commands wait for. */
  keyCount = 0;
  /** Number of keys whose deletion ends a wait. */
  deletionKeyCount = 0;

  /** The queues of each database, by key. */
  private readonly queuesOf: Map<string, WaitQueue>[];
  private readonly ready: WaitQueue[] = [];
  /**
   * How many queues have a key with a certain fingerprint, in all databases. Lets most writes skip the lookup by name.
   */
  private readonly queuesPerFingerprint = new Int32Array(FINGERPRINTS);
  private readonly key = new Bytes();

  constructor(
    private readonly keyspace: Keyspace,
    /** Runs `task` once after `delayMs` unless the returned function is called first. */
    private readonly after: (delayMs: number, task: () => void) => () => void,
  ) {
    this.queuesOf = Array.from({ length: keyspace.databaseCount }, () => new Map<string, WaitQueue>());
  }

  /** Whether `serve` has anything to do. */
  get isAnyReady(): boolean {
    return this.ready.length > 0;
  }

  /** Blocks a command of `session`. */
  park(session: BlockingSession, spec: CommandSpec, command: ReceivedCommand, wait: Wait): Parked {
    const parked = new Parked(session, spec, BatchedCommand.copyOf(command, wait.replaced), wait);
    const { args, entries } = parked;
    const queues = this.queuesOf[session.database.index];
    for (let i = wait.firstKey; i < wait.firstKey + wait.keyCount; i++) {
      const name = this.key.set(args.buffer, args.starts[i], args.ends[i]).toLatin1();
      const queue = queues.get(name) ?? this.openQueue(session.database.index, name);
      // The same key again. No other command can have been added since.
      if (queue.last?.parked === parked) continue;
      entries.push(queue.append(parked));
      if (parked.wakesOnDeletion && queue.wakingOnDeletion === 1) this.deletionKeyCount++;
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
    for (const entry of parked.entries) {
      const { queue } = entry;
      queue.remove(entry);
      if (parked.wakesOnDeletion && queue.wakingOnDeletion === 0) this.deletionKeyCount--;
      if (queue.first === null) this.closeQueue(queue);
    }
    parked.entries.length = 0;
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
      ready[i].isReady = false;
      this.serveQueue(ready[i]);
    }
    ready.length = 0;
  }

  // ── changes of keys ──────────────────────────────────────────────────────────────────────────────────────────

  keyChanging(database: Database, key: Bytes): void {
    if (this.queuesPerFingerprint[fingerprint(key.buffer, key.start, key.end)] === 0) return;
    const queue = this.queuesOf[database.index].get(key.toLatin1());
    if (queue !== undefined) this.makeReady(queue);
  }

  emptying(database: Database): void {
    for (const queue of this.queuesOf[database.index].values()) if (queue.wakingOnDeletion > 0) this.makeReady(queue);
  }

  swapping(a: Database, b: Database): void {
    const { keyspace } = this;
    const { expiredKeyPolicy } = keyspace;
    keyspace.expiredKeyPolicy = 'hide';
    for (const { index } of [a, b]) {
      for (const queue of this.queuesOf[index].values()) {
        const key = new Bytes(queue.key);
        if (a.peek(key) !== 0 || b.peek(key) !== 0) this.makeReady(queue);
      }
    }
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
  }

  private makeReady(queue: WaitQueue): void {
    if (queue.isReady) return;
    queue.isReady = true;
    this.ready.push(queue);
  }

  // ── serving ──────────────────────────────────────────────────────────────────────────────────────────────────

  private serveQueue(queue: WaitQueue): void {
    for (let entry = queue.first; entry !== null; entry = entry.next) {
      const { parked } = entry;
      const type = this.typeOf(queue);
      // Earlier commands have taken everything. The others, however many, need not run.
      if (type === NO_TYPE && queue.wakingOnDeletion === 0) return;
      if (type === parked.type || parked.wakesOnDeletion) this.retry(parked);
    }
  }

  /**
   * A command that finds nothing again has changed nothing for others. It must not make its own queue ready, or it
   * would run for ever.
   */
  private retry(parked: Parked): void {
    const readyBefore = this.ready.length;
    if (parked.session.retry(parked)) return;
    for (const queue of this.ready.splice(readyBefore)) {
      queue.isReady = false;
      // The command may have removed an expired key. No later change reports that deletion.
      if (queue.wakingOnDeletion > 0 && this.typeOf(queue) === NO_TYPE) this.makeReady(queue);
    }
  }

  /** The type of the value at the key of a queue, or NO_TYPE. */
  private typeOf({ databaseIndex, key }: WaitQueue): number {
    const record = this.keyspace.database(databaseIndex).peek(this.key.set(key, 0, key.length));
    return record === 0 ? NO_TYPE : this.keyspace.records.type(record);
  }

  // ── queues and timers ────────────────────────────────────────────────────────────────────────────────────────

  private openQueue(databaseIndex: number, name: string): WaitQueue {
    const queue = new WaitQueue(databaseIndex, name);
    this.queuesOf[databaseIndex].set(name, queue);
    this.queuesPerFingerprint[fingerprint(queue.key, 0, queue.key.length)]++;
    if (this.keyCount++ === 0) this.keyspace.observe(this);
    return queue;
  }

  private closeQueue({ databaseIndex, name, key }: WaitQueue): void {
    this.queuesOf[databaseIndex].delete(name);
    this.queuesPerFingerprint[fingerprint(key, 0, key.length)]--;
    if (--this.keyCount === 0) this.keyspace.unobserve(this);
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

/** A number below FINGERPRINTS. Equal keys have the same one. It is made for speed, not for an even distribution. */
function fingerprint(buffer: Uint8Array, start: number, end: number): number {
  if (start === end) return 0;
  const middle = buffer[(start + end) >>> 1];
  return ((end - start) * 7 + buffer[start] * 31 + middle * 131 + buffer[end - 1] * 517) & (FINGERPRINTS - 1);
}

function replyNullArray(reply: ReplyWriter): void {
  reply.nullArray();
}

class QueueEntry {
  previous: QueueEntry | null = null;
  next: QueueEntry | null = null;

  constructor(
    readonly parked: Parked,
    readonly queue: WaitQueue,
  ) {}
}

/**
 * The blocked commands that wait for one key, in the order in which they came.
 *
 * It is a doubly linked list, because a hundred thousand commands may wait for one key and leave from any position: a
 * command that is served through another key, times out or loses its client is removed in O(1). A command has a
 * QueueEntry in the queue of each of its keys.
 */
class WaitQueue {
  first: QueueEntry | null = null;
  last: QueueEntry | null = null;
  /** How many of the commands also run again when the key is deleted. */
  wakingOnDeletion = 0;
  /** The queue is in the list of queues to be served. */
  isReady = false;
  readonly key: Buffer;

  constructor(
    readonly databaseIndex: number,
    /** The key, one character per byte. */
    readonly name: string,
  ) {
    this.key = Buffer.from(name, 'latin1');
  }

  /** Adds a command at the end. */
  append(parked: Parked): QueueEntry {
    const entry = new QueueEntry(parked, this);
    entry.previous = this.last;
    if (this.last === null) this.first = entry;
    else this.last.next = entry;
    this.last = entry;
    if (parked.wakesOnDeletion) this.wakingOnDeletion++;
    return entry;
  }

  /** Removes an entry of this queue. The entry keeps its `next`, so that a loop over the queue can continue. */
  remove(entry: QueueEntry): void {
    const { previous, next, parked } = entry;
    if (previous === null) this.first = next;
    else previous.next = next;
    if (next === null) this.last = previous;
    else next.previous = previous;
    if (parked.wakesOnDeletion) this.wakingOnDeletion--;
  }
}
