/**
 * MessagePack, with the interface and the messages of lua-cmsgpack 0.4. That has no binary and no extension types.
 */
import { byteAt } from '../../base';
import { failOnArgument, integerAt, stringAt, type Arguments } from '../runtime/arguments';
import { LIBRARY_VALUES_MAX } from '../runtime/calls';
import { Cursor } from '../runtime/cursor';
import { fail } from '../runtime/errors';
import { setRaw } from '../runtime/indexing';
import { enter, mustPause } from '../runtime/machine';
import { StringBuilder } from '../runtime/strings';
import { Table } from '../runtime/table';
import type { Activation, LuaValue } from '../runtime/values';
import { packFloat, packInteger, unpackFloat, unpackInteger } from './binary';
import { shapeOf } from './table-shape';

/** Deeper tables are packed as nil. */
const PACKED_DEPTH_MAX = 16;

/** First bytes. A FIX type has its length in the low bits. The wider forms of a type follow the one named here. */
const FIXMAP = 0x80;
const FIXARRAY = 0x90;
const FIXSTR = 0xa0;
const NIL = 0xc0;
const FALSE = 0xc2;
const TRUE = 0xc3;
const FLOAT32 = 0xca;
const UINT8 = 0xcc;
const INT8 = 0xd0;
const FIXEXT = 0xd4;
const STR8 = 0xd9;
const ARRAY16 = 0xdc;
const MAP16 = 0xde;
const NEGATIVE_FIXINT = 0xe0;

const { fromCharCode } = String;

export function cmsgpackLibrary(): Table {
  return Table.of({
    _NAME: 'cmsgpack',
    _VERSION: 'lua-cmsgpack 0.4.0',
    pack: (...args) => enter(pack(args)),
    unpack: (...args) => enter(unpack(args, 0, 0)),
    unpack_limit: (...args) => enter(unpack(args, integerAt(args, 1), integerAt(args, 2, 0))),
    unpack_one: (...args) => enter(unpack(args, 1, integerAt(args, 1, 0))),
  });
}

// ── packing ────────────────────────────────────────────────────────────────────────────────────────────────────

function* pack(args: Arguments): Activation {
  if (args.length === 0) failOnArgument(-1, 'MessagePack pack needs input.');
  const packed = new StringBuilder();
  for (const value of args) if (isTableElseAdd(value, 0, packed)) yield* addTable(value, 1, packed);
  return packed.finish();
}

function* addTable(table: Table, depth: number, packed: StringBuilder): Generator<void, void> {
  const { size, lastIndex } = shapeOf(table);
  const isList = size === lastIndex;
  packed.add(
    size < 16 ? fromCharCode((isList ? FIXARRAY : FIXMAP) | size) : narrowest(isList ? ARRAY16 : MAP16, 2, size),
  );
  for (const cursor = new Cursor(table); cursor.advance();) {
    const { key, value } = cursor;
    if (!isList && isTableElseAdd(key, depth, packed)) yield* addTable(key, depth + 1, packed);
    if (isTableElseAdd(value, depth, packed)) yield* addTable(value, depth + 1, packed);
    if (mustPause(8)) yield;
  }
}

/** Adds a value that needs no generator. Returns true for a table that the caller must add. */
function isTableElseAdd(value: LuaValue, depth: number, packed: StringBuilder): value is Table {
  if (value instanceof Table && depth < PACKED_DEPTH_MAX) return true;
  packed.add(packScalar(value));
  return false;
}

function packScalar(value: LuaValue): string {
  if (typeof value === 'string') {
    return (value.length < 32 ? fromCharCode(FIXSTR | value.length) : narrowest(STR8, 1, value.length)) + value;
  }
  if (typeof value !== 'number') return fromCharCode(value === true ? TRUE : value === false ? FALSE : NIL);
  if (Number.isInteger(value) && value >= -(2 ** 63) && value < 2 ** 63) {
    return value >= -32 && value < 128 ? fromCharCode(value & 0xff) : narrowest(value < 0 ? INT8 : UINT8, 1, value);
  }
  const isSingle = Math.fround(value) === value;
  return fromCharCode(isSingle ? FLOAT32 : FLOAT32 + 1) + packFloat(value, isSingle ? 4 : 8);
}

