/**
 * Listpack: a list of strings and integers in one sequence of bytes, in exactly Redis' format, so that DUMP, RDB files
 * and full synchronisation copy memory. Small hashes, lists, sets and sorted sets use it.
 *
 *   u32 total bytes | u16 number of elements (65535: unknown, too many) | elements | 0xFF
 *
 * A text that is the canonical form of an int64 is stored as an integer. A `Listpack` is a reusable cursor over
 * borrowed bytes (`over`). Positions are offsets from the beginning. The cursor reads elements and writes single ones.
 * The owner of the bytes must provide the space. Data from outside must be checked once by `isValidListpack`. After
 * that, every position that a cursor returns is the position of an element, and every element is inside the bytes.
 *
 * Every command on a small collection searches a listpack. `find` analyses the text once. Then it mostly checks only
 * the first byte of each element, from which it also computes the position of the next one. A lookup table for the
 * sizes would be a third slower, because each step would wait for its memory. Finding one of 100 fields of 20 bytes
 * takes 0.4 µs (measured). (Redis: listpack.md by S. Sanfilippo; 7.2.)
 */
import { Bytes, EMPTY_BUFFER, readInt32, sameBytes, widen } from '../../base';
import { Int64, INT64_SPELLING_BYTES, writeInt32 } from '../int64';
import {
  backlenBytes,
  checkedElementBytes,
  elementBytes,
  END,
  headBytes,
  INT13,
  INT13_BYTES,
  int13Head,
  INT7_BYTES,
  integerAt,
  integerBytes,
  isIntegerAt,
  isString,
  isStringAt,
  MIDDLE_STRING,
  readBacklen,
  SHORT_STRING,
  SHORT_STRING_BIAS,
  SHORT_STRING_LIMIT,
  spellIntegerAt,
  stringBytes,
  stringLength,
  writeBacklen,
  writeIntegerElement,
  writeStringElement,
} from './listpack-elements';

export const LISTPACK_HEADER_BYTES = 6;
/** Size of an empty listpack. */
export const LISTPACK_EMPTY_BYTES = 7;
/** Returned by `first`, `next`, `find` … if there is no such element. */
export const NO_POSITION = -1;

const COUNT_UNKNOWN = 0xffff;

/** The value of the current text, if it is an integer. */
const wanted = new Int64();

export class Listpack {
  u8: Uint8Array = EMPTY_BUFFER;
  /** Where the listpack begins in `u8`. */
  base = 0;
  /** Buffers for the integer texts that `read` returns. There are two, so that two elements can be compared. */
  private readonly spellings = [
    widen(new Uint8Array(INT64_SPELLING_BYTES)),
    widen(new Uint8Array(INT64_SPELLING_BYTES)),
  ];
  private spelling = 0;

  /** Points at the listpack in `bytes`; returns this. */
  over(bytes: Bytes): this {
    this.u8 = bytes.buffer;
    this.base = bytes.start;
    return this;
  }

  /** Total size in bytes, including header and end byte. */
  get length(): number {
    return readInt32(this.u8, this.base) >>> 0;
  }

  /** Number of elements. O(1) up to 65,534. */
  get count(): number {
    const count = this.shownCount;
    if (count !== COUNT_UNKNOWN) return count;
    let walked = 0;
    for (let at = this.first(); at !== NO_POSITION; at = this.next(at)) walked++;
    return walked;
  }

  /** The position of the first element, or NO_POSITION. */
  first(): number {
    return this.u8[this.base + LISTPACK_HEADER_BYTES] === END ? NO_POSITION : LISTPACK_HEADER_BYTES;
  }

  /** The position of the last element, or NO_POSITION. */
  last(): number {
    return this.previous(this.length - 1);
  }

  /** The position of the element after the one at `at`, or NO_POSITION. */
  next(at: number): number {
    const next = at + this.sizeAt(at);
    return this.u8[this.base + next] === END ? NO_POSITION : next;
  }

  /** The position of the element before `at`, or NO_POSITION. `at` may also be the position after the last element. */
  previous(at: number): number {
    if (at === LISTPACK_HEADER_BYTES) return NO_POSITION;
    const size = readBacklen(this.u8, this.base + at);
    return at - size - backlenBytes(size);
  }

  /** The position of element `index`, or NO_POSITION. A negative index counts from the end. */
  seek(index: number): number {
    const count = this.shownCount;
    if (count !== COUNT_UNKNOWN) {
      if (index >= count || index < -count) return NO_POSITION;
      // Start from the nearer end.
      if (index > count / 2) index -= count;
      else if (-index > count / 2) index += count;
    }
    let at: number;
    if (index >= 0) {
      for (at = this.first(); at !== NO_POSITION && index > 0; index--) at = this.next(at);
    } else {
      for (at = this.last(); at !== NO_POSITION && index < -1; index++) at = this.previous(at);
    }
    return at;
  }

  /** The whole size of the element at `at`, in bytes. */
  sizeAt(at: number): number {
    return elementBytes(this.u8, this.base + at);
  }

  /**
   * Points `into` at the text of an element. The text of an integer is in a buffer of this cursor, and valid until
   * the second call after this one.
   */
  read(at: number, into: Bytes): Bytes {
    const { u8 } = this;
    const start = this.base + at;
    const first = u8[start];
    if (isString(first)) {
      const data = start + headBytes(first);
      return into.set(u8, data, data + stringLength(u8, start));
    }
    this.spelling = 1 - this.spelling;
    const text = this.spellings[this.spelling];
    return into.set(text, 0, spellIntegerAt(u8, start, text));
  }

