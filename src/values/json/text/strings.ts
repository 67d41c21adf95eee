/**
 * The contents of strings. Canonical text escapes only the quote, the backslash and the bytes below 32. It uses an
 * escape of two characters if there is one, and else `\u00` with two digits in lower case.
 */
import { ascii, type Bytes } from '../../../base';
import { BACKSLASH, LETTER_U, LOWER_CASE, QUOTE, SPACE, ZERO } from './syntax';
import type { TextSink } from './text-buffer';

export const LONG_ESCAPE_BYTES = 6;
const DIGITS = ascii('0123456789abcdef');
const LONG_ESCAPE = ascii('u00');
const LETTERS = ascii('"\\bfnrt');
const MEANINGS = ascii('"\\\b\f\n\r\t');
/** By the letter of a short canonical escape, the byte that it means; else 0. */
export const MEANING_OF = new Uint8Array(256).map((_, letter) => MEANINGS[LETTERS.indexOf(letter)] ?? 0);
const LETTER_OF = new Uint8Array(256).map((_, byte) => LETTERS[MEANINGS.indexOf(byte)] ?? 0);

export function escapeInto({ buffer, start, end }: Bytes, out: TextSink): void {
  for (let at = start; at < end; at++) {
    if (!needsEscape(buffer[at])) continue;
    out.bytes(buffer, start, at);
    writeEscape(buffer[at], out);
    start = at + 1;
  }
  out.bytes(buffer, start, end);
}

/** The escapes must be canonical. */
export function unescapeInto({ buffer, start, end }: Bytes, out: TextSink): void {
  for (let at = start; at < end; at++) {
    if (buffer[at] !== BACKSLASH) continue;
    out.bytes(buffer, start, at);
    out.byte(buffer[at + 1] === LETTER_U ? readCodeUnit(buffer, at + 2) : MEANING_OF[buffer[at + 1]]);
    start = afterUnit(buffer, at);
    at = start - 1;
  }
  out.bytes(buffer, start, end);
}

export function unescapedLength(buffer: Uint8Array, at: number, end: number): number {
  let length = 0;
  for (; at < end; at = afterUnit(buffer, at)) length++;
  return length;
}

/** Steps over one byte or one escape. */
export function afterUnit(buffer: Uint8Array, at: number): number {
  if (buffer[at] !== BACKSLASH) return at + 1;
  return at + (buffer[at + 1] === LETTER_U ? LONG_ESCAPE_BYTES : 2);
}

/** Whether the canonical string at `at` has these escaped contents. Names mostly differ at their ends. */
export function isNameAt(text: Uint8Array, at: number, { buffer, start, end }: Bytes): boolean {
  at += 1 + end - start;
  if (at >= text.length || text[at] !== QUOTE) return false;
  while (end > start) if (text[--at] !== buffer[--end]) return false;
  return true;
}

/** Reads four hexadecimal digits. Returns −1 if they are none. */
export function readCodeUnit(buffer: Uint8Array, at: number): number {
  let unit = 0;
  for (const end = at + 4; at < end; at++) {
    const digit = buffer[at] - ZERO;
    const letter = (buffer[at] | LOWER_CASE) - DIGITS[10];
    if (digit >= 0 && digit < 10) unit = unit * 16 + digit;
    else if (letter >= 0 && letter < 6) unit = unit * 16 + 10 + letter;
    else return -1;
  }
  return unit;
}

/** Writes a character in its canonical form. */
export function writeCodePoint(point: number, out: TextSink): void {
  if (needsEscape(point)) return writeEscape(point, out);
  if (point < 0x80) return out.byte(point);
  let following = point < 0x800 ? 1 : point < 0x10000 ? 2 : 3;
  out.byte(((0xff80 >> following) & 0xff) | (point >> (6 * following)));
  while (following-- > 0) out.byte(0x80 | ((point >> (6 * following)) & 0x3f));
}

export function isContinuation(byte: number): boolean {
  return (byte & 0xc0) === 0x80;
}

/** Steps over a character of several bytes. Returns −1 if it is not valid UTF-8 (RFC 3629, section 4). */
export function afterCharacter(buffer: Uint8Array, at: number, limit: number): number {
  const first = buffer[at];
  const end = at + (first < 0xe0 ? 2 : first < 0xf0 ? 3 : 4);
  if (first < 0xc2 || first > 0xf4 || end > limit) return -1;
  const second = buffer[at + 1];
  if (first === (second < 0xa0 ? 0xe0 : 0xed) || first === (second < 0x90 ? 0xf0 : 0xf4)) return -1;
  for (at++; at < end; at++) if (!isContinuation(buffer[at])) return -1;
  return end;
}

function needsEscape(byte: number): boolean {
  return byte < SPACE || byte === QUOTE || byte === BACKSLASH;
}

function writeEscape(byte: number, out: TextSink): void {
  out.byte(BACKSLASH);
  if (LETTER_OF[byte] !== 0) return out.byte(LETTER_OF[byte]);
  out.bytes(LONG_ESCAPE, 0, LONG_ESCAPE.length);
  out.byte(DIGITS[byte >> 4]);
  out.byte(DIGITS[byte & 15]);
}
