/**
 * Everything that compiled code can name, apart from its own variables. It uses no global of JavaScript.
 */
import { apply, callee, spread } from '../runtime/calls';
import { fail } from '../runtime/errors';
import { getField, getIndex, setIndex, setRaw } from '../runtime/indexing';
import { Iteration } from '../runtime/iteration';
import { checkLimits, enter, VM } from '../runtime/machine';
import { toNumber } from '../runtime/numbers';
import { arithmetic, concat, equals, lengthOf, lessOrEqual, lessThan, modulo, power } from '../runtime/operators';
import type { Site } from '../runtime/site';
import { Table } from '../runtime/table';
import { allOf, firstOf, NO_RESULTS, PENDING, type LuaValue } from '../runtime/values';

export const SUPPORT = {
  Iteration,
  NO_RESULTS,
  PENDING,
  Table,
  VM,
  allOf,
  apply,
  arithmetic,
  callee,
  checkLimits,
  concat,
  enter,
  equals,
  firstOf,
  getField,
  getIndex,
  lengthOf,
  lessOrEqual,
  lessThan,
  modulo,
  power,
  setIndex,
  setRaw,
  spread,
  loopNumber: (value: LuaValue, what: string, site: Site): number =>
    toNumber(value) ?? fail(`'for' ${what} must be a number`, site),
};
