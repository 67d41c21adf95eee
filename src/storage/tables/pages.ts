/**
 * Pages: the buckets of extendible hash tables (see tables.ts). Each page is a block of the arena.
 *
 *   word 0 = count | capacity << 16, word 1 = local depth, words 2–3 = earliest expiry (double, ms; ∞ for none),
 *   then `capacity` entries of two words: hash, address (0 = empty)
 *
 * Entries use open addressing. The lower bits of the hash give the home position.
 *
 * Invariants: at least one entry of a page is empty, so that every search ends. There is no empty entry between an
 * entry and its home position: a deletion shifts entries back instead of leaving tombstones.
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';

/** Words before the first entry. */
export const PAGE_HEADER_WORDS = 4;
/** A page of 126 entries and its header take 1 KiB. A page of this capacity is split instead of enlarged. */
export const PAGE_CAPACITY_MAX = 126;
export const PAGE_CAPACITY_MIN = 6;

const HEADER_BYTES = 16;
const ENTRY_BYTES = 8;
const CAPACITY_FIRST_STEP = 14;
const CAPACITY_STEP = 16;

export class Pages {
  constructor(private readonly arena: Arena) {}

  create(capacity: number, localDepth: number, soonest: number): Address {
    const page = this.arena.allocateForIndex(HEADER_BYTES + capacity * ENTRY_BYTES);
    const words = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    words.fill(0, base, base + PAGE_HEADER_WORDS + (capacity << 1));
    words[base] = capacity << 16;
    words[base + 1] = localDepth;
    this.setSoonest(page, soonest);
    return page;
  }

  free(page: Address): void {
    this.arena.free(page, HEADER_BYTES + this.capacity(page) * ENTRY_BYTES);
  }

  /** See `Arena.relocate`. */
  relocate(page: Address): Address {
    return this.arena.relocate(page, HEADER_BYTES + this.capacity(page) * ENTRY_BYTES);
  }

  count(page: Address): number {
    return this.arena.u32s[page >>> SEGMENT_SHIFT][(page & SEGMENT_MASK) << 1] & 0xffff;
  }

  capacity(page: Address): number {
    return this.arena.u32s[page >>> SEGMENT_SHIFT][(page & SEGMENT_MASK) << 1] >>> 16;
  }

  /** The number of upper hash bits that all entries share. */
  localDepth(page: Address): number {
    return this.arena.u32s[page >>> SEGMENT_SHIFT][((page & SEGMENT_MASK) << 1) + 1];
  }

  /** Lower bound of the expiries of the keys or fields in a page. */
  soonest(page: Address): number {
    return this.arena.f64s[page >>> SEGMENT_SHIFT][(page & SEGMENT_MASK) + 1];
  }

  setSoonest(page: Address, expiryAtMs: number): void {
    this.arena.f64s[page >>> SEGMENT_SHIFT][(page & SEGMENT_MASK) + 1] = expiryAtMs;
  }

  /** Lowers the bound to the expiry of an entry of the page. */
  noteExpiry(page: Address, expiryAtMs: number): void {
    if (expiryAtMs < this.soonest(page)) this.setSoonest(page, expiryAtMs);
  }

  isFull(page: Address): boolean {
    return this.count(page) >= fillMax(this.capacity(page));
  }

  /** Adds an entry. The page must not be full. */
  add(page: Address, hash: number, record: Address): void {
    put(this.arena.u32s[page >>> SEGMENT_SHIFT], (page & SEGMENT_MASK) << 1, hash, record);
  }

  /** Removes the entry at `word` of the page's segment; returns its hash. */
  removeAt(page: Address, word: number): number {
    const words = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    const capacity = words[base] >>> 16;
    const hash = words[word];
    const first = base + PAGE_HEADER_WORDS;
    let hole = (word - first) >>> 1;
    for (let next = hole; ;) {
      if (++next === capacity) next = 0;
      const at = first + (next << 1);
      if (words[at + 1] === 0) break;
      // An entry may fill the hole if its home position is at or before the hole, in circular order.
      const distance = next - homeOf(words[at], capacity);
      const toHole = next - hole;
      if ((distance < 0 ? distance + capacity : distance) >= (toHole < 0 ? toHole + capacity : toHole)) {
        words[first + (hole << 1)] = words[at];
        words[first + (hole << 1) + 1] = words[at + 1];
        hole = next;
      }
    }
    words[first + (hole << 1) + 1] = 0;
    words[base]--;
    return hash;
  }

