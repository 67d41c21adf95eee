/**
 * Redis' quoting rules, by which an inline command, a line of redis.conf and a line of a transcript
 * are split into arguments.
 *
 * Arguments are separated by blanks. "double quotes" support \n \r \t \b \a \xHH, and take any other
 * escaped character literally; 'single quotes' support only \'. A closing quote must be followed by a
 * blank or the end. (Redis: sdssplitargs.)
 */
import type { Bytes } from './bytes';
import { BACKSLASH, QUOTE, SPACE } from './characters';

const SINGLE_QUOTE = 39;

/** The arguments of a line, each in its own memory; null if the quotes are unbalanced. */
export function splitArguments(line: Uint8Array, start = 0, end = line.length): Buffer[] | null {
  const words = Buffer.allocUnsafe(end - start);
  const ends: number[] = [];
  if (unquoteArguments(line, start, end, words, ends) === UNBALANCED) return null;
  return ends.map((wordEnd, i) => Buffer.from(words.subarray(i === 0 ? 0 : ends[i - 1], wordEnd)));
}

export const UNBALANCED = -1;

/**
 * Writes the arguments of a line one after the other into `words`, which must be as long as the line. Argument i ends
 * at `ends[i]`. Returns their number, or UNBALANCED.
 */
export function unquoteArguments(
  line: Uint8Array,
  start: number,
  end: number,
  words: Uint8Array,
  ends: number[],
): number {
  let at = start;
  let length = 0;
  for (let count = 0; ; ends[count++] = length) {
    while (at < end && isBlank(line[at])) at++;
    if (at >= end) return count;
    while (at < end && !isBlank(line[at])) {
      const byte = line[at];
      if (byte !== QUOTE && byte !== SINGLE_QUOTE) {
        words[length++] = byte;
        at++;
        continue;
      }
      at++;
      for (;;) {
        if (at >= end) return UNBALANCED;
        let inner = line[at++];
        if (inner === byte) break;
        if (inner === BACKSLASH && at < end) {
          if (byte === SINGLE_QUOTE) {
            if (line[at] === SINGLE_QUOTE) inner = line[at++];
          } else if (line[at] === 0x78 && at + 2 < end && isHex(line[at + 1]) && isHex(line[at + 2])) {
            inner = (hexValue(line[at + 1]) << 4) | hexValue(line[at + 2]);
            at += 3;
          } else {
            inner = unescape(line[at++]);
          }
        }
        words[length++] = inner;
      }
      if (at < end && !isBlank(line[at])) return UNBALANCED;
    }
  }
}

/** Formats bytes as redis-cli does: in double quotes, with all characters escaped that are not printable ASCII. */
export function quote(bytes: Bytes | Uint8Array): string {
  const view = ArrayBuffer.isView(bytes) ? bytes : bytes.buffer.subarray(bytes.start, bytes.end);
  // With `+=`, V8 would keep an object for each byte until the text is read.
  return `"${Array.from(view, escapeByte).join('')}"`;
}

function escapeByte(byte: number): string {
  if (byte === BACKSLASH || byte === QUOTE) return '\\' + String.fromCharCode(byte);
  if (byte >= SPACE && byte < 127) return String.fromCharCode(byte);
  if (byte === 10) return '\\n';
  if (byte === 13) return '\\r';
  if (byte === 9) return '\\t';
  if (byte === 7) return '\\a';
  if (byte === 8) return '\\b';
  return '\\x' + byte.toString(16).padStart(2, '0');
}

function isBlank(byte: number): boolean {
  return byte <= SPACE && (byte === SPACE || (byte >= 9 && byte <= 13) || byte === 0);
}

function isHex(byte: number): boolean {
  return (byte >= 48 && byte <= 57) || (byte >= 65 && byte <= 70) || (byte >= 97 && byte <= 102);
}

function hexValue(byte: number): number {
  return byte <= 57 ? byte - 48 : (byte | 32) - 87;
}

function unescape(byte: number): number {
  if (byte === 110) return 10;
  if (byte === 114) return 13;
  if (byte === 116) return 9;
  if (byte === 98) return 8;
  if (byte === 97) return 7;
  return byte;
}
