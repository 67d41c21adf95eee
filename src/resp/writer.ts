/**
 * ReplyWriter: writes a handler's replies directly into the output of the connection.
 *
 * A handler calls a method for the meaning of a value (a map, a null, a double). Only this class knows
 * how RESP2 and RESP3 encode it, and chooses by `protocol`. No reply is built in memory first: after
 * `array(n)`, the handler must write n values. Bytes, integers, headers and constants allocate nothing.
 * Errors and short simple strings are encoded once and cached, because they are often repeated.
 */
import { ascii, asBuffer, CR, integerLength, LF, widen, writeInteger, type Bytes, type Output } from '../base';
import { DOUBLE_TEXT_MAX, isPlainInteger, writeDouble } from './double';
import { writeBulk, writeHead } from './encode';
import * as type from './types';

const QUEUED = widen(ascii('+QUEUED\r\n'));
const NULL_BULK = widen(ascii('$-1\r\n'));
const NULL_ARRAY = widen(ascii('*-1\r\n'));
const NULL_RESP3 = widen(ascii('_\r\n'));
const EMPTY_ARRAY = widen(ascii('*0\r\n'));
const TRUE_RESP3 = widen(ascii('#t\r\n'));
const FALSE_RESP3 = widen(ascii('#f\r\n'));

const LETTER_O = 79;
const LETTER_K = 75;
const OK_BYTES = 5;

/** Most bytes of a type byte, a safe integer and CR LF. */
const HEAD_BYTES_MAX = 24;
/** Text of up to this many UTF-16 units is encoded directly into the output, longer text by way of a Buffer. */
const TEXT_IN_PLACE_MAX = 1024;

/** Encoded lines by text. Cleared when full, because texts that quote a client's words would otherwise fill them. */
const errorLines = new Map<string, Uint8Array>();
const simpleLines = new Map<string, Uint8Array>();
const CACHED_LINES_MAX = 512;
const CACHED_LINE_LENGTH_MAX = 256;
/** Longer simple strings, such as the lines of MONITOR, are seldom repeated. */
const WORD_LENGTH_MAX = 16;

/**
 * Writes replies into an `Output` of `slotcache/base`. Each method names the meaning of a value, and the writer encodes
 * it for the protocol. `out.take()` returns the bytes.
 */
export class ReplyWriter {
  /** The version of RESP to write. It is 2 at first. */
  protocol: 2 | 3 = 2;
  /** Error replies written so far. */
  errors = 0;
  /** The text of the last of them. */
  lastError = '';

  constructor(public out: Output) {}

  ok(): void {
    const { out } = this;
    out.reserve(OK_BYTES);
    const { buffer, position } = out;
    buffer[position] = type.SIMPLE;
    buffer[position + 1] = LETTER_O;
    buffer[position + 2] = LETTER_K;
    buffer[position + 3] = CR;
    buffer[position + 4] = LF;
    out.position = position + OK_BYTES;
  }

  queued(): void {
    this.out.constant(QUEUED);
  }

  /** A simple string; CR and LF in it become blanks. */
  simple(text: string): void {
    const isWord = text.length <= WORD_LENGTH_MAX;
    this.out.constant(isWord ? cachedLine(simpleLines, type.SIMPLE, text) : encodeLine(type.SIMPLE, text));
  }

  /** An error reply; `text` begins with its code and has no "-": "ERR syntax error". CR and LF become blanks. */
  error(text: string): void {
    this.errors++;
    this.lastError = text;
    this.out.constant(cachedLine(errorLines, type.ERROR, text));
  }

  /** A safe integer. */
  integer(value: number): void {
    this.head(type.INTEGER, value);
  }

  /** An integer beyond 2^53, up to int64. */
  int64(value: bigint): void {
    this.out.constant(ascii(`:${value}\r\n`));
  }

  bulk(bytes: Bytes): void {
    writeBulk(this.out, bytes.buffer, bytes.start, bytes.end);
  }

  /** `buffer[start, end)` as a bulk string. */
  bulkAt(buffer: Uint8Array, start: number, end: number): void {
    writeBulk(this.out, buffer, start, end);
  }

  /** A safe integer as decimal text in a bulk string. */
  bulkInteger(value: number): void {
    const { out } = this;
    out.reserve(2 * HEAD_BYTES_MAX);
    out.position = writeInteger(
      out.buffer,
      writeHead(out.buffer, out.position, type.BULK, integerLength(value)),
      value,
    );
    this.lineEnd();
  }

  /** A bulk string of UTF-8 text. */
  text(text: string): void {
    if (text.length > TEXT_IN_PLACE_MAX) {
      const bytes = Buffer.from(text);
      writeBulk(this.out, bytes, 0, bytes.length);
      return;
    }
    const length = Buffer.byteLength(text);
    this.head(type.BULK, length);
    this.out.reserve(length + 2);
    this.out.position += asBuffer(this.out.buffer).write(text, this.out.position, 'utf8');
    this.lineEnd();
  }

