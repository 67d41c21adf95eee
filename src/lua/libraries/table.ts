/**
 * Functions on tables (Lua 5.1 manual, 5.5), with those that are left from Lua 5.0. They ignore metatables.
 */
import { functionAt, int32At, stringAt, tableAt, type Arguments } from '../runtime/arguments';
import { callBack } from '../runtime/calls';
import { Cursor } from '../runtime/cursor';
import { fail, LuaError, READ_ONLY } from '../runtime/errors';
import { charge, enter, mustPause } from '../runtime/machine';
import { toText } from '../runtime/numbers';
import { StringBuilder } from '../runtime/strings';
import { Table, VALUE_BYTES } from '../runtime/table';
import {
  firstOf,
  NO_RESULTS,
  PENDING,
  typeOf,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';
import { sort } from './sort';

export function tableLibrary(): Table {
  return Table.of({
    concat: (...args) => enter(concat(args)),
    foreach: (...args) => enter(visit(pairsOf(tableAt(args, 0)), functionAt(args, 1))),
    foreachi: (...args) => enter(visit(elementsOf(tableAt(args, 0)), functionAt(args, 1))),
    getn: (...args) => tableAt(args, 0).length,
    insert,
    maxn,
    remove,
    setn: (...args) => {
      tableAt(args, 0);
      fail("'setn' is obsolete");
    },
    sort: (...args) => {
      const table = tableAt(args, 0);
      const comparator = args[1] === undefined ? null : functionAt(args, 1);
      return table.length < 2 ? NO_RESULTS : enter(sort(writable(table), comparator));
    },
  });
}

function writable(table: Table): Table {
  if (table.isReadOnly) throw new LuaError(READ_ONLY);
  return table;
}

function* concat(args: Arguments): Activation {
  const separator = stringAt(args, 1, '');
  const table = tableAt(args, 0);
  const result = new StringBuilder();
  for (let i = int32At(args, 2, 1), last = int32At(args, 3, table.length); i <= last; i++) {
    const value = table.get(i);
    result.add(toText(value) ?? fail(`invalid value (${typeOf(value)}) at index ${i} in table for 'concat'`));
    if (i < last) result.add(separator);
    if (mustPause(2)) yield;
  }
  return result.finish();
}

function insert(...args: LuaValue[]): Outcome {
  const table = tableAt(args, 0);
  if (args.length === 3) return enter(insertAt(writable(table), int32At(args, 1), args[2]));
  if (args.length !== 2) fail("wrong number of arguments to 'insert'");
  writable(table).set(table.length + 1, args[1]);
  return NO_RESULTS;
}

/** The position may be far below 1, so this can take long even for an empty table. */
function* insertAt(table: Table, position: number, value: LuaValue): Activation {
  for (let i = table.length; i >= position; i--) {
    table.set(i + 1, table.get(i));
    if (mustPause(1)) yield;
  }
  table.set(position, value);
  return NO_RESULTS;
}

function remove(...args: LuaValue[]): Results {
  const table = tableAt(args, 0);
  const { array, length } = table;
  const position = int32At(args, 1, length);
  if (position < 1 || position > length) return NO_RESULTS;
  const removed = writable(table).get(position);
  charge((length - position) * VALUE_BYTES);
  for (let i = position; i < length; i++) array[i - 1] = array[i];
  table.set(length, undefined);
  return removed;
}

function maxn(...args: LuaValue[]): number {
  let greatest = 0;
  for (const cursor = new Cursor(tableAt(args, 0)); cursor.advance();) {
    if (typeof cursor.key === 'number' && cursor.key > greatest) greatest = cursor.key;
  }
  return greatest;
}

function* pairsOf(table: Table): Iterable<Arguments> {
  for (const cursor = new Cursor(table); cursor.advance();) yield [cursor.key, cursor.value];
}

function* elementsOf(table: Table): Iterable<Arguments> {
  for (let i = 1, { length } = table; i <= length; i++) yield [i, table.get(i)];
}

function* visit(pairs: Iterable<Arguments>, visitor: LuaFunction): Activation {
  for (const pair of pairs) {
    const outcome = callBack(visitor, pair);
    const result = firstOf(outcome === PENDING ? yield outcome : outcome);
    if (result !== undefined) return result;
    if (mustPause(4)) yield;
  }
  return NO_RESULTS;
}
