/**
 * Coercions between numbers and strings, with the results of C on x86-64: `strtod`, `%.14g`, and casts to integers.
 */
import { byteAt, formatGeneral, isDigit, ZERO } from '../../base';
import { chargeIfLong } from './strings';
import type { LuaValue } from './values';

const DECIMAL = /[+-]?(?:\d+(?:\.\d*)?|\.\d+)(?:e[+-]?\d+)?/iy;
const HEXADECIMAL = /[+-]?0x(?=\.?[\da-f])([\da-f]*)(?:\.([\da-f]*))?(?:p([+-]?\d+))?/iy;
const NOT_FINITE = /[+-]?(?:(inf)(?:inity)?|nan(?:\(\w*\))?)/iy;
/** Integers with so many digits are exact. */
const EXACT_DIGITS = 15;
/** More than a double holds. */
const HEXADECIMAL_DIGITS = 32;

export function toNumber(value: LuaValue): number | undefined {
  if (typeof value === 'number') return value;
  chargeIfLong(value);
  return typeof value === 'string' ? parseNumber(value) : undefined;
}

/** A string or a number as a string; undefined for other values. */
export function toText(value: LuaValue): string | undefined {
  if (typeof value === 'string') return value;
  return typeof value === 'number' ? numberText(value) : undefined;
}

export function numberText(value: number, precision = 14): string {
  if (precision >= 14 && Number.isInteger(value) && Math.abs(value) < (precision > 15 ? 2 ** 53 : 1e14)) {
    return Object.is(value, -0) ? '-0' : String(value);
  }
  // A double keeps any decimal number of so few digits, so rounding gives its shortest form too.
  if (precision <= EXACT_DIGITS && Math.abs(value) >= 1e-4 && Math.abs(value) < 1e14) {
    const shortest = String(value);
    if (shortest.length <= precision) return shortest;
  }
  return (hasSign(value) ? '-' : '') + formatGeneral(Math.abs(value), precision, false);
}

/** JavaScript does not keep the sign of NaN. That of 0/0 is negative in C. */
export function hasSign(value: number): boolean {
  return !(value > 0 || Object.is(value, 0));
}

/** The cast to a 64-bit integer. */
export function toInteger(value: number): number {
  if ((value | 0) === value) return value | 0;
  return Math.abs(value) < 2 ** 63 ? Math.trunc(value) + 0 : -(2 ** 63);
}

/** The cast to an unsigned 64-bit integer. */
export function toUnsigned(value: number): bigint {
  if (value >= 2 ** 63) return value < 2 ** 64 ? BigInt(value) : 0n;
  return BigInt.asUintN(64, BigInt(toInteger(value)));
}

/** A whole string as a number. White space around it is allowed. */
export function parseNumber(text: string): number | undefined {
  if (text.length > 0 && text.length <= EXACT_DIGITS) {
    let value = 0;
    let at = 0;
    for (; at < text.length && isDigit(byteAt(text, at)); at++) value = value * 10 + (byteAt(text, at) - ZERO);
    if (at === text.length) return value;
  }
  const found = scanNumber(text, skipSpaces(text, 0));
  return found !== null && isBlankFrom(text, found.end) ? found.value : undefined;
}

/** The longest number that begins at a position; null if there is none. */
export function scanNumber(text: string, start: number): { value: number; end: number } | null {
  const sign = text[start] === '-' ? -1 : 1;
  HEXADECIMAL.lastIndex = DECIMAL.lastIndex = NOT_FINITE.lastIndex = start;
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) return { value: sign * hexadecimalValue(hexadecimal), end: HEXADECIMAL.lastIndex };
  if (DECIMAL.test(text)) return { value: Number(text.slice(start, DECIMAL.lastIndex)), end: DECIMAL.lastIndex };
  const word = NOT_FINITE.exec(text);
  return word === null ? null : { value: word[1] === undefined ? NaN : sign * Infinity, end: NOT_FINITE.lastIndex };
}

function hexadecimalValue([, whole, fraction = '', exponent = '0']: RegExpExecArray): number {
  const digits = (whole + fraction).replace(/^0+/, '');
  if (digits === '') return 0;
  const kept = digits.slice(0, HEXADECIMAL_DIGITS);
  return timesPowerOfTwo(Number(`0x${kept}`), Number(exponent) + 4 * (digits.length - kept.length - fraction.length));
}

/** C's `ldexp`. In steps, because the power alone may not fit into a double. */
export function timesPowerOfTwo(value: number, exponent: number): number {
  const limited = Math.max(-3000, Math.min(3000, exponent));
  const third = Math.trunc(limited / 3);
  return value * 2 ** third * 2 ** third * 2 ** (limited - 2 * third);
}

export function skipSpaces(text: string, at: number): number {
  for (; at < text.length; at++) {
    const code = byteAt(text, at);
    if (code !== 32 && (code < 9 || code > 13)) break;
  }
  return at;
}

/** Whether only white space follows, up to the end or a zero byte. */
export function isBlankFrom(text: string, start: number): boolean {
  const end = skipSpaces(text, start);
  return end === text.length || text[end] === '\0';
}
