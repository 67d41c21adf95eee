/**
 * Writes ziplists, because Redis 5 to 6.2 (RDB version 9) expect them as the nodes of a list. legacy.ts describes
 * ziplists, and reads them.
 */
import { Bytes, copyBytes, widen } from '../../base';
import { writeInt32 } from '../../storage/int64';
import { writeLength } from '../../storage/memory/lengths';
import {
  elementBytes,
  END,
  headBytes,
  integerAt,
  isString,
  stringLength,
} from '../../storage/structures/listpack-elements';

const LISTPACK_HEADER_BYTES = 6;
const HEADER_BYTES = 10;
const COUNT_MAX = 0xffff;
/** A ziplist entry is at most so much longer than the listpack element. */
const GROWTH_BYTES_MAX = 8;

const STRING_14 = 0x40;
const STRING_32 = 0x80;
const INTEGER_16 = 0xc0;
const INTEGER_32 = 0xd0;
const INTEGER_64 = 0xe0;
const INTEGER_24 = 0xf0;
const INTEGER_8 = 0xfe;
/** The kind of the integer 0. Those up to 12 follow. */
const SMALL_FIRST = 0xf1;
const SMALL_INTEGER_MAX = 12;
const STRING_6_LIMIT = 1 << 6;
const STRING_14_LIMIT = 1 << 14;
/** The first byte of a listpack element with an integer of 64 bits. */
const LISTPACK_INT64 = 0xf4;

/** Converts the listpack `u8[start, end)` to a ziplist in new memory. */
export function ziplistOfListpack(u8: Uint8Array, start: number, end: number): Bytes {
  const known = u8[start + 4] | (u8[start + 5] << 8);
  const elements = known === COUNT_MAX ? end - start : known;
  const list = widen(new Uint8Array(HEADER_BYTES + 1 + end - start + elements * GROWTH_BYTES_MAX));
  let to = HEADER_BYTES;
  let tail = to;
  let before = 0;
  let count = 0;
  for (let at = start + LISTPACK_HEADER_BYTES; u8[at] !== END; at += elementBytes(u8, at)) {
    tail = to;
    to = writeEntry(u8, at, list, writeLength(list, to, before));
    before = to - tail;
    count++;
  }
  list[to++] = END;
  writeInt32(list, 0, to);
  writeInt32(list, 4, tail);
  const shown = Math.min(count, COUNT_MAX);
  list[8] = shown;
  list[9] = shown >>> 8;
  return new Bytes(list, 0, to);
}

/** Writes the listpack element at `at` as the kind and the data of a ziplist entry. Returns the position after it. */
function writeEntry(u8: Uint8Array, at: number, list: Uint8Array, to: number): number {
  const first = u8[at];
  if (isString(first)) {
    const length = stringLength(u8, at);
    const dataAt = at + headBytes(first);
    return copyBytes(u8, dataAt, dataAt + length, list, writeStringHead(list, to, length));
  }
  if (first === LISTPACK_INT64) {
    list[to] = INTEGER_64;
    return copyBytes(u8, at + 1, at + 9, list, to + 1);
  }
  return writeSmallInteger(list, to, integerAt(u8, at));
}

function writeStringHead(list: Uint8Array, to: number, length: number): number {
  if (length < STRING_6_LIMIT) {
    list[to] = length;
    return to + 1;
  }
  if (length < STRING_14_LIMIT) {
    list[to] = STRING_14 | (length >>> 8);
    list[to + 1] = length;
    return to + 2;
  }
  list[to] = STRING_32;
  for (let i = 1; i <= 4; i++) list[to + i] = length >>> (32 - 8 * i);
  return to + 5;
}

/** Writes an integer of up to 32 bits in the shortest form. */
function writeSmallInteger(list: Uint8Array, to: number, value: number): number {
  if (value >= 0 && value <= SMALL_INTEGER_MAX) {
    list[to] = SMALL_FIRST + value;
    return to + 1;
  }
  const bytes = [1, 2, 3].find((count) => (value << (32 - 8 * count)) >> (32 - 8 * count) === value) ?? 4;
  list[to] = [INTEGER_8, INTEGER_16, INTEGER_24, INTEGER_32][bytes - 1];
  for (let i = 0; i < bytes; i++) list[to + 1 + i] = value >> (8 * i);
  return to + 1 + bytes;
}
