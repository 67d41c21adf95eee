/**
 * Keyspace: the numbered databases of one data node, in one arena. It is given the types of its values.
 *
 * A keyspace has no clock: its user sets the time (`setTime`). Therefore all commands of a turn see the same time, and
 * a replayed journal and a simulation see theirs. A keyspace never waits and starts nothing by itself: `ExpiryCycle`
 * and `reclaim` do a limited part of the background work, and the user calls them when a turn has time left.
 */
import { DEFAULT_LIMITS, type PackingLimits, storeAsDoubles, type Bytes, type Random } from '../base';
import { SLOT_COUNT } from '../slots';
import type { Ledger } from './accounts/ledger';
import { Compression } from './compression/compression';
import { Database, INTERNAL_DATABASE } from './database';
import { Eviction } from './eviction';
import type { KeyProbe } from './key-probe';
import { Arena, type Address } from './memory/arena';
import { Compactor } from './memory/compactor';
import { Reclaimer, type ReclaimJob } from './memory/reclaimer';
import { TYPE_HASH } from './memory/record-kinds';
import { Records } from './memory/records';
import { Walks } from './snapshot/walks';
import { StreamTotals } from './stream-totals';
import { KeyHash } from './tables/key-hash';
import type { KeyIndex } from './tables/key-index';
import { KeySlots } from './tables/key-slots';
import { Lookahead, MemberLookahead, TurnLookahead } from './tables/lookahead';
import { Placement } from './tables/placement';
import { ValueTypes, type ExpiringFields, type ValueType } from './value-type';

export interface KeyspaceOptions {
  /** How many databases SELECT can choose from. Default: 16. */
  databases?: number;
  /** Source of randomness: for the secret of the key hash, and for random keys. */
  random: Random;
}

/**
 * Is notified when keys change. Used by WATCH and by blocked clients; client tracking and keyspace events can use
 * it too.
 *
 * The observer is called during the change and may only take note of it, because the new value may not be written
 * yet. It may look up keys unless a method says otherwise, and must not write. The arguments are borrowed.
 */
export interface KeyspaceObserver {
  /**
   * A key is being added, changed, removed (also because it has expired), or gets another expiry. Must not look up
   * keys.
   */
  keyChanging(database: Database, key: Bytes): void;
  /** A database is about to lose all its keys. @param isAlone by FLUSHDB, and not because all data are replaced */
  emptying(database: Database, isAlone?: boolean): void;
  /**
   * Two databases are about to exchange their contents. If both have the same index, clients see only the first
   * one, before and after the exchange.
   */
  swapping(a: Database, b: Database): void;
}

/** Is notified when a key is removed although no command asked for it: because it has expired or was evicted. */
export interface RemovalListener {
  /** A key is being removed. The listener may only take note of it. The key is borrowed. */
  keyRemoved(database: Database, key: Bytes, isEvicted?: boolean): void;
  /** The same for a field of a hash that has expired. If it is the last one, the key is removed with it. */
  fieldRemoved?(database: Database, key: Bytes, field: Bytes): void;
  /** Follows the calls of `fieldRemoved` for the fields of one hash that were removed together. */
  fieldsRemoved?(database: Database, key: Bytes): void;
  /** Follows that if the key was removed with them. */
  lastFieldRemoved?(database: Database, key: Bytes): void;
}

/**
 * What happens when a command or the expiry cycle finds an expired key:
 * - `delete`: the key is deleted.
 * - `hide`: the key stays, but lookups do not find it. For replicas: their master says when a key is deleted.
 * - `keep`: the key stays, and lookups find it. For the replay of a journal, which contains the deletion.
 */
export type ExpiredKeys = 'delete' | 'hide' | 'keep';

/** Access clocks count seconds in 24 bits, as Redis' LRU clock. */
const ACCESS_CLOCK_MASK = 0xffffff;

export class Keyspace {
  readonly arena = new Arena();
  /** Reads the key, type, value and expiry of a record. */
  readonly records = new Records(this.arena);
  /** @internal */
  readonly compression: Compression = new Compression(this);
  readonly hash: KeyHash;
  readonly slots: KeySlots = new KeySlots(this);
  /** @internal */
  readonly placement: Placement = new Placement(this.slots);
  readonly random: Random;
  readonly databaseCount: number;
  /** Chooses the keys to remove when memory is full. */
  readonly eviction: Eviction;
  /** Moves keys together, so that memory can return to the operating system. */
  readonly compactor: Compactor;
  /** Fetches what the next commands of a pipeline need. */
  readonly lookahead: Lookahead;
  readonly memberLookahead: MemberLookahead;
  readonly turnLookahead = new TurnLookahead(this);
  /** @internal */
  readonly streams = new StreamTotals();
  /** Up to which size collections are packed. May be changed at any time. */
  readonly limits: PackingLimits = { ...DEFAULT_LIMITS };

