/**
 * StringScanner: finds the strings of an RDB that passes by in pieces, without decoding anything else. It follows the
 * layouts of the items as ItemScanner does, but holds only the current string and not the whole item.
 */
import { widen } from '../../base';
import * as rdb from './format';
import { IMPOSSIBLE, ItemScanner, MISSING } from './item-scanner';
import { MODULE_FIELDS } from './modules';
import { QUICK_BYTES_MAX } from './writer';

/** So many bytes may be added at a time. */
export const PIECE_BYTES_MAX = 256 * 1024;
/** A first byte and two lengths. */
const HEAD_BYTES_MAX = 19;

export class StringScanner extends ItemScanner {
  /** The caller adds bytes from `filled` on, after `compact`. */
  readonly window = widen(Buffer.allocUnsafeSlow(HEAD_BYTES_MAX + QUICK_BYTES_MAX + PIECE_BYTES_MAX));
  filled = 0;
  /** Everything before this position is scanned. It is beyond `filled` while a long string passes. */
  at = 0;
  /** The offset of the window in the RDB. */
  base = 0;
  /** Whether `at` is directly after the opcode of the end. */
  isEnded = false;
  isInvalid = false;

  /** The string that was found has its head at `headAt`, and its bytes from `dataAt` to `at`. */
  headAt = 0;
  dataAt = 0;
  /** Its length after decompression, or 0 if it is not compressed. */
  expandedBytes = 0;

  private isAtString = false;

  constructor(layouts: readonly string[]) {
    super([]);
    this.layouts = layouts;
    this.bytes = this.window;
  }

  /** The bytes of the window before this position are not needed any more. */
  get scanned(): number {
    return Math.min(this.at, this.filled);
  }

  /** Finds the next string that is no integer and has at most QUICK_BYTES_MAX. Returns false if the window has no more. */
  next(): boolean {
    this.end = this.filled;
    while (this.isAtString || this.skipToString()) {
      const { at, window } = this;
      const end = this.endOfString(at);
      if (end < 0) return this.stopAt(end);
      const first = window[at];
      this.dataAt = first < rdb.LENGTH_6_LIMIT ? at + 1 : this.after;
      const isWanted = (first < rdb.INTEGER_8 || first === rdb.COMPRESSED) && end - this.dataAt <= QUICK_BYTES_MAX;
      if (isWanted && end > this.filled) return false;
      this.isAtString = false;
      this.headAt = at;
      this.at = end;
      if (!isWanted) continue;
      this.expandedBytes = 0;
      if (first === rdb.COMPRESSED) {
        this.lengthAt(at + 1);
        this.expandedBytes = this.lengthAt(this.after);
      }
      return true;
    }
    return false;
  }

  /** Drops the scanned bytes. */
  compact(): void {
    const { scanned } = this;
    this.window.copyWithin(0, scanned, this.filled);
    this.filled -= scanned;
    this.at -= scanned;
    this.base += scanned;
  }

  private skipToString(): boolean {
    while (!this.isEnded) {
      if (this.part === this.layout.length) {
        if (this.at >= this.filled) return false;
        const type = this.window[this.at++];
        this.isEnded = type === rdb.OPCODE_END;
        this.layout = this.layouts[type];
        this.part = 0;
        continue;
      }
      const part = this.layout.charAt(this.part);
      if (part === 'S') {
        this.part++;
        return (this.isAtString = true);
      }
      if (part === 'M' && MODULE_FIELDS[this.lengthAt(this.at)] === 'S') {
        this.at = this.after;
        return (this.isAtString = true);
      }
      const next = this.endOf(part, this.at);
      // The parenthesis takes no bytes, so it is passed even while the end of a long string has not arrived.
      if (next < 0 || (next > this.filled && part !== ')')) return this.stopAt(next < 0 ? next : MISSING);
      this.at = next;
    }
    return false;
  }

  private stopAt(reason: number): false {
    // A part that leaves no room for the next piece can only be a long string of an array.
    this.isInvalid = reason === IMPOSSIBLE || this.filled - this.scanned > HEAD_BYTES_MAX + QUICK_BYTES_MAX;
    return false;
  }
}
