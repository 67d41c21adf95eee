/**
 * ReplyScanner: finds the end of a reply without decoding it.
 *
 * A reply is a tree, but finding its end needs no recursion, only the number of values that remain to
 * be read. A plain value reduces it by one. An array of n adds n and counts as one value itself; a map
 * of n adds 2n in the same way. An attribute of n adds 2n and does not count as a value, because it
 * belongs to the value after it. The reply ends when the number is zero. Therefore nesting of any
 * depth needs no memory, and after an incomplete chunk only the last header is read again.
 *
 * The scanner checks strictly whatever could make it lose the message boundaries (types, lengths, the
 * CR LF after a string), and nothing else: the decoder checks the digits of an integer, for example.
 * It refuses the streamed types of RESP3, which no server sends.
 */
import { CR, LF } from '../base';
import { NEED_MORE, PROTOCOL_ERROR, REPLY, type ReplyLimits } from './limits';
import { CUT, Line, NEGATIVE, TOO_LONG } from './line';
import * as type from './types';

/** Longest line with a length, in bytes; "*9223372036854775807" has 20. */
export const LENGTH_LINE_BYTES_MAX = 32;

export class ReplyScanner {
  /** The next byte to read; after REPLY, the position after the reply. */
  position = 0;
  /** The type byte of the reply itself, not of its attributes; 0 until it has been read. */
  kind = 0;
  /** After NEED_MORE: the least number of bytes that the reply still needs. */
  missing = 0;
  /** After PROTOCOL_ERROR: the reason. */
  errorText = '';
  private remaining = 1;
  private readonly line = new Line();

  constructor(private readonly limits: ReplyLimits) {}

  /** Starts a new reply at `position`. */
  begin(position: number): void {
    this.position = position;
    this.kind = 0;
    this.remaining = 1;
    this.line.restart();
  }

  /** Continues reading in `data[position, limit)`. Returns REPLY, NEED_MORE or PROTOCOL_ERROR. */
  run(data: Uint8Array, limit: number): number {
    while (this.remaining > 0) {
      const { position } = this;
      if (position >= limit) return this.cut(1);
      const kind = data[position];
      if (this.kind === 0 && this.remaining === 1 && kind !== type.ATTRIBUTE) this.kind = kind;
      let answer: number;
      switch (kind) {
        case type.SIMPLE:
        case type.ERROR:
        case type.INTEGER:
        case type.NULL:
        case type.BOOLEAN:
        case type.DOUBLE:
        case type.BIG_NUMBER:
          answer = this.passLine(data, limit);
          break;
        case type.BULK:
        case type.BULK_ERROR:
        case type.VERBATIM:
          answer = this.passBulk(data, limit, kind === type.BULK);
          break;
        case type.ARRAY:
        case type.SET:
        case type.PUSH:
          answer = this.passHead(data, limit, 1, -1, kind === type.ARRAY);
          break;
        case type.MAP:
          answer = this.passHead(data, limit, 2, -1, false);
          break;
        case type.ATTRIBUTE:
          answer = this.passHead(data, limit, 2, 0, false);
          break;
        default:
          return this.fail(`unknown reply type ${kind}`);
      }
      if (answer !== REPLY) return answer;
    }
    return REPLY;
  }

  private passLine(data: Uint8Array, limit: number): number {
    const found = this.line.skip(data, this.position, limit, this.limits.bulkBytesMax);
    if (found === CUT) return this.cut(1);
    if (found === TOO_LONG) return this.fail('reply line too long');
    if (data[this.line.end - 1] !== LF) return this.fail('reply line without LF');
    this.position = this.line.end;
    this.remaining--;
    return REPLY;
  }

  private passBulk(data: Uint8Array, limit: number, nullable: boolean): number {
    const length = this.line.read(data, this.position, limit, LENGTH_LINE_BYTES_MAX);
    if (length === CUT) return this.cut(1);
    if (!this.isLength(data, length, nullable, this.limits.bulkBytesMax)) return this.fail('invalid bulk length');
    const end = length === NEGATIVE ? this.line.end : this.line.end + length + 2;
    if (end > limit) return this.cut(end - limit);
    if (data[end - 2] !== CR || data[end - 1] !== LF) return this.fail('bulk string without CR LF');
    this.position = end;
    this.remaining--;
    return REPLY;
  }

  private passHead(data: Uint8Array, limit: number, factor: number, own: number, nullable: boolean): number {
    const count = this.line.read(data, this.position, limit, LENGTH_LINE_BYTES_MAX);
    if (count === CUT) return this.cut(1);
    const room = this.limits.elementsMax - this.remaining;
    if (!this.isLength(data, count, nullable, room / factor)) return this.fail('invalid element count');
    this.position = this.line.end;
    this.remaining += (count === NEGATIVE ? 0 : count * factor) + own;
    return REPLY;
  }

  /** Whether a length is valid here: within its limit, or "-1" for null, and followed by CR LF. */
  private isLength(data: Uint8Array, length: number, nullable: boolean, max: number): boolean {
    if (length < 0 && length !== NEGATIVE) return false;
    const { end } = this.line;
    if (data[end - 1] !== LF) return false;
    if (length !== NEGATIVE) return length <= max;
    return nullable && end - this.position === NULL_HEAD_BYTES && data[end - 3] === ONE;
  }

  private cut(missing: number): number {
    this.missing = missing;
    return NEED_MORE;
  }

  private fail(text: string): number {
    this.errorText = text;
    return PROTOCOL_ERROR;
  }
}

const ONE = 49;
/** "$-1" with CR LF. */
const NULL_HEAD_BYTES = 5;
