/**
 * Adds the usual decimal texts as long doubles (long-double.ts), without BigInts and without allocation.
 *
 * A long double is kept as the exact sum of two doubles: the nearest one, and a rest. Sums of these are exact. Parsing and
 * printing have an error of about 2^-100, which matters only if the result is almost exactly between two choices. In that
 * case, and for unusual spellings and sizes, there is no result, and the caller must use long-double.ts.
 * (Dekker, A floating-point technique for extending the available precision, 1971.)
 */
import type { Bytes } from './bytes';
import { POWERS_OF_TEN } from './doubles';
import { writeInteger } from './integers';
import { MINUS, POINT, ZERO } from './characters';

/** A sign, 16 digits, the point and 17 places. */
export const DECIMAL_SUM_BYTES_MAX = 35;
export const NO_SUM = -1;

/** Integers of so many digits are exact in a double, and so is the sum of two. */
const WHOLE_DIGITS_MAX = 15;
/** The places after the point are read as two integers of up to so many digits. */
const PART_DIGITS = 11;
/** The 17 printed places are computed as two 32-bit integers. */
const FIRST_PLACES = 9;
const LAST_PLACES = 8;
/** With a larger ratio of the operands, their exact sum does not fit into two doubles. */
const RATIO_MAX = 2 ** 39;
/** Rounding is certain if the value is further than this from the middle between two units. */
const MARGIN = 1e-6;
const SPLIT_FACTOR = 2 ** 27 + 1;

const bits = new DataView(new ArrayBuffer(8));

class Pair {
  high = 0.5;
  low = 0.5;

  /** Reads digits with an optional minus and point. Returns false for other texts, or if rounding is not certain. */
  parse({ buffer, start, end }: Bytes): boolean {
    const isNegative = start < end && buffer[start] === MINUS;
    const wholeAt = isNegative ? start + 1 : start;
    let pointAt = wholeAt;
    while (pointAt < end && buffer[pointAt] !== POINT) pointAt++;
    const places = Math.max(0, end - pointAt - 1);
    if (pointAt === wholeAt || pointAt - wholeAt > WHOLE_DIGITS_MAX || places > 2 * PART_DIGITS) return false;
    const firstPlaces = Math.min(places, PART_DIGITS);
    const lastAt = pointAt + 1 + firstPlaces;
    this.setSum(digitsOf(buffer, wholeAt, pointAt), 0);
    this.addQuotient(digitsOf(buffer, pointAt + 1, lastAt), POWERS_OF_TEN[firstPlaces]);
    if (places > firstPlaces)
      this.addQuotient(digitsOf(buffer, lastAt, end), POWERS_OF_TEN[firstPlaces] * POWERS_OF_TEN[places - firstPlaces]);
    if (isNegative) this.setSum(-this.high, -this.low);
    return this.round() > MARGIN;
  }

  /** Returns false if the sizes differ too much. */
  add({ high, low }: Pair): boolean {
    const smaller = Math.min(Math.abs(high), Math.abs(this.high));
    if (smaller !== 0 && Math.max(Math.abs(high), Math.abs(this.high)) > smaller * RATIO_MAX) return false;
    this.addParts(high, low);
    this.round();
    return true;
  }

  /** Writes the text of `formatLongDouble` and returns its length, or NO_SUM. Destroys the value. */
  format(target: Uint8Array): number {
    const isNegative = this.high < 0;
    if (isNegative) this.setSum(-this.high, -this.low);
    const whole = this.takeWhole();
    this.multiply(POWERS_OF_TEN[FIRST_PLACES]);
    const first = this.takeWhole();
    const rest = (this.high + this.low) * POWERS_OF_TEN[LAST_PLACES];
    const last = Math.round(rest);
    const hasCarry = last === POWERS_OF_TEN[LAST_PLACES];
    if (0.5 - Math.abs(rest - last) <= MARGIN) return NO_SUM;
    if (!hasCarry) return writeDecimal(target, isNegative, whole, first, last);
    if (first + 1 < POWERS_OF_TEN[FIRST_PLACES]) return writeDecimal(target, isNegative, whole, first + 1, 0);
    return writeDecimal(target, isNegative, whole + 1, 0, 0);
  }

