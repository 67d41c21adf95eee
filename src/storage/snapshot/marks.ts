/**
 * Marks: a set of 32-bit hashes, which is small while it has few of them, and grows without long pauses.
 *
 * It is an extendible hash table, like those of the arena (tables.ts): the upper bits of a hash choose a part, and a
 * part that is full is split. That takes microseconds, even among millions of marks. A mark takes 5 to 11 bytes. Marks
 * are not in the arena, where they would count as data and cause evictions.
 */

const CAPACITY_MIN = 8;
/** A full part of this capacity is split instead of enlarged. */
const CAPACITY_MAX = 4096;
/** Distributes similar numbers over a table: 2^32 divided by the golden ratio. */
export const SPREAD = 0x9e3779b1;

interface Part {
  /** The hashes, with open addressing; 0 marks an empty entry. The length is a power of two. */
  readonly table: Uint32Array;
  /** The number of upper bits that all its hashes share. */
  readonly depth: number;
  count: number;
}

export class Marks {
  count = 0;
  /** By the upper `depth` bits of a hash. A part with a lower depth has several places. */
  private parts = [emptyPart(CAPACITY_MIN, 0)];
  private depth = 0;
  /** Whether 0 is marked. It cannot be stored in a table. */
  private hasZero = false;

  /** Marks a hash. Returns whether it was not marked before. */
  add(hash: number): boolean {
    if (this.has(hash)) return false;
    this.count++;
    if (hash === 0) {
      this.hasZero = true;
      return true;
    }
    while (isFull(this.parts[this.placeOf(hash)])) this.makeRoom(hash);
    insert(this.parts[this.placeOf(hash)], hash);
    return true;
  }

  has(hash: number): boolean {
    if (hash === 0) return this.hasZero;
    const { table } = this.parts[this.placeOf(hash)];
    return table[entryOf(table, hash)] !== 0;
  }

  private placeOf(hash: number): number {
    // A shift by 32 would be one by 0.
    return (hash >>> 1) >>> (31 - this.depth);
  }

  /** Replaces the part of a hash by a larger one, or by two. */
  private makeRoom(hash: number): void {
    const { depth, table } = this.parts[this.placeOf(hash)];
    const isSplit = table.length === CAPACITY_MAX;
    if (isSplit && depth === this.depth) {
      this.parts = this.parts.flatMap((part) => [part, part]);
      this.depth++;
    }
    const places = 1 << (this.depth - depth);
    const first = this.placeOf(hash) & -places;
    if (isSplit) {
      this.parts.fill(emptyPart(CAPACITY_MAX, depth + 1), first, first + places / 2);
      this.parts.fill(emptyPart(CAPACITY_MAX, depth + 1), first + places / 2, first + places);
    } else {
      this.parts.fill(emptyPart(table.length * 2, depth), first, first + places);
    }
    for (let i = 0; i < table.length; i++) if (table[i] !== 0) insert(this.parts[this.placeOf(table[i])], table[i]);
  }
}

function emptyPart(capacity: number, depth: number): Part {
  return { table: new Uint32Array(capacity), depth, count: 0 };
}

function isFull({ count, table }: Part): boolean {
  return count * 4 >= table.length * 3;
}

/** Adds a hash that the part does not have. */
function insert(part: Part, hash: number): void {
  part.table[entryOf(part.table, hash)] = hash;
  part.count++;
}

/** The entry that has the hash, or else the empty one where it belongs. */
function entryOf(table: Uint32Array, hash: number): number {
  const mask = table.length - 1;
  let at = Math.imul(hash, SPREAD) >>> Math.clz32(mask);
  while (table[at] !== 0 && table[at] !== hash) at = (at + 1) & mask;
  return at;
}
