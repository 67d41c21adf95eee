/**
 * SnapshotWalk: writes the keyspace as it was at one moment, while clients continue to change it. It needs no
 * fork, no pause and no copy.
 *
 * The start is O(1): the walk records the existing tables and becomes an observer of the keyspace. Then it
 * visits the keys in the order (database, slot, hash), a slice at a time. Keys that it has passed may change
 * freely. If a key that it has not passed is about to change for the first time, the walk first writes it in
 * its old state (a *pre-image*) and marks it. A marked key is not written again. A key that did not exist at
 * the beginning is also marked and is therefore never written.
 *
 * The keys of a snapshot may be in any order. So a pre-image is simply a key that is written early. It goes
 * to the same output and needs no memory of its own. Only the mark remains until the walk has passed its
 * slot. (This is copy-on-write as with fork, but per key instead of per page.)
 *
 * Keys of one slot that have the same hash are treated as one: they are marked together and written together.
 *
 * Large values are frozen and written in parts (frozen.ts). While such a value is
 * being written, pre-images of other keys are kept in `aside`.
 *
 * Data that a flush removes is kept until the walk has passed it. After SWAPDB, databases are recognized by
 * their tables.
 *
 * A walk may be limited to some slots, and single keys of other slots can be added (`include`).
 *
 * Invariant: when `run` has returned true, the output is the keyspace, or the chosen slots of it, at the
 * moment when the walk was created.
 */
import Denque from 'denque';
import { Bytes, Output } from '../../base';
import { SLOT_COUNT } from '../../slots';
import type { Database } from '../database';
import type { Keyspace, KeyspaceObserver } from '../keyspace';
import { memoryUsage } from '../memory-usage';
import type { Address } from '../memory/arena';
import { loadBytes } from '../memory/prefetch';
import { TYPE_STRING } from '../memory/record-kinds';
import type { KeyIndex } from '../tables/key-index';
import { HASH_LIMIT } from '../tables/tables';
import { PartFormat, type SnapshotFormat } from './format';
import { LARGE_LIMITS, WHOLE_BYTES_MAX, type Frozen, type LargeLimits } from './frozen';
import { Marks } from './marks';
import { PART_ENTRIES, TablePart } from './table-part';
import type { Walk } from './walks';

/** A database as it was at the beginning. */
interface WalkedDatabase {
  readonly database: Database;
  readonly index: number;
  readonly keys: KeyIndex;
  /** Null if only some slots are walked, because the sizes are then unknown. */
  readonly sizes: { readonly keys: number; readonly expiring: number } | null;
  /** By slot: hashes of keys ahead of the walk that are already written or did not exist at the beginning. */
  readonly marks: (Marks | null)[];
  isPassed: boolean;
}

/** The processor fetches the rest of a longer record ahead by itself. */
const LOADED_BYTES_MAX = 512;
/** Approximate memory of a mark. */
const MARK_BYTES = 8;
/** Approximate memory of the objects of a frozen value (measured). */
const FROZEN_BYTES = 3 * 1024;
/** While more values than this are frozen, the limits `crowded` apply. */
const CROWDED_FROM_VALUES = 256;
/** The size of a value with few elements is estimated from so many of them. */
const SAMPLES = 4;
const ALL_ARE_LARGE: LargeLimits = { elements: 1, nodes: 1, streamNodes: 1 };
const NO_DATABASE = -1;

export class SnapshotWalk implements KeyspaceObserver, Walk {
  /** The output that the caller has not taken yet. */
  readonly out = new Output();
  /** Number of keys written so far, and number of keys at the beginning. */
  keysDone = 0;
  readonly keysTotal: number;

