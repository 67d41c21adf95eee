/**
 * ItemScanner: finds out whether the next item of an RDB has arrived completely. An item is the header, a key
 * with its value, or an opcode with its data.
 *
 * An item is read only when it is complete. So the reader never has to stop within an item, and has nothing
 * to undo. Finding the end of an item is much less work than decoding it, because strings are skipped by
 * their length. If the bytes end too early, the scanner keeps its position and continues there when more
 * bytes have arrived. Each byte is examined only once, however small the pieces are.
 *
 * The data that follows a type is described by a *layout* (layouts.ts), which the scanner follows part by
 * part.
 *
 * Invalid data counts as complete: the reader of the item then finds the error and reports it.
 */
import type { ValueType } from '../value-type';
import * as rdb from './format';
import { HEADER_LAYOUT, itemLayouts } from './layouts';
import { MODULE_END, MODULE_FIELDS } from './modules';
import { ARRAY_ELEMENTS } from './skipping';

const ID_BYTES = 16;
const LENGTH_MASK = (1 << rdb.LENGTH_KIND_SHIFT) - 1;

/** Returned instead of a length or position: more bytes are needed, or the data is invalid. */
export const MISSING = -1;
export const IMPOSSIBLE = -2;

export class ItemScanner {
  /** Valid after `isComplete` has returned false: the minimum length of the item. */
  neededBytes = 0;
  /** Valid after it has returned true: the position after the item, or IMPOSSIBLE. */
  itemEnd = 0;
  /** Longer strings are invalid. */
  stringBytesMax = Infinity;

  protected layouts: readonly string[] = [];
  protected layout = HEADER_LAYOUT;
  /** The index of the next part of the layout, and the number of bytes of the item before this part. */
  protected part = 0;
  private measured = 0;
  /**
   * The repetitions that contain the next part: where each one begins, and how often it still has to be
   * processed.
   */
  private readonly loops: number[] = [];
  private readonly left: number[] = [];

  protected bytes: Uint8Array = NO_BYTES;
  protected end = 0;
  /** The position after the last length that was read. */
  protected after = 0;

  constructor(private readonly types: readonly ValueType[]) {}

  /** Sets the version that the header has named. */
  expectVersion(version: number): void {
    this.layouts = itemLayouts(this.types, version);
  }

  /**
   * Whether `bytes[start, end)`, which begins with the item, contains all of it. After false, the next call
   * must be for the same item with more bytes. After true, it must be for the next item.
   */
  isComplete(bytes: Uint8Array, start: number, end: number): boolean {
    this.bytes = bytes;
    this.end = end;
    let at = start + this.measured;
    if (at === start && this.layout !== HEADER_LAYOUT) {
      if (at === end) return this.stop(start, at, at + 1);
      const type = bytes[at++];
      if (type === rdb.RDB_STRING && this.isCompleteString(at)) return true;
      this.layout = this.layouts[type];
    }
    while (this.part < this.layout.length) {
      const next = this.endOf(this.layout.charAt(this.part), at);
      if (next === IMPOSSIBLE) return this.giveUp();
      if (next === MISSING || next > end) return this.stop(start, at, next);
      at = next;
    }
    this.itemEnd = at;
    this.layout = '';
    this.part = this.measured = 0;
    return true;
  }

  /** A faster check for the most frequent items: keys with string values. */
  private isCompleteString(at: number): boolean {
    const valueAt = this.endOfString(at);
    if (valueAt < 0 || valueAt >= this.end) return false;
    this.itemEnd = this.endOfString(valueAt);
    return this.itemEnd >= 0 && this.itemEnd <= this.end;
  }

  /** Reports invalid data as complete. */
  private giveUp(): true {
    this.itemEnd = IMPOSSIBLE;
    this.layout = '';
    this.part = this.measured = this.loops.length = this.left.length = 0;
    return true;
  }

  /** Keeps the position until there are more bytes. */
  private stop(start: number, at: number, next: number): false {
    this.measured = at - start;
    this.neededBytes = Math.max(next, this.end + 1) - start;
    this.bytes = NO_BYTES;
    return false;
  }

  /**
   * The end of the part that begins at `at`. It may be after the available bytes; otherwise the next part
   * becomes the current one.
   */
  protected endOf(part: string, at: number): number {
    switch (part) {
      case '(':
        return this.beginLoop(this.lengthAt(at));
      case '[':
        return this.beginLoop(this.arrayCountAt(at));
      case ')':
        this.endRepetition();
        return at;
      case 'M':
        return this.endOfModuleField(at);
    }
    const next = this.endOfPlain(part, at);
    if (next >= 0 && next <= this.end) this.part++;
    return next;
  }