  /** Copies the entries to `hashes` and `addresses`; returns their number. */
  read(page: Address, hashes: number[], addresses: number[]): number {
    const words = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    const end = base + PAGE_HEADER_WORDS + ((words[base] >>> 16) << 1);
    let count = 0;
    for (let at = base + PAGE_HEADER_WORDS; at < end; at += 2) {
      if (words[at + 1] === 0) continue;
      hashes[count] = words[at];
      addresses[count++] = words[at + 1];
    }
    return count;
  }

  /** Makes entry `place`, which is not empty, point at another block with the same name. */
  setAt(page: Address, place: number, address: Address): void {
    this.arena.u32s[page >>> SEGMENT_SHIFT][((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS + (place << 1) + 1] =
      address;
  }

  /** Copies the addresses of the entries with this hash to `addresses`; returns their number. */
  withHash(page: Address, hash: number, addresses: Address[], countMax = 0xffff): number {
    const words = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    const capacity = words[base] >>> 16;
    const first = base + PAGE_HEADER_WORDS;
    const end = first + (capacity << 1);
    let count = 0;
    for (let at = first + (homeOf(hash, capacity) << 1); words[at + 1] !== 0 && count < countMax;) {
      if (words[at] === hash) addresses[count++] = words[at + 1];
      at += 2;
      if (at === end) at = first;
    }
    return count;
  }

  /** The address in entry `place`, 0 … capacity − 1; 0 if the entry is empty. */
  at(page: Address, place: number): Address {
    const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    return this.arena.u32s[page >>> SEGMENT_SHIFT][first + (place << 1) + 1];
  }

  /** The number of entries whose hash has `bit` set. */
  countWith(page: Address, bit: number): number {
    const words = this.arena.u32s[page >>> SEGMENT_SHIFT];
    const base = (page & SEGMENT_MASK) << 1;
    const end = base + PAGE_HEADER_WORDS + ((words[base] >>> 16) << 1);
    let count = 0;
    for (let at = base + PAGE_HEADER_WORDS; at < end; at += 2) {
      if (words[at + 1] !== 0 && (words[at] & bit) !== 0) count++;
    }
    return count;
  }

  /** Copies all entries of `from`: to `upper` if the hash has `bit` set, else to `lower`. */
  copyEntries(from: Address, lower: Address, upper: Address, bit: number): void {
    const words = this.arena.u32s[from >>> SEGMENT_SHIFT];
    const base = (from & SEGMENT_MASK) << 1;
    const lowerWords = this.arena.u32s[lower >>> SEGMENT_SHIFT];
    const lowerBase = (lower & SEGMENT_MASK) << 1;
    const upperWords = this.arena.u32s[upper >>> SEGMENT_SHIFT];
    const upperBase = (upper & SEGMENT_MASK) << 1;
    const end = base + PAGE_HEADER_WORDS + ((words[base] >>> 16) << 1);
    for (let at = base + PAGE_HEADER_WORDS; at < end; at += 2) {
      const record = words[at + 1];
      if (record === 0) continue;
      const hash = words[at];
      if ((hash & bit) !== 0) put(upperWords, upperBase, hash, record);
      else put(lowerWords, lowerBase, hash, record);
    }
  }
}

/** Writes an entry into a page that is not full, and updates the count. */
function put(words: Uint32Array, base: number, hash: number, record: Address): void {
  const capacity = words[base] >>> 16;
  const first = base + PAGE_HEADER_WORDS;
  const end = first + (capacity << 1);
  let at = first + (homeOf(hash, capacity) << 1);
  while (words[at + 1] !== 0) {
    at += 2;
    if (at === end) at = first;
  }
  words[at] = hash;
  words[at + 1] = record;
  words[base]++;
}

/**
 * The home position of a hash, where the search begins: its lower 10 bits, scaled to the page. The entries of a page may
 * share all the other 22.
 */
export function homeOf(hash: number, capacity: number): number {
  return ((hash & 0x3ff) * capacity) >>> 10;
}

/** The next larger capacity. Only for capacities below the largest one. */
export function largerCapacity(capacity: number): number {
  return capacity === PAGE_CAPACITY_MIN ? CAPACITY_FIRST_STEP : capacity + CAPACITY_STEP;
}

/** The smallest capacity that is enough for `count` entries, or the largest one. */
export function capacityFor(count: number): number {
  let capacity = PAGE_CAPACITY_MIN;
  while (capacity < PAGE_CAPACITY_MAX && fillMax(capacity) < count) capacity = largerCapacity(capacity);
  return capacity;
}

/** How many entries a page of this capacity takes before it must grow: about seven eighths, never all. */
function fillMax(capacity: number): number {
  return capacity - (capacity < 16 ? 1 : capacity >>> 3);
}
