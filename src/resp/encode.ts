/**
 * Encodes commands for a server: for clients, for the proxy's own requests, for replication and for tests.
 *
 * A command is an array of bulk strings, the only form that every server accepts. Text is encoded as UTF-8, numbers as
 * decimal text.
 */
import { isUint8Array } from 'node:util/types';
import { copyBytes, copyShort, integerLength, widen, wordsOf, writeInteger, type Output } from '../base';
import type { CommandArgument } from './encode-command';

const CR = 13;
const LF = 10;
const DOLLAR = 36;
const STAR = 42;

/** Most bytes of a type byte, a count or length, and CR LF. */
export const HEAD_BYTES_MAX = 24;

/** For words from a program without types. `encodeCommand` would send undefined as text. @throws TypeError */
export function checkWords(words: readonly CommandArgument[]): readonly CommandArgument[] {
  if (words.length === 0) throw new TypeError('a command needs a name');
  for (const word of words)
    if (typeof word !== 'string' && typeof word !== 'number' && !isUint8Array(word))
      throw new TypeError(
        `keys and values are strings, numbers or Buffers, not ${word === null ? 'null' : typeof word}`,
      );
  return words;
}

/** Appends the command to `out`. */
export function writeCommand(out: Output, args: readonly CommandArgument[]): void {
  out.reserve(HEAD_BYTES_MAX);
  out.position = writeHead(out.buffer, out.position, STAR, args.length);
  for (const arg of args) {
    if (typeof arg === 'object') writeBulk(out, arg, 0, arg.length);
    else writeText(out, String(arg));
  }
}

const shortText = widen(Buffer.alloc(32));

/** Most texts are short and ASCII, and need no Buffer of their own. */
function writeText(out: Output, text: string): void {
  let length = 0;
  while (length < text.length && length < shortText.length && text.charCodeAt(length) < 0x80)
    shortText[length] = text.charCodeAt(length++);
  if (length === text.length) return writeBulk(out, shortText, 0, length);
  const bytes = Buffer.from(text);
  writeBulk(out, bytes, 0, bytes.length);
}

/** Appends `source[start, end)` as a bulk string; allocates nothing. */
export function writeBulk(out: Output, source: Uint8Array, start: number, end: number): void {
  const length = end - start;
  if (length < SHORT_BULK_BYTES) {
    out.reserve(SHORT_BULK_BYTES + 7);
    const from = wordsOf(source);
    const to = wordsOf(out.buffer);
    if (from !== undefined && to !== undefined) {
      writeShortBulk(out, to, from, start, length);
      return;
    }
  }
  if (length > SMALL_BULK_BYTES_MAX) {
    // A single long reply gets one chunk, so that one system call sends it.
    out.reserve(out.length === 0 ? HEAD_BYTES_MAX + length + 2 : HEAD_BYTES_MAX);
    out.position = writeHead(out.buffer, out.position, DOLLAR, length);
    out.bytes(source, start, end);
    out.reserve(2);
  } else {
    out.reserve(HEAD_BYTES_MAX + length + 2);
    const at = writeHead(out.buffer, out.position, DOLLAR, length);
    out.position = copyBytes(source, start, end, out.buffer, at);
  }
  out.buffer[out.position++] = CR;
  out.buffer[out.position++] = LF;
}

/** The same if both buffers can be accessed by 32-bit words, which is the case for most replies. */
function writeShortBulk(out: Output, to: DataView, from: DataView, start: number, length: number): void {
  let at = out.position;
  to.setInt32(at, SHORT_HEADS[length]);
  at += 4;
  if (length >= 10) to.setUint8(at++, LF);
  copyShort(from, start, to, at, length);
  at += length;
  to.setInt16(at, CR_LF);
  out.position = at + 2;
}

/**
 * Bulk strings shorter than this have a header of four or five characters. Its first four are written
 * as one 32-bit word.
 */
const SHORT_BULK_BYTES = 100;
/** Those four characters, indexed by length: "$5\r\n", "$14\r". */
const SHORT_HEADS = Int32Array.from({ length: SHORT_BULK_BYTES }, (_, length) =>
  Buffer.from(`$${length}\r\n`).readInt32BE(),
);
const CR_LF = 0x0d0a;

/**
 * Up to this length, a bulk string is kept within one chunk of the output, even if the end of the
 * previous chunk stays unused.
 */
const SMALL_BULK_BYTES_MAX = 512;

/** Writes a type byte, a safe integer and CR LF; returns the position after them. */
export function writeHead(target: Uint8Array, at: number, type: number, value: number): number {
  target[at] = type;
  at = writeInteger(target, at + 1, value);
  target[at] = CR;
  target[at + 1] = LF;
  return at + 2;
}

/** The number of bytes that `writeHead` writes. */
export function headLength(value: number): number {
  return integerLength(value) + 3;
}
