/**
 * NameIndex: finds the number of a command name from its bytes, ignoring case and without allocation.
 *
 * The index is a hash table with open addressing. It is at most a quarter full, so nearly every search compares
 * only one name. The hash uses the length and three bytes, with case folded cheaply (bit 5). The comparison is
 * exact, because the table stores both spellings of every letter. A word longer than the longest name is rejected
 * without reading it, so unknown words cost no more than known ones. A lookup takes about 20 ns for a name of usual
 * length (measured, Node 20); with a hash of every byte it took 30 ns.
 */
import { ascii, assert, wordsOf } from '../base';

export const NAME_UNKNOWN = -1;

export class NameIndex {
  /** The number of the name in each slot of the table. */
  private readonly numbers: Int16Array;
  private readonly mask: number;
  /**
   * The name in slot s, in lower and upper case, begins at s * stride. The first byte in `lower` is its length, or
   * 0 if the slot is free.
   */
  private readonly lower: Uint8Array;
  private readonly upper: Uint8Array;
  private readonly stride: number;
  /** Of the last short name that was searched: its first four bytes, its last four, its length, and the result. */
  private readonly recent = new Int32Array(4);

  /** A name's number is its index in the list. Names are ASCII, not empty, and differ in more than case. */
  constructor(names: readonly string[]) {
    let size = 8;
    while (size < names.length * 4) size *= 2;
    this.stride = 1 + Math.max(0, ...names.map((name) => name.length));
    this.numbers = new Int16Array(size);
    this.mask = size - 1;
    this.lower = new Uint8Array(size * this.stride);
    this.upper = new Uint8Array(size * this.stride);
    for (const [number, name] of names.entries()) this.add(ascii(name), name, number);
  }

  private add(bytes: Uint8Array, name: string, number: number): void {
    const unknown = this.search(bytes, 0, bytes.length) === NAME_UNKNOWN;
    assert(bytes.length > 0 && unknown, `the name "${name}" is empty or occurs twice`);
    let at = hash(bytes, 0, bytes.length) & this.mask;
    while (this.lower[at * this.stride] !== 0) at = (at + 1) & this.mask;
    this.numbers[at] = number;
    this.lower[at * this.stride] = bytes.length;
    this.lower.set(ascii(name.toLowerCase()), at * this.stride + 1);
    this.upper.set(ascii(name.toUpperCase()), at * this.stride + 1);
  }

  /** The number of the name `buffer[start, end)`, ignoring case, or NAME_UNKNOWN. */
  find(buffer: Uint8Array, start: number, end: number): number {
    const length = end - start;
    const words = wordsOf(buffer);
    if (words === undefined || length < 3 || length > 8 || start === 0 || end === buffer.length)
      return this.search(buffer, start, end);
    // A pipeline often repeats the same command. Two words cover its name; with three letters, also the bytes around it.
    const head = words.getInt32(start, true);
    const tail = words.getInt32(end - 4, true);
    const { recent } = this;
    if (recent[0] !== head || recent[1] !== tail || recent[2] !== length) {
      recent[0] = head;
      recent[1] = tail;
      recent[2] = length;
      recent[3] = this.search(buffer, start, end);
    }
    return recent[3];
  }

  private search(buffer: Uint8Array, start: number, end: number): number {
    const length = end - start;
    if (length >= this.stride || length === 0) return NAME_UNKNOWN;
    for (let at = hash(buffer, start, end) & this.mask; ; at = (at + 1) & this.mask) {
      if (this.lower[at * this.stride] === 0) return NAME_UNKNOWN;
      if (this.spells(at, buffer, start, end)) return this.numbers[at];
    }
  }

  /** Whether the name in slot `at` is `buffer[start, end)`, ignoring case. */
  private spells(at: number, buffer: Uint8Array, start: number, end: number): boolean {
    const { lower, upper } = this;
    const row = at * this.stride;
    const length = end - start;
    if (lower[row] !== length) return false;
    const shift = row + 1 - start;
    let i = start;
    while (i < end && (buffer[i] === upper[i + shift] || buffer[i] === lower[i + shift])) i++;
    return i === end;
  }
}

/** A 12-bit hash of a word that is not empty. Multiplicative (Knuth, volume 3, section 6.4). */
function hash(buffer: Uint8Array, start: number, end: number): number {
  const length = end - start;
  const first = buffer[start] | 32;
  const middle = buffer[start + (length >> 1)] | 32;
  const last = buffer[end - 1] | 32;
  return Math.imul(first + (middle << 8) + (last << 16) + (length << 24), 0x9e3779b1) >>> 20;
}
