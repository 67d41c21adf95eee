/**
 * Converts the packed collections of Redis versions before 7 to listpacks, and listpacks to ziplists.
 *
 *   ziplist   u32 bytes | u32 offset of the last entry | u16 entries (65535: unknown) | entries | 0xFF
 *     entry   size of the previous entry: u8, or 254 and u32 | kind and length, or kind and integer | bytes
 *   zipmap    u8 pairs (254: unknown) | length | name | length | u8 free | value | free bytes … | 0xFF
 *     length  u8 up to 253, or 254 and u32
 *
 * All numbers are little-endian, except the lengths of longer strings in ziplists. The bytes are untrusted:
 * if they are invalid, the functions return null and read nothing outside of them. (Redis: ziplist.c,
 * zipmap.c of 6.2.)
 */
import { Bytes, copyBytes, readInt32, widen, writeInteger } from '../../base';
import { Int64, INT64_SPELLING_BYTES, writeInt32 } from '../int64';
import { writeLength } from '../memory/lengths';
import { LISTPACK_HEADER_BYTES } from '../structures/listpack';
import { elementBytes, headBytes, integerAt, isString, stringLength } from '../structures/listpack-elements';
import { ListpackBuilder } from './listpack-builder';

const END = 0xff;
const LONG_MARK = 254;
const LONG_BYTES = 5;

const ZIPLIST_HEADER_BYTES = 10;
const ZIPLIST_COUNT_UNKNOWN = 0xffff;
const ZIPMAP_COUNT_UNKNOWN = 254;

/** Kinds of ziplist entries: strings are identified by the upper two bits, integers by the whole byte. */
const KIND_SHIFT = 6;
const STRING_6 = 0;
const STRING_14 = 1;
const STRING_32 = 2;
/** Number of bytes for kind and length, by kind of string. */
const STRING_HEAD_BYTES = [1, 2, LONG_BYTES];
const INTEGER_16 = 0xc0;
const INTEGER_32 = 0xd0;
const INTEGER_64 = 0xe0;
const INTEGER_24 = 0xf0;
const INTEGER_8 = 0xfe;
/** Integers from 0 to 12 are stored in the kind itself. */
const SMALL_FIRST = 0xf1;
const SMALL_LAST = 0xfd;
const STRING_6_LIMIT = 1 << 6;
const STRING_14_LIMIT = 1 << 14;
/** The first byte of a listpack element with an integer of 64 bits. */
const LISTPACK_INT64 = 0xf4;
/** A ziplist entry is at most so much longer than the listpack element. */
const GROWTH_BYTES_MAX = 8;

const wide = new Int64();
const spelling = new Uint8Array(INT64_SPELLING_BYTES);
const text = new Bytes();

/** Converts a ziplist to a listpack in new memory. Returns null if it is invalid. */
export function listpackOfZiplist({ buffer, start, end }: Bytes): Bytes | null {
  const last = end - 1;
  if (end - start <= ZIPLIST_HEADER_BYTES || buffer[last] !== END) return null;
  if (readInt32(buffer, start) >>> 0 !== end - start) return null;
  const builder = new ListpackBuilder(end - start);
  let before = 0;
  let at = start + ZIPLIST_HEADER_BYTES;
  let tail = at;
  while (at < last) {
    const size = readEntry(buffer, at, last, before);
    if (size === 0) return null;
    builder.append(text);
    tail = at;
    before = size;
    at += size;
  }
  if (readInt32(buffer, start + 4) >>> 0 !== tail - start) return null;
  const count = buffer[start + 8] | (buffer[start + 9] << 8);
  return count === builder.count || count === ZIPLIST_COUNT_UNKNOWN ? builder.finish() : null;
}

/** Converts the names and values of a zipmap to a listpack in new memory. Returns null if it is invalid. */
export function listpackOfZipmap({ buffer, start, end }: Bytes): Bytes | null {
  const last = end - 1;
  if (end - start < 2 || buffer[last] !== END) return null;
  const builder = new ListpackBuilder(end - start);
  let at = start + 1;
  while (at < last) {
    at = readZipmapString(buffer, at, last, 0);
    if (at === 0) return null;
    builder.append(text);
    at = readZipmapString(buffer, at, last, 1);
    if (at === 0) return null;
    builder.append(text);
  }
  const pairs = buffer[start];
  return pairs === builder.count / 2 || pairs >= ZIPMAP_COUNT_UNKNOWN ? builder.finish() : null;
}