  /** Pre-images of keys, collected while a large value is being written. */
  private readonly aside = new Output();
  /** The database that is selected at the end of `out` and of `aside`. */
  private outDatabase = NO_DATABASE;
  private asideDatabase = NO_DATABASE;
  private readonly databases: readonly WalkedDatabase[];
  /** The position of the walk: index of the database, slot and hash. Everything below it is passed. */
  private at = 0;
  private slot = 0;
  private hash = 0;
  /** The large value that is being written. */
  private current: Frozen | null = null;
  /** Large values that are still to be written, in this order. */
  private readonly waiting = new Denque<Frozen>();
  private readonly frozen = new Map<Address, Frozen>();
  /** The sum of their `asideBytes`. The throttle asks for it often, and thousands of values may wait. */
  private frozenAsideBytes = 0;
  private markCount = 0;
  private failure: Error | null = null;
  private readonly part = new TablePart((out, record) => {
    const { database, index } = this.databases[this.at];
    this.write(out, database, index, record);
    return this.waiting.length === 0;
  });
  private readonly found: Address[] = [];

  /** `chosen`: by slot, 1 if the slot is walked; null for all slots. */
  constructor(
    private readonly keyspace: Keyspace,
    private readonly format: SnapshotFormat,
    private readonly limits = LARGE_LIMITS,
    private readonly chosen: Uint8Array | null = null,
  ) {
    this.databases = keyspace
      .usedDatabases()
      .filter((database) => database.size > 0)
      .map((database) => ({
        database,
        index: database.index,
        keys: database.keys,
        sizes: chosen === null ? { keys: database.size, expiring: database.expiring } : null,
        marks: Array<Marks | null>(SLOT_COUNT).fill(null),
        isPassed: false,
      }));
    this.keysTotal = this.databases.reduce((sum, walked) => sum + this.countKeys(walked), 0);
    format.begin(this.out);
    keyspace.observe(this);
    keyspace.walks.add(this);
  }

  /** Size of the pre-images that are not in `out` yet. */
  get asideBytes(): number {
    return this.aside.length + this.frozenAsideBytes;
  }

  /** Memory of the output that was not taken yet, of all other pre-images, and of the marks. */
  get earlyBytes(): number {
    return this.waitingBytes + this.markCount * MARK_BYTES;
  }

  /** @internal The same without the marks. */
  get waitingBytes(): number {
    return this.out.length + this.asideBytes + this.frozen.size * FROZEN_BYTES;
  }

  /** Whether all pre-images so far are complete and in `out`, so that the changes since then may follow them. */
  get isBetweenValues(): boolean {
    return this.current === null && this.waiting.length === 0;
  }

  /** The caller has taken the output, and sends other commands after it. They may select another database. */
  interrupt(): void {
    this.outDatabase = NO_DATABASE;
  }

  /**
   * Continues until `isTimeUp` returns true. Returns whether everything is written. Throws the error if the
   * walk has failed; the caller must then abandon it.
   */
  run(isTimeUp: () => boolean): boolean {
    if (this.failure !== null) throw this.failure;
    for (;;) {
      this.keyspace.records.compressed.copies.rewind();
      if (this.current === null && this.waiting.length > 0) this.openLarge(this.waiting.shift()!);
      if (this.current !== null) {
        if (!this.stepLarge(this.current, isTimeUp)) return false;
        this.closeLarge(this.current);
      } else if (this.at === this.databases.length) {
        break;
      } else {
        this.walkKeys(this.databases[this.at], isTimeUp);
      }
      if (isTimeUp()) return false;
    }
    this.format.end(this.out);
    this.aside.clear();
    this.leave();
    return true;
  }

  /** Cancels the walk. Its output is unusable. */
  abandon(): void {
    this.current = null;
    this.waiting.clear();
    this.out.clear();
    this.aside.clear();
    const roots = [...this.frozen.keys()];
    for (const value of this.frozen.values()) value.release();
    this.frozen.clear();
    this.frozenAsideBytes = 0;
    for (const root of roots) this.keyspace.walks.released(root);
    this.leave();
  }

  private leave(): void {
    this.keyspace.unobserve(this);
    this.keyspace.walks.remove(this);
  }

