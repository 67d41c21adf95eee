/**
 * Call: one command on its way through a handler of a data node. It adds the keyspace to what the calls of all nodes
 * have.
 *
 * There is one Call for all commands; `begin` prepares it for the next. A handler parses its arguments, checks them,
 * changes the keyspace, writes one reply, and reports the number of changes (`changed`). A command that changed
 * something propagates itself: the journal gets its bytes. If its effect depended on chance, the clock or a wait, the
 * handler propagates another command that gives the same result everywhere (`propagate`).
 */
import type { User } from '../acl';
import {
  assert,
  Bytes,
  copyBytes,
  EMPTY_BUFFER,
  isFailpointOn,
  parseInt64,
  parseInteger,
  widen,
  type Output,
  type World,
} from '../../base';
import {
  CommandCall,
  LimitReached,
  timeoutMsOf,
  timeoutMsOfSeconds,
  type CallNode,
  type CallSession,
  type CommandSpec,
} from '../../commands';
import { STREAM_LIMITS } from '../replication';
import type { ProtocolLimits, ReceivedCommand } from '../../resp';
import {
  Draft,
  Dumps,
  TYPE_STRING,
  type Address,
  type Collection,
  type Database,
  type Journal,
  type Keyspace,
  type Strings,
  type ValueType,
} from '../../storage';
import { Hash, List, MemberSet, SortedSet, Stream } from '../../values';
import type { Blocking, BlockingSession, Parked, Wait } from './blocking';
import { WRONG_TYPE } from './error-replies';
import type { KeyEvent, KeyEvents } from './key-events';

/** Returned if the key holds a value of another type. The error reply is already written. */
export const WRONG = -1;

/** Work on more bytes, or on more elements, needs `timeAlone`. */
export const BRIEF_BYTES_MAX = 4096;
export const BRIEF_ELEMENTS_MAX = 100;

/** Size of the buffer for `keep`. If it is full, a new one is allocated. */
const KEPT_BYTES_MIN = 65_536;
/** A larger buffer is released after the command. */
const KEPT_BYTES_MAX = 1024 * 1024;

const RESULT_BYTES_UNCHECKED = 1024 * 1024;

interface DataSettings {
  readonly 'bf-error-rate': number;
  readonly 'bf-expansion-factor': number;
  readonly 'bf-initial-size': number;
  readonly 'client-output-buffer-limit': { readonly normal: { readonly hardBytes: number } };
  readonly 'hll-sparse-max-bytes': number;
  readonly maxmemory: number;
  readonly 'maxmemory-policy': string;
  readonly 'rdb-version': number;
  readonly rdbcompression: boolean;
}

/** What the handlers of data commands use of the node. Handlers that need more of it take a NodeCall. */
export interface CallHost extends CallNode {
  readonly world: World;
  readonly settings: CallNode['settings'] & { readonly values: DataSettings };
  readonly limits: ProtocolLimits;
  readonly keyspace: Keyspace;
  readonly strings: Strings;
  readonly journal: Journal;
  readonly blocking: Blocking;
  readonly keyEvents: KeyEvents;
  readonly statistics: CallNode['statistics'] & {
    keyspaceHits: number;
    keyspaceMisses: number;
    checkedPayloads: number;
    beginTimed(nowMs: () => number): number;
  };
  changes: number;
}

/** What the handlers of data commands use of the client's session. */
export interface DataSession extends CallSession, BlockingSession {
  /** CLIENT NO-TOUCH: reads do not mark keys as used. */
  readonly noTouch: boolean;
  readonly user: User;
  /** A second user, whose rules apply within scripts. */
  readonly callers: readonly User[];
  readonly out: Output;
  parked: Parked | null;
}

export type Handler = (call: Call) => void;

export class Call extends CommandCall {
  declare args: ReceivedCommand;
  session!: DataSession;
  database!: Database;
  /** Whether `block` may be called. Within EXEC it may not: a command that finds nothing replies at once. */
  mayBlock = true;
  /** Whether the command comes from a file or from the master. Then its effect must not depend on the current time. */
  isReplay = false;
  /** Whether a script has called the command. */
  isInScript = false;
  /** Whether the command propagates itself if it changes something; see `propagate`. */
  propagatesItself = true;
  /** Set by `timeAlone`, and cleared by Dispatch. */
  isTimedAlone = false;
  /** The blocked command that is being run again; else null. */
  retried: Parked | null = null;

