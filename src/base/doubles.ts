/**
 * Parses doubles like C's `strtod`, and therefore like Redis: decimals, hexadecimals ("0x1.8p3"),
 * "inf" and "infinity".
 *
 * `Number` accepts other spellings and needs a string first. Most scores, bounds and weights are short decimals. If
 * their digits are below 2^53, they are an exact integer divided by an exact power of ten. The division rounds only once, so the
 * result is correct (Clinger, How to read floating point numbers accurately, 1990), and this path allocates nothing.
 */
import { asBuffer, type Bytes } from './bytes';
import { assert } from './errors';
import { MINUS, POINT, ZERO } from './characters';

/** Longest number, without its sign, whose digits can be exact. */
const SHORT_MAX = 16;
/** The exact text of a double has about a thousand digits at most. Much longer ones would exceed limits of V8. */
const TEXT_BYTES_MAX = 1024 * 1024;
/** 10^0 to 10^16, which are all exact. */
export const POWERS_OF_TEN: readonly number[] = Array.from({ length: SHORT_MAX + 1 }, (_, i) => 10 ** i);

// Two runs of digits are always separated by a point. Otherwise a long text that does not match takes quadratic time.
const DECIMAL = /^[+-]?(?:[0-9]+(?:\.[0-9]*)?|\.[0-9]+)(?:e[+-]?[0-9]+)?$/i;
const HEXADECIMAL = /^([+-]?)0x([0-9a-f]*)(?:\.([0-9a-f]*))?(?:p([+-]?[0-9]+))?$/i;
const INFINITY = /^([+-]?)inf(?:inity)?$/i;
/** Matches a number with a nonzero digit before its exponent. */
const NOT_ZERO = /^[+-]?(?:[0.]*[1-9]|0x[0.]*[1-9a-f])/i;

/**
 * Parses the bytes as a double. Returns NaN if they are not a number, or if it is too large or too
 * small for a double, as in Redis.
 */
export function parseDouble({ buffer, start, end }: Bytes): number {
  const short = readShortDecimal(buffer, start, end);
  if (!Number.isNaN(short)) return short;
  const text = latin1(buffer, start, end);
  const value = readText(text);
  if (value === 0) return NOT_ZERO.test(text) ? NaN : value;
  return Number.isFinite(value) || INFINITY.test(text) ? value : NaN;
}

/**
 * Parses `buffer[start, end)` as a double, which may be rounded to 0 or infinity. Returns NaN if the
 * bytes are not a number.
 */
export function readDouble(buffer: Uint8Array, start: number, end: number): number {
  const short = readShortDecimal(buffer, start, end);
  return Number.isNaN(short) ? readText(latin1(buffer, start, end)) : short;
}

/** Also returns NaN if the number is not short or has an exponent. */
function readShortDecimal(buffer: Uint8Array, start: number, end: number): number {
  const isNegative = buffer[start] === MINUS;
  const first = isNegative ? start + 1 : start;
  if (end - first > SHORT_MAX) return NaN;
  let digits = 0;
  let pointAt = end;
  for (let at = first; at < end; at++) {
    const digit = buffer[at] - ZERO;
    if (digit >= 0 && digit <= 9) digits = digits * 10 + digit;
    else if (buffer[at] === POINT && pointAt === end) pointAt = at;
    else return NaN;
  }
  const hasPoint = pointAt < end;
  if (end - first === (hasPoint ? 1 : 0) || digits > Number.MAX_SAFE_INTEGER) return NaN;
  const value = hasPoint ? digits / POWERS_OF_TEN[end - pointAt - 1] : digits;
  return isNegative ? -value : value;
}

function readText(text: string): number {
  if (DECIMAL.test(text)) return Number(text);
  const infinity = INFINITY.exec(text);
  if (infinity !== null) return infinity[1] === '-' ? -Infinity : Infinity;
  const [, sign, whole, fraction = '', power] = HEXADECIMAL.exec(text) ?? [];
  if (whole === undefined || whole + fraction === '') return NaN;
  const value = Number(BigInt(`0x${whole}${fraction}`)) * 2 ** (Number(power ?? 0) - 4 * fraction.length);
  return sign === '-' ? -value : value;
}

/** A text that is too long becomes the empty one, which is no number either. */
function latin1(buffer: Uint8Array, start: number, end: number): string {
  return end - start > TEXT_BYTES_MAX ? '' : asBuffer(buffer).toString('latin1', start, end);
}

/**
 * Makes V8 store these fields as doubles from the start. It would otherwise change the layout of the class when a field
 * first gets a fraction or passes 2^31, and compile all code that uses the class again. For a class that every command
 * uses, that takes seconds of CPU in the middle of a load (measured, Node 20).
 */
export function storeAsDoubles(instance: object, ...names: string[]): void {
  // The compiler cannot check the names, because most of these fields are private.
  const owner = instance as Record<string, unknown>;
  for (const name of names) {
    const value = owner[name];
    assert(typeof value === 'number', 'the field exists');
    owner[name] = 0.5;
    owner[name] = value;
  }
}
