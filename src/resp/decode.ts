/**
 * Decodes replies into JavaScript values, for clients, tools and tests. Proxies do not use it.
 *
 * | reply                         | value                                                            |
 * |-------------------------------|------------------------------------------------------------------|
 * | simple and bulk string        | string; Buffer with the option `binary`                          |
 * | verbatim string               | string without its format prefix, or Buffer                      |
 * | integer                       | number, or bigint beyond 2^53 − 1                                |
 * | big number, double, boolean   | bigint, number, boolean                                          |
 * | the three nulls               | null                                                             |
 * | array, map, set               | Array, Map, Set                                                  |
 * | push                          | PushReply                                                        |
 * | error, simple or bulk         | ReplyError, as a value, because arrays may contain errors        |
 * | attribute                     | ignored; it only describes the value after it                    |
 *
 * Malformed input raises CacheError PROTOCOL, and so does nesting deeper than `DECODE_DEPTH_MAX`, which
 * protects the stack. Memory is allocated only for elements that are present, never for announced counts.
 */
import { asBuffer, Bytes, CacheError, copyBytes, parseInt64, parseIntegerAt, PLUS } from '../base';
import { Line } from './line';
import { LENGTH_LINE_BYTES_MAX } from './reply-scanner';
import * as type from './types';

/**
 * An error reply as a value. `message` is its text. `prefix` is its first word, by which programs
 * should distinguish errors.
 */
export class ReplyError extends CacheError {
  constructor(message: string) {
    super('REPLY', message);
  }

  get prefix(): string {
    const space = this.message.indexOf(' ');
    return space < 0 ? this.message : this.message.slice(0, space);
  }
}

/** A message that the server sends without a request: a published message or an invalidation. */
export class PushReply {
  constructor(readonly values: readonly Reply[]) {}
}

/** A decoded reply. An error reply is a value too, and is not thrown. */
export type Reply =
  | null
  | string
  | Buffer
  | number
  | bigint
  | boolean
  | Reply[]
  | Map<Reply, Reply>
  | Set<Reply>
  | PushReply
  | ReplyError;

export interface DecodeOptions {
  /** Returns strings as Buffers with their own memory instead of UTF-8 text. */
  binary?: boolean;
  /** With `binary`, simple strings such as OK stay text, so that `encodeReply` can tell them from values. */
  statusAsText?: boolean;
}

/** Deepest nesting that `decodeReply` accepts; Redis' own replies have fewer than ten levels. */
export const DECODE_DEPTH_MAX = 128;

/** The value of the reply in `buffer[start, end)`, which must contain exactly one. @throws CacheError PROTOCOL */
export function decodeReply(buffer: Uint8Array, start = 0, end = buffer.length, options: DecodeOptions = {}): Reply {
  const decoder = new Decoder(buffer, start, end, options);
  const reply = decoder.value(0);
  if (decoder.position !== end) throw malformed('bytes after the reply');
  return reply;
}

class Decoder {
  private readonly line = new Line();

  constructor(
    private readonly buffer: Uint8Array,
    public position: number,
    private readonly end: number,
    private readonly options: DecodeOptions,
  ) {}

  value(depth: number): Reply {
    if (depth > DECODE_DEPTH_MAX) throw malformed(`nested deeper than ${DECODE_DEPTH_MAX}`);
    const kind = this.position < this.end ? this.buffer[this.position] : 0;
    switch (kind) {
      case type.SIMPLE:
        this.passLine();
        return this.options.statusAsText ? this.text() : this.string(this.lineStart, this.lineEnd);
      case type.ERROR:
        return new ReplyError(this.lineText());
      case type.INTEGER:
        return this.integer();
      case type.NULL:
        return this.lineText() === '' ? null : this.refuse('null');
      case type.BOOLEAN:
        return this.boolean();
      case type.DOUBLE:
        return this.double();
      case type.BIG_NUMBER:
        return this.bigNumber();
      case type.BULK:
        return this.passBulk() ? this.string(this.lineStart, this.lineEnd) : null;
      case type.BULK_ERROR:
        return this.passBulk() ? new ReplyError(this.text()) : this.refuse('bulk error');
      case type.VERBATIM:
        return this.verbatim();
      case type.ARRAY: {
        const count = this.head();
        return count < 0 ? null : this.values(count, depth);
      }
      case type.SET:
        return new Set(this.values(this.head(), depth));
      case type.PUSH:
        return new PushReply(this.values(this.head(), depth));
      case type.MAP:
        return this.map(depth);
      case type.ATTRIBUTE:
        this.values(this.head() * 2, depth);
        return this.value(depth + 1);
      default:
        return this.refuse('type');
    }
  }