  readonly keyspace: Keyspace;
  readonly strings: Strings;
  readonly hash: Hash;
  readonly list: List;
  /** For commands on two lists. */
  readonly otherList: List;
  readonly listDraft: Draft<List>;
  readonly set: MemberSet;
  /** For commands on two sets. */
  readonly otherSet: MemberSet;
  /** For commands on any number of sets; extended as needed. */
  readonly sets: MemberSet[] = [];
  readonly setDraft: Draft<MemberSet>;
  readonly stream: Stream;
  readonly sortedSet: SortedSet;
  /** For commands on any number of sorted sets; extended as needed. */
  readonly sortedSets: SortedSet[] = [];
  readonly sortedSetDraft: Draft<SortedSet>;
  readonly dumps: Dumps;
  /** Points at a value. Shared: the next use overwrites it. */
  readonly value = new Bytes();

  private readonly cursors: Collection[] = [];
  /** The buffer of `keep`, and how much of it the command has used. */
  private kept: Uint8Array = EMPTY_BUFFER;
  private keptBytes = 0;

  constructor(readonly node: CallHost) {
    super();
    this.keyspace = node.keyspace;
    this.strings = node.strings;
    this.hash = new Hash(node.keyspace);
    this.list = new List(node.keyspace);
    this.otherList = new List(node.keyspace);
    this.listDraft = new Draft(node.keyspace, new List(node.keyspace));
    this.set = new MemberSet(node.keyspace);
    this.otherSet = new MemberSet(node.keyspace);
    this.setDraft = new Draft(node.keyspace, new MemberSet(node.keyspace));
    this.stream = new Stream(node.keyspace);
    this.sortedSet = new SortedSet(node.keyspace);
    this.sortedSetDraft = new Draft(node.keyspace, new SortedSet(node.keyspace));
    this.dumps = new Dumps(node.keyspace);
  }

  begin(session: DataSession, spec: CommandSpec, args: ReceivedCommand): void {
    if (this.session !== session) this.session = session;
    if (this.database !== session.database) this.database = session.database;
    if (this.keptBytes > 0) this.forgetKept();
    this.take(spec, args, session.reply);
  }

  /** Returns the cursor for commands on a type that has no field here. */
  cursorOf<Cursor extends Collection>(type: ValueType<Cursor>): Cursor {
    return (this.cursors[type.tag] ??= type.cursor(this.keyspace, 'live')) as Cursor;
  }

  /** Times the rest of this command by itself, for the slow log. See `Declaration.isTimedByHandler`. */
  timeAlone(): void {
    this.isTimedAlone = true;
    this.node.statistics.beginTimed(this.node.world.clock.monotonicMs);
  }

  override checkResultSize(bytes: number, laterBytesMin = 0): void {
    if (bytes <= RESULT_BYTES_UNCHECKED || this.isReplay) return;
    const { hardBytes } = this.node.settings.values['client-output-buffer-limit'].normal;
    if (hardBytes > 0 && this.session.out.length >= hardBytes && !this.spec.isWrite && !this.isInScript)
      throw new LimitReached('ERR the reply exceeds client-output-buffer-limit');
    super.checkResultSize(bytes - this.keyspace.arena.usedBytes, laterBytesMin);
  }

  /** Argument i as an integer of at least 0, limited to 2^53 − 1. NaN after the error reply. */
  natural(i: number, error: string): number {
    const value = parseInteger(this.arg(i));
    if (value >= 0) return value;
    const exact = parseInt64(this.arg(i));
    if (exact !== null && exact >= 0n) return Number.MAX_SAFE_INTEGER;
    return this.failWith(NaN, error);
  }

  /** The same for an integer of at least 1. */
  positive(i: number, error: string): number {
    const value = this.natural(i, error);
    if (value !== 0) return value;
    return this.failWith(NaN, error);
  }

  /** The record of the key in argument i, for reading; 0 if there is none. Counts as a hit or miss. */
  lookup(i: number): Address {
    return this.lookupKey(this.arg(i));
  }

