/**
 * Arithmetic, comparison, concatenation and length, with coercions and metamethods (Lua 5.1 manual, 2.8).
 * Compiled code handles two numbers itself.
 */
import { callMetamethod, metamethodOf } from './calls';
import { fail, failOnType } from './errors';
import { reserve, VM } from './machine';
import { toNumber, toText } from './numbers';
import type { Site } from './site';
import { chargeIfLong, SHORT_STRING_MAX } from './strings';
import { Table } from './table';
import { isTruthy, typeOf, type LuaValue, type PENDING } from './values';

export function modulo(a: number, b: number): number {
  return a - Math.floor(a / b) * b;
}

/** C's `pow`. V8 has other special cases, and misses some powers of ten by one bit. */
export function power(base: number, exponent: number): number {
  if (base === 1 || (base === -1 && Math.abs(exponent) === Infinity)) return 1;
  if (base === 10 && (exponent | 0) === exponent && (exponent < 0 || exponent > 22)) return Number(`1e${exponent}`);
  return base ** exponent;
}

const ARITHMETIC = {
  __add: (a: number, b: number) => a + b,
  __sub: (a: number, b: number) => a - b,
  __mul: (a: number, b: number) => a * b,
  __div: (a: number, b: number) => a / b,
  __mod: modulo,
  __pow: power,
  __unm: (a: number) => -a,
};

export type ArithmeticEvent = keyof typeof ARITHMETIC;

export function arithmetic(event: ArithmeticEvent, a: LuaValue, b: LuaValue, site: Site): number | typeof PENDING {
  const x = toNumber(a);
  const y = toNumber(b);
  if (x !== undefined && y !== undefined) return ARITHMETIC[event](x, y);
  return byMetamethod(event, 'perform arithmetic on', a, b, x === undefined, site);
}

export function concat(a: LuaValue, b: LuaValue, site: Site): string | typeof PENDING {
  const left = toText(a);
  const right = toText(b);
  if (left === undefined || right === undefined) {
    return byMetamethod('__concat', 'concatenate', a, b, left === undefined, site);
  }
  if (left.length + right.length > SHORT_STRING_MAX) {
    VM.site = site;
    reserve(left.length + right.length);
  }
  return left + right;
}

function byMetamethod(
  event: string,
  action: string,
  a: LuaValue,
  b: LuaValue,
  isLeftWrong: boolean,
  site: Site,
): typeof PENDING {
  let handler = metamethodOf(a, event);
  if (handler === undefined) handler = metamethodOf(b, event);
  if (handler !== undefined) return callMetamethod(handler, [a, b], site);
  return isLeftWrong ? failOnType(action, a, site.first, site) : failOnType(action, b, site.second, site);
}

export function lengthOf(value: LuaValue, site: Site): number {
  if (value instanceof Table) return value.length;
  return typeof value === 'string' ? value.length : failOnType('get length of', value, site.first, site);
}

export function equals(a: LuaValue, b: LuaValue, site: Site): boolean | typeof PENDING {
  chargeIfLong(a);
  if (a === b) return true;
  const handler = a instanceof Table ? sharedMetamethod(a, b, '__eq') : undefined;
  return handler !== undefined && callMetamethod(handler, [a, b], site, isTruthy);
}

export function lessThan(a: LuaValue, b: LuaValue, site: Site): boolean | typeof PENDING {
  if (typeof a === 'number' && typeof b === 'number') return a < b;
  if (typeof a === 'string' && typeof b === 'string') return precedes(a, b);
  const handler = sharedMetamethod(a, b, '__lt');
  return handler === undefined ? failToCompare(a, b, site) : callMetamethod(handler, [a, b], site, isTruthy);
}

export function lessOrEqual(a: LuaValue, b: LuaValue, site: Site): boolean | typeof PENDING {
  if (typeof a === 'number' && typeof b === 'number') return a <= b;
  if (typeof a === 'string' && typeof b === 'string') return !precedes(b, a);
  const handler = sharedMetamethod(a, b, '__le');
  if (handler !== undefined) return callMetamethod(handler, [a, b], site, isTruthy);
  const opposite = sharedMetamethod(a, b, '__lt');
  if (opposite === undefined) failToCompare(a, b, site);
  return callMetamethod(opposite, [b, a], site, (result) => !isTruthy(result));
}

function precedes(a: string, b: string): boolean {
  chargeIfLong(a);
  chargeIfLong(b);
  return a < b;
}

function sharedMetamethod(a: LuaValue, b: LuaValue, event: string): LuaValue {
  if (!(a instanceof Table && b instanceof Table)) return undefined;
  const handler = a.metatable?.get(event);
  return handler === b.metatable?.get(event) ? handler : undefined;
}

function failToCompare(a: LuaValue, b: LuaValue, site: Site): never {
  const [left, right] = [typeOf(a), typeOf(b)];
  // Lua compares only the third letters, so it says "two string values" for a string and a thread.
  fail(`attempt to compare ${left[2] === right[2] ? `two ${left} values` : `${left} with ${right}`}`, site);
}