  /** The time of this turn, in milliseconds since the epoch. */
  nowMs = 0;
  /** The time of this turn for access stamps: seconds in 24 bits. */
  accessClock = 0;
  /** The first time that was set. Sums of expiries are relative to it, so that they stay exact. */
  bornMs = 0;
  /** The number of keys that were removed because they had expired, since the start. */
  expiredKeys = 0;
  /** The same for fields of hashes. */
  expiredFields = 0;
  /** Is notified of every change; null if there is no observer. Set by `observe` and `unobserve`. */
  observer: KeyspaceObserver | null = null;
  /** Is notified of removals that no command asked for. */
  removals: RemovalListener | null = null;
  /** Is notified when a command adds a key. It may only take note of it. */
  onKeyAdded: ((database: Database, key: Bytes) => void) | null = null;
  /** @internal Counts the keys and bytes of tenants; null if there are none. */
  ledger: Ledger | null = null;
  /** @internal Is told about the keys whose hash is below `probedHashEnd`. */
  probe: KeyProbe | null = null;
  /** @internal */
  probedHashEnd = 0;
  /** What happens to expired keys. For slots that are being imported, see `expiredKeyPolicyOf`. */
  expiredKeyPolicy: ExpiredKeys = 'delete';
  /**
   * One byte per slot: 1 while the slot is being imported from another node. That node says when its keys are
   * deleted; until then expired keys stay and are found. Null if no slot is being imported.
   */
  arriving: Uint8Array | null = null;
  /** Set by `hide`: as a list, and as one byte per slot, which is null if the list is empty. */
  hiddenSlots: readonly number[] = [];
  hidden: Uint8Array | null = null;

  private readonly databases: (Database | undefined)[] = [];
  /** The result of `usedDatabases`; null after a change. */
  private used: readonly Database[] | null = null;
  /** Deleted values whose memory is not freed yet. */
  private readonly reclaimer = new Reclaimer();
  /** How many large values and flushed keys are being freed in steps, and how many were. */
  readonly lazyFrees = this.reclaimer.values;
  /** The snapshot walks in progress. */
  readonly walks = new Walks(this.reclaimer);
  /** @internal Whether the data come from a Valkey, whose replayed JSON.DEL keeps a document that it has emptied. */
  keepsEmptyRoots = false;
  /** The number of `ShadowDatabases` that are being filled (shadow.ts). */
  shadows = 0;
  /** @internal The value types that this keyspace can hold. */
  readonly types: ValueTypes;

  constructor(options: KeyspaceOptions, types: readonly ValueType[]) {
    storeAsDoubles(this, 'probedHashEnd');
    this.random = options.random;
    this.hash = new KeyHash(options.random);
    this.lookahead = new Lookahead(this);
    this.memberLookahead = new MemberLookahead(this, this.lookahead);
    this.eviction = new Eviction(this);
    this.databaseCount = options.databases ?? 16;
    this.types = new ValueTypes(this, types);
    this.compactor = new Compactor(this, this.reclaimer);
  }

  /** Sets the time. Must be called before the commands of each turn. */
  setTime(nowMs: number): void {
    this.nowMs = nowMs;
    this.accessClock = Math.floor(nowMs / 1000) & ACCESS_CLOCK_MASK;
    if (this.bornMs === 0) this.bornMs = nowMs;
  }

  /** Adds an observer. It is notified after the existing ones. */
  observe(observer: KeyspaceObserver): void {
    this.observer = withObserver(this.observer, observer);
  }

  /** Removes an observer. Does nothing if it was not added. */
  unobserve(observer: KeyspaceObserver): void {
    this.observer = withoutObserver(this.observer, observer);
  }

  /** Whether `index` is the index of a database. */
  isDatabaseIndex(index: number): boolean {
    return index >= 0 && index < this.databaseCount;
  }

  /** The database with this index, 0 … databaseCount − 1; created on first use. */
  database(index: number): Database {
    return this.databases[index] ?? this.createDatabase(index);
  }

  private createDatabase(index: number): Database {
    this.used = null;
    return (this.databases[index] = new Database(this, index));
  }

  /** Whether the database was ever used. Does not create it. */
  hasDatabase(index: number): boolean {
    return this.databases[index] !== undefined;
  }

