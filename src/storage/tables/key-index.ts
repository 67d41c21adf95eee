/**
 * KeyIndex: finds the record of a key in one database. It consists of 1,024 hash tables, one per slot (see tables.ts).
 *
 * Pages and tables store the earliest expiry of their keys (a lower bound). With it, the expiry cycle goes directly to
 * the expired keys and needs no memory per key.
 */
import type { Bytes, Random } from '../../base';
import { SLOT_COUNT } from '../../slots';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import { homeOf, PAGE_HEADER_WORDS, type Pages } from './pages';
import { ENTRY_BLOCKS, FETCH_MAX, fetchEntries, locateEntry, SCRATCH_ROW } from '../memory/prefetch';
import { TYPES_MAX } from '../memory/record-kinds';
import { type Records } from '../memory/records';
import { HASH_LIMIT, TABLE_WORDS, Tables } from './tables';

/** Slots are counted in ranges of 32, so that `slotOfRank` needs about 32 steps instead of 512. */
const RANGE_SHIFT = 5;
/** A few keys may come before the turn of their slot, because they changed during the snapshot. */
const ANTICIPATED_AT = 100;
/** This limits what a wrong guess costs, beside slots that hash tags have filled. */
const ANTICIPATED_MAX = 200_000;

export class KeyIndex {
  /** Lower bound of the expiries in each slot's table, in ms; ∞ if no key expires. */
  readonly soonest = new Float64Array(SLOT_COUNT).fill(Infinity);
  /**
   * The earliest expiry that was noted since the expiry cycle set this to ∞. The key may be in a part of the table
   * that the cycle has already passed.
   */
  soonestNoted = Infinity;
  /** @internal The number of keys by the tag of their type. The database counts only the types that are modules. */
  readonly moduleKeys = new Uint32Array(TYPES_MAX);
  /** @internal How many values in a row have not shrunk. */
  failedCompressions = 0;
  readonly pages: Pages;
  private readonly tables: Tables;
  /** The tables of all slots. */
  private readonly words = new Uint32Array(SLOT_COUNT * TABLE_WORDS);
  /** The number of keys in each range of slots. */
  private readonly rangeCounts = new Uint32Array(SLOT_COUNT >>> RANGE_SHIFT);
  private foundSlot = 0;
  /** The hash up to which the table that is being freed is already freed. */
  private dismantled = 0;

  /** Set by Lookahead. False as soon as an entry or a page may have moved. */
  hasStableEntries = false;
  /** Between the passes of `fetchPages`. */
  private readonly entryWords = new Int32Array(FETCH_MAX);

  constructor(
    private readonly arena: Arena,
    records: Records,
  ) {
    this.tables = new Tables(arena, records);
    this.pages = this.tables.pages;
  }

  /** The number of keys in a slot's table. */
  count(slot: number): number {
    return this.words[slot * TABLE_WORDS + 2];
  }

  /** The slot of key number `rank`, if all keys are numbered from 0 in the order of their slots. The key must exist. */
  slotOfRank(rank: number): number {
    const { rangeCounts } = this;
    let range = 0;
    while (rank >= rangeCounts[range]) rank -= rangeCounts[range++];
    let slot = range << RANGE_SHIFT;
    while (rank >= this.count(slot)) rank -= this.count(slot++);
    return slot;
  }

  /** @internal The first slot from this one on that has keys; at least SLOT_COUNT if there is none. */
  nextUsedSlot(slot: number): number {
    while (slot < SLOT_COUNT && this.count(slot) === 0) {
      const range = slot >>> RANGE_SHIFT;
      slot = this.rangeCounts[range] === 0 ? (range + 1) << RANGE_SHIFT : slot + 1;
    }
    return slot;
  }

  /** The record of a key, or 0. */
  find(slot: number, hash: number, key: Bytes): Address {
    this.foundSlot = slot;
    return this.tables.find(this.words, slot * TABLE_WORDS, hash, key);
  }

  /** Makes an entry the one that was found, and returns its record. `word` is its position in the page's segment. */
  select(slot: number, page: Address, word: number): Address {
    this.foundSlot = slot;
    return this.tables.select(page, word);
  }

  /** `locateEntry` in the table of one slot. */
  locate(row: number, slot: number, hash: number): void {
    locateEntry(this.arena, row, this.words, slot * TABLE_WORDS, hash);
  }

  /**
   * Loads the entries and records of up to FETCH_MAX keys into the processor's cache. Writes the most likely record of each
   * key to `addresses`, or 0.
   */
  fetch(slots: Int32Array, hashes: Uint32Array, count: number, addresses?: Address[]): void {
    for (let i = 0; i < count; i++) this.locate(SCRATCH_ROW + i, slots[i], hashes[i]);
    fetchEntries(this.arena, SCRATCH_ROW, SCRATCH_ROW + count);
    if (addresses !== undefined) for (let i = 0; i < count; i++) addresses[i] = ENTRY_BLOCKS[SCRATCH_ROW + i];
  }

