/**
 * Writes the parts of RESP commands for snapshots: the head, constant words (`fixedWord`), keys, texts and
 * numbers.
 */
import { cutToInt64, type Bytes, type Output } from '../../base';
import { HEAD_BYTES_MAX, writeBulk, writeHead } from '../../resp';
import { writeIntegerBulk } from '../structures/intset-bulks';

const STAR = 42;

/** Begins a command of `words` words, including its name. */
export function beginCommand(out: Output, words: number, name: Uint8Array): void {
  out.reserve(HEAD_BYTES_MAX);
  out.position = writeHead(out.buffer, out.position, STAR, words);
  out.constant(name);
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