  /** Content of the last line or bulk string; set by `passLine` and `passBulk`. */
  private lineStart = 0;
  private lineEnd = 0;

  private passLine(): void {
    if (this.line.skip(this.buffer, this.position, this.end, this.end) < 0) this.refuse('line');
    this.lineStart = this.position + 1;
    this.lineEnd = this.line.end - 2;
    this.position = this.line.end;
  }

  /** A length; -1 for null. */
  private head(): number {
    const length = this.line.read(this.buffer, this.position, this.end, LENGTH_LINE_BYTES_MAX);
    if (length >= 0) {
      this.position = this.line.end;
      return length;
    }
    const nullable = this.buffer[this.position] === type.ARRAY || this.buffer[this.position] === type.BULK;
    return this.lineText() === '-1' && nullable ? -1 : this.refuse('length');
  }

  private passBulk(): boolean {
    const length = this.head();
    if (length < 0) return false;
    this.lineStart = this.position;
    this.lineEnd = this.position + length;
    this.position = this.lineEnd + 2;
    if (this.position > this.end) this.refuse('bulk string');
    return true;
  }

  private text(): string {
    return asBuffer(this.buffer).toString('utf8', this.lineStart, this.lineEnd);
  }

  private lineText(): string {
    this.passLine();
    return this.text();
  }

  private string(start: number, end: number): string | Buffer {
    if (!this.options.binary) return asBuffer(this.buffer).toString('utf8', start, end);
    const copy = Buffer.allocUnsafe(end - start);
    copyBytes(this.buffer, start, end, copy, 0);
    return copy;
  }

  private values(count: number, depth: number): Reply[] {
    const values: Reply[] = [];
    for (let i = 0; i < count; i++) values.push(this.value(depth + 1));
    return values;
  }

  private map(depth: number): Map<Reply, Reply> {
    const map = new Map<Reply, Reply>();
    for (let count = this.head(); count > 0; count--) {
      const key = this.value(depth + 1);
      map.set(key, this.value(depth + 1));
    }
    return map;
  }

  private integer(): number | bigint {
    this.passLine();
    const start = this.buffer[this.lineStart] === PLUS ? this.lineStart + 1 : this.lineStart;
    const value = parseIntegerAt(this.buffer, start, this.lineEnd);
    if (!Number.isNaN(value)) return value;
    return parseInt64(new Bytes(this.buffer, start, this.lineEnd)) ?? this.refuse('integer');
  }

  private boolean(): boolean {
    const text = this.lineText();
    return text === 't' || (text === 'f' ? false : this.refuse('boolean'));
  }

  private double(): number {
    const text = this.lineText();
    if (/^[+-]?(\d+(\.\d*)?|\.\d+)(e[+-]?\d+)?$/i.test(text)) return Number(text);
    if (/^[+-]?inf$/i.test(text)) return text.startsWith('-') ? -Infinity : Infinity;
    return /^-?nan$/i.test(text) ? NaN : this.refuse('double');
  }

  private bigNumber(): bigint {
    const text = this.lineText();
    return /^[+-]?\d+$/.test(text) ? BigInt(text.replace('+', '')) : this.refuse('big number');
  }

  private verbatim(): string | Buffer {
    if (!this.passBulk() || this.lineEnd - this.lineStart < VERBATIM_PREFIX_BYTES) this.refuse('verbatim string');
    return this.string(this.lineStart + VERBATIM_PREFIX_BYTES, this.lineEnd);
  }

  private refuse(what: string): never {
    throw malformed(`bad ${what}`);
  }
}

/** "txt:". */
const VERBATIM_PREFIX_BYTES = 4;

function malformed(why: string): CacheError {
  return new CacheError('PROTOCOL', `not a reply: ${why}`);
}
