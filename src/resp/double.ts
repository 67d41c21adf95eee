/**
 * Formats doubles as Redis 7.2 does: the shortest digits that parse to the same number, in a layout
 * that differs from JavaScript's.
 *
 * Whole numbers within ±2^62 are printed in full. For the others, `scale` is the power of ten of the
 * last digit. If it is not negative, up to seven zeros are appended. If it is negative, a decimal
 * point is used as long as that needs few zeros. All remaining numbers are in scientific notation with
 * a signed exponent. (Redis: d2string and its dtoa.)
 *
 * Redis 7.0 prints 17 significant digits instead: there, 0.1 is 0.10000000000000001.
 */
import { integerLength, MINUS, POINT, POWERS_OF_TEN, writeInteger, writeString } from '../base';

const WHOLE_MAX = 2 ** 52;
/** Up to this size, a whole number has all of its digits, although fewer would identify it. */
const EXACT_MAX = 2 ** 62;
/** Numbers of this size never have an exponent. Larger ones have none with up to PLAIN_PLACES_MAX places. */
const PLAIN_MIN = 1e-3;
const PLAIN_LIMIT = 1e4;
const PLAIN_PLACES_MAX = 6;

/** No two decimals with so many digits have the same nearest double. */
const UNIQUE_DIGITS = 15;

/** More than the length of any double as text. */
export const DOUBLE_TEXT_MAX = 40;

/** Whether a double is printed like an integer. Most scores are. */
export function isPlainInteger(value: number): boolean {
  return Number.isInteger(value) && Math.abs(value) < WHOLE_MAX && !Object.is(value, -0);
}

/** The text of a double in the replies of ZSCORE, ZINCRBY, GEODIST and others. */
export function doubleText(value: number): string {
  if (Number.isNaN(value)) return 'nan';
  if (value === Infinity) return 'inf';
  if (value === -Infinity) return '-inf';
  if (value === 0) return Object.is(value, -0) ? '-0' : '0';
  if (isPlainInteger(value)) return String(value);
  const size = Math.abs(value);
  if (size >= WHOLE_MAX && size <= EXACT_MAX) return String(BigInt(value));
  // JavaScript and Redis agree in these cases, which most scores are.
  if (size >= PLAIN_MIN && size < WHOLE_MAX) {
    const plain = String(value);
    if (size < PLAIN_LIMIT || plain.length - plain.indexOf('.') - 1 <= PLAIN_PLACES_MAX) return plain;
  }
  return shortestText(value);
}

/** The same without the rule for whole numbers, so that 10^8 is 1e+8. Digests have scores in this form. */
export function shortestText(value: number): string {
  if (value === 0 || !Number.isFinite(value)) return doubleText(value);
  const text = Math.abs(value).toExponential();
  const mark = text.indexOf('e');
  const exponent = Number(text.slice(mark + 1));
  const digits = text[0] + text.slice(2, mark);
  return (value < 0 ? '-' : '') + layOut(digits, exponent);
}

/** Writes `doubleText` at the beginning of `target`, and returns its length. Allocates nothing for short decimals. */
export function writeDouble(target: Uint8Array, value: number): number {
  const size = Math.abs(value);
  const whole = Math.floor(size);
  if (size >= PLAIN_MIN && size !== whole && size < POWERS_OF_TEN[UNIQUE_DIGITS]) {
    const placesMax = size < PLAIN_LIMIT ? UNIQUE_DIGITS : PLAIN_PLACES_MAX;
    const limit = Math.min(placesMax, UNIQUE_DIGITS - integerLength(whole));
    for (let places = 1; places <= limit; places++) {
      const scale = POWERS_OF_TEN[places];
      const digits = Math.floor(size * scale + 0.5);
      // The division rounds as a parser does, because both operands are exact.
      if (digits / scale !== size) continue;
      if (value < 0) target[0] = MINUS;
      const pointAt = writeInteger(target, value < 0 ? 1 : 0, whole);
      // The leading 1 keeps the zeros after it, and is then replaced by the point.
      const end = writeInteger(target, pointAt, scale + (digits - whole * scale));
      target[pointAt] = POINT;
      return end;
    }
  }
  return writeString(doubleText(value), target, 0);
}

/** `digits` with the point after the first one, times 10^exponent. */
function layOut(digits: string, exponent: number): string {
  const scale = exponent - (digits.length - 1);
  const size = Math.abs(exponent);
  if (scale >= 0 && size < digits.length + 7) return digits + '0'.repeat(scale);
  if (scale < 0 && (scale > -7 || size < 4)) {
    const whole = digits.length + scale;
    if (whole <= 0) return '0.' + '0'.repeat(-whole) + digits;
    return digits.slice(0, whole) + '.' + digits.slice(whole);
  }
  const fraction = digits.length > 1 ? '.' + digits.slice(1) : '';
  return digits[0] + fraction + 'e' + (exponent < 0 ? '-' : '+') + size;
}
