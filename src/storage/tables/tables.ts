/**
 * Tables: hash tables in the arena, which grow and shrink one page at a time. They index keys, fields and members.
 *
 * A table is an *extendible hash table* (Fagin et al., 1979). A directory maps the upper bits of a name's hash to
 * a page. A page contains up to 126 entries (hash, address) in 1 KiB, with open addressing. If a page is full,
 * only this page is split. So growth never takes longer than splitting one page, whatever the size of the table:
 * there is no gradual rehashing and no time with two tables. Small pages start at 6 entries and grow by 16, which
 * keeps them about four fifths full: 10 bytes per entry.
 *
 * Each page covers a range of hashes. Therefore growth does not affect positions "in order of hash". SCAN cursors,
 * the expiry cycle and the snapshot walk use such positions.
 *
 * A table consists of TABLE_WORDS words at `words[at]`, in memory that its owner chooses:
 *
 *   word 0   depth 0: the address of the only page, or 0; else of the directory: 2^depth pairs of page and its capacity
 *   word 1   depth; from bit 8 on the capacity of the only page, or else how many pairs of pages have the full depth
 *   word 2   number of entries
 *
 * An empty table is all zeros. Every pointer to a page is stored with the capacity of the page. So a search reads
 * only the cache line of the entry and not the page's header, and cache misses are the main cost of a search.
 *
 * Invariant: 2^(depth − local depth) directory entries point at a page. For the layout of pages, see pages.ts.
 */
import { assert, type Bytes, type Random } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import {
  capacityFor,
  homeOf,
  largerCapacity,
  PAGE_CAPACITY_MAX,
  PAGE_CAPACITY_MIN,
  PAGE_HEADER_WORDS,
  Pages,
} from './pages';
import { CACHED_ENTRIES_MAX, loadBlocks } from '../memory/prefetch';
import { sortedEntry, sortEntries } from './page-order';

/** Number of words of a table. */
export const TABLE_WORDS = 3;
/** The first position after all hashes. */
export const HASH_LIMIT = 2 ** 32;
/** A scan collects so many addresses at a time, whatever its count, because they are on the V8 heap. */
export const SCAN_STEP_MAX = 1000;

const DIRECTORY_ENTRY_BYTES = 8;
/**
 * Directories use at most this many bits of the hash. Beyond this depth, pages grow above 1 KiB instead of being split.
 */
const DEPTH_MAX = 22;
/** Two neighbours that have at most this many entries together are merged. */
const MERGE_MAX = 40;
/** Halving a directory takes a step for each entry, so it waits until the table has at most so many names for each. */
const HALVED_AT_NAMES_PER_ENTRY = 8;
/** What one more pair of pages with the full depth adds to word 1. */
const DEEPEST_PAIR = 1 << 8;
/** `reserve` plans at most so many entries for a page, so that few pages overflow by chance. */
const RESERVED_MAX = 100;

/** Checks the names of the blocks that a table's entries point at. */
export interface NameMatcher {
  hasKey(address: Address, name: Bytes): boolean;
}

export class Tables {
  readonly pages: Pages;
  /** The entry that `find` found: valid until the next call that is not a `…Found`. */
  private foundPage: Address = 0;
  private foundWord = 0;
  /** The contents of a page, for methods that read a whole page. */
  private readonly hashes: number[] = [];
  private readonly found: Address[] = [];

  constructor(
    private readonly arena: Arena,
    private readonly named: NameMatcher,
  ) {
    this.pages = new Pages(arena);
  }

  count(words: Uint32Array, at: number): number {
    return words[at + 2];
  }

  /** Returns the address of the entry, or 0. */
  find(words: Uint32Array, at: number, hash: number, name: Bytes): Address {
    let page = words[at];
    const shape = words[at + 1];
    const depth = shape & 0xff;
    let capacity = shape >>> 8;
    if (depth > 0) {
      const directory = this.arena.u32s[page >>> SEGMENT_SHIFT];
      const entry = ((page & SEGMENT_MASK) << 1) + ((hash >>> (32 - depth)) << 1);
      page = directory[entry];
      capacity = directory[entry + 1];
    } else if (page === 0) {
      return 0;
    }
    const entries = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    const end = first + (capacity << 1);
    for (let entry = first + (homeOf(hash, capacity) << 1); ;) {
      const address = entries[entry + 1];
      if (address === 0) return 0;
      if (entries[entry] === hash && this.named.hasKey(address, name)) {
        this.foundPage = page;
        this.foundWord = entry;
        return address;
      }
      entry += 2;
      if (entry === end) entry = first;
    }
  }