  /**
   * Writes a key of a slot that was not chosen, in its current state. Returns false if there is no such key.
   * Must be called before the first `run`, not while a command is running, and only once for each key.
   */
  include(database: Database, key: Bytes): boolean {
    const slot = this.keyspace.slots.of(key.buffer, key.start, key.end);
    const record = database.keys.find(slot, this.keyspace.hash.of(key.buffer, key.start, key.end), key);
    if (record === 0) return false;
    if (this.outDatabase !== database.index) this.format.database(this.out, database.index, null);
    this.outDatabase = database.index;
    this.write(this.out, database, database.index, record);
    return true;
  }

  // ── in order ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Writes the next few keys. */
  private walkKeys(walked: WalkedDatabase, isTimeUp: () => boolean): void {
    const { keys } = walked;
    while (keys.count(this.slot) === 0 || !this.isChosen(walked, this.slot)) {
      this.passSlot(walked);
      if (walked.isPassed) return;
    }
    const { slot, part, out } = this;
    if (this.outDatabase !== walked.index) this.selectIn(out, walked);
    part.end = keys.collect(slot, this.hash, PART_ENTRIES, part.addresses, part.hashes);
    // The waits for main memory overlap if nothing else is done between them.
    const { arena, records } = this.keyspace;
    for (const record of part.addresses) loadBytes(arena, record, Math.min(records.sizeOf(record), LOADED_BYTES_MAX));
    this.hash = part.writeTo(out, walked.marks[slot], isTimeUp);
    if (this.hash >= HASH_LIMIT) this.passSlot(walked);
  }

  /** Returns whether the hash was not marked before. */
  private mark({ marks }: WalkedDatabase, slot: number, hash: number): boolean {
    const isNew = (marks[slot] ??= new Marks()).add(hash);
    if (isNew) this.markCount++;
    return isNew;
  }

  private isChosen({ index }: WalkedDatabase, table: number): boolean {
    return this.chosen === null || this.chosen[this.keyspace.placement.slotOfTable(index, table)] === 1;
  }

  private countKeys(walked: WalkedDatabase): number {
    if (walked.sizes !== null) return walked.sizes.keys;
    let count = 0;
    for (let table = 0; table < SLOT_COUNT; table++)
      if (this.isChosen(walked, table)) count += walked.keys.count(table);
    return count;
  }

  private passSlot(walked: WalkedDatabase): void {
    this.markCount -= walked.marks[this.slot]?.count ?? 0;
    walked.marks[this.slot] = null;
    this.hash = 0;
    if (++this.slot < SLOT_COUNT) return;
    this.slot = 0;
    this.at++;
    walked.isPassed = true;
  }

  /** Writes a key, or freezes its value if it is large. */
  private write(out: Output, database: Database, index: number, record: Address): void {
    this.keysDone++;
    const { records } = this.keyspace;
    const mayBeLarge =
      records.root(record) !== 0 || (records.valueLength(record) > WHOLE_BYTES_MAX && this.dividesString(record));
    const frozen = mayBeLarge ? this.freeze(database, index, record) : null;
    if (frozen === null) {
      this.format.whole(out, database, record);
    } else {
      this.frozen.set(frozen.root, frozen);
      this.waiting.push(frozen);
      this.frozenAsideBytes += frozen.asideBytes;
    }
  }

  /** A format of a user expects each string in one piece. */
  private dividesString(record: Address): boolean {
    return this.keyspace.records.type(record) === TYPE_STRING && this.format instanceof PartFormat;
  }

  private freeze(database: Database, databaseIndex: number, record: Address): Frozen | null {
    const { keyspace, format } = this;
    const { parts, rdb } = keyspace.types.of(record);
    if (parts === null || (rdb.module !== null && format.part === undefined)) return null;
    const source = { keyspace, format, databaseIndex, record };
    const limits = this.frozen.size > CROWDED_FROM_VALUES ? (this.limits.crowded ?? this.limits) : this.limits;
    const frozen = parts.freeze(keyspace.types.open(database, record), limits, source);
    // The value of a module is one string in an RDB, which can be compressed only as a whole.
    const bytesMax = (rdb.module === null ? limits.collectionBytes : null) ?? WHOLE_BYTES_MAX;
    if (frozen !== null || memoryUsage(source, database, record, SAMPLES) <= bytesMax) return frozen;
    return parts.freeze(keyspace.types.open(database, record), { ...limits, ...ALL_ARE_LARGE }, source);
  }