/** Sets `text` to the ziplist entry at `at`. Returns its size, or 0 if there is no valid entry before `end`. */
function readEntry(u8: Uint8Array, at: number, end: number, sizeBefore: number): number {
  const kindAt = at + (u8[at] === LONG_MARK ? LONG_BYTES : 1);
  if (kindAt >= end || u8[at] === END) return 0;
  if ((u8[at] === LONG_MARK ? readInt32(u8, at + 1) >>> 0 : u8[at]) !== sizeBefore) return 0;
  const kind = u8[kindAt];
  const integerBytes = integerBytesOf(kind);
  const dataEnd = integerBytes >= 0 ? kindAt + 1 + integerBytes : stringEnd(u8, kindAt, end);
  if (dataEnd > end) return 0;
  if (integerBytes < 0) text.set(u8, kindAt + STRING_HEAD_BYTES[kind >>> KIND_SHIFT], dataEnd);
  else text.set(spelling, 0, spellEntry(u8, kindAt, kind, integerBytes));
  return dataEnd - at;
}

/** Number of bytes after the kind of an integer; −1 for strings and invalid kinds. */
function integerBytesOf(kind: number): number {
  if (kind >= SMALL_FIRST && kind <= SMALL_LAST) return 0;
  if (kind === INTEGER_8) return 1;
  if (kind === INTEGER_16) return 2;
  if (kind === INTEGER_24) return 3;
  if (kind === INTEGER_32) return 4;
  return kind === INTEGER_64 ? 8 : -1;
}

/** The position after a string; Infinity if it is not a string or its length is incomplete. */
function stringEnd(u8: Uint8Array, at: number, end: number): number {
  const kind = u8[at];
  switch (kind >>> KIND_SHIFT) {
    case STRING_6:
      return at + 1 + kind;
    case STRING_14:
      return at + 2 > end ? Infinity : at + 2 + (((kind & 0x3f) << 8) | u8[at + 1]);
    case STRING_32:
      if (at + LONG_BYTES > end) return Infinity;
      return at + LONG_BYTES + (((u8[at + 1] << 24) | (u8[at + 2] << 16) | (u8[at + 3] << 8) | u8[at + 4]) >>> 0);
    default:
      return Infinity;
  }
}

/** Writes the decimal spelling of an integer. Returns its length. */
function spellEntry(u8: Uint8Array, at: number, kind: number, bytes: number): number {
  if (bytes === 8) {
    wide.read(u8, at + 1);
    return wide.spell(spelling, 0);
  }
  let value = kind - SMALL_FIRST;
  if (bytes > 0) {
    value = 0;
    for (let i = 1; i <= bytes; i++) value |= u8[at + i] << ((i - 1) * 8);
    value = (value << (32 - bytes * 8)) >> (32 - bytes * 8);
  }
  return writeInteger(spelling, 0, value);
}

/**
 * Sets `text` to the zipmap string at `at`. `extra` is 1 for values, whose length is followed by a byte with
 * the number of free bytes after the value; it is 0 for names. Returns the position after the free bytes, or
 * 0 if the string does not end by `end`.
 */
function readZipmapString(u8: Uint8Array, at: number, end: number, extra: number): number {
  if (at >= end || u8[at] === END) return 0;
  const isLong = u8[at] === LONG_MARK;
  const dataAt = at + (isLong ? LONG_BYTES : 1) + extra;
  if (dataAt > end) return 0;
  const dataEnd = dataAt + (isLong ? readInt32(u8, at + 1) >>> 0 : u8[at]);
  const next = dataEnd + (extra === 0 ? 0 : u8[dataAt - 1]);
  if (next > end) return 0;
  text.set(u8, dataAt, dataEnd);
  return next;
}

/** Converts the listpack `u8[start, end)` to a ziplist in new memory, for the lists of RDB version 9. */
export function ziplistOfListpack(u8: Uint8Array, start: number, end: number): Bytes {
  const known = u8[start + 4] | (u8[start + 5] << 8);
  const elements = known === ZIPLIST_COUNT_UNKNOWN ? end - start : known;
  const list = widen(new Uint8Array(ZIPLIST_HEADER_BYTES + 1 + end - start + elements * GROWTH_BYTES_MAX));
  let to = ZIPLIST_HEADER_BYTES;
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
  const shown = Math.min(count, ZIPLIST_COUNT_UNKNOWN);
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
    list[to] = (STRING_14 << KIND_SHIFT) | (length >>> 8);
    list[to + 1] = length;
    return to + 2;
  }
  list[to] = STRING_32 << KIND_SHIFT;
  for (let i = 1; i <= 4; i++) list[to + i] = length >>> (32 - 8 * i);
  return to + 5;
}

/** Writes an integer of up to 32 bits in the shortest form. */
function writeSmallInteger(list: Uint8Array, to: number, value: number): number {
  if (value >= 0 && value <= SMALL_LAST - SMALL_FIRST) {
    list[to] = SMALL_FIRST + value;
    return to + 1;
  }
  const bytes = [1, 2, 3].find((count) => (value << (32 - 8 * count)) >> (32 - 8 * count) === value) ?? 4;
  list[to] = [INTEGER_8, INTEGER_16, INTEGER_24, INTEGER_32][bytes - 1];
  for (let i = 0; i < bytes; i++) list[to + 1 + i] = value >> (8 * i);
  return to + 1 + bytes;
}
