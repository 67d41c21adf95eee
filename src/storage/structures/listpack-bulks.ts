/**
 * Writes the elements of a listpack as bulk strings, directly from the packed bytes.
 *
 * For replies with many small elements (LRANGE, HGETALL, SMEMBERS), the cost per element matters: with
 * `Listpack.read` and `writeBulk` about 50 ns, here 20 (14 bytes; measured, Node 20). Nearly all elements are
 * short strings. They are copied by words, and so are their headers: "$14\r" is one word. Longer
 * strings and integers use the normal functions.
 */
import { Bytes, copyShort, LF, wordsOf, type Output } from '../../base';
import { writeBulk } from '../../resp';
import { writeIntegerBulk } from './intset-bulks';
import { Listpack, LISTPACK_HEADER_BYTES } from './listpack';
import { elementBytes, END, integerAt, isString, SHORT_STRING, SHORT_STRING_LIMIT } from './listpack-elements';

const CR_LF = 0x0d0a;
/** Shorter lengths have one digit. */
const TWO_DIGITS_FROM = 10;
/** "$63\r\n", 63 bytes, "\r\n". */
const SHORT_BULK_BYTES_MAX = 5 + SHORT_STRING_LIMIT + 2;

/** The first four characters of a bulk string's header, by the length of the string: "$5\r\n", "$14\r". */
const HEADS = Int32Array.from({ length: SHORT_STRING_LIMIT }, (_, length) =>
  Buffer.from(`$${length}\r\n`).readInt32BE(),
);

const reader = new Listpack();
const text = new Bytes();

/**
 * Appends `count` elements to `out`, starting at position `at` of the listpack at `base` of `u8`. Stops at the end
 * of the listpack. Returns the number of elements written.
 */
export function writeBulks(out: Output, u8: Uint8Array, base: number, at: number, count: number): number {
  const from = wordsOf(u8);
  let place = base + at;
  let left = count;
  while (left > 0 && u8[place] !== END) {
    out.reserve(SHORT_BULK_BYTES_MAX);
    const to = wordsOf(out.buffer);
    if (from === undefined || to === undefined || (u8[place] & 0xc0) !== SHORT_STRING) {
      place = writeAny(out, u8, place);
      left--;
      continue;
    }
    const { buffer } = out;
    const last = buffer.length - SHORT_BULK_BYTES_MAX;
    let position = out.position;
    // Writes consecutive short strings as long as they fit into this chunk.
    for (let first = u8[place]; (first & 0xc0) === SHORT_STRING; first = u8[place]) {
      const length = first & (SHORT_STRING_LIMIT - 1);
      to.setInt32(position, HEADS[length]);
      position += 4;
      if (length >= TWO_DIGITS_FROM) buffer[position++] = LF;
      copyShort(from, place + 1, to, position, length);
      to.setInt16(position + length, CR_LF);
      position += length + 2;
      place += length + 2;
      if (--left === 0 || position > last) break;
    }
    out.position = position;
  }
  return count - left;
}

/** Appends the element at `u8[place]` to `out`. Returns the position after it. */
export function writeElementBulk(out: Output, u8: Uint8Array, place: number): number {
  const first = u8[place];
  if ((first & 0xc0) !== SHORT_STRING) return writeAny(out, u8, place);
  const end = place + 1 + (first & (SHORT_STRING_LIMIT - 1));
  writeBulk(out, u8, place + 1, end);
  return end + 1;
}

/** Appends one element of any kind; returns the position after it. */
function writeAny(out: Output, u8: Uint8Array, place: number): number {
  const integer = isString(u8[place]) ? NaN : integerAt(u8, place);
  if (Number.isNaN(integer)) {
    reader.u8 = u8;
    reader.base = place - LISTPACK_HEADER_BYTES;
    const { buffer, start, end } = reader.read(LISTPACK_HEADER_BYTES, text);
    writeBulk(out, buffer, start, end);
  } else {
    writeIntegerBulk(out, integer);
  }
  return place + elementBytes(u8, place);
}