  /**
   * Reads the headers of the pages that several keys will be inserted into, all at a time, and the entries at the
   * home positions. Returns the XOR of these words, so that V8 does not optimize the reads away.
   */
  fetchPages(slots: Int32Array, hashes: Uint32Array, count: number): number {
    const { u32s } = this.arena;
    const { entryWords } = this;
    for (let i = 0; i < count; i++) entryWords[i] = this.pageOf(slots[i], hashes[i]);
    let sum = 0;
    for (let i = 0; i < count; i++) {
      const page = entryWords[i] >>> 0;
      if (page === 0) continue;
      const words = u32s[page >>> SEGMENT_SHIFT];
      const head = (page & SEGMENT_MASK) << 1;
      sum ^= words[head] ^ words[head + PAGE_HEADER_WORDS + (homeOf(hashes[i], words[head] >>> 16) << 1)];
    }
    return sum;
  }

  /** Makes the entry that `find` found point at another record of the same key. */
  replaceFound(record: Address): void {
    this.tables.replaceFound(record);
  }

  /** Removes the entry that `find` found. */
  removeFound(): void {
    const slot = this.foundSlot;
    this.hasStableEntries = false;
    this.tables.removeFound(this.words, slot * TABLE_WORDS);
    this.rangeCounts[slot >>> RANGE_SHIFT]--;
    if (this.count(slot) === 0) this.soonest[slot] = Infinity;
  }

  /** Adds an entry for a key that is not in the index. */
  insert(slot: number, hash: number, record: Address): void {
    this.hasStableEntries = false;
    this.tables.insert(this.words, slot * TABLE_WORDS, hash, record);
    this.rangeCounts[slot >>> RANGE_SHIFT]++;
  }

  /**
   * @internal Must be called after an insertion by a loader. Our snapshots have their keys in the order of the slots. So a
   * table that begins to fill will probably get as large as the two before it, and need not grow there in steps.
   */
  anticipate(slot: number): void {
    if (this.count(slot) !== ANTICIPATED_AT || slot < 2) return;
    const expected = Math.min(this.count(slot - 1), this.count(slot - 2), ANTICIPATED_MAX);
    if (expected > 4 * ANTICIPATED_AT) this.tables.reserve(this.words, slot * TABLE_WORDS, expected);
  }

  /** Records in the key's page and table that one of their keys expires at `expiryAtMs`. */
  noteExpiry(slot: number, hash: number, expiryAtMs: number): void {
    if (expiryAtMs < this.soonest[slot]) this.soonest[slot] = expiryAtMs;
    if (expiryAtMs < this.soonestNoted) this.soonestNoted = expiryAtMs;
    this.pages.noteExpiry(this.pageOf(slot, hash), expiryAtMs);
  }

  /** The page for `hash`; 0 if the slot's table is empty. */
  pageOf(slot: number, hash: number): Address {
    return this.tables.pageOf(this.words, slot * TABLE_WORDS, hash);
  }

  /** The first hash after the range of `page`, which contains `hash`; 2^32 after the last page. */
  pageEnd(page: Address, hash: number): number {
    return this.tables.pageEnd(page, hash);
  }

  /** The record of a random key of a slot that is not empty. All keys of the slot are equally likely. */
  random(slot: number, random: Random): Address {
    return this.tables.random(this.words, slot * TABLE_WORDS, random);
  }

  /** `Tables.collect` for the table of one slot, which must not be empty. */
  collect(slot: number, from: number, limit: number, records: Address[], hashes?: number[]): number {
    return this.tables.collect(this.words, slot * TABLE_WORDS, from, limit, records, hashes);
  }

  /** `Tables.relocate` for the table of one slot. */
  relocate(slot: number, hash: number): void {
    this.hasStableEntries = false;
    this.tables.relocate(this.words, slot * TABLE_WORDS, hash);
  }

  /** `Tables.collectHash` for the table of one slot. */
  collectHash(slot: number, hash: number, records: Address[]): number {
    return this.tables.collectHash(this.words, slot * TABLE_WORDS, hash, records);
  }

  /**
   * Frees the table of one slot, and its records with `free`, until `isTimeUp()` returns true. Returns whether
   * everything is freed. Only for tables that are not in use any more.
   */
  dismantle(slot: number, free: (record: Address) => void, isTimeUp: () => boolean): boolean {
    this.hasStableEntries = false;
    this.dismantled = this.tables.dismantle(this.words, slot * TABLE_WORDS, this.dismantled, free, isTimeUp);
    if (this.dismantled < HASH_LIMIT) return false;
    this.dismantled = 0;
    return true;
  }
}