  /** Makes an entry the one that was found, and returns its address. `word` is its position in the page's segment. */
  select(page: Address, word: number): Address {
    this.foundPage = page;
    this.foundWord = word;
    return this.arena.u32s[page >>> SEGMENT_SHIFT][word + 1];
  }

  /** Makes the entry that `find` found point at another block with the same name. */
  replaceFound(address: Address): void {
    this.arena.u32s[this.foundPage >>> SEGMENT_SHIFT][this.foundWord + 1] = address;
  }

  /** Removes the entry that `find` found in this table. */
  removeFound(words: Uint32Array, at: number): void {
    const page = this.foundPage;
    const hash = this.pages.removeAt(page, this.foundWord);
    const count = --words[at + 2];
    if (count === 0) {
      this.drop(words, at);
      return;
    }
    if (this.pages.count(page) <= MERGE_MAX / 2) this.mergeOrShrink(words, at, page, hash);
    while (words[at + 1] < DEEPEST_PAIR && count <= HALVED_AT_NAMES_PER_ENTRY << words[at + 1])
      this.halveDirectory(words, at);
  }

  /** Adds an entry for a name that is not in the table. */
  insert(words: Uint32Array, at: number, hash: number, address: Address): void {
    let page = this.pageOf(words, at, hash);
    if (page === 0) {
      page = this.pages.create(PAGE_CAPACITY_MIN, 0, Infinity);
      this.pointDirectory(words, at, hash, 0, page);
    }
    while (this.pages.isFull(page)) page = this.makeRoom(words, at, page, hash);
    this.pages.add(page, hash, address);
    words[at + 2]++;
  }

  /** @internal Gives a table with one page the pages for `count` entries, which saves their growth in steps. */
  reserve(words: Uint32Array, at: number, count: number): void {
    const depth = Math.min(DEPTH_MAX, Math.max(0, Math.ceil(Math.log2(count / RESERVED_MAX))));
    const capacity = capacityFor(count / 2 ** depth);
    for (let hash = 0; hash < HASH_LIMIT; hash += HASH_LIMIT / 2 ** depth) {
      let page = this.pageOf(words, at, hash);
      while (this.pages.localDepth(page) < depth) {
        this.splitPage(words, at, page, hash);
        page = this.pageOf(words, at, hash);
      }
      if (this.pages.capacity(page) < capacity) this.resizePage(words, at, page, hash, capacity);
    }
  }

  // ── walking, in order of hash ────────────────────────────────────────────────────────────────────────────────

  /** The page for `hash`; 0 if the table is empty. */
  pageOf(words: Uint32Array, at: number, hash: number): Address {
    const root = words[at];
    const depth = words[at + 1] & 0xff;
    if (depth === 0) return root;
    return this.arena.u32s[root >>> SEGMENT_SHIFT][((root & SEGMENT_MASK) << 1) + ((hash >>> (32 - depth)) << 1)];
  }

  /** The first hash after the range of `page`, which contains `hash`; HASH_LIMIT after the last page. */
  pageEnd(page: Address, hash: number): number {
    const span = HASH_LIMIT / (1 << this.pages.localDepth(page));
    return Math.floor(hash / span) * span + span;
  }

  /**
   * Returns the address of a random entry of a table that is not empty. All entries are equally likely: the method
   * draws a directory entry, and a position up to the size of the largest page. It draws again if the position is
   * empty, or if an earlier directory entry points at the same page.
   *
   * Deletions in order of hash leave a deep directory for a few crowded pages. Nearly all draws would then miss, so
   * the method counts through the pages instead.
   */
  random(words: Uint32Array, at: number, random: Random): Address {
    const depth = words[at + 1] & 0xff;
    const count = this.count(words, at);
    // The draws take about 2^depth × PAGE_CAPACITY_MAX ÷ count steps, and the counting about count ÷ PAGE_CAPACITY_MAX.
    if (depth > 0 && (count / PAGE_CAPACITY_MAX) ** 2 < 1 << depth && count < HALVED_AT_NAMES_PER_ENTRY << depth)
      return this.entryOfRank(words, at, random.below(count));
    const places = depth === 0 ? words[at + 1] >>> 8 : PAGE_CAPACITY_MAX;
    const root = words[at];
    const directory = this.arena.u32s[root >>> SEGMENT_SHIFT];
    for (;;) {
      const index = depth === 0 ? 0 : random.below(1 << depth);
      const page = depth === 0 ? root : directory[((root & SEGMENT_MASK) << 1) + (index << 1)];
      const place = random.below(places);
      const capacity = this.pages.capacity(page);
      if (place >= capacity && capacity <= PAGE_CAPACITY_MAX) continue;
      // Of all directory entries that point at a page, only the first has zeros in these bits.
      if ((index & ((1 << (depth - this.pages.localDepth(page))) - 1)) !== 0) continue;
      const address = this.pages.at(page, capacity <= PAGE_CAPACITY_MAX ? place : random.below(capacity));
      if (address !== 0) return address;
    }
  }

