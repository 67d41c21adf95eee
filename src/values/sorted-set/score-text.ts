/**
 * Scores as text: for packed sorted sets, and for the reply of ZSCAN.
 *
 * A listpack stores a whole score up to 2^62 as an integer, even if its shortest text would be "1e+17". It stores
 * any other score as the shortest text that represents the same double. (Redis 7.2: zzlInsertAt.) As a
 * consequence, -0 becomes 0.
 */
import { Bytes, readDouble, widen, writeInteger, writeString } from '../../base';
import { DOUBLE_TEXT_MAX, doubleText, writeDouble } from '../../resp';

/** Whole scores up to this limit are stored as integers. */
const WHOLE_MAX = 2 ** 62;

const text = new Bytes(widen(new Uint8Array(DOUBLE_TEXT_MAX)), 0, 0);

/** Returns the text for a listpack; valid until the next call. */
export function spellScore(score: number): Bytes {
  if (Number.isSafeInteger(score)) {
    text.end = writeInteger(text.buffer, 0, score);
  } else if (Number.isInteger(score) && Math.abs(score) <= WHOLE_MAX) {
    text.end = writeString(BigInt(score).toString(), text.buffer, 0);
  } else {
    text.end = writeDouble(text.buffer, score);
  }
  return text;
}

/** Parses the text in a listpack. Text that is not a number counts as 0; only another program can have written it. */
export function readScore({ buffer, start, end }: Bytes): number {
  const score = readDouble(buffer, start, end);
  return Number.isNaN(score) ? 0 : score;
}

/** The score with 17 digits, as "%.17g" in C. ZSCAN returns the scores of large sorted sets in this form. */
export function preciseScoreText(score: number): string {
  if (Number.isSafeInteger(score)) return Object.is(score, -0) ? '-0' : String(score);
  if (!Number.isFinite(score)) return doubleText(score);
  const sign = score < 0 ? '-' : '';
  const { digits, exponent } = roundedDigits(Math.abs(score));
  if (exponent >= DIGITS || exponent < -4) {
    const power = String(Math.abs(exponent)).padStart(2, '0');
    return `${sign}${withoutZeros(`${digits[0]}.${digits.slice(1)}`)}e${exponent < 0 ? '-' : '+'}${power}`;
  }
  if (exponent < 0) return sign + withoutZeros(`0.${'0'.repeat(-exponent - 1)}${digits}`);
  return sign + withoutZeros(`${digits.slice(0, exponent + 1)}.${digits.slice(exponent + 1)}`);
}

const DIGITS = 17;
/** Enough digits to distinguish an exact half from a slightly larger number. */
const DIGITS_TO_SEE_A_HALF = 60;
/** An exact half has 18 digits. With more than 25 binary places a number has more, because 5^26 has 19. */
const HALF_SCALE = 2 ** 25;

/**
 * The first 17 digits of a positive number, and the decimal exponent of the first digit. Exact halves are rounded
 * to even, as in C, not up.
 */
function roundedDigits(value: number): { digits: string; exponent: number } {
  if (Number.isInteger(value * HALF_SCALE)) {
    const { digits, exponent } = digitsOf(value, DIGITS_TO_SEE_A_HALF);
    const isHalfAfterEven = /^50*$/.test(digits.slice(DIGITS)) && Number(digits[DIGITS - 1]) % 2 === 0;
    if (isHalfAfterEven) return { digits: digits.slice(0, DIGITS), exponent };
  }
  return digitsOf(value, DIGITS);
}

/** Exact halves are rounded up. */
function digitsOf(value: number, count: number): { digits: string; exponent: number } {
  const text = value.toExponential(count - 1);
  return { digits: text[0] + text.slice(2, count + 1), exponent: Number(text.slice(count + 2)) };
}

/** Removes the zeros at the end of a fraction, and the point if no fraction is left. */
function withoutZeros(digits: string): string {
  return digits.includes('.') ? digits.replace(/\.?0*$/, '') : digits;
}