  /** The same for a key that is not an argument. */
  lookupKey(key: Bytes): Address {
    const { noTouch } = this.session;
    return this.countLookup(key, noTouch ? this.database.peek(key) : this.database.find(key), !noTouch);
  }

  /** The same, but marks the key as used in spite of CLIENT NO-TOUCH. */
  touch(i: number): Address {
    const key = this.arg(i);
    return this.countLookup(key, this.database.find(key), true);
  }

  /** The same, but never marks the key as used: for commands that report on a key and do not read its value. */
  peek(i: number): Address {
    const key = this.arg(i);
    return this.countLookup(key, this.database.peek(key), false);
  }

  private countLookup(key: Bytes, record: Address, isUse: boolean): Address {
    this.database.probe?.read(this.database, record, isUse);
    if (record === 0 && this.node.keyEvents.isOn) this.node.keyEvents.notify('keymiss', this.database, key);
    if (record === 0) this.node.statistics.keyspaceMisses++;
    else this.node.statistics.keyspaceHits++;
    return record;
  }

  /** The same for a key that must hold a string. WRONG after the error reply if it holds another type. */
  lookupString(i: number): Address {
    return this.requireString(this.lookup(i));
  }

  /** The record of a string, for writing; 0 if there is none, WRONG after the error reply. */
  findString(i: number): Address {
    return this.requireString(this.findForWrite(i));
  }

  /** The same for a string whose bytes are to be changed in place. */
  findEditableString(i: number): Address {
    const record = this.findString(i);
    return record === WRONG ? WRONG : this.keyspace.compression.editable(this.database, record);
  }

  /** Whether the user may read any key with this command. In a script, so must the user of a proxy. */
  get mayReadAllKeys(): boolean {
    return this.users.every((user) => user.isUnrestricted || user.mayReadAllKeysWith(this.spec, this.args));
  }

  /** All users whose rules apply to this command. */
  get users(): User[] {
    const { isInScript, session } = this;
    return [session.user, ...(isInScript ? session.callers : [])];
  }

  /**
   * Points `collection` at the key in argument i, for reading. A missing key is an empty collection. Null after the
   * error reply if the key holds another type. Counts as a hit or miss.
   */
  readable<T extends Collection>(collection: T, i: number): T | null {
    return this.open(collection, i, this.lookup(i));
  }

  /** The same for writing. */
  writable<T extends Collection>(collection: T, i: number): T | null {
    return this.open(collection, i, this.findForWrite(i));
  }

  private findForWrite(i: number): Address {
    const { database } = this;
    const record = database.find(this.arg(i));
    if (record !== 0) database.probe?.opened(database, record);
    return record;
  }

  private open<T extends Collection>(collection: T, i: number, record: Address): T | null {
    if (record !== 0 && this.keyspace.records.type(record) !== collection.type) return this.failWith(null, WRONG_TYPE);
    collection.open(this.database, this.arg(i), record);
    return collection;
  }

  /** Copies bytes that the next write to the keyspace would invalidate. The copy is valid until the handler returns. */
  keep(bytes: Bytes): Bytes {
    const length = bytes.end - bytes.start;
    if (this.kept.length < this.keptBytes + length) {
      this.kept = widen(new Uint8Array(Math.max(KEPT_BYTES_MIN, length)));
      this.keptBytes = 0;
    }
    const start = this.keptBytes;
    this.keptBytes = copyBytes(bytes.buffer, bytes.start, bytes.end, this.kept, start);
    return new Bytes(this.kept, start, this.keptBytes);
  }

  private forgetKept(): void {
    this.keptBytes = 0;
    if (this.kept.length > KEPT_BYTES_MAX) this.kept = EMPTY_BUFFER;
  }

  private requireString(record: Address): Address {
    if (record === 0 || this.keyspace.records.type(record) === TYPE_STRING) return record;
    return this.failWith(WRONG, WRONG_TYPE);
  }

  /** The value of a string's record, valid until the next write to the keyspace. Overwrites `this.value`. */
  stringOf(record: Address): Bytes {
    return this.keyspace.records.value(record, this.value);
  }