  /** The address of entry number `rank`, if all are numbered page by page. */
  private entryOfRank(words: Uint32Array, at: number, rank: number): Address {
    const { pages } = this;
    let hash = 0;
    let page = this.pageOf(words, at, hash);
    while (rank >= pages.count(page)) {
      rank -= pages.count(page);
      hash = this.pageEnd(page, hash);
      page = this.pageOf(words, at, hash);
    }
    for (let place = 0; ; place++) {
      const address = pages.at(page, place);
      if (address !== 0 && rank-- === 0) return address;
    }
  }

  /** `Pages.read` for a caller that visits all blocks next. In a large table, their waits for main memory then overlap. */
  readPage(words: Uint32Array, at: number, page: Address, hashes: number[], addresses: Address[]): number {
    const count = this.pages.read(page, hashes, addresses);
    if (this.count(words, at) > CACHED_ENTRIES_MAX) loadBlocks(this.arena, addresses, 0, count);
    return count;
  }

  /**
   * Collects entries of the page that contains `from`, with hashes of at least `from`, in order of hash: about
   * `limit` entries, but always all entries of one hash. Their addresses replace the contents of `addresses`.
   * `hashes` gets their hashes. Returns the position for the next call; HASH_LIMIT after the last page.
   */
  collect(
    words: Uint32Array,
    at: number,
    from: number,
    limit: number,
    addresses: Address[],
    hashes?: number[],
  ): number {
    const page = this.pageOf(words, at, from);
    const entries = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    const rest = this.pageEnd(page, from) - 1 - from;
    // Only a range that very likely has more than `limit` entries is sorted at first.
    const meanGap = this.pageEnd(page, 0) / (this.pages.count(page) + 1);
    let width = Math.min(rest, Math.floor((limit + 2 + 1.5 * Math.sqrt(limit)) * meanGap));
    let sorted = sortEntries(entries, base, from | 0, width | 0);
    if (sorted <= limit && width < rest) {
      width = rest;
      sorted = sortEntries(entries, base, from | 0, width | 0);
    }
    let taken = Math.min(limit, sorted);
    while (taken > 0 && taken < sorted && entries[sortedEntry(taken)] === entries[sortedEntry(taken - 1)]) taken++;
    for (let i = 0; i < taken; i++) addresses[i] = entries[sortedEntry(i) + 1];
    if (hashes !== undefined) for (let i = 0; i < taken; i++) hashes[i] = entries[sortedEntry(i)];
    if (addresses.length !== taken) addresses.length = taken;
    loadBlocks(this.arena, addresses, 0, taken);
    return taken < sorted ? entries[sortedEntry(taken)] : from + width + 1;
  }

  /**
   * Writes the addresses of all entries with exactly this hash to `addresses`; returns their number. The result of
   * `find` stays valid.
   */
  collectHash(words: Uint32Array, at: number, hash: number, addresses: Address[]): number {
    const page = this.pageOf(words, at, hash);
    return page === 0 ? 0 : this.pages.withHash(page, hash, addresses);
  }

  /**
   * Visits about `count` entries of a table that is not empty, starting at `cursor` (0 to begin). Returns the next
   * cursor, or 0 at the end. `visit` must not change the table.
   */
  scan(words: Uint32Array, at: number, cursor: number, count: number, visit: (address: Address) => void): number {
    const addresses: Address[] = [];
    let position = cursor;
    for (let left = count; left > 0 && position < HASH_LIMIT; left -= addresses.length) {
      position = this.collect(words, at, position, Math.min(left, SCAN_STEP_MAX), addresses);
      for (const address of addresses) visit(address);
    }
    return position >= HASH_LIMIT ? 0 : position;
  }

  /**
   * Frees the pages and the directory; the table is empty afterwards. The caller must free the blocks that the
   * entries point at.
   */
  drop(words: Uint32Array, at: number): void {
    this.dismantle(words, at, 0, null, NEVER);
  }

