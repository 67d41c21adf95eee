/**
 * Writes the integers of an intset as bulk strings, directly into the output. SMEMBERS of many integers takes half
 * as long as with `Intset.at` and `writeBulk` (measured, Node 20).
 */
import { Bytes, CR, DOLLAR, integerLength, LF, writeInteger, ZERO, type Output } from '../../base';
import { writeBulk } from '../../resp';
import type { Intset } from './intset';

/** "$16\r\n", a safe integer, "\r\n". */
const BULK_BYTES_MAX = 5 + 17 + 2;

/** Integers below this have at most nine digits, so their length has one. */
const ONE_DIGIT_LENGTH_LIMIT = 1e9;

const text = new Bytes();

/** Appends all elements of `intset` to `out`. */
export function writeIntegerBulks(out: Output, intset: Intset): void {
  const { length } = intset;
  for (let i = 0; i < length; i++) writeIntsetBulk(out, intset, i);
}

/** Appends element `index` of `intset` to `out`. */
export function writeIntsetBulk(out: Output, intset: Intset, index: number): void {
  const value = intset.integerAt(index);
  if (!Number.isNaN(value)) return writeIntegerBulk(out, value);
  const { buffer, start, end } = intset.at(index, text);
  writeBulk(out, buffer, start, end);
}

/** Appends a safe integer as a bulk string. */
export function writeIntegerBulk(out: Output, value: number): void {
  out.reserve(BULK_BYTES_MAX);
  const { buffer } = out;
  let at = out.position;
  if (value >= 0 && value < ONE_DIGIT_LENGTH_LIMIT) {
    out.position = writeSmallBulk(buffer, at, value | 0);
    return;
  }
  const size = integerLength(value);
  buffer[at++] = DOLLAR;
  if (size >= 10) buffer[at++] = ZERO + 1;
  buffer[at++] = ZERO + (size >= 10 ? size - 10 : size);
  buffer[at++] = CR;
  buffer[at++] = LF;
  at = writeInteger(buffer, at, value);
  buffer[at++] = CR;
  buffer[at++] = LF;
  out.position = at;
}

/** Writes an integer of 0 to 999,999,999 as a bulk string. Returns the position after it. */
function writeSmallBulk(buffer: Uint8Array, at: number, value: number): number {
  let size = 1;
  for (let limit = 10; value >= limit; limit = Math.imul(limit, 10)) size++;
  buffer[at] = DOLLAR;
  buffer[at + 1] = ZERO + size;
  buffer[at + 2] = CR;
  buffer[at + 3] = LF;
  const end = at + 4 + size;
  for (let i = end - 1; i > at + 3; i--) {
    const quotient = ((value >>> 0) / 10) >>> 0;
    buffer[i] = ZERO + value - Math.imul(quotient, 10);
    value = quotient;
  }
  buffer[end] = CR;
  buffer[end + 1] = LF;
  return end + 2;
}
