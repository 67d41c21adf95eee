/**
 * Parses and formats integers like Redis: strict decimal int64, without spaces, plus sign, leading zeros or "-0".
 *
 * JavaScript's numbers are exact up to 2^53. Nearly all values fit and are handled as numbers; the rest of
 * int64 needs BigInt. `parseInteger` returns NaN both for text that is not an integer and for an integer
 * beyond 2^53. Callers that must distinguish the two, or need the exact value, then call `parseInt64`.
 */
import type { Bytes } from './bytes';
import { MINUS, ZERO } from './characters';

export const INT64_MIN = -(2n ** 63n);
export const INT64_MAX = 2n ** 63n - 1n;

/** Converts a whole number, and reduces it to the largest int64 if it is greater. */
export function cutToInt64(value: number): bigint {
  const exact = BigInt(value);
  return exact > INT64_MAX ? INT64_MAX : exact;
}

/** The greatest length of an int64 as text: "-9223372036854775808". */
export const INT64_TEXT_MAX = 20;

/** Parses `buffer[start, end)` as an integer. Returns NaN if it is not one or is beyond ±(2^53 − 1). */
export function parseIntegerAt(buffer: Uint8Array, start: number, end: number): number {
  const length = end - start;
  if (length === 0 || length > 17) return NaN;
  let at = start;
  const negative = buffer[at] === MINUS;
  if (negative && ++at === end) return NaN;
  const first = buffer[at] - ZERO;
  if (first === 0) return length === 1 ? 0 : NaN;
  let value = 0;
  for (; at < end; at++) {
    const digit = buffer[at] - ZERO;
    if (digit < 0 || digit > 9) return NaN;
    value = value * 10 + digit;
  }
  if (value > Number.MAX_SAFE_INTEGER) return NaN;
  return negative ? -value : value;
}

/** Does the same as {@link parseIntegerAt} for a `Bytes`. */
export function parseInteger(bytes: Bytes): number {
  return parseIntegerAt(bytes.buffer, bytes.start, bytes.end);
}

/** Parses the bytes as an int64, or returns null. Allocates; use it only if `parseInteger` has returned NaN. */
export function parseInt64(bytes: Bytes): bigint | null {
  const length = bytes.length;
  if (length === 0 || length > INT64_TEXT_MAX) return null;
  const text = bytes.toLatin1();
  if (!/^(0|-?[1-9][0-9]*)$/.test(text)) return null;
  const value = BigInt(text);
  return value < INT64_MIN || value > INT64_MAX ? null : value;
}

/** Whether the bytes are an int64 in canonical form, which OBJECT ENCODING calls "int". */
export function isInt64(buffer: Uint8Array, start: number, end: number): boolean {
  const length = end - start;
  if (length === 0 || length > INT64_TEXT_MAX) return false;
  let at = start;
  const negative = buffer[at] === MINUS;
  if (negative && ++at === end) return false;
  if (buffer[at] === ZERO) return length === 1;
  for (let i = at; i < end; i++) if (buffer[i] < ZERO || buffer[i] > 57) return false;
  const digits = end - at;
  if (digits < 19) return true;
  if (digits > 19) return false;
  const limit = negative ? INT64_MIN_DIGITS : INT64_MAX_DIGITS;
  for (let i = 0; i < 19; i++) {
    const difference = buffer[at + i] - limit.charCodeAt(i);
    if (difference !== 0) return difference < 0;
  }
  return true;
}

const INT64_MAX_DIGITS = '9223372036854775807';
const INT64_MIN_DIGITS = '9223372036854775808';

/** The number of characters that `writeInteger` writes for a safe integer. */
export function integerLength(value: number): number {
  const size = Math.abs(value);
  let length = value < 0 ? 2 : 1;
  for (let limit = 10; size >= limit; limit *= 10) length++;
  return length;
}

/** Writes a safe integer as decimal text at position `at`. Returns the position after it. */
export function writeInteger(target: Uint8Array, at: number, value: number): number {
  if (value < 0) {
    target[at++] = MINUS;
    value = -value;
  }
  if (value < 10) {
    target[at] = ZERO + value;
    return at + 1;
  }
  const end = at + integerLength(value);
  let i = end;
  if (value >= 1e9) {
    // A division of doubles is slow, so there is only one. The digits come from two small integers.
    const high = Math.floor(value / 1e9);
    for (let low = (value - high * 1e9) | 0; i > end - 9; low = (low / 10) | 0) target[--i] = ZERO + (low % 10);
    value = high;
  }
  let small = value | 0;
  do {
    const quotient = (small / 10) | 0;
    target[--i] = ZERO + small - Math.imul(quotient, 10);
    small = quotient;
  } while (small > 0);
  return end;
}
