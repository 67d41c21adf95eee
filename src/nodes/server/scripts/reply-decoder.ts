/**
 * ReplyDecoder: turns the reply to a `redis.call` into a value of Lua, directly from the bytes that the handler has
 * written. These are our own, so they are not checked.
 */
import { CR, EMPTY_BUFFER, MINUS, readDouble, stringOfBytes, ZERO, type Output } from '../../../base';
import { reserve, Table, type LuaValue } from '../../../lua';
import { replyTypes } from '../../../resp';
import { countedErrorTable } from './error-tables';

const { ARRAY, ATTRIBUTE, BIG_NUMBER, BOOLEAN, BULK, DOUBLE, ERROR, INTEGER, MAP, SET, SIMPLE, VERBATIM } = replyTypes;

const BYTES_PER_ELEMENT = 32;
const EXACT_DIGITS = 15;

export class ReplyDecoder {
  /** Whether the last reply was an error. */
  isError = false;
  private bytes = EMPTY_BUFFER;
  private at = 0;

  /** Empties the output, but keeps its chunk for the next reply. */
  decode(out: Output): LuaValue {
    reserve(out.length);
    const isOneChunk = out.length === out.position;
    this.bytes = isOneChunk ? out.buffer : out.take();
    this.at = out.position = 0;
    this.isError = this.bytes[0] === ERROR;
    const value = this.value();
    if (!isOneChunk) this.bytes = EMPTY_BUFFER;
    return value;
  }

  private value(): LuaValue {
    const type = this.bytes[this.at++];
    if (type === BULK) return this.bulk();
    if (type === INTEGER) return this.integer();
    if (type === ARRAY) return this.array();
    return type === SIMPLE ? field('ok', this.line()) : this.rareValue(type);
  }

  private rareValue(type: number): LuaValue {
    const { at } = this;
    switch (type) {
      case ERROR:
        return countedErrorTable(this.line());
      case MAP:
        return field('map', this.table(true));
      case SET:
        return field('set', this.table(false));
      case DOUBLE:
        return field('double', readDouble(this.bytes, at, at + this.line().length));
      case BOOLEAN:
        return this.line() === 't';
      case BIG_NUMBER:
        return field('big_number', this.line());
      case VERBATIM: {
        const text = this.bulk() as string;
        return field('verbatim_string', Table.of({ string: text.slice(4), format: text.slice(0, 3) }));
      }
      case ATTRIBUTE:
        this.table(true);
        return this.value();
      default:
        this.line();
        return undefined;
    }
  }

  private line(): string {
    const { at: start, bytes } = this;
    let end = start;
    while (bytes[end] !== CR) end++;
    this.at = end + 2;
    return stringOfBytes(bytes, start, end);
  }

  private integer(): number {
    const { at: start, bytes } = this;
    let value = 0;
    let at = bytes[start] === MINUS ? start + 1 : start;
    for (; bytes[at] !== CR; at++) value = value * 10 + (bytes[at] - ZERO);
    if (at - start > EXACT_DIGITS) return Number(this.line());
    this.at = at + 2;
    return bytes[start] === MINUS ? -value : value;
  }

  private bulk(): string | false {
    const length = this.integer() | 0;
    if (length < 0) return false;
    const { at } = this;
    this.at += length + 2;
    return stringOfBytes(this.bytes, at, at + length);
  }

  private array(): Table | false {
    const count = this.integer();
    if (count < 0) return false;
    reserve(count * BYTES_PER_ELEMENT);
    const values: LuaValue[] = [];
    for (let i = 0; i < count; i++) values.push(this.value());
    return new Table(values);
  }

  private table(hasValues: boolean): Table {
    const table = new Table();
    for (let count = this.integer(); count > 0; count--) {
      reserve(BYTES_PER_ELEMENT);
      table.set(this.value(), hasValues ? this.value() : true);
    }
    return table;
  }
}

function field(name: string, value: LuaValue): Table {
  return new Table(undefined, [name, value]);
}