  // ── waiting ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Blocks the command, for the first time or again. The handler must then return without a reply and without changes.
   * It is called again when one of the keys was changed. Allowed only if `mayBlock`.
   */
  block(wait: Wait): void {
    assert(this.mayBlock, `${this.spec.name} blocks where no command may`);
    this.session.parked = this.retried ?? this.node.blocking.park(this.session, this.spec, this.args, wait);
  }

  /** Argument i, a timeout in seconds with fractions, as whole ms; 0 means no timeout. NaN after the error reply. */
  timeout(i: number): number {
    return this.waitable(timeoutMsOfSeconds(this.arg(i), this.keyspace.nowMs));
  }

  /** Argument i, a timeout in whole ms; 0 means no timeout. NaN after the error reply. */
  timeoutMs(i: number): number {
    return this.waitable(timeoutMsOf(this.arg(i), this.keyspace.nowMs));
  }

  private waitable(timeout: number | string): number {
    if (typeof timeout === 'number') return timeout;
    return this.failWith(NaN, timeout);
  }

  // ── propagation to the journal ───────────────────────────────────────────────────────────────────────────────

  /** Whether the journal is in use. If not, a handler need not say what its command propagates. */
  get isPropagating(): boolean {
    return this.node.journal.isActive;
  }

  /** The longest string that the command may make. A replayed one has passed the limit of the server that first ran it. */
  get stringBytesMax(): number {
    return (this.isReplay && !isFailpointOn('replay-checks-limits') ? STREAM_LIMITS : this.node.limits).bulkBytesMax;
  }

  /** The command does not propagate itself. The handler may still call `propagate`. */
  propagateNothing(): void {
    this.propagatesItself = false;
  }

  /**
   * Propagates a command of `count` words instead of this one. The caller must write the words next. May be called
   * several times.
   */
  propagate(count: number): Journal {
    this.propagatesItself = false;
    return this.node.journal.begin(this.database.index, count);
  }

  /** Propagates this command even if it reports no change. */
  propagateUnchanged(): void {
    this.propagatesItself = false;
    if (this.isPropagating) this.node.journal.append(this.database.index, this.args);
  }

  /**
   * Whether an expiry time has already passed, so that the key in argument 1 must be deleted at once. False while a
   * file or the master's stream is replayed: those contain the deletion themselves.
   */
  expiresAtOnce(whenMs: number): boolean {
    if (whenMs > this.keyspace.nowMs) return false;
    const slot = this.keyspace.placement.slotOfKey(this.database.index, this.arg(1));
    return this.keyspace.expiredKeyPolicyOf(slot) === 'delete';
  }

  // ── changes ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Counts changes to the keyspace, for save points. If there are any, publishes the event of the key in argument i.
   */
  changed(count = 1, event: KeyEvent | null = null, i = 1): void {
    this.node.changes += count;
    if (event !== null && count > 0) this.notify(event, i);
  }

  /** The same for elements that were removed from a collection, which is deleted with its last one. */
  removed(count: number, event: KeyEvent, collection: Collection): void {
    this.node.changes += count;
    const { keyEvents } = this.node;
    if (!keyEvents.isOn || count === 0) return;
    keyEvents.notify(event, this.database, collection.keyView);
    if (!collection.exists) keyEvents.notify('del', this.database, collection.keyView);
  }

  /** Publishes a keyspace notification about the key in argument i. */
  notify(event: KeyEvent, i = 1, database = this.database): void {
    const { keyEvents } = this.node;
    if (keyEvents.isOn) keyEvents.notify(event, database, this.arg(i));
  }

  /** Must be called before the key in argument i gets a whole new value of this type. It may look the key up. */
  replacing(i: number, type: number): void {
    const { keyEvents } = this.node;
    if (!keyEvents.isOn) return;
    keyEvents.replaced(this.database, this.arg(i), keyEvents.typeToReplace(this.database, this.arg(i)), type);
  }

  /** Names the field in argument i in the next event. */
  noteField(i: number): void {
    const { keyEvents } = this.node;
    if (keyEvents.namesFields) keyEvents.noteField(this.arg(i));
  }

  /** For helpers of several commands whose events have their names. */
  get eventOfCommand(): KeyEvent {
    return this.spec.lowerCaseName as KeyEvent;
  }
}