  null(): void {
    this.out.constant(this.protocol === 3 ? NULL_RESP3 : NULL_BULK);
  }

  /** The null of a reply that is otherwise an array. */
  nullArray(): void {
    this.out.constant(this.protocol === 3 ? NULL_RESP3 : NULL_ARRAY);
  }

  emptyArray(): void {
    this.out.constant(EMPTY_ARRAY);
  }

  /** The header of an array; `count` values must follow. */
  array(count: number): void {
    this.head(type.ARRAY, count);
  }

  /** The header of a map; `count` pairs of key and value must follow. RESP2: an array of twice as many values. */
  map(count: number): void {
    if (this.protocol === 3) this.head(type.MAP, count);
    else this.head(type.ARRAY, count * 2);
  }

  /** The header of a set; `count` values must follow. RESP2: an array. */
  set(count: number): void {
    this.head(this.protocol === 3 ? type.SET : type.ARRAY, count);
  }

  /** The header of a push message; `count` values must follow. RESP2: an array. */
  push(count: number): void {
    this.head(this.protocol === 3 ? type.PUSH : type.ARRAY, count);
  }

  /** A double, formatted as in Redis 7.2. RESP2: a bulk string. */
  double(value: number): void {
    if (!isPlainInteger(value)) this.fraction(writeDouble(doubleBytes, value));
    else if (this.protocol === 3) this.head(type.DOUBLE, value);
    else this.bulkInteger(value);
  }

  /** A double whose text the caller has formatted, such as a coordinate. RESP2: a bulk string. */
  spelledDouble(characters: string): void {
    this.spelled(type.DOUBLE, characters);
  }

  /** RESP2: 1 or 0. */
  boolean(value: boolean): void {
    if (this.protocol === 3) this.out.constant(value ? TRUE_RESP3 : FALSE_RESP3);
    else this.integer(value ? 1 : 0);
  }

  /** Text for people, with a format of three letters. RESP2: a bulk string without the format. */
  verbatim(text: string, format = 'txt'): void {
    if (this.protocol !== 3) {
      this.text(text);
      return;
    }
    const bytes = Buffer.from(`${format}:${text}`);
    this.head(type.VERBATIM, bytes.length);
    this.out.constant(bytes);
    this.out.reserve(2);
    this.lineEnd();
  }

  /** An integer of any size, as decimal text. RESP2: a bulk string. */
  bigNumber(text: string): void {
    this.spelled(type.BIG_NUMBER, text);
  }

  /** Bytes that are already RESP. */
  raw(bytes: Uint8Array): void {
    this.out.constant(bytes);
  }

  private head(kind: number, value: number): void {
    const { out } = this;
    out.reserve(HEAD_BYTES_MAX);
    out.position = writeHead(out.buffer, out.position, kind, value);
  }

  /** The double whose text is in the first `length` bytes of `doubleBytes`. */
  private fraction(length: number): void {
    const { out } = this;
    if (this.protocol !== 3) return writeBulk(out, doubleBytes, 0, length);
    out.byte(type.DOUBLE);
    out.bytes(doubleBytes, 0, length);
    out.reserve(2);
    this.lineEnd();
  }

  /** A value for which RESP3 has a type; RESP2 sends the same characters as a bulk string. */
  private spelled(kind: number, characters: string): void {
    const { out } = this;
    const { length } = characters;
    if (length > TEXT_IN_PLACE_MAX) {
      if (this.protocol === 3) out.constant(encodeLine(kind, characters));
      else this.text(characters);
      return;
    }
    if (this.protocol !== 3) this.head(type.BULK, length);
    out.reserve(length + 3);
    if (this.protocol === 3) out.buffer[out.position++] = kind;
    for (let i = 0; i < length; i++) out.buffer[out.position++] = characters.charCodeAt(i);
    this.lineEnd();
  }

  private lineEnd(): void {
    const { out } = this;
    out.buffer[out.position++] = CR;
    out.buffer[out.position++] = LF;
  }
}

const doubleBytes = widen(new Uint8Array(DOUBLE_TEXT_MAX));

function encodeLine(kind: number, text: string): Uint8Array {
  return Buffer.from(`${String.fromCharCode(kind)}${text.replace(/[\r\n]/g, ' ')}\r\n`);
}

function cachedLine(lines: Map<string, Uint8Array>, kind: number, text: string): Uint8Array {
  if (text.length > CACHED_LINE_LENGTH_MAX) return encodeLine(kind, text);
  let line = lines.get(text);
  if (line === undefined) {
    if (lines.size === CACHED_LINES_MAX) lines.clear();
    lines.set(text, (line = encodeLine(kind, text)));
  }
  return line;
}
