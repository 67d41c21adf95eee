/**
 * Floats of fewer than 64 bits. Redis keeps an array of numbers in such a type if JSON.SET has the option FPHA. Here the
 * numbers are rounded to the type once, and stored as the short decimals that Redis returns for them.
 */
export type FloatType = 'fp16' | 'bf16' | 'fp32' | 'fp64';

/** `name` is that in error texts. */
export const FLOAT_TYPES = {
  fp16: { name: 'F16', fractionBits: 10, exponentMax: 15 },
  bf16: { name: 'BF16', fractionBits: 7, exponentMax: 127 },
  fp32: { name: 'F32', fractionBits: 23, exponentMax: 127 },
  fp64: { name: 'F64', fractionBits: 52, exponentMax: 1023 },
} as const satisfies Record<FloatType, object>;

/** A float of 32 bits in the normal range keeps any decimal of so many digits, so fewer need not be tried. */
const SINGLE_DIGITS = 6;
const SINGLE_NORMAL_MIN = 2 ** -126;

/** Returns the shortest decimal that has the same nearest float as `value`. It is not finite if there is no such float. */
export function shortestFloat(value: number, type: FloatType): number {
  if (type === 'fp64') return value;
  const float = nearestFloat(value, type);
  if (!Number.isFinite(float) || float === 0 || (type !== 'fp32' && Number.isInteger(float))) return float;
  for (let digits = type === 'fp32' && Math.abs(float) >= SINGLE_NORMAL_MIN ? SINGLE_DIGITS : 1; ; digits++) {
    const decimal = Number(float.toPrecision(digits));
    if (nearestFloat(decimal, type) === float) return decimal;
  }
}

/** Returns the value of a float of 16 bits, or NaN if it is not finite. */
export function halfFloat(bits: number, type: 'fp16' | 'bf16'): number {
  const { fractionBits, exponentMax } = FLOAT_TYPES[type];
  const biased = (bits & 0x7fff) >> fractionBits;
  if (biased > 2 * exponentMax) return NaN;
  const fraction = (bits % 2 ** fractionBits) / 2 ** fractionBits;
  const size = (biased === 0 ? 2 * fraction : 1 + fraction) * 2 ** (biased - exponentMax);
  return bits > 0x7fff ? -size : size;
}

function nearestFloat(value: number, type: FloatType): number {
  if (type === 'fp32') return Math.fround(value);
  const { fractionBits, exponentMax } = FLOAT_TYPES[type];
  const exponent = Math.max(1 - exponentMax, Math.floor(Math.log2(Math.abs(value))));
  // The last bit of this double is worth the last bit of the float, so the addition rounds, with ties to even.
  const shift = 2 ** (exponent + FLOAT_TYPES.fp64.fractionBits - fractionBits);
  const size = Math.abs(value) + shift - shift;
  return size < 2 ** (exponentMax + 1) ? Math.sign(value) * size : Infinity;
}
