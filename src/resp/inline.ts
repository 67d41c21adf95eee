/**
 * Inline commands: what a person types into telnet, such as `SET greeting "hello world"`, converted to
 * the equivalent array. So no code after the parser has to handle them.
 *
 * Files for `redis-cli --pipe` may have millions of such lines. Therefore the memory for short ones is reused.
 */
import { copyBytes, CR, EMPTY_BUFFER, LF, UNBALANCED, unquoteArguments, widen } from '../base';
import { headLength, writeHead } from './encode';
import { ARRAY, BULK } from './types';

/** Converts ASCII letters to lower case and leaves colon and space unchanged. */
const LOWER_CASE = 0x20;
const POST = Buffer.from('post ');
const HOST = Buffer.from('host: ');

/** Longer lines and messages get memory of their own. */
const KEPT_BYTES_MAX = 4096;
const KEPT_BYTES_MIN = 64;

/** Used only during a call of `rewrite`. */
const keptWords = widen(Buffer.allocUnsafeSlow(KEPT_BYTES_MAX));
const keptEnds: number[] = [];

export class InlineRewriter {
  private kept = EMPTY_BUFFER;

  get memoryBytes(): number {
    return this.kept.length;
  }

  /**
   * Returns a buffer that begins with the command of `data[start, end)`, a line without its line end, as RESP. It is
   * valid until the next call. Returns an empty buffer if the line has no words, and null if its quotes are unbalanced.
   */
  rewrite(data: Uint8Array, start: number, end: number): Uint8Array | null {
    const isShort = end - start <= KEPT_BYTES_MAX;
    const words = isShort ? keptWords : Buffer.allocUnsafe(end - start);
    const ends = isShort ? keptEnds : [];
    const count = unquoteArguments(data, start, end, words, ends);
    if (count === UNBALANCED) return null;
    if (count === 0) return EMPTY_BUFFER;
    const total = ends[count - 1];
    const message = this.memoryFor(headLength(count) + total + count * (headLength(total) + 2));
    let at = writeHead(message, 0, ARRAY, count);
    for (let i = 0, from = 0; i < count; from = ends[i++]) {
      at = copyBytes(words, from, ends[i], message, writeHead(message, at, BULK, ends[i] - from));
      message[at++] = CR;
      message[at++] = LF;
    }
    return message;
  }

  private memoryFor(bytes: number): Uint8Array {
    if (bytes > KEPT_BYTES_MAX) return Buffer.allocUnsafe(bytes);
    if (bytes > this.kept.length) this.kept = widen(Buffer.allocUnsafeSlow(Math.max(2 * bytes, KEPT_BYTES_MIN)));
    return this.kept;
  }
}

/**
 * Whether a line belongs to an HTTP request. No command begins like this. A web page can make the user's browser
 * send a request with commands in its body to a port that only that browser can reach (cross-protocol scripting).
 */
export function isHttpLine(data: Uint8Array, start: number, end: number): boolean {
  return startsWith(data, start, end, POST) || startsWith(data, start, end, HOST);
}

function startsWith(data: Uint8Array, start: number, end: number, word: Uint8Array): boolean {
  if (end - start < word.length) return false;
  for (let i = 0; i < word.length; i++) if ((data[start + i] | LOWER_CASE) !== word[i]) return false;
  return true;
}
