/**
 * Writes the parts of RESP commands for snapshots: the head, constant words (`fixedWord`), keys, texts and
 * numbers.
 */
import { cutToInt64, STAR, type Bytes, type Output } from '../../base';
import { HEAD_BYTES_MAX, writeBulk, writeHead } from '../../resp';
import { fixedWord } from '../journal';
import { writeIntegerBulk } from '../structures/intset-bulks';

/** A command adds at most this many elements. */
export const ELEMENTS_MAX = 64;
const SET = fixedWord('SET');

/** Begins a command of `words` words, including its name. */
export function beginCommand(out: Output, words: number, name: Uint8Array): void {
  out.reserve(HEAD_BYTES_MAX);
  out.position = writeHead(out.buffer, out.position, STAR, words);
  out.constant(name);
}

/** Begins a command with this key and `words` more arguments. */
export function beginPart(out: Output, name: Uint8Array, key: Bytes, words: number): void {
  beginCommand(out, 2 + words, name);
  writeText(out, key);
}

export function writeSet(out: Output, key: Bytes, value: Bytes): void {
  beginPart(out, SET, key, 1);
  writeText(out, value);
}

export function writeText(out: Output, { buffer, start, end }: Bytes): void {
  writeBulk(out, buffer, start, end);
}

/** Writes an integer. Values above the int64 range are written as the largest int64. */
export function writeNumber(out: Output, value: number): void {
  if (Number.isSafeInteger(value)) return writeIntegerBulk(out, value);
  const text = Buffer.from(String(cutToInt64(value)));
  writeBulk(out, text, 0, text.length);
}
