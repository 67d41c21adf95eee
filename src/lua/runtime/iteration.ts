/**
 * The generic `for`, and the iterators of `pairs` and `ipairs`. A loop over one of these two reads the table directly,
 * without a call and an array of results for each element.
 */
import { int32At, tableAt } from './arguments';
import { callee } from './calls';
import { Cursor } from './cursor';
import type { Site } from './site';
import { chargeIfLong } from './strings';
import { Table } from './table';
import { allOf, NO_RESULTS, PENDING, type LuaValue, type Results } from './values';

export function next(...args: LuaValue[]): Results {
  const cursor = new Cursor(tableAt(args, 0));
  chargeIfLong(args[1]);
  if (args[1] !== undefined) cursor.seek(args[1]);
  return cursor.advance() ? [cursor.key, cursor.value] : undefined;
}

export function nextIndex(...args: LuaValue[]): Results {
  const index = int32At(args, 1) + 1;
  const value = tableAt(args, 0).get(index);
  return value === undefined ? NO_RESULTS : [index, value];
}

export class Iteration {
  /** The value of the second variable. Further ones are in `results`. */
  second: LuaValue = undefined;
  results = NO_RESULTS;
  private readonly cursor: Cursor | null;

  constructor(
    private readonly iterator: LuaValue,
    private readonly subject: LuaValue,
    private control: LuaValue,
  ) {
    this.cursor = iterator === next && subject instanceof Table && control === undefined ? new Cursor(subject) : null;
  }

  /** Returns the value of the first variable; nil at the end. After PENDING, `accept` takes the results. */
  advance(site: Site): LuaValue | typeof PENDING {
    const { control, cursor, iterator, subject } = this;
    if (cursor !== null) {
      if (!cursor.advance()) return undefined;
      this.second = cursor.value;
      return cursor.key;
    }
    if (iterator === nextIndex && subject instanceof Table && typeof control === 'number') {
      this.control = (control | 0) + 1;
      this.second = subject.get(this.control);
      return this.second === undefined ? undefined : this.control;
    }
    const outcome = callee(iterator, site)(subject, control);
    return outcome === PENDING ? outcome : this.accept(outcome);
  }

  accept(results: Results): LuaValue {
    this.results = allOf(results);
    this.second = this.results[1];
    return (this.control = this.results[0]);
  }
}