  /** Exact. */
  private setSum(a: number, b: number): void {
    const sum = a + b;
    const part = sum - a;
    this.high = sum;
    this.low = a - (sum - part) + (b - part);
  }

  private addParts(high: number, low: number): void {
    const lows = this.low + low;
    this.setSum(this.high, high);
    this.setSum(this.high, this.low + lows);
  }

  private addQuotient(dividend: number, divisor: number): void {
    const quotient = dividend / divisor;
    this.addParts(quotient, (dividend - quotient * divisor - productError(quotient, divisor)) / divisor);
  }

  private multiply(factor: number): void {
    this.setSum(this.high * factor, productError(this.high, factor) + this.low * factor);
  }

  /** Removes the integer part of a value that is not negative, and returns it. */
  private takeWhole(): number {
    const floor = Math.floor(this.high);
    const whole = floor === this.high && this.low < 0 ? floor - 1 : floor;
    this.setSum(this.high - whole, this.low);
    return whole;
  }

  /** Rounds to 64 bits, ties to even. Returns the distance from a tie in units of the last bit; NaN for NaN. */
  private round(): number {
    const { high, low } = this;
    if (low === 0) return 0.5;
    bits.setFloat64(0, high);
    bits.setUint32(0, bits.getUint32(0) & 0x7ff0_0000);
    bits.setUint32(4, 0);
    const power = bits.getFloat64(0);
    const isBelowPower = Math.abs(high) === power && high * low < 0;
    const unit = power * (isBelowPower ? 2 ** -64 : 2 ** -63);
    // `high` is an even number of units, so only `low` decides.
    const units = low / unit;
    const nearest = Math.round(units);
    this.low = (nearest - units === 0.5 && (nearest & 1) === 1 ? nearest - 1 : nearest) * unit;
    return 0.5 - Math.abs(nearest - units);
  }
}

const sum = new Pair();
const addend = new Pair();

/** Whether `addDecimals` can read this text. It is then a valid and finite long double. */
export function isShortDecimal(text: Bytes): boolean {
  return addend.parse(text);
}

/** Writes the text of the sum at the beginning of `target`. Returns its length, or NO_SUM. */
export function addDecimals(a: Bytes, b: Bytes, target: Uint8Array): number {
  return sum.parse(a) && addend.parse(b) && sum.add(addend) ? sum.format(target) : NO_SUM;
}

/** NaN if a byte is not a digit. */
function digitsOf(buffer: Uint8Array, start: number, end: number): number {
  let value = 0;
  for (let at = start; at < end; at++) {
    const digit = buffer[at] - ZERO;
    if (digit < 0 || digit > 9) return NaN;
    value = value * 10 + digit;
  }
  return value;
}

/** The exact product minus the rounded one. */
function productError(a: number, b: number): number {
  const aHigh = a * SPLIT_FACTOR - (a * SPLIT_FACTOR - a);
  const bHigh = b * SPLIT_FACTOR - (b * SPLIT_FACTOR - b);
  const aLow = a - aHigh;
  const bLow = b - bHigh;
  return aHigh * bHigh - a * b + aHigh * bLow + aLow * bHigh + aLow * bLow;
}

/** Zero has no sign, and zeros at the end of the places are left out. */
function writeDecimal(target: Uint8Array, isNegative: boolean, whole: number, first: number, last: number): number {
  const hasPlaces = first + last > 0;
  target[0] = MINUS;
  const pointAt = writeInteger(target, isNegative && (hasPlaces || whole > 0) ? 1 : 0, whole);
  if (!hasPlaces) return pointAt;
  target[pointAt] = POINT;
  let end = writeDigits(target, writeDigits(target, pointAt + 1, first, FIRST_PLACES), last, LAST_PLACES);
  while (target[end - 1] === ZERO) end--;
  return end;
}

function writeDigits(target: Uint8Array, at: number, value: number, count: number): number {
  for (let i = count - 1, rest = value | 0; i >= 0; i--, rest = (rest / 10) | 0) target[at + i] = ZERO + (rest % 10);
  return at + count;
}
