/**
 * JsonParser: checks untrusted JSON (RFC 8259) and makes its canonical text (syntax.ts), in one pass.
 *
 * Most input is canonical already, so nothing is copied until a byte must change. At any time, the result so far is
 * `out`, followed by the input from `copied` to the current position.
 *
 * Each method takes a position, and returns the position after what it has read, or FAILED. The texts of the errors,
 * with their lines and columns, are those of Redis.
 */
import { isUtf8 } from 'node:buffer';
import { EMPTY_BUFFER, Bytes, isDigit, LF, PLUS, readDouble } from '../../../base';
import type { KeyHash } from '../../../storage/tables/key-hash';
import { FLOAT_TYPES, shortestFloat, type FloatType } from './float-arrays';
import { doubleText, isCanonicalDecimal, isCanonicalInteger } from './numbers';
import { OpenMembers } from './open-members';
import { afterCharacter, LONG_ESCAPE_BYTES, MEANING_OF, readCodeUnit, writeCodePoint } from './strings';
import {
  BACKSLASH,
  CLOSE_ARRAY,
  CLOSE_OBJECT,
  COLON,
  COMMA,
  DEPTH_MAX,
  DOCUMENT_BYTES_MAX,
  isOpener,
  LETTER_E,
  LETTER_F,
  LETTER_N,
  LETTER_T,
  LETTER_U,
  LOWER_CASE,
  MINUS,
  OPEN_ARRAY,
  POINT,
  QUOTE,
  SPACE,
  TOO_LARGE,
  ZERO,
} from './syntax';
import { TextBuffer } from './text-buffer';

const FAILED = -1;
/** It stands for the byte after the input. */
const END = 256;
const TAB = 0x09;
const RETURN = 0x0d;
const SLASH = 0x2f;
const SURROGATE_MASK = 0xfc00;
const LEADING_SURROGATE = 0xd800;
const TRAILING_SURROGATE = 0xdc00;

const NOT_UTF8 = "Couldn't parse as UTF-8 string";
const LONE_SURROGATE = 'lone leading surrogate in hex escape';
const CONTROL_CHARACTER = 'control character (\\u0000-\\u001F) found while parsing a string';

/** By byte, 1 if it needs no attention in a string. */
const IS_PLAIN = new Uint8Array(256).map((_, byte) =>
  Number(byte >= SPACE && byte < 0x80 && byte !== QUOTE && byte !== BACKSLASH),
);

export class JsonParser {
  /** Why the last input was refused. */
  error = '';
  /** How many arrays and objects were nested in the last input. */
  depth = 0;

  private buffer = EMPTY_BUFFER;
  private start = 0;
  private end = 0;
  private copied = 0;
  private floats: FloatType | null = null;
  private readonly out = new TextBuffer();
  private readonly result = new Bytes();
  private readonly members: OpenMembers;

  constructor(hash: KeyHash) {
    this.members = new OpenMembers(hash);
  }

  /**
   * Returns the canonical text, or null. It may be a view of the input, and is valid until the next call. The numbers
   * with which an array begins are rounded to `floats`.
   */
  parse({ buffer, start, end }: Bytes, floats: FloatType | null = null): Bytes | null {
    this.buffer = buffer;
    this.start = this.copied = start;
    this.end = end;
    this.floats = floats;
    this.depth = 0;
    this.out.clear();
    const at = end - start > DOCUMENT_BYTES_MAX ? this.refuse(TOO_LARGE) : this.document();
    this.members.clear();
    if (at === FAILED) {
      this.release();
      return null;
    }
    return this.copied === start ? this.result.set(buffer, start, end) : this.skip(end, end).view();
  }

  /** Gives up the memory of the last input and of its result. */
  release(): void {
    this.buffer = EMPTY_BUFFER;
    this.result.set(EMPTY_BUFFER, 0, 0);
    this.out.clear();
  }

  private document(): number {
    let at = this.value(this.spaces(this.start), 0);
    if (at === FAILED) return FAILED;
    at = this.spaces(at);
    if (at < this.end) return this.fail(at, 'trailing characters');
    return this.placeOf(at) > DOCUMENT_BYTES_MAX ? this.refuse(TOO_LARGE) : at;
  }

  private value(at: number, depth: number): number {
    const byte = this.peek(at);
    if (byte === QUOTE) return this.string(at);
    if (beginsNumber(byte)) return this.number(at, null);
    if (byte === LETTER_T) return this.word(at, 'true');
    if (byte === LETTER_F) return this.word(at, 'false');
    if (byte === LETTER_N) return this.word(at, 'null');
    if (!isOpener(byte)) return this.fail(at, 'expected value');
    if (depth === DEPTH_MAX) return this.fail(at, 'recursion limit exceeded');
    if (depth === this.depth) this.depth++;
    return byte === OPEN_ARRAY ? this.array(at, depth + 1) : this.object(at, depth + 1);
  }

