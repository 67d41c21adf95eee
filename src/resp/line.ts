/**
 * Line: reads the text between a RESP type byte and CR LF, which is a length in most cases.
 *
 * Reading a length has two results, the value and the position after the line. To avoid allocating an
 * object for them, `read` returns the value and stores the position in `end`. Lengths of up to nine
 * digits, in practice all of them, take a fast path; the others (negative, malformed, incomplete, too
 * long) take a slow one. Lengths are as strict as in Redis: no plus sign, no leading zeros, no "-0".
 * As in Redis, only the CR is searched, and any byte after it is accepted as the LF.
 *
 * `searched` is the number of bytes of an incomplete line that are known to contain no CR. It makes a
 * line that arrives byte by byte cost linear time. It counts from the start of the line and therefore
 * stays valid when the bytes move.
 */
import { CR, parseIntegerAt, ZERO } from '../base';

/** The line is incomplete. */
export const CUT = -1;
/** Not an integer. */
export const MALFORMED = -2;
/** An integer below zero. */
export const NEGATIVE = -3;
/** No CR within the allowed number of bytes. */
export const TOO_LONG = -4;

const SMALL_DIGITS_MAX = 9;
/** Type byte, two digits, CR LF. */
export const SHORT_LINE_BYTES_MAX = 5;
/** The same with four digits. */
const MIDDLE_LINE_BYTES_MAX = 7;

export class Line {
  /** The position after the line's CR LF; valid unless the last result was `CUT` or `TOO_LONG`. */
  end = 0;
  private searched = 0;

  /** Forgets an incomplete line, because the next line is a different one. */
  restart(): void {
    this.searched = 0;
  }

  /**
   * Returns the length in the line whose type byte is at `position`, or one of the negative results
   * above. `bytesMax` limits the bytes before the CR, including the type byte.
   */
  read(data: Uint8Array, position: number, limit: number, bytesMax: number): number {
    if (position + SHORT_LINE_BYTES_MAX <= limit) {
      const length = shortLength(data, position);
      if (length >= 0) return this.found(length, afterShortLine(position, length));
    }
    return this.readDigits(data, position, limit, bytesMax);
  }

  private found(value: number, end: number): number {
    this.searched = 0;
    this.end = end;
    return value;
  }

  private readDigits(data: Uint8Array, position: number, limit: number, bytesMax: number): number {
    const first = position + 1;
    const last = limit - 2 < first + SMALL_DIGITS_MAX ? limit - 2 : first + SMALL_DIGITS_MAX;
    let value = 0;
    for (let at = first; at <= last; at++) {
      const byte = data[at];
      if (byte === CR) {
        if (at === first || (data[first] === ZERO && at !== first + 1)) break;
        return this.found(value, at + 2);
      }
      const digit = byte - ZERO;
      if (digit < 0 || digit > 9) break;
      value = value * 10 + digit;
    }
    return this.readSlowly(data, position, limit, bytesMax);
  }

  private readSlowly(data: Uint8Array, position: number, limit: number, bytesMax: number): number {
    const found = this.skip(data, position, limit, bytesMax);
    if (found < 0) return found;
    const value = parseIntegerAt(data, position + 1, Math.max(position + 1, this.end - 2));
    if (Number.isNaN(value)) return MALFORMED;
    return value < 0 ? NEGATIVE : value;
  }

  /** Finds the end of the line without reading its content. Returns 0, `CUT` or `TOO_LONG`. */
  skip(data: Uint8Array, position: number, limit: number, bytesMax: number): number {
    const last = position + bytesMax < limit ? position + bytesMax : limit - 1;
    let at = position + this.searched;
    while (at <= last && data[at] !== CR) at++;
    if (at <= last && at + 2 <= limit) return this.found(0, at + 2);
    const searched = at - position;
    this.searched = searched < SHORT_LINE_BYTES_MAX ? 0 : searched;
    return searched > bytesMax ? TOO_LONG : CUT;
  }
}

/** `shortLength` for the first four bytes of a line as a little-endian word; −1 also if its type byte is another. */
export function shortLengthIn(word: number, type: number): number {
  const first = ((word >> 8) & 0xff) - ZERO;
  if ((word & 0xff) !== type || first < 0 || first > 9) return -1;
  const second = (word >> 16) & 0xff;
  if (second === CR) return first;
  const ones = second - ZERO;
  return first > 0 && ones >= 0 && ones <= 9 && word >> 24 === CR ? first * 10 + ones : -1;
}

/**
 * Returns a length of one or two digits from the line whose type byte is at `position`, or -1 if the line has
 * any other content. At least `SHORT_LINE_BYTES_MAX` bytes must be available. It exists for the loop over a
 * command's arguments: with `Line.read` there, a SET took 52 ns instead of 43 (measured, Node 20). It may
 * read a line that `Line` found incomplete before, because `Line` stores no state for lines as short as this.
 */
export function shortLength(data: Uint8Array, position: number): number {
  const first = data[position + 1] - ZERO;
  if (first < 0 || first > 9) return -1;
  const second = data[position + 2];
  if (second === CR) return first;
  const ones = second - ZERO;
  return first > 0 && ones >= 0 && ones <= 9 && data[position + 3] === CR ? first * 10 + ones : -1;
}

export function afterShortLine(position: number, length: number): number {
  return length < 10 ? position + 4 : position + 5;
}

/** Like `shortLength`, for a length of three or four digits. Returns −1 also if the line does not end before `limit`. */
export function middleLength(data: Uint8Array, position: number, limit: number): number {
  if (position + MIDDLE_LINE_BYTES_MAX > limit || data[position + 1] === ZERO) return -1;
  const end = data[position + 4] === CR ? position + 4 : position + 5;
  let length = 0;
  for (let at = position + 1; at < end; at++) {
    const digit = data[at] - ZERO;
    if (digit < 0 || digit > 9) return -1;
    length = length * 10 + digit;
  }
  return data[end] === CR ? length : -1;
}

export function afterMiddleLine(position: number, length: number): number {
  return length < 1000 ? position + 6 : position + 7;
}
