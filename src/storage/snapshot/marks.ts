/**
 * Marks: a set of 32-bit numbers in 1,024 parts, which grows without long pauses.
 *
 * Each part is a separate small hash table with open addressing. Enlarging one takes microseconds, even if the
 * whole set contains millions of marks. All marks of a part (a slot that a walk has passed) can be deleted at
 * once. A mark takes 5 to 10 bytes.
 */

/** Number of parts: 2^10, as there are slots. */
const MARK_PARTS = 1024;
/** Shifting a 32-bit number right by this gives a part number. */
export const MARK_PART_SHIFT = 22;

const CAPACITY_MIN = 8;
/** Distributes similar numbers over a table: 2^32 divided by the golden ratio. */
const SPREAD = 0x9e3779b1;

interface Part {
  /** The numbers; 0 marks an empty entry. The length is a power of two. */
  table: Uint32Array;
  count: number;
  /** Whether 0 is marked. It cannot be stored in the table. */
  hasZero: boolean;
}

export class Marks {
  private readonly parts: (Part | null)[] = Array<Part | null>(MARK_PARTS).fill(null);
  /** Number of marks in all parts. */
  count = 0;

  /** Marks a number. Returns whether it was not marked before. */
  add(part: number, value: number): boolean {
    const marks = (this.parts[part] ??= { table: new Uint32Array(CAPACITY_MIN), count: 0, hasZero: false });
    if (value === 0) {
      if (marks.hasZero) return false;
      marks.hasZero = true;
    } else {
      if ((marks.count + 1) * 4 > marks.table.length * 3) grow(marks);
      if (!insert(marks.table, value)) return false;
      marks.count++;
    }
    this.count++;
    return true;
  }

  has(part: number, value: number): boolean {
    const marks = this.parts[part];
    if (marks === null) return false;
    if (value === 0) return marks.hasZero;
    const { table } = marks;
    const mask = table.length - 1;
    for (let at = homeOf(value, mask); table[at] !== 0; at = (at + 1) & mask) if (table[at] === value) return true;
    return false;
  }

  /** Whether a part has no marks. */
  isEmpty(part: number): boolean {
    return this.parts[part] === null;
  }

  /** Deletes the marks of a part. */
  clear(part: number): void {
    const marks = this.parts[part];
    if (marks === null) return;
    this.count -= marks.count + (marks.hasZero ? 1 : 0);
    this.parts[part] = null;
  }
}

/** Adds a number to a table that is not full. Returns false if the table already contains it. */
function insert(table: Uint32Array, value: number): boolean {
  const mask = table.length - 1;
  let at = homeOf(value, mask);
  for (; table[at] !== 0; at = (at + 1) & mask) if (table[at] === value) return false;
  table[at] = value;
  return true;
}

function grow(marks: Part): void {
  const old = marks.table;
  marks.table = new Uint32Array(old.length * 2);
  for (const value of old) if (value !== 0) insert(marks.table, value);
}

function homeOf(value: number, mask: number): number {
  return (Math.imul(value, SPREAD) >>> 16) & mask;
}