  private word(at: number, word: string): number {
    for (let i = 1; i < word.length; i++) {
      if (this.peek(at + i) !== word.charCodeAt(i)) return this.fail(at + i, 'expected ident');
    }
    return at + word.length;
  }

  // ── arrays and objects ───────────────────────────────────────────────────────────────────────────────────────

  private array(at: number, depth: number): number {
    at = this.spaces(at + 1);
    if (at === this.end) return this.failAtEnd('a list');
    if (this.peek(at) === CLOSE_ARRAY) return at + 1;
    let { floats } = this;
    for (;;) {
      if (floats !== null && !beginsNumber(this.peek(at))) floats = null;
      at = floats === null ? this.value(at, depth) : this.number(at, floats);
      if (at === FAILED) return FAILED;
      at = this.spaces(at);
      const byte = this.peek(at);
      if (byte === CLOSE_ARRAY) return at + 1;
      if (byte !== COMMA) return this.fail(at, 'expected `,` or `]`', 'a list');
      at = this.spaces(at + 1);
      if (this.peek(at) === CLOSE_ARRAY) return this.fail(at, 'trailing comma');
    }
  }

  private object(start: number, depth: number): number {
    let at = this.spaces(start + 1);
    if (at === this.end) return this.failAtEnd('an object');
    if (this.peek(at) === CLOSE_OBJECT) return at + 1;
    const base = this.members.top;
    for (;;) {
      if (this.peek(at) !== QUOTE)
        return this.fail(at, this.peek(at) === CLOSE_OBJECT ? 'trailing comma' : 'key must be a string');
      const place = this.placeOf(at);
      at = this.string(at);
      if (at === FAILED) return FAILED;
      this.members.push(place, this.placeOf(at));
      at = this.spaces(at);
      if (this.peek(at) !== COLON) return this.fail(at, 'expected `:`', 'an object');
      at = this.value(this.spaces(at + 1), depth);
      if (at === FAILED) return FAILED;
      at = this.spaces(at);
      const byte = this.peek(at);
      if (byte === CLOSE_OBJECT) return this.endObject(start, at + 1, base);
      if (byte !== COMMA) return this.fail(at, 'expected `,` or `}`', 'an object');
      at = this.spaces(at + 1);
    }
  }

  private endObject(start: number, end: number, base: number): number {
    const { members } = this;
    const isUnchanged = this.copied <= start;
    const text = isUnchanged ? this.buffer : this.skip(end, end).buffer;
    const hasRepeated = members.markRepeated(base, text, isUnchanged ? start - this.placeOf(start) : 0);
    if (hasRepeated) members.dropRepeated(base, this.skip(end, end));
    members.top = base;
    return end;
  }

  // ── strings ──────────────────────────────────────────────────────────────────────────────────────────────────

  private string(at: number): number {
    const { buffer, end } = this;
    at++;
    do {
      while (at < end && IS_PLAIN[buffer[at]] === 1) at++;
      if (at < end && buffer[at] === QUOTE) return at + 1;
      at = this.specialCharacter(at);
    } while (at !== FAILED);
    return FAILED;
  }

  private specialCharacter(at: number): number {
    const byte = this.peek(at);
    if (byte === BACKSLASH) return this.escape(at);
    if (byte < SPACE || byte === END) return this.fail(at, CONTROL_CHARACTER, 'a string');
    const next = afterCharacter(this.buffer, at, this.end);
    return next < 0 ? this.refuse(NOT_UTF8) : next;
  }

  private escape(at: number): number {
    const letter = this.peek(at + 1);
    if (letter === LETTER_U) return this.longEscape(at);
    if (letter === SLASH) this.skip(at, at + 1);
    else if (letter === END || MEANING_OF[letter] === 0) return this.fail(at + 1, 'invalid escape', 'a string');
    return at + 2;
  }

  private longEscape(start: number): number {
    let point = this.codeUnit(start);
    if (point === FAILED) return FAILED;
    let at = start + LONG_ESCAPE_BYTES;
    if ((point & SURROGATE_MASK) === TRAILING_SURROGATE) return this.fail(at - 1, LONE_SURROGATE);
    if ((point & SURROGATE_MASK) === LEADING_SURROGATE) {
      if (this.peek(at) !== BACKSLASH) return this.fail(at, 'unexpected end of hex escape', 'a string');
      if (this.peek(at + 1) !== LETTER_U) return this.fail(at + 1, 'unexpected end of hex escape', 'a string');
      const second = this.codeUnit(at);
      if (second === FAILED) return FAILED;
      at += LONG_ESCAPE_BYTES;
      if ((second & SURROGATE_MASK) !== TRAILING_SURROGATE) return this.fail(at - 1, LONE_SURROGATE);
      point = 0x10000 + ((point - LEADING_SURROGATE) << 10) + (second - TRAILING_SURROGATE);
    }
    writeCodePoint(point, this.skip(start, at));
    return at;
  }

