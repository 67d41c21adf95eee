/**
 * Formats numbers with a fixed number of decimals, in the three ways that geo commands need.
 *
 * `toFixed` computes exactly, like C's printf, with two differences. If a number is exactly between two results,
 * `toFixed` chooses the larger one and C the even one. And for numbers from 10^21 on, and for negative zero,
 * `toFixed` has another format.
 */
import { POINT, writeInteger, ZERO } from '../../base';

const DISTANCE_PLACES = 4;
const DISTANCE_SCALE = 10 ** DISTANCE_PLACES;
/** Decimals of degrees, from which zeros at the end are removed. */
const DEGREE_PLACES = 17;
const QUOTED_PLACES = 6;
/** From here on all doubles are integers, and `toFixed` writes exponents. */
const FIXED_MAX = 1e21;

/**
 * Writes a distance with four decimals at the beginning of `target` and returns the end of the text. Like Redis, it
 * multiplies by 10,000 and rounds the result, ties to even.
 */
export function writeDistance(distance: number, target: Uint8Array): number {
  const scaled = distance * DISTANCE_SCALE;
  const floor = Math.floor(scaled);
  const rest = scaled - floor;
  const rounded = rest > 0.5 || (rest === 0.5 && floor % 2 === 1) ? floor + 1 : floor;
  const whole = Math.floor(rounded / DISTANCE_SCALE);
  const pointAt = writeInteger(target, 0, whole);
  const end = pointAt + 1 + DISTANCE_PLACES;
  target[pointAt] = POINT;
  // As a 32-bit integer, because the remainder of a double needs a call of fmod.
  let fraction = (rounded - whole * DISTANCE_SCALE) | 0;
  for (let at = end - 1; at > pointAt; at--) {
    const quotient = (fraction / 10) | 0;
    target[at] = ZERO + fraction - quotient * 10;
    fraction = quotient;
  }
  return end;
}

/** Whether all distances that differ from this one by less than the fraction `error` have the same text. False for NaN. */
export function hasCertainDigits(distance: number, error: number): boolean {
  const scaled = distance * DISTANCE_SCALE;
  return Math.abs(scaled - Math.floor(scaled) - 0.5) > scaled * error;
}

/** Formats degrees like C's "%.17f", without zeros at the end. */
export function degreesText(degrees: number): string {
  const text = fixedText(degrees, DEGREE_PLACES);
  let end = text.length;
  while (text.charCodeAt(end - 1) === ZERO) end--;
  if (text.charCodeAt(end - 1) === POINT) end--;
  return text.slice(0, end);
}

/** Formats degrees for error messages, like C's "%f". */
export function quotedDegrees(degrees: number): string {
  return fixedText(degrees, QUOTED_PLACES);
}

function fixedText(value: number, places: number): string {
  if (!Number.isFinite(value)) return value < 0 ? '-inf' : 'inf';
  if (Math.abs(value) >= FIXED_MAX) return `${BigInt(value)}.${'0'.repeat(places)}`;
  if (Object.is(value, -0)) return `-${fixedText(0, places)}`;
  const scaled = value * 2 ** (places + 1);
  const isTie = Number.isInteger(scaled) && scaled % 2 !== 0;
  if (!isTie) return value.toFixed(places);
  const below = value.toFixed(places + 1).slice(0, -1);
  return Number(below.at(-1)) % 2 === 0 ? below : value.toFixed(places);
}
