/**
 * Compiles a chunk of Lua to a function of JavaScript.
 *
 * `node:vm` compiles the code, because `new Function` fails under `--disallow-code-generation-from-strings`. It is not
 * what isolates a script. A script is isolated because its code reads no property of JavaScript by a name or a value
 * that the script has chosen: see `FunctionWriter.constant` and support.ts.
 */
import { compileFunction as compileJavaScript } from 'node:vm';
import { apply, callee, spread } from '../runtime/calls';
import { fail, isRangeError } from '../runtime/errors';
import { getField, getIndex, setIndex, setRaw } from '../runtime/indexing';
import { Iteration } from '../runtime/iteration';
import { checkLimits, enter, VM } from '../runtime/machine';
import { toNumber } from '../runtime/numbers';
import { arithmetic, concat, equals, lengthOf, lessOrEqual, lessThan, modulo, power } from '../runtime/operators';
import type { Site } from '../runtime/site';
import { Table } from '../runtime/table';
import { allOf, firstOf, NO_RESULTS, PENDING, type LuaFunction, type LuaValue } from '../runtime/values';
import { TOO_DEEP } from '../syntax/expression-parser';
import { syntaxError } from '../syntax/lexer';
import { parse } from '../syntax/parser';
import type { Chunk } from './function-writer';
import { compileFunction } from './statements';

/** Everything that compiled code can name, apart from its own variables. It uses no global of JavaScript. */
const SUPPORT = {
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

/** Compiled code reads `globals` at each access, so the host may replace the table. */
export interface Environment {
  readonly globals: Table;
}

/** @throws LuaError */
export function compile(source: string, name: string, environment: Environment): LuaFunction {
  const chunk: Chunk = { name, sites: [], longStrings: [], functions: [] };
  const scope = { ...SUPPORT, environment, sites: chunk.sites, longStrings: chunk.longStrings };
  try {
    const main = compileFunction(chunk, parse(source, name));
    const code = `"use strict";\n${chunk.functions.join('\n')}\nreturn ${main}();`;
    return compileJavaScript(code, Object.keys(scope), { filename: 'lua' })(...Object.values(scope)) as LuaFunction;
  } catch (error) {
    // The compiler is recursive also for chains such as `a + b + …`, which the parser does not limit.
    throw isRangeError(error) ? syntaxError(name, 1, TOO_DEEP) : error;
  }
}
