/**
 * `table.sort`: quicksort with the median of three (Sedgewick).
 *
 * The sort is not stable, and scripts see the order of equal elements. So it makes the same comparisons as Lua 5.1. The
 * comparator may change the table, so each element is read from it again.
 */
import { fail, LuaError } from '../runtime/errors';
import { mustPause, VM } from '../runtime/machine';
import { lessThan } from '../runtime/operators';
import { NATIVE_SITE, type Site } from '../runtime/site';
import type { Table } from '../runtime/table';
import {
  firstOf,
  isTruthy,
  NO_RESULTS,
  PENDING,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from '../runtime/values';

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