  /** Exchanges the contents of two databases. O(1). */
  swap(a: number, b: number): void {
    const first = this.database(a);
    const second = this.database(b);
    if (a !== b) this.observer?.swapping(first, second);
    this.databases[a] = second;
    this.databases[b] = first;
    this.used = null;
    first.index = b;
    second.index = a;
    if (a !== b) this.ledger?.contentsReplaced();
  }

  /** Exchanges the contents of a database and of an internal one. References to the first one stay valid. O(1). */
  exchange(index: number, internal: Database): void {
    const visible = this.database(index);
    internal.index = index;
    this.observer?.swapping(visible, internal);
    internal.index = INTERNAL_DATABASE;
    visible.exchange(internal);
  }

  /**
   * Removes all keys of a database in O(1). `reclaim` frees their memory later; if no other keys are left, it is
   * freed at once.
   */
  flush(index: number): void {
    this.empty(this.database(index), true);
    if (this.ownsArena && this.isEmpty()) this.startOver();
  }

  /**
   * Removes all keys of all databases in O(1) and frees the memory. If the arena also contains data of a snapshot
   * or of internal databases, `reclaim` frees the memory later.
   */
  flushAll(): void {
    if (!this.ownsArena) {
      for (const database of this.usedDatabases()) this.empty(database);
      return;
    }
    for (const database of this.usedDatabases()) this.observer?.emptying(database);
    this.startOver();
  }

  /** Removes all keys of a database in O(1), also of an internal one. `reclaim` frees their memory later. */
  empty(database: Database, isAlone = false): void {
    if (database.index !== INTERNAL_DATABASE) this.observer?.emptying(database, isAlone);
    const { keys, size } = database;
    database.reset();
    this.compression.converter.learners.forget(keys);
    if (size === 0) return;
    const job = this.reclaimTables(keys);
    if (!this.walks.isAny) this.reclaimer.addValues(job, size);
    else this.walks.postpone(job, size, database.index === INTERNAL_DATABASE ? 0 : this.shareOfFlushed(size));
  }

  /** Estimates the bytes of keys that were just flushed, as if all keys had the same size. */
  private shareOfFlushed(keys: number): number {
    const allKeys = this.usedDatabases().reduce((sum, { size }) => sum + size, keys);
    return Math.max(0, Math.floor((this.arena.usedBytes - this.walks.retainedBytes) * (keys / allKeys)));
  }

  /** Whether some deleted values are not freed yet. */
  get needsReclaim(): boolean {
    return this.reclaimer.isPending;
  }

  /** Frees deleted values until `isTimeUp()` returns true. */
  reclaim(isTimeUp: () => boolean): void {
    this.reclaimer.run(isTimeUp);
  }

  /**
   * Lets `reclaim` return memory to the operating system if much of it has become free. To be called about once per
   * second.
   */
  trim(): void {
    this.eviction.fit();
    const job = this.reclaimer.isPending ? null : this.arena.trimJob();
    if (job !== null) this.reclaimer.add(job);
  }

  /**
   * Frees the data outside of a record that is about to be removed or to get another value: small data at once,
   * the rest by `reclaim`. If a snapshot still needs the value, so many `bytes` of it no longer count as used.
   */
  discardValue(record: Address, bytes = 0): void {
    const root = this.records.root(record);
    if (root !== 0) this.discardRoot(this.records.type(record), root, bytes);
  }

  /**
   * Frees a root of this type, to which no record points any more, and its contents: small data at once, the rest
   * by `reclaim`.
   */
  discardRoot(type: number, root: Address, bytes = 0): void {
    const freeing = this.types.cursor(type).reclaimJob(root);
    const job = this.ledger?.crediting(freeing, bytes) ?? freeing;
    // The estimate is a plain size.
    const isRetained =
      this.walks.isAny && this.walks.retain(root, job, Math.round(bytes * this.compression.storedShare));
    if (!isRetained) this.reclaimer.addValues(job, 1);
  }

  /**
   * Lower bound of the expiries of a hash's fields, in milliseconds since the epoch; ∞ if none has one. Only for a
   * record with `hasFieldExpiries`.
   */
  soonestFieldExpiry(record: Address): number {
    return (this.types.cursor(TYPE_HASH) as ExpiringFields).soonestExpiryIn(record);
  }

  /** Whether a hash of a database that clients see has a field with an expiry. */
  get hasFieldExpiries(): boolean {
    return this.usedDatabases().some((database) => database.expiringHashes > 0);
  }

  /** The access stamp of a new key. */
  newStamp(): number {
    return this.eviction.countsUses ? this.eviction.newStamp() : this.accessClock;
  }

  /** The new access stamp of a key when it is read. */
  usedStamp(record: number): number {
    return this.eviction.timesReads ? this.accessClock : this.eviction.usedStamp(this.records.access(record));
  }