  /** Returns the number in the long escape at `at`, or FAILED. */
  private codeUnit(at: number): number {
    if (at + LONG_ESCAPE_BYTES > this.end) return this.failAtEnd('a string');
    const unit = readCodeUnit(this.buffer, at + 2);
    return unit < 0 ? this.fail(at + LONG_ESCAPE_BYTES - 1, 'invalid escape') : unit;
  }

  // ── numbers ──────────────────────────────────────────────────────────────────────────────────────────────────

  private number(start: number, floats: FloatType | null): number {
    const { buffer } = this;
    const first = buffer[start] === MINUS ? start + 1 : start;
    const point = this.digits(first);
    if (point === FAILED) return FAILED;
    if (buffer[first] === ZERO && point > first + 1) return this.fail(first + 1, 'invalid number');
    let at = this.peek(point) === POINT ? this.digits(point + 1) : point;
    if (at === FAILED) return FAILED;
    if ((this.peek(at) | LOWER_CASE) === LETTER_E) {
      const sign = this.peek(at + 1);
      at = this.digits(sign === PLUS || sign === MINUS ? at + 2 : at + 1);
      return at === FAILED ? FAILED : this.respell(start, at, floats);
    }
    const isCanonical =
      at === point ? isCanonicalInteger(buffer, start, at) : isCanonicalDecimal(buffer, first, point, at);
    return isCanonical && floats === null ? at : this.respell(start, at, floats);
  }

  private digits(start: number): number {
    const { buffer, end } = this;
    let at = start;
    while (at < end && isDigit(buffer[at])) at++;
    return at > start ? at : this.fail(at, 'invalid number');
  }

  private respell(start: number, end: number, floats: FloatType | null): number {
    let value = readDouble(this.buffer, start, end);
    if (!Number.isFinite(value)) return this.fail(end - 1, 'number out of range');
    if (floats !== null) {
      value = shortestFloat(value, floats);
      if (!Number.isFinite(value)) return this.failFloat(end, floats);
    }
    this.skip(start, end).ascii(doubleText(value));
    // Only numbers can become longer than they were.
    return this.out.length > DOCUMENT_BYTES_MAX ? this.refuse(TOO_LARGE) : end;
  }

  /** Redis reports the position after the separator that follows the number. */
  private failFloat(end: number, floats: FloatType): number {
    let at = this.spaces(end);
    if (this.peek(at) === COMMA) at = this.spaces(at + 1);
    else if (this.peek(at) === CLOSE_ARRAY) at++;
    return this.fail(at - 1, `value out of range for ${FLOAT_TYPES[floats].name}`);
  }

  // ── input and output ─────────────────────────────────────────────────────────────────────────────────────────

  private peek(at: number): number {
    return at < this.end ? this.buffer[at] : END;
  }

  private spaces(at: number): number {
    return this.peek(at) > SPACE ? at : this.skipSpaces(at);
  }

  private skipSpaces(start: number): number {
    let at = start;
    while (isSpace(this.peek(at))) at++;
    this.skip(start, at);
    return at;
  }

  /** Leaves a range of the input out of the result. Returns the text to which a replacement can be added. */
  private skip(from: number, to: number): TextBuffer {
    this.out.bytes(this.buffer, this.copied, from);
    this.copied = to;
    return this.out;
  }

  /** Returns where the current position of the input is in the result. */
  private placeOf(at: number): number {
    return this.out.length + at - this.copied;
  }

  /** Fails because of the byte at `at`. If the input has ended there, the error names what is `unfinished`. */
  private fail(at: number, reason: string, unfinished = 'a value'): number {
    if (at === this.end) return this.failAtEnd(unfinished);
    const { buffer, start } = this;
    if (!isUtf8(buffer.subarray(start, this.end))) return this.refuse(NOT_UTF8);
    let line = 1;
    let lineStart = start;
    for (let i = start; i <= at; i++) {
      if (buffer[i] !== LF) continue;
      line++;
      lineStart = i + 1;
    }
    return this.refuse(`${reason} at line ${line} column ${at + 1 - lineStart}`);
  }

  private failAtEnd(unfinished: string): number {
    return this.fail(this.end - 1, `EOF while parsing ${unfinished}`);
  }

  private refuse(error: string): number {
    this.error = error;
    return FAILED;
  }
}

function beginsNumber(byte: number): boolean {
  return isDigit(byte) || byte === MINUS;
}

function isSpace(byte: number): boolean {
  return byte === SPACE || byte === LF || byte === TAB || byte === RETURN;
}