/** A type and an integer of `size` bytes, or the first wider form in which the integer fits. */
function narrowest(type: number, size: number, value: number): string {
  const fits = value < 0 ? -2 * value <= 256 ** size : value < 256 ** size;
  return fits ? fromCharCode(type) + packInteger(value, size) : narrowest(type + 1, 2 * size, value);
}

// ── unpacking ──────────────────────────────────────────────────────────────────────────────────────────────────

/** Without a limit and an offset it returns all values; else first the next offset, which is −1 at the end. */
function* unpack(args: Arguments, limit: number, offset: number): Activation {
  const text = stringAt(args, 0);
  if (offset < 0 || limit < 0)
    fail(`Invalid request to unpack with offset of ${offset | 0} and limit of ${text.length}.`);
  if (offset > text.length) fail(`Start offset ${offset | 0} greater than input length ${text.length}.`);
  const wantsAll = limit === 0 && offset === 0;
  const reader = new Unpacker(text, offset);
  const { values } = reader;
  while (reader.level !== null || (reader.at < text.length && (wantsAll || values.length < limit))) {
    reader.step();
    if (mustPause(4)) yield;
  }
  return wantsAll ? values : [reader.at === text.length ? -1 : reader.at, ...values];
}

/** A table that is being read. */
interface Level {
  readonly outer: Level | null;
  readonly depth: number;
  /** Null for an array. */
  readonly map: Table | null;
  /** The elements of an array so far, or the key whose value comes next. */
  readonly values: LuaValue[];
  missing: number;
}

class Unpacker {
  readonly values: LuaValue[] = [];
  level: Level | null = null;

  constructor(
    private readonly text: string,
    public at: number,
  ) {}

  /** Reads a scalar or the head of a table, or ends a table that is complete. */
  step(): void {
    const { level, text } = this;
    if (level !== null && level.missing === 0) {
      this.level = level.outer;
      while (level.values.length > 0 && level.values[level.values.length - 1] === undefined) level.values.pop();
      return this.store(level.map ?? new Table(level.values));
    }
    if (this.values.length + 2 * (level?.depth ?? 0) + 1 >= LIBRARY_VALUES_MAX) {
      fail('stack overflow (too many return values at once; use unpack_one or unpack_limit instead.)');
    }
    const type = byteAt(text, this.skip(1));
    if (type >= FIXMAP && type < FIXSTR) this.descend(type < FIXARRAY, type & 15);
    else if (type >= ARRAY16 && type < NEGATIVE_FIXINT)
      this.descend(type >= MAP16, this.integer(2 << (type & 1), false));
    else this.store(this.scalar(type));
  }

  private scalar(type: number): LuaValue {
    if (type < FIXMAP) return type;
    if (type >= NEGATIVE_FIXINT) return type - 256;
    if (type < NIL || type >= STR8) {
      const length = type < NIL ? type - FIXSTR : this.integer(1 << (type - STR8), false);
      return this.text.slice(this.skip(length), this.at);
    }
    if (type === NIL) return undefined;
    if (type === FALSE || type === TRUE) return type === TRUE;
    if (type < FLOAT32 || type >= FIXEXT) fail('Bad data format in input.');
    // lua-cmsgpack reads uint64 as int64.
    if (type >= UINT8) return this.integer(1 << (type & 3), type >= INT8 - 1);
    const size = type === FLOAT32 ? 4 : 8;
    return unpackFloat(this.text, this.skip(size), size);
  }

  private integer(size: number, isSigned: boolean): number {
    return unpackInteger(this.text, this.skip(size), size, isSigned);
  }

  /** Returns where the skipped bytes begin. */
  private skip(count: number): number {
    if (count > this.text.length - this.at) fail('Missing bytes in input.');
    this.at += count;
    return this.at - count;
  }

  private descend(isMap: boolean, size: number): void {
    const { level: outer } = this;
    const depth = (outer?.depth ?? 0) + 1;
    this.level = { outer, depth, map: isMap ? new Table() : null, values: [], missing: isMap ? 2 * size : size };
  }

  private store(value: LuaValue): void {
    const { level } = this;
    if (level === null) return void this.values.push(value);
    level.missing--;
    if (level.map === null || level.values.length === 0) level.values.push(value);
    else setRaw(level.map, level.values.pop(), value);
  }
}
