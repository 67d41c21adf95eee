/**
 * The canonical text of numbers. An integer from −2^63 to 2^64 − 1 keeps its digits. Any other number is a double. It
 * has the fewest digits that identify it, and always a point or an exponent, so the text tells the two kinds apart.
 */
import { ascii } from '../../../base';
import { MINUS, ZERO } from './syntax';

const LOWEST = ascii('-9223372036854775808');
const HIGHEST = ascii('18446744073709551615');
/** No two decimals with so many digits have the same double. */
const EXACT_DIGITS = 15;
/** A number below 1 with more zeros after its point is written with an exponent. */
const LEADING_ZEROS_MAX = 4;

/** Spells a finite double as Redis does. */
export function doubleText(value: number): string {
  if (value === 0) return Object.is(value, -0) ? '-0.0' : '0.0';
  const size = Math.abs(value);
  if (size < 1e-5 || size >= 1e16) return value.toExponential().replace('+', '');
  return Number.isInteger(value) ? `${value}.0` : String(value);
}

/** Whether a valid number without a point and an exponent stays an integer. −0 does not. */
export function isCanonicalInteger(buffer: Uint8Array, start: number, end: number): boolean {
  const isNegative = buffer[start] === MINUS;
  if (end - start < HIGHEST.length) return !isNegative || buffer[start + 1] !== ZERO;
  if (end - start > HIGHEST.length) return false;
  const bound = isNegative ? LOWEST : HIGHEST;
  for (let i = 0; i < bound.length; i++) if (buffer[start + i] !== bound[i]) return buffer[start + i] < bound[i];
  return true;
}

/** Whether digits with a point can be seen to be canonical without converting them. */
export function isCanonicalDecimal(buffer: Uint8Array, start: number, point: number, end: number): boolean {
  if (end - start - 1 > EXACT_DIGITS) return false;
  if (buffer[end - 1] === ZERO) return end === point + 2;
  if (buffer[start] !== ZERO) return true;
  let zeros = 0;
  while (buffer[point + 1 + zeros] === ZERO) zeros++;
  return zeros <= LEADING_ZEROS_MAX;
}