  /** The current part stays the same until the last field. */
  private endOfModuleField(at: number): number {
    const opcode = this.lengthAt(at);
    if (opcode < 0) return opcode;
    if (opcode === MODULE_END) {
      this.part++;
      return this.after;
    }
    const field = MODULE_FIELDS[opcode];
    return field === undefined ? IMPOSSIBLE : this.endOfPlain(field, this.after);
  }

  private endOfPlain(part: string, at: number): number {
    switch (part) {
      case 'S':
        return this.endOfString(at);
      case 'L': {
        const length = this.lengthAt(at);
        return length < 0 ? length : this.after;
      }
      case 'E': {
        const tag = this.lengthAt(at);
        if (tag < 0) return tag;
        const data = ARRAY_ELEMENTS[tag];
        return data === undefined ? IMPOSSIBLE : this.endOfPlain(data, this.after);
      }
      case 'T':
        if (at >= this.end) return MISSING;
        return this.bytes[at] >= rdb.SCORE_NAN ? at + 1 : at + 1 + this.bytes[at];
      case 'I':
        return at + ID_BYTES;
      case 'H':
        return at + rdb.RDB_HEADER_BYTES;
      default:
        return at + Number(part);
    }
  }

  // ── repetitions ─────────────────────────────────────────────────────────────────────────────────────────────

  /** Like `lengthAt`, for the whole head of an array. */
  private arrayCountAt(at: number): number {
    const count = this.lengthAt(at);
    if (count < 0) return count;
    const flag = this.lengthAt(this.after);
    const last = flag > 0 ? this.lengthAt(this.after) : flag;
    return last < 0 ? last : count;
  }

  private beginLoop(count: number): number {
    if (count < 0) return count;
    this.part++;
    if (count === 0) {
      this.skipLoop();
    } else {
      this.loops.push(this.part);
      this.left.push(count);
    }
    return this.after;
  }

  private endRepetition(): void {
    const { loops, left } = this;
    const inner = loops.length - 1;
    if (--left[inner] > 0) {
      this.part = loops[inner];
    } else {
      loops.pop();
      left.pop();
      this.part++;
    }
  }

  /** Skips a repetition with count 0, including nested ones. */
  private skipLoop(): void {
    for (let depth = 1; depth > 0; this.part++) {
      const part = this.layout.charAt(this.part);
      if (part === '(') depth++;
      else if (part === ')') depth--;
    }
  }

  // ── lengths and strings ─────────────────────────────────────────────────────────────────────────────────────

  /**
   * The length at `at`. Very large lengths are only approximate, which is sufficient to skip the data or to
   * see that it is invalid.
   */
  protected lengthAt(at: number): number {
    const { bytes, end } = this;
    if (at >= end) return MISSING;
    const first = bytes[at];
    if (first < rdb.LENGTH_6_LIMIT) {
      this.after = at + 1;
      return first;
    }
    const isOf14Bits = first >>> rdb.LENGTH_KIND_SHIFT === rdb.LENGTH_14;
    const width = isOf14Bits ? 1 : first === rdb.LENGTH_32 ? 4 : 8;
    if (width === 8 && first !== rdb.LENGTH_64) return IMPOSSIBLE;
    this.after = at + 1 + width;
    if (this.after > end) return MISSING;
    let length = isOf14Bits ? first & LENGTH_MASK : 0;
    for (let i = at + 1; i < this.after; i++) length = length * 256 + bytes[i];
    return length;
  }

  protected endOfString(at: number): number {
    if (at >= this.end) return MISSING;
    const first = this.bytes[at];
    if (first < rdb.LENGTH_6_LIMIT) return at + 1 + first;
    switch (first) {
      case rdb.INTEGER_8:
        return at + 2;
      case rdb.INTEGER_16:
        return at + 3;
      case rdb.INTEGER_32:
        return at + 5;
      case rdb.COMPRESSED:
        return this.endOfCompressed(at + 1);
      default:
        return this.endOfBytes(this.lengthAt(at));
    }
  }

  private endOfCompressed(at: number): number {
    const compressedLength = this.lengthAt(at);
    if (compressedLength < 0) return compressedLength;
    const length = this.lengthAt(this.after);
    return length < 0 ? length : this.endOfBytes(compressedLength);
  }

  /** The position `length` bytes after the last length. */
  private endOfBytes(length: number): number {
    if (length < 0) return length;
    return length > this.stringBytesMax ? IMPOSSIBLE : this.after + length;
  }
}

const NO_BYTES = new Uint8Array(0);
