/**
 * Calls that need more than a call of JavaScript: of tables with `__call`, with any number of arguments, from library
 * functions, and of metamethods.
 */
import { fail, failOnType } from './errors';
import { charge, defer, later, VM } from './machine';
import { NATIVE_SITE, type Site } from './site';
import { Table, VALUE_BYTES } from './table';
import {
  firstOf,
  PENDING,
  type Activation,
  type LuaFunction,
  type LuaValue,
  type Outcome,
  type Results,
} from './values';

/** Arguments and results of a library function together (LUAI_MAXCSTACK). */
export const LIBRARY_VALUES_MAX = 8000;
/** Arguments are on the stack of JavaScript. A call with more than the first number runs when that stack is empty. */
const NESTED_ARGUMENTS_MAX = 128;
const ARGUMENTS_MAX = 10_000;

export function metatableOf(value: LuaValue): Table | null {
  if (value instanceof Table) return value.metatable;
  return typeof value === 'string' ? VM.context.stringMetatable : null;
}

export function metamethodOf(value: LuaValue, event: string): LuaValue {
  return metatableOf(value)?.get(event);
}

/** Returns the function to call for a value, and records the site. */
export function callee(value: LuaValue, site: Site): LuaFunction {
  VM.site = site;
  return typeof value === 'function' ? value : calleeByMetamethod(value, site);
}

function calleeByMetamethod(value: LuaValue, site: Site): LuaFunction {
  const handler = metamethodOf(value, '__call');
  if (typeof handler === 'function') return (...args) => apply(handler, [value, ...args]);
  return failOnType('call', value, site.kind === 'call' || site.kind === 'tail call' ? site.first : null, site);
}

export function apply(target: LuaFunction, args: readonly LuaValue[]): Outcome {
  return args.length <= NESTED_ARGUMENTS_MAX ? target(...args) : applyLater(target, args);
}

function applyLater(target: LuaFunction, args: readonly LuaValue[]): Outcome {
  if (args.length > ARGUMENTS_MAX) fail('stack overflow');
  charge(args.length * VALUE_BYTES);
  return defer(later(() => target(...args)));
}

/** Appends the results of a call to a list of values. */
export function spread(values: LuaValue[], results: Results): LuaValue[] {
  if (Array.isArray(results)) {
    charge(results.length * VALUE_BYTES);
    for (let i = 0; i < results.length; i++) values.push(results[i] as LuaValue);
  } else {
    values.push(results as LuaValue);
  }
  return values;
}

/** Calls a value from a library function. */
export function callBack(target: LuaValue, args: readonly LuaValue[]): Outcome {
  const { site } = VM;
  const outcome = apply(callee(target, NATIVE_SITE), args);
  if (outcome !== PENDING) VM.site = site;
  return outcome;
}

/**
 * Calls a metamethod for one result. Nothing runs before the caller yields, so the caller can still cancel the call:
 * see the plain functions in compiler/function-writer.ts.
 */
export function callMetamethod(
  handler: LuaValue,
  args: readonly LuaValue[],
  site: Site,
  convert: ((result: LuaValue) => LuaValue) | null = null,
): typeof PENDING {
  return defer(runMetamethod(callee(handler, site), args, convert), site);
}

function* runMetamethod(
  handler: LuaFunction,
  args: readonly LuaValue[],
  convert: ((result: LuaValue) => LuaValue) | null,
): Activation {
  const outcome = handler(...args);
  const result = firstOf(outcome === PENDING ? yield outcome : outcome);
  return convert === null ? result : convert(result);
}
