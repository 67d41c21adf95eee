/**
 * Cells: one step of one metric in 32 bits. 0 means that nothing was measured.
 *
 * A cell has either one value with four significant digits, or a mean and a peak with three digits each. The digits are
 * decimal, so that 100 or 0.25 come back exactly. Values reach from 1e-9 to 1e20; smaller ones become 0.
 */
const EXPONENT_MIN = -9;
const EXPONENT_MAX = 20;
/** The codes 0 and 1 are for nothing and for zero. */
const FIRST_CODE = 2;
const POWERS = Array.from({ length: 2 * EXPONENT_MAX }, (_, i) => Number(`1e${i}`));
/** A chart of 90 days decodes thousands of cells for each line. */
const PAIR_VALUES = Float64Array.from({ length: encode(Infinity, 3) + 1 }, (_, code) => decode(code, 3));

export function singleCell(value: number): number {
  return encode(value, 4);
}

export function singleOf(cell: number): number {
  return decode(cell, 4);
}

export function pairCell(mean: number, peak: number): number {
  return encode(mean, 3) * 0x10000 + encode(peak, 3);
}

export function meanOf(cell: number): number {
  return PAIR_VALUES[cell >>> 16];
}

export function peakOf(cell: number): number {
  return PAIR_VALUES[cell & 0xffff];
}

function encode(value: number, digits: number): number {
  if (!(value >= 1 / POWERS[-EXPONENT_MIN])) return 1;
  const bounded = Math.min(value, POWERS[EXPONENT_MAX]);
  const exponent = Math.floor(Math.log10(bounded));
  const least = POWERS[digits - 1];
  // A mantissa that is rounded up to the next power of ten gives the first code of the next exponent.
  const mantissa = Math.round(shifted(bounded, digits - 1 - exponent));
  return FIRST_CODE + (exponent - EXPONENT_MIN) * 9 * least + mantissa - least;
}

function decode(code: number, digits: number): number {
  if (code < FIRST_CODE) return 0;
  const least = POWERS[digits - 1];
  const decades = Math.floor((code - FIRST_CODE) / (9 * least));
  return shifted(least + code - FIRST_CODE - decades * 9 * least, decades + EXPONENT_MIN - digits + 1);
}

function shifted(value: number, places: number): number {
  return places < 0 ? value / POWERS[-places] : value * POWERS[places];
}