  private selectIn(out: Output, walked: WalkedDatabase): void {
    const { index, sizes } = walked;
    const isAtBeginning = out === this.out && this.slot === 0 && this.hash === 0 && this.databases[this.at] === walked;
    this.format.database(out, index, isAtBeginning ? sizes : null);
    if (out === this.out) this.outDatabase = index;
    else this.asideDatabase = index;
  }

  // ── large values ─────────────────────────────────────────────────────────────────────────────────────────────

  frozenOf(root: Address): Frozen | undefined {
    return this.frozen.get(root);
  }

  /** @internal */
  frozenGrew(bytes: number): void {
    this.frozenAsideBytes += bytes;
  }

  private openLarge(value: Frozen): void {
    this.current = value;
    if (this.outDatabase !== value.databaseIndex) {
      this.format.database(this.out, value.databaseIndex, null);
      this.outDatabase = value.databaseIndex;
    }
    this.format.open(this.out, value);
  }

  /** Returns whether the value is complete. */
  private stepLarge(value: Frozen, isTimeUp: () => boolean): boolean {
    const bytesBefore = value.asideBytes;
    const isComplete = value.step(this.out, isTimeUp);
    this.frozenAsideBytes += value.asideBytes - bytesBefore;
    return isComplete;
  }

  private closeLarge(value: Frozen): void {
    this.format.close(this.out, value);
    this.current = null;
    this.frozenAsideBytes -= value.asideBytes;
    value.release();
    this.frozen.delete(value.root);
    this.keyspace.walks.released(value.root);
    if (this.aside.length === 0) return;
    this.out.append(this.aside);
    this.outDatabase = this.asideDatabase;
    this.asideDatabase = NO_DATABASE;
  }

  // ── ahead of the walk ────────────────────────────────────────────────────────────────────────────────────────

  keyChanging(database: Database, key: Bytes): void {
    const walked = this.walkedOf(database);
    if (walked === null) return;
    const slot = this.keyspace.slots.of(key.buffer, key.start, key.end);
    if (!this.isChosen(walked, slot)) return;
    const isCurrentDatabase = walked === this.databases[this.at];
    if (isCurrentDatabase && slot < this.slot) return;
    const hash = this.keyspace.hash.of(key.buffer, key.start, key.end);
    if (isCurrentDatabase && slot === this.slot && hash < this.hash) return;
    if (!this.mark(walked, slot, hash)) return;
    const count = walked.keys.collectHash(slot, hash, this.found);
    if (count === 0) return;
    try {
      this.writeEarly(walked, count);
    } catch (error) {
      this.failed(error as Error);
    }
  }

  failed(error: Error): void {
    this.failure ??= error;
  }

  /** Writes the first `count` keys in `found` early. */
  private writeEarly(walked: WalkedDatabase, count: number): void {
    const isFree = this.current === null;
    const out = isFree ? this.out : this.aside;
    if ((isFree ? this.outDatabase : this.asideDatabase) !== walked.index) this.selectIn(out, walked);
    const bytesBefore = this.waitingBytes;
    for (let i = 0; i < count; i++) this.write(out, walked.database, walked.index, this.found[i]);
    this.keyspace.walks.preImageBytes += this.waitingBytes - bytesBefore;
  }

  /** Nothing to do: the keyspace keeps the content until the walk has ended. */
  emptying(_database: Database): void {}

  /** Nothing to do: databases are recognized by their tables and keep their original numbers in the snapshot. */
  swapping(_a: Database, _b: Database): void {}

  /** The database as it was at the beginning; null if the walk has passed it or its keys were replaced. */
  private walkedOf(database: Database): WalkedDatabase | null {
    for (const walked of this.databases) {
      if (walked.database === database) return walked.isPassed || walked.keys !== database.keys ? null : walked;
    }
    return null;
  }
}
