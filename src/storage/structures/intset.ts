/**
 * Intset: a set of int64 in one sequence of bytes, in exactly Redis' format, so that DUMP, RDB files and full
 * synchronisation copy memory. Small sets of integers use it.
 *
 *   u32 width (2, 4 or 8 bytes) | u32 number of elements | elements, ascending          all little-endian
 *
 * All elements have the same width. A wider element widens all others. Its removal does not make them narrower again.
 *
 * An `Intset` is a reusable cursor over borrowed bytes (`over`). Values are passed as text, like members of sets. Only
 * the canonical text of an int64 can be in the set. The cursor changes the set in place. The owner of the bytes must
 * provide enough space (`sizeWith`). Data from outside must first be checked by `isValidIntset`.
 */
import { EMPTY_BUFFER, readInt32, widen, writeInteger, type Bytes } from '../../base';
import { Int64, INT64_SPELLING_BYTES, writeInt32 } from '../int64';

export const INTSET_HEADER_BYTES = 8;

const WIDTH_MIN = 2;
const WIDTH_MAX = 8;
/** If a set has more elements than this for each one that is looked up, binary searches are faster than a merge. */
const MERGE_RATIO_MAX = 16;

/** The value that is searched or inserted. */
const wanted = new Int64();
/** The element that was read last. */
const present = new Int64();

export class Intset {
  u8: Uint8Array = EMPTY_BUFFER;
  /** Where the set begins in `u8`. */
  base = 0;
  /** Buffers for the texts that `at` returns. There are two, so that two elements can be compared. */
  private readonly spellings = [
    widen(new Uint8Array(INT64_SPELLING_BYTES)),
    widen(new Uint8Array(INT64_SPELLING_BYTES)),
  ];
  private spelling = 0;

  /** Points at the set in `bytes`; returns this. */
  over(bytes: Bytes): this {
    this.u8 = bytes.buffer;
    this.base = bytes.start;
    return this;
  }

  /** Number of elements. */
  get length(): number {
    return readInt32(this.u8, this.base + 4) >>> 0;
  }

  /** Size of an element in bytes: 2, 4 or 8. */
  get widthBytes(): number {
    return this.u8[this.base];
  }

  /** Size of the whole set in bytes, including the header. */
  get byteLength(): number {
    return INTSET_HEADER_BYTES + this.length * this.widthBytes;
  }

  /** Writes the header of an empty set: INTSET_HEADER_BYTES. */
  clear(): void {
    this.writeHeader(WIDTH_MIN, 0);
  }

  /** The index of the integer with this text. Negative if the set does not contain it or the text is not an integer. */
  find(text: Bytes): number {
    if (!wanted.parse(text.buffer, text.start, text.end)) return -1;
    const width = this.widthBytes;
    return widthOf(wanted) > width ? -1 : this.search(width);
  }

  /** Whether the set contains element `index`, below `length`, of another set. */
  hasElementOf(other: Intset, index: number): boolean {
    other.read(index, other.widthBytes);
    wanted.low = present.low;
    wanted.high = present.high;
    const width = this.widthBytes;
    return widthOf(wanted) <= width && this.search(width) >= 0;
  }

  /**
   * Looks up elements of another set: `found[i]` becomes 1 if this set contains element `indexes[i]`, else 0. The
   * first `count` indexes must ascend, and this set must not be empty.
   */
  findAll(other: Intset, indexes: Uint32Array, count: number, found: Uint8Array): void {
    const { u8, length, widthBytes: width } = this;
    const otherWidth = other.widthBytes;
    if (width === WIDTH_MAX || otherWidth === WIDTH_MAX || length > count * MERGE_RATIO_MAX) {
      for (let i = 0; i < count; i++) found[i] = this.hasElementOf(other, indexes[i]) ? 1 : 0;
      return;
    }
    const end = this.placeOf(length, width);
    let place = this.placeOf(0, width);
    let value = readNarrow(u8, place, width);
    for (let i = 0; i < count; i++) {
      const sought = readNarrow(other.u8, other.placeOf(indexes[i], otherWidth), otherWidth);
      while (value < sought && place + width < end) value = readNarrow(u8, (place += width), width);
      found[i] = value === sought ? 1 : 0;
    }
  }

  /** The text of element `index`, below `length`. It is valid until the second call after this one. */
  at(index: number, into: Bytes): Bytes {
    this.spelling = 1 - this.spelling;
    const text = this.spellings[this.spelling];
    const width = this.widthBytes;
    this.read(index, width);
    return into.set(text, 0, width === WIDTH_MAX ? present.spell(text, 0) : writeInteger(text, 0, present.low));
  }

  /** Element `index`, below `length`, if it is a safe integer, else NaN. */
  integerAt(index: number): number {
    const width = this.widthBytes;
    if (width !== WIDTH_MAX) return readNarrow(this.u8, this.placeOf(index, width), width);
    this.read(index, width);
    return present.number;
  }

  /**
   * The size of the set in bytes after adding the integer with this text; the present size if the set already
   * contains it. Returns 0 if the text is not an integer.
   */
  sizeWith(text: Bytes): number {
    if (!wanted.parse(text.buffer, text.start, text.end)) return 0;
    const width = this.widthBytes;
    const needed = widthOf(wanted);
    if (needed > width) return INTSET_HEADER_BYTES + (this.length + 1) * needed;
    const size = this.byteLength;
    return this.search(width) >= 0 ? size : size + width;
  }

