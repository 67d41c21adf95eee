/**
 * Canonical text: the one spelling of a JSON value that is stored, and that JSON.GET returns.
 *
 * It has no white space, no name twice in an object, only the necessary escapes (strings.ts) and the shortest numbers
 * (numbers.ts). The functions here step over such text without checking it.
 */
import { BACKSLASH, MIB, QUOTE } from '../../../base';

/** The number of arrays and objects that may be nested. As in Redis, the 128th is refused. */
export const DEPTH_MAX = 127;
/** The limit of a document's text. A whole document fits into one argument, and its offsets are small integers. */
export const DOCUMENT_BYTES_MAX = 256 * MIB;
export const TOO_LARGE = 'ERR a JSON document cannot be larger than 256 MiB';

export { BACKSLASH, MINUS, POINT, QUOTE, SPACE, ZERO } from '../../../base';
export const COMMA = 0x2c;
export const COLON = 0x3a;
export const OPEN_ARRAY = 0x5b;
export const CLOSE_ARRAY = 0x5d;
export const LETTER_E = 0x65;
export const LETTER_F = 0x66;
export const LETTER_N = 0x6e;
export const LETTER_T = 0x74;
export const LETTER_U = 0x75;
export const OPEN_OBJECT = 0x7b;
export const CLOSE_OBJECT = 0x7d;
/** This bit makes a letter lower case, and a square bracket a curly one. */
export const LOWER_CASE = 0x20;

export function isOpener(byte: number): boolean {
  return (byte | LOWER_CASE) === OPEN_OBJECT;
}

export function isCloser(byte: number): boolean {
  return (byte | LOWER_CASE) === CLOSE_OBJECT;
}

/** Returns the last byte of an array, an object or a string that has this first byte. */
export function closerOf(opener: number): number {
  return opener === QUOTE ? QUOTE : opener + (CLOSE_ARRAY - OPEN_ARRAY);
}

/** Returns the position after the string that begins at `at`. It is above `limit` if the string does not end by then. */
export function stringEnd(buffer: Uint8Array, at: number, limit: number): number {
  for (at++; at < limit; at++) {
    const byte = buffer[at];
    if (byte === QUOTE) break;
    if (byte === BACKSLASH) at++;
  }
  return at + 1;
}

/** Returns the position after the value that begins at `at`. The text ends at `limit`. */
export function valueEnd(buffer: Uint8Array, at: number, limit: number): number {
  if (buffer[at] === QUOTE) return stringEnd(buffer, at, limit);
  if (!isOpener(buffer[at])) {
    while (at < limit && buffer[at] !== COMMA && !isCloser(buffer[at])) at++;
    return at;
  }
  let depth = 0;
  do {
    const byte = buffer[at];
    at = byte === QUOTE ? stringEnd(buffer, at, limit) : at + 1;
    if (isOpener(byte)) depth++;
    else if (isCloser(byte)) depth--;
  } while (depth > 0 && at < limit);
  return at;
}

/** Counts the values in `buffer[at, limit)`, which are joined by commas. */
export function countValues(buffer: Uint8Array, at: number, limit: number): number {
  let count = 0;
  for (; at < limit; at = valueEnd(buffer, at, limit) + 1) count++;
  return count;
}

/** Counts the arrays and objects that begin in `buffer[at, limit)` and do not end there. */
export function countOpen(buffer: Uint8Array, at: number, limit: number): number {
  let depth = 0;
  while (at < limit) {
    const byte = buffer[at];
    at = byte === QUOTE ? stringEnd(buffer, at, limit) : at + 1;
    if (isOpener(byte)) depth++;
    else if (isCloser(byte)) depth--;
  }
  return depth;
}
