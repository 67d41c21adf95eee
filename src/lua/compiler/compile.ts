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
import type { Block, NodeOf } from '../syntax/tree';
import type { Chunk } from './function-writer';
import { canInterpret, interpret } from './interpreter';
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
 * Returns a function with code of its own. If it can be interpreted, it is compiled only at its second call.
 * @throws LuaError
 */
export function compileLate(source: string, name: string, environment: Environment): LuaFunction {
  const tree = withinStack(name, () => parse(source, name));
  if (!canInterpret(tree.body.block)) return compile(tree, name, environment, false).instantiate([]);
  let block: Block | null = tree.body.block;
  let compiled: LuaFunction | null = null;
  return () => {
    const unused = block;
    block = null;
    // Nested interpreters could fill the stack of JavaScript.
    if (unused !== null && VM.nesting === 0) return interpret(unused, name, environment);
    compiled ??= compile(source, name, environment, false).instantiate([]);
    return compiled();
  };
}

/**
 * @param isTemplate if false, the code has the literals of this source, and ignores those of an instance
 * @throws LuaError
 */
export function compile(
  source: string | ReturnType<typeof parse>,
  name: string,
  environment: Environment,
  isTemplate: boolean,
): Template {
  const chunk: Chunk = { name, isTemplate, sites: [], longStrings: [], functions: [] };
  const scope = { ...SUPPORT, environment, sites: chunk.sites, longStrings: chunk.longStrings };
  return withinStack(name, () => {
    const { body, keys } = typeof source === 'string' ? parse(source, name) : source;
    const main = compileFunction(chunk, body);
    // The parentheses make V8 compile the function at once, which saves it a second pass over the text.
    const code = `"use strict"; return (function (literals) {\n${chunk.functions.join('\n')}\nreturn ${main}(); });`;
    const compiled = compileJavaScript(code, Object.keys(scope), { filename: 'lua' });
    return { keys, instantiate: compiled(...Object.values(scope)) as Template['instantiate'] };
  });
}

function withinStack<Result>(name: string, task: () => Result): Result {
  try {
    return task();
  } catch (error) {
    // The compiler is recursive also for chains such as `a + b + …`, which the parser does not limit.
    throw isRangeError(error) ? syntaxError(name, 1, TOO_DEEP) : error;
  }
}