  /**
   * Adds the integer with this text. The caller must have provided `sizeWith(text)` bytes. Returns false if the
   * set already contains it or the text is not an integer.
   */
  insert(text: Bytes): boolean {
    if (!wanted.parse(text.buffer, text.start, text.end)) return false;
    const { length, u8 } = this;
    const width = this.widthBytes;
    const needed = widthOf(wanted);
    let index: number;
    if (needed > width) {
      // A value that needs a greater width is smaller or greater than all elements.
      index = wanted.high < 0 ? 0 : length;
      this.widen(width, needed, index === 0 ? 1 : 0);
    } else {
      const found = this.search(width);
      if (found >= 0) return false;
      index = ~found;
      const place = this.placeOf(index, width);
      u8.copyWithin(place + width, place, this.placeOf(length, width));
    }
    const newWidth = Math.max(width, needed);
    this.writeHeader(newWidth, length + 1);
    this.write(index, newWidth, wanted);
    return true;
  }

  /** Removes element `index`, below `length`. */
  removeAt(index: number): void {
    const { length } = this;
    const width = this.widthBytes;
    const place = this.placeOf(index, width);
    this.u8.copyWithin(place, place + width, this.placeOf(length, width));
    this.writeHeader(width, length - 1);
  }

  /**
   * The index of `wanted`, which must not need more than this width. If the set does not contain it, returns
   * `~index` of its position.
   */
  private search(width: number): number {
    const { u8, base } = this;
    const { low: wantedLow, high: wantedHigh } = wanted;
    let from = 0;
    let to = this.length;
    while (from < to) {
      const middle = (from + to) >>> 1;
      const place = base + INTSET_HEADER_BYTES + middle * width;
      let order: number;
      if (width === WIDTH_MAX) {
        order = readInt32(u8, place + 4) - wantedHigh;
        if (order === 0) order = (readInt32(u8, place) >>> 0) - (wantedLow >>> 0);
      } else {
        order = readNarrow(u8, place, width) - wantedLow;
      }
      if (order === 0) return middle;
      if (order < 0) from = middle + 1;
      else to = middle;
    }
    return ~from;
  }

  /**
   * Converts all elements to a greater width and moves them by `shift` positions. Starts with the last one,
   * because they need more space.
   */
  private widen(width: number, newWidth: number, shift: number): void {
    for (let index = this.length - 1; index >= 0; index--) {
      this.read(index, width);
      this.write(index + shift, newWidth, present);
    }
  }

  /** Reads element `index` into `present`. */
  private read(index: number, width: number): void {
    const place = this.placeOf(index, width);
    if (width === WIDTH_MAX) {
      present.read(this.u8, place);
    } else {
      present.low = readNarrow(this.u8, place, width);
      present.high = present.low >> 31;
    }
  }

  private write(index: number, width: number, value: Int64): void {
    const { u8 } = this;
    const place = this.placeOf(index, width);
    if (width === WIDTH_MAX) {
      value.write(u8, place);
    } else if (width === 4) {
      writeInt32(u8, place, value.low);
    } else {
      u8[place] = value.low;
      u8[place + 1] = value.low >>> 8;
    }
  }

  private writeHeader(width: number, length: number): void {
    writeInt32(this.u8, this.base, width);
    writeInt32(this.u8, this.base + 4, length);
  }

  private placeOf(index: number, width: number): number {
    return this.base + INTSET_HEADER_BYTES + index * width;
  }
}

/**
 * Whether `u8[start, end)` is a valid intset. Accepts any bytes and reads nothing outside the range. Checks for a known
 * width, the right length, ascending order and at least one element (as Redis does: there are no empty sets).
 */
export function isValidIntset(u8: Uint8Array, start: number, end: number): boolean {
  const bytes = end - start;
  if (bytes < INTSET_HEADER_BYTES) return false;
  const width = readInt32(u8, start);
  const length = readInt32(u8, start + 4) >>> 0;
  if ((width !== 2 && width !== 4 && width !== 8) || length === 0) return false;
  if (INTSET_HEADER_BYTES + length * width !== bytes) return false;
  for (let at = start + INTSET_HEADER_BYTES + width; at < end; at += width) {
    if (!isAscending(u8, at - width, at, width)) return false;
  }
  return true;
}

/** Whether the element at `a` is less than the one at `b`. */
function isAscending(u8: Uint8Array, a: number, b: number, width: number): boolean {
  if (width === 2) return readInt16(u8, a) < readInt16(u8, b);
  if (width === 4) return readInt32(u8, a) < readInt32(u8, b);
  const difference = readInt32(u8, b + 4) - readInt32(u8, a + 4);
  return difference !== 0 ? difference > 0 : readInt32(u8, a) >>> 0 < readInt32(u8, b) >>> 0;
}

/** The size in bytes that a value needs as an element. */
function widthOf(value: Int64): number {
  const { low, high } = value;
  if (high !== low >> 31) return WIDTH_MAX;
  return low >= -0x8000 && low < 0x8000 ? WIDTH_MIN : 4;
}

/** Reads an element of 2 or 4 bytes. */
function readNarrow(u8: Uint8Array, at: number, width: number): number {
  return width === 4 ? readInt32(u8, at) : readInt16(u8, at);
}

function readInt16(u8: Uint8Array, at: number): number {
  return ((u8[at] << 16) | (u8[at + 1] << 24)) >> 16;
}