  /** The new access stamp of a key when its value is replaced. */
  writtenStamp(record: number): number {
    return this.eviction.countsUses ? this.eviction.writtenStamp(this.records.access(record)) : this.accessClock;
  }

  /** Whether a slot is being imported from another node. */
  isArriving(slot: number): boolean {
    return this.arriving !== null && this.arriving[slot] === 1;
  }

  /** The keys of these slots, and no others, belong to another node. They are not listed, counted, drawn or evicted. */
  hide(slots: readonly number[]): void {
    const before = this.hidden;
    const isSame = slots.length === this.hiddenSlots.length && slots.every((slot) => this.isHidden(slot));
    this.hiddenSlots = slots;
    this.hidden = slots.length === 0 ? null : new Uint8Array(SLOT_COUNT);
    for (const slot of slots) this.hidden![slot] = 1;
    if (!isSame) this.ledger?.hiddenChanged(before);
  }

  isHidden(slot: number): boolean {
    return this.hidden !== null && this.hidden[slot] === 1;
  }

  /** @internal */
  isTableHidden({ index }: Database, table: number): boolean {
    return this.hidden !== null && this.hidden[this.placement.slotOfTable(index, table)] === 1;
  }

  /** What happens to expired keys of this slot. */
  expiredKeyPolicyOf(slot: number): ExpiredKeys {
    return this.isArriving(slot) ? 'keep' : this.expiredKeyPolicy;
  }

  /** The databases that were ever used. */
  usedDatabases(): readonly Database[] {
    return (this.used ??= this.databases.filter((database) => database !== undefined));
  }

  /** Seconds since a record was last accessed. */
  idleSeconds(record: number): number {
    return this.secondsSince(this.records.access(record));
  }

  /** Seconds since the time of an access stamp. */
  secondsSince(stamp: number): number {
    return (this.accessClock - stamp) & ACCESS_CLOCK_MASK;
  }

  /** Whether the arena contains only data that clients see, and deleted data. */
  get ownsArena(): boolean {
    return !this.walks.isAny && this.shadows === 0;
  }

  private isEmpty(): boolean {
    return this.usedDatabases().every((database) => database.size === 0);
  }

  private startOver(): void {
    this.reclaimer.clear();
    this.arena.reset();
    this.streams.clear();
    this.compression.clear();
    for (const database of this.databases) database?.reset();
    this.eviction.fit();
  }

  /** Creates a job that frees the keys of a flushed database. */
  private reclaimTables(tables: KeyIndex): ReclaimJob {
    let slot = 0;
    const free = (record: Address): void => {
      this.discardValue(record);
      this.records.free(record);
    };
    return (isTimeUp) => {
      while (slot < SLOT_COUNT) {
        const hasKeys = tables.count(slot) > 0;
        if (hasKeys && !tables.dismantle(slot, free, isTimeUp)) return false;
        slot++;
        if (hasKeys && isTimeUp()) return slot === SLOT_COUNT;
      }
      return true;
    };
  }
}

class ObserverPair implements KeyspaceObserver {
  constructor(
    readonly first: KeyspaceObserver,
    readonly second: KeyspaceObserver,
  ) {}

  keyChanging(database: Database, key: Bytes): void {
    this.first.keyChanging(database, key);
    this.second.keyChanging(database, key);
  }

  emptying(database: Database, isAlone?: boolean): void {
    this.first.emptying(database, isAlone);
    this.second.emptying(database, isAlone);
  }

  swapping(a: Database, b: Database): void {
    this.first.swapping(a, b);
    this.second.swapping(a, b);
  }
}

/**
 * Combines several observers of a keyspace into one.
 *
 * The keyspace has a single observer field, so that a write without observers costs only one comparison with null.
 * Two observers are stored as a pair, three as a pair that contains a pair. Pairs are immutable: an observer that
 * removes itself during a notification does not affect the notification of the others.
 */
function withObserver(existing: KeyspaceObserver | null, added: KeyspaceObserver): KeyspaceObserver {
  return existing === null ? added : new ObserverPair(existing, added);
}

/** Removes an observer; returns null if none is left. */
function withoutObserver(existing: KeyspaceObserver | null, removed: KeyspaceObserver): KeyspaceObserver | null {
  if (existing === removed) return null;
  if (!(existing instanceof ObserverPair)) return existing;
  const first = withoutObserver(existing.first, removed);
  const second = withoutObserver(existing.second, removed);
  if (first === existing.first && second === existing.second) return existing;
  return second === null ? first : withObserver(first, second);
}
