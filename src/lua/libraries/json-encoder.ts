/**
 * `cjson.encode`. It is a loop and not a recursion, so that it can pause at any depth.
 */
import { Cursor } from '../runtime/cursor';
import { fail } from '../runtime/errors';
import { mustPause } from '../runtime/machine';
import { numberText } from '../runtime/numbers';
import { StringBuilder } from '../runtime/strings';
import { Table } from '../runtime/table';
import { typeOf, type Activation, type LuaValue } from '../runtime/values';
import { shapeOf } from './table-shape';

export interface EncoderOptions {
  /** A list is too sparse if its length exceeds `sparseSafe`, and `sparseRatio` times the number of its values. */
  readonly sparseRatio: number;
  readonly sparseSafe: number;
  /** Such a list becomes an object instead of an error. */
  readonly convertsSparse: boolean;
  readonly encodeDepthMax: number;
  readonly precision: number;
  readonly encodesInvalidNumbers: boolean | 'null';
}

/** A table that is being written. */
interface Level {
  readonly cursor: Cursor;
  readonly isList: boolean;
  readonly listLength: number;
  written: number;
}

/** A table whose metatable has this field is written as an array, even if it is empty. */
export const ARRAY_MARK = '__is_cjson_array';
const ESCAPED = /[^ !#-.0-[\]-~\x80-\xff]/g;
/** A longer string is escaped in pieces, with pauses between them. */
const PIECE_BYTES = 4096;

export function* encodeJson(value: LuaValue, options: EncoderOptions): Activation {
  const json = new StringBuilder();
  const open: Level[] = [];
  for (;;) {
    if (value instanceof Table) {
      if (open.length >= options.encodeDepthMax) fail(`Cannot serialise, excessive nesting (${open.length + 1})`);
      const mark = value.metatable?.get(ARRAY_MARK);
      const isMarked = mark !== undefined && mark !== false;
      const listLength = isMarked ? value.length : listLengthOf(value, options);
      const isList = isMarked || listLength > 0;
      open.push({ cursor: new Cursor(value), isList, listLength, written: 0 });
      json.add(isList ? '[' : '{');
    } else if (typeof value === 'string' && value.length > PIECE_BYTES) {
      yield* addLongString(value, json);
    } else {
      json.add(scalarText(value, options));
    }
    if (mustPause(8)) yield;
    const level = closeFinished(open, json);
    if (level === null) return json.finish();
    if (level.written++ > 0) json.add(',');
    if (level.isList) {
      value = level.cursor.table.get(level.written);
      continue;
    }
    const key = keyText(level.cursor.key, options);
    if (key.length > PIECE_BYTES) yield* addLongString(key, json);
    else json.add(scalarText(key, options));
    json.add(':');
    ({ value } = level.cursor);
  }
}

/** Returns the innermost table that has another value; null at the end. */
function closeFinished(open: Level[], json: StringBuilder): Level | null {
  for (; open.length > 0; open.pop()) {
    const level = open[open.length - 1];
    if (level.isList ? level.written < level.listLength : level.cursor.advance()) return level;
    json.add(level.isList ? ']' : '}');
  }
  return null;
}

function listLengthOf(table: Table, { convertsSparse, sparseRatio, sparseSafe }: EncoderOptions): number {
  const { size, lastIndex } = shapeOf(table);
  if (sparseRatio === 0 || lastIndex <= Math.max(size * sparseRatio, sparseSafe)) return Math.max(0, lastIndex);
  return convertsSparse ? 0 : refuse(table, 'excessively sparse array');
}

function keyText(key: LuaValue, options: EncoderOptions): string {
  if (typeof key === 'string') return key;
  return typeof key === 'number' ? scalarText(key, options) : refuse(key, 'table key must be a number or string');
}

function scalarText(value: LuaValue, { encodesInvalidNumbers, precision }: EncoderOptions): string {
  if (typeof value === 'string') return `"${escape(value)}"`;
  if (typeof value === 'boolean') return String(value);
  if (value === undefined || value === null) return 'null';
  if (typeof value !== 'number') refuse(value, 'type not supported');
  if (Number.isFinite(value) || encodesInvalidNumbers === true) {
    return Number.isNaN(value) ? 'nan' : numberText(value, precision);
  }
  return encodesInvalidNumbers || refuse(value, 'must not be NaN or Inf');
}

function* addLongString(text: string, json: StringBuilder): Generator<void, void> {
  json.add('"');
  for (let at = 0; at < text.length; at += PIECE_BYTES) {
    json.add(escape(text.slice(at, at + PIECE_BYTES)));
    if (mustPause(PIECE_BYTES)) yield;
  }
  json.add('"');
}

function escape(text: string): string {
  return text.search(ESCAPED) < 0 ? text : text.replace(ESCAPED, escapeOf);
}

function escapeOf(character: string): string {
  if (character === '/') return '\\/';
  return character === '\x7f' ? '\\u007f' : JSON.stringify(character).slice(1, -1);
}

function refuse(value: LuaValue, reason: string): never {
  fail(`Cannot serialise ${typeOf(value)}: ${reason}`);
}
