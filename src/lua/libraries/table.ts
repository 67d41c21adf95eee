/**
 * Functions on tables (Lua 5.1 manual, 5.5), with those that are left from Lua 5.0. They ignore metatables.
 */
import { functionAt, int32At, stringAt, tableAt, type Arguments } from '../runtime/arguments';
import { callBack } from '../runtime/calls';
import { Cursor } from '../runtime/cursor';
import { fail, LuaError, READ_ONLY } from '../runtime/errors';
import { charge, enter, mustPause, VM } from '../runtime/machine';
import { toText } from '../runtime/numbers';
import { lessThan } from '../runtime/operators';
import { NATIVE_SITE, type Site } from '../runtime/site';
import { StringBuilder } from '../runtime/strings';
import { Table, VALUE_BYTES } from '../runtime/table';
import {
  firstOf,
  isTruthy,
  NO_RESULTS,
  PENDING,
  typeOf,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';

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

/**
 * `table.sort`: quicksort with the median of three (Sedgewick).
 *
 * The sort is not stable, and scripts see the order of equal elements. So it makes the same comparisons as Lua 5.1. The
 * comparator may change the table, so each element is read from it again.
 */
export function* sort(table: Table, comparator: LuaFunction | null): Activation {
  const { site } = VM;
  const less = comparator ?? byOperator(site);
  const ranges = [1, table.length];
  let outcome: Outcome;
  while (ranges.length > 0) {
    const last = ranges.pop()!;
    const first = ranges.pop()!;
    const middle = (first + last) >>> 1;
    if (first >= last) continue;
    outcome = compare(less, table.get(last), table.get(first));
    if (holds(outcome === PENDING ? yield outcome : outcome)) swap(table, first, last);
    if (last - first === 1) continue;
    outcome = compare(less, table.get(middle), table.get(first));
    if (holds(outcome === PENDING ? yield outcome : outcome)) {
      swap(table, middle, first);
    } else {
      outcome = compare(less, table.get(last), table.get(middle));
      if (holds(outcome === PENDING ? yield outcome : outcome)) swap(table, middle, last);
    }
    if (last - first === 2) continue;

    const pivot = table.get(middle);
    swap(table, middle, last - 1);
    let up = first;
    let down = last - 1;
    for (let isRising = true; ;) {
      if (mustPause(2)) yield;
      outcome = isRising ? compare(less, table.get(++up), pivot) : compare(less, pivot, table.get(--down));
      if (holds(outcome === PENDING ? yield outcome : outcome)) {
        if (isRising ? up > last : down < first) fail('invalid order function for sorting', site);
      } else if ((isRising = !isRising)) {
        if (down < up) break;
        swap(table, up, down);
      }
    }
    swap(table, last - 1, up);
    // The smaller part is sorted first.
    if (up - first < last - up) ranges.push(up + 1, last, first, up - 1);
    else ranges.push(first, up - 1, up + 1, last);
  }
  return NO_RESULTS;
}

/** The message of a failed comparison has no position, but the error belongs to the call of `sort`. */
function byOperator(site: Site): LuaFunction {
  return (a, b) => {
    try {
      return lessThan(a, b, NATIVE_SITE);
    } catch (thrown) {
      throw thrown?.constructor === LuaError ? new LuaError((thrown as LuaError).value, site) : thrown;
    }
  };
}

function compare(less: LuaFunction, a: LuaValue, b: LuaValue): Outcome {
  if (VM.site !== NATIVE_SITE) VM.site = NATIVE_SITE;
  return less(a, b);
}

function holds(results: Results): boolean {
  return results === true || (results !== false && isTruthy(firstOf(results)));
}

function swap(table: Table, i: number, j: number): void {
  const value = table.get(i);
  table.set(i, table.get(j));
  table.set(j, value);
}