  /**
   * Frees pages, starting with the page at hash `from`, until `isTimeUp()` returns true. Before a page is freed,
   * `free` is called with each address in it. Returns the position for the next call; until then, the table must
   * not be used. Returns HASH_LIMIT at the end, when the table is empty.
   */
  dismantle(
    words: Uint32Array,
    at: number,
    from: number,
    free: ((address: Address) => void) | null,
    isTimeUp: () => boolean,
  ): number {
    if (words[at] === 0) return HASH_LIMIT;
    const { hashes, found } = this;
    while (from < HASH_LIMIT) {
      const page = this.pageOf(words, at, from);
      if (free !== null) {
        const count = this.readPage(words, at, page, hashes, found);
        for (let i = 0; i < count; i++) free(found[i]);
      }
      from = this.pageEnd(page, from);
      this.pages.free(page);
      if (from < HASH_LIMIT && isTimeUp()) return from;
    }
    const depth = words[at + 1] & 0xff;
    if (depth > 0) this.arena.free(words[at], DIRECTORY_ENTRY_BYTES << depth);
    words[at] = words[at + 1] = words[at + 2] = 0;
    return HASH_LIMIT;
  }

  /** Moves the directory and the page for `hash` out of evacuated segments. Returns the page. The table must not be empty. */
  relocate(words: Uint32Array, at: number, hash: number): Address {
    const depth = words[at + 1] & 0xff;
    if (depth > 0) words[at] = this.arena.relocate(words[at], DIRECTORY_ENTRY_BYTES << depth);
    const page = this.pages.relocate(this.pageOf(words, at, hash));
    this.pointDirectory(words, at, hash, this.pages.localDepth(page), page);
    return page;
  }

  // ── growing and shrinking, one page at a time ───────────────────────────────────────────────────────────────

  /** Enlarges a full page or splits it; returns the page for `hash` afterwards. */
  private makeRoom(words: Uint32Array, at: number, page: Address, hash: number): Address {
    const capacity = this.pages.capacity(page);
    if (capacity < PAGE_CAPACITY_MAX) return this.resizePage(words, at, page, hash, largerCapacity(capacity));
    if (this.pages.localDepth(page) >= DEPTH_MAX) {
      assert(capacity * 2 <= 0xffff, 'names of one table share more hash bits than chance allows');
      return this.resizePage(words, at, page, hash, capacity * 2);
    }
    this.splitPage(words, at, page, hash);
    return this.pageOf(words, at, hash);
  }

  private resizePage(words: Uint32Array, at: number, page: Address, hash: number, capacity: number): Address {
    const localDepth = this.pages.localDepth(page);
    const resized = this.pages.create(capacity, localDepth, this.pages.soonest(page));
    this.pages.copyEntries(page, resized, resized, 0);
    this.pointDirectory(words, at, hash, localDepth, resized);
    this.pages.free(page);
    return resized;
  }

  private splitPage(words: Uint32Array, at: number, page: Address, hash: number): void {
    const localDepth = this.pages.localDepth(page);
    if (localDepth === (words[at + 1] & 0xff)) this.doubleDirectory(words, at);
    const bit = 2 ** (31 - localDepth);
    const upperCount = this.pages.countWith(page, bit);
    const lowerCount = this.pages.count(page) - upperCount;
    const soonest = this.pages.soonest(page);
    const lower = this.pages.create(capacityFor(lowerCount + 1), localDepth + 1, soonest);
    const upper = this.pages.create(capacityFor(upperCount + 1), localDepth + 1, soonest);
    this.pages.copyEntries(page, lower, upper, bit);
    const lowerHash = (hash & ~bit) >>> 0;
    this.pointDirectory(words, at, lowerHash, localDepth + 1, lower);
    this.pointDirectory(words, at, (lowerHash | bit) >>> 0, localDepth + 1, upper);
    if (localDepth + 1 === (words[at + 1] & 0xff)) words[at + 1] += DEEPEST_PAIR;
    this.pages.free(page);
  }

