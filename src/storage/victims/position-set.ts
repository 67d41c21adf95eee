/**
 * PositionSet: the positions of some keys, for eviction among keys that are too rare to be found by chance.
 *
 * It is a table with linear probing. An entry is only a hint (see candidate.ts).
 */
import { SLOT_COUNT } from '../../slots';
import type { Candidate } from './candidate';

/** An entry has two words: the number of the table, counted from 1 through all databases, and the hash. */
const ENTRY_BYTES = 8;
export const LISTED_DATABASES = 2 ** 30 / SLOT_COUNT;
const CAPACITY_MIN = 16;
const LOAD_MAX = 3 / 4;
const LOAD_MIN = 3 / 16;
const GOLDEN_SECTION = 0.618034;

export class PositionSet {
  private words = new Int32Array(2 * CAPACITY_MIN);
  private mask = CAPACITY_MIN - 1;
  private count = 0;
  private cursor = 0;

  /** An empty set counts as nothing, so that it is never the reason for a refused write. */
  get usedBytes(): number {
    return (this.mask + 1 - CAPACITY_MIN) * ENTRY_BYTES;
  }

  add(database: number, slot: number, hash: number): void {
    if (database < 0 || database >= LISTED_DATABASES) return;
    this.put(tableOf(database, slot), hash | 0);
    if (this.count > this.mask * LOAD_MAX) this.resize(2 * (this.mask + 1));
  }

  remove(database: number, slot: number, hash: number): void {
    const { mask, words } = this;
    let hole = this.placeOf(tableOf(database, slot), hash | 0);
    if (words[2 * hole] === 0) return;
    for (let next = (hole + 1) & mask; words[2 * next] !== 0; next = (next + 1) & mask) {
      if (((next - homeOf(words[2 * next], words[2 * next + 1])) & mask) < ((next - hole) & mask)) continue;
      words[2 * hole] = words[2 * next];
      words[2 * hole + 1] = words[2 * next + 1];
      hole = next;
    }
    words[2 * hole] = 0;
    this.count--;
    if (mask >= CAPACITY_MIN && this.count < mask * LOAD_MIN) this.resize((mask + 1) / 2);
  }

  /** Sets the candidate to the next key of a round through all. Returns false if none of so many places has one that may be evicted. */
  advance(key: Candidate, placesMax = Infinity): boolean {
    const { mask, words } = this;
    // With long steps, evictions thin the table out evenly. An odd one reaches every place.
    const stride = (mask * GOLDEN_SECTION) | 1;
    for (let i = 0; i <= mask && i < placesMax; i++) {
      this.cursor = (this.cursor + stride) & mask;
      const table = words[2 * this.cursor] - 1;
      if (table >= 0 && key.find((table / SLOT_COUNT) | 0, table % SLOT_COUNT, words[2 * this.cursor + 1])) return true;
    }
    return false;
  }

  private put(table: number, hash: number): void {
    const place = this.placeOf(table, hash);
    if (this.words[2 * place] === 0) this.count++;
    this.words[2 * place] = table;
    this.words[2 * place + 1] = hash;
  }

  /** The place of an entry, or the empty one where it belongs. */
  private placeOf(table: number, hash: number): number {
    const { mask, words } = this;
    let place = homeOf(table, hash) & mask;
    while (words[2 * place] !== 0 && (words[2 * place] !== table || words[2 * place + 1] !== hash))
      place = (place + 1) & mask;
    return place;
  }

  private resize(capacity: number): void {
    const { words } = this;
    this.words = new Int32Array(2 * capacity);
    this.mask = capacity - 1;
    this.count = 0;
    for (let at = 0; at < words.length; at += 2) if (words[at] !== 0) this.put(words[at], words[at + 1]);
  }
}

function tableOf(database: number, slot: number): number {
  return database * SLOT_COUNT + slot + 1;
}

/** Keys of the same name in different databases have the same hash. */
function homeOf(table: number, hash: number): number {
  return hash ^ (Math.imul(table, 0x9e3779b1) >>> 8);
}