  /** The element if it is stored as an integer and is a safe integer, else NaN. */
  integerAt(at: number): number {
    const { u8 } = this;
    const start = this.base + at;
    return isString(u8[start]) ? NaN : integerAt(u8, start);
  }

  /** Whether the element at `at` equals this text. */
  isAt(at: number, text: Bytes): boolean {
    const { u8 } = this;
    const { buffer, start, end } = text;
    const place = this.base + at;
    if (isString(u8[place])) return isStringAt(u8, place, buffer, start, end);
    return wanted.parse(buffer, start, end) && isIntegerAt(u8, place, wanted);
  }

  /**
   * Searches the element at `from` and every `step`th element after it. Returns the position of the first one that
   * equals this text, or NO_POSITION. `from` may be NO_POSITION.
   */
  find(text: Bytes, from: number, step: number): number {
    if (from === NO_POSITION) return NO_POSITION;
    const { u8, base } = this;
    const { buffer, start, end } = text;
    const length = end - start;
    const isInteger = wanted.parse(buffer, start, end);
    /**
     * The first byte of an element that equals the text: as a short string, a 7-bit integer or a 13-bit integer.
     * NO_POSITION if the text cannot have this form.
     */
    const head = length < SHORT_STRING_LIMIT ? SHORT_STRING | length : NO_POSITION;
    const small = isInteger && integerBytes(wanted) === 1 ? wanted.low : NO_POSITION;
    const middle = isInteger && integerBytes(wanted) <= 2 ? int13Head(wanted.low) : NO_POSITION;
    const lowest = wanted.low & 0xff;
    // Names usually differ at their ends, not at their beginnings.
    const last = length === 0 ? head : buffer[end - 1];
    const beforeLastAt = Math.max(0, length - 1);
    const beforeLast = length < 2 ? head : buffer[end - 2];
    let at = base + from;
    for (;;) {
      const first = u8[at];
      if (first === head) {
        const hasSameEnd = u8[at + length] === last && u8[at + beforeLastAt] === beforeLast;
        if (hasSameEnd && sameBytes(u8, at + 1, buffer, start, length)) return at - base;
        // Not computed from `first`, so that the processor need not wait for that byte before the next step.
        at += length + 2;
      } else if (first < INT13) {
        if (first === small) return at - base;
        at += first < SHORT_STRING ? INT7_BYTES : first - SHORT_STRING_BIAS;
      } else if (first < MIDDLE_STRING) {
        if (first === middle && u8[at + 1] === lowest) return at - base;
        at += INT13_BYTES;
      } else if (first === END) {
        return NO_POSITION;
      } else {
        const isFound = isString(first)
          ? isStringAt(u8, at, buffer, start, end)
          : isInteger && isIntegerAt(u8, at, wanted);
        if (isFound) return at - base;
        at += elementBytes(u8, at);
      }
      for (let left = step; left > 1; left--) {
        const skipped = u8[at];
        if (skipped < SHORT_STRING) at += INT7_BYTES;
        else if (skipped < INT13) at += skipped - SHORT_STRING_BIAS;
        else at += elementBytes(u8, at);
      }
    }
  }

  /** Writes the header and the end byte of a listpack of `bytes` bytes with `count` elements. */
  writeFrame(bytes: number, count: number): void {
    const { u8, base } = this;
    const shown = Math.min(count, COUNT_UNKNOWN);
    writeInt32(u8, base, bytes);
    u8[base + 4] = shown;
    u8[base + 5] = shown >>> 8;
    u8[base + bytes - 1] = END;
  }

  /** Writes an element of `elementSize(text)` bytes at `at`; returns the position after it. */
  write(at: number, text: Bytes): number {
    const { u8 } = this;
    const start = this.base + at;
    const isInteger = wanted.parse(text.buffer, text.start, text.end);
    const end = isInteger ? writeIntegerElement(u8, start, wanted) : writeStringElement(u8, start, text);
    return writeBacklen(u8, end, end - start) - this.base;
  }

  /** The number of elements in the header, or COUNT_UNKNOWN. */
  private get shownCount(): number {
    return this.u8[this.base + 4] | (this.u8[this.base + 5] << 8);
  }
}

/** The size of the element for `text`, in bytes. */
export function elementSize(text: Bytes): number {
  const { buffer, start, end } = text;
  const size = wanted.parse(buffer, start, end) ? integerBytes(wanted) : stringBytes(end - start);
  return size + backlenBytes(size);
}

/**
 * Whether `u8[start, end)` is a valid listpack. Accepts any bytes and reads nothing outside the range. Checks the
 * length and the end byte. With `isDeep`, also checks that the elements fill the listpack, that their backlens are
 * right, and that the header has the right number of elements. After a deep check, iteration in both directions
 * stays inside the bytes.
 */
export function isValidListpack(u8: Uint8Array, start: number, end: number, isDeep: boolean): boolean {
  const length = end - start;
  if (length < LISTPACK_EMPTY_BYTES || readInt32(u8, start) >>> 0 !== length || u8[end - 1] !== END) return false;
  if (!isDeep) return true;
  let count = 0;
  let at = start + LISTPACK_HEADER_BYTES;
  while (at < end - 1) {
    const size = checkedElementBytes(u8, at, end - 1);
    if (size === 0) return false;
    at += size;
    count++;
  }
  const shown = u8[start + 4] | (u8[start + 5] << 8);
  return shown === count || shown === COUNT_UNKNOWN;
}