  private doubleDirectory(words: Uint32Array, at: number): void {
    const depth = words[at + 1] & 0xff;
    const old = words[at];
    const directory = this.arena.allocateForIndex(DIRECTORY_ENTRY_BYTES << (depth + 1));
    const to = this.arena.u32s[directory >>> SEGMENT_SHIFT];
    let entry = (directory & SEGMENT_MASK) << 1;
    if (depth === 0) {
      to[entry] = to[entry + 2] = old;
      to[entry + 1] = to[entry + 3] = words[at + 1] >>> 8;
    } else {
      const from = this.arena.u32s[old >>> SEGMENT_SHIFT];
      const start = (old & SEGMENT_MASK) << 1;
      const end = start + (2 << depth);
      for (let source = start; source < end; source += 2, entry += 4) {
        to[entry] = to[entry + 2] = from[source];
        to[entry + 1] = to[entry + 3] = from[source + 1];
      }
      this.arena.free(old, DIRECTORY_ENTRY_BYTES << depth);
    }
    words[at] = directory;
    words[at + 1] = depth + 1;
  }

  /** Halves a directory of which at least two entries point at every page. */
  private halveDirectory(words: Uint32Array, at: number): void {
    const depth = words[at + 1];
    const old = words[at];
    const from = this.arena.u32s[old >>> SEGMENT_SHIFT];
    const start = (old & SEGMENT_MASK) << 1;
    const end = start + (2 << depth);
    if (depth === 1) {
      words[at] = from[start];
      words[at + 1] = from[start + 1] << 8;
    } else {
      const directory = this.arena.allocateForIndex(DIRECTORY_ENTRY_BYTES << (depth - 1));
      const to = this.arena.u32s[directory >>> SEGMENT_SHIFT];
      let entry = (directory & SEGMENT_MASK) << 1;
      for (let source = start; source < end; source += 4, entry += 2) {
        to[entry] = from[source];
        to[entry + 1] = from[source + 1];
      }
      words[at] = directory;
      words[at + 1] = depth - 1;
      for (let source = start; source < end; source += 8)
        if (from[source] !== from[source + 4]) words[at + 1] += DEEPEST_PAIR;
    }
    this.arena.free(old, DIRECTORY_ENTRY_BYTES << depth);
  }

  /** After a removal: merges a nearly empty page with its neighbours, or makes it smaller. */
  private mergeOrShrink(words: Uint32Array, at: number, page: Address, hash: number): void {
    // A neighbour may have become empty long ago, and then no removal from it will come.
    while (this.merge(words, at, page, hash)) page = this.pageOf(words, at, hash);
    const count = this.pages.count(page);
    const capacity = this.pages.capacity(page);
    const smaller = capacityFor(count * 2);
    if (smaller < capacity && count * 4 <= capacity) this.resizePage(words, at, page, hash, smaller);
  }

  /** Merges a page with its neighbour, if that has the same depth and both have few entries. Returns whether it did. */
  private merge(words: Uint32Array, at: number, page: Address, hash: number): boolean {
    const { pages } = this;
    const localDepth = pages.localDepth(page);
    if (localDepth === 0) return false;
    const buddy = this.pageOf(words, at, (hash ^ (2 ** (32 - localDepth))) >>> 0);
    const total = pages.count(page) + pages.count(buddy);
    if (pages.localDepth(buddy) !== localDepth || total > MERGE_MAX) return false;
    const soonest = Math.min(pages.soonest(page), pages.soonest(buddy));
    const joined = pages.create(capacityFor(total), localDepth - 1, soonest);
    pages.copyEntries(page, joined, joined, 0);
    pages.copyEntries(buddy, joined, joined, 0);
    this.pointDirectory(words, at, hash, localDepth - 1, joined);
    if (localDepth === (words[at + 1] & 0xff)) words[at + 1] -= DEEPEST_PAIR;
    pages.free(page);
    pages.free(buddy);
    return true;
  }

  /** Makes all directory entries for hashes with the same upper `localDepth` bits as `hash` point at `page`. */
  private pointDirectory(words: Uint32Array, at: number, hash: number, localDepth: number, page: Address): void {
    const depth = words[at + 1] & 0xff;
    const capacity = this.pages.capacity(page);
    if (depth === 0) {
      words[at] = page;
      words[at + 1] = capacity << 8;
      return;
    }
    const root = words[at];
    const directory = this.arena.u32s[root >>> SEGMENT_SHIFT];
    const span = 2 << (depth - localDepth);
    const prefix = localDepth === 0 ? 0 : hash >>> (32 - localDepth);
    const first = ((root & SEGMENT_MASK) << 1) + prefix * span;
    for (let entry = first; entry < first + span; entry += 2) {
      directory[entry] = page;
      directory[entry + 1] = capacity;
    }
  }
}

const NEVER = (): boolean => false;
