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
import { syntaxError, type Literal } from '../syntax/lexer';
import { parse } from '../syntax/parser';
import type { NodeOf } from '../syntax/tree';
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

export interface Template {
  /** The literals that must have the same values in each instance, because code and messages treat them as names. */
  readonly keys: readonly NodeOf<'constant'>[];
  readonly instantiate: (literals: readonly Literal[]) => LuaFunction;
}

/**
 * @param isTemplate if false, the code has the literals of this source, and ignores those of an instance
 * @throws LuaError
 */
export function compile(source: string, name: string, environment: Environment, isTemplate: boolean): Template {
  const chunk: Chunk = { name, isTemplate, sites: [], longStrings: [], functions: [] };
  const scope = { ...SUPPORT, environment, sites: chunk.sites, longStrings: chunk.longStrings };
  try {
    const { body, keys } = parse(source, name);
    const main = compileFunction(chunk, body);
    // The parentheses make V8 compile the function at once, which saves it a second pass over the text.
    const code = `"use strict"; return (function (literals) {\n${chunk.functions.join('\n')}\nreturn ${main}(); });`;
    const compiled = compileJavaScript(code, Object.keys(scope), { filename: 'lua' });
    return { keys, instantiate: compiled(...Object.values(scope)) as Template['instantiate'] };
  } catch (error) {
    // The compiler is recursive also for chains such as `a + b + …`, which the parser does not limit.
    throw isRangeError(error) ? syntaxError(name, 1, TOO_DEEP) : error;
  }
}
