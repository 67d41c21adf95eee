/**
 * The formats `%f`, `%e` and `%g` of C, for numbers without a sign.
 *
 * C rounds an exact half to the even digit, and JavaScript rounds it up. So if the next digit is a 5, the number is
 * rounded again with exact integers. `keepsPoint` is the flag `#`. A precision is at most 99.
 */

export function formatFixed(size: number, precision: number, keepsPoint: boolean): string {
  if (!Number.isFinite(size)) return notFinite(size);
  const isSafe = size < 1e21 && !size.toFixed(precision + 1).endsWith('5');
  const digits = isSafe ? size.toFixed(precision).replace('.', '') : roundScaled(size, precision);
  return withPoint(digits, precision, keepsPoint);
}

export function formatExponential(size: number, precision: number, keepsPoint: boolean): string {
  if (!Number.isFinite(size)) return notFinite(size);
  const { digits, exponent } = significantDigits(size, precision + 1);
  return withPoint(digits, precision, keepsPoint) + exponentText(exponent);
}

export function formatGeneral(size: number, precision: number, keepsPoint: boolean): string {
  if (!Number.isFinite(size)) return notFinite(size);
  const count = Math.max(1, precision);
  const { digits, exponent } = significantDigits(size, count);
  const isFixed = exponent >= -4 && exponent < count;
  const full = withPoint(digits, count - 1 - (isFixed ? exponent : 0), true);
  return (keepsPoint ? full : full.replace(/\.?0*$/, '')) + (isFixed ? '' : exponentText(exponent));
}

function significantDigits(size: number, count: number): { digits: string; exponent: number } {
  const [mantissa, power] = size.toExponential(count - 1).split('e');
  const exponent = Number(power);
  const isOdd = Number(mantissa.at(-1)) % 2 === 1;
  // With one digit, a 1 may come from 9.5, which C rounds up too.
  const mayBeHalf = isOdd && mantissa !== '1' && size.toExponential(count).includes('5e');
  return { digits: mayBeHalf ? roundScaled(size, count - 1 - exponent) : mantissa.replace('.', ''), exponent };
}

/** The digits of the integer that is nearest to size × 10^scale. */
function roundScaled(size: number, scale: number): string {
  let doublings = 0n;
  for (; !Number.isInteger(size); size *= 256) doublings += 8n;
  const numerator = BigInt(size) * 10n ** BigInt(Math.max(0, scale));
  const denominator = (10n ** BigInt(Math.max(0, -scale))) << doublings;
  const quotient = numerator / denominator;
  const roundsUp = 2n * (numerator % denominator) + (quotient & 1n) > denominator;
  return String(roundsUp ? quotient + 1n : quotient);
}

function withPoint(digits: string, decimals: number, keepsPoint: boolean): string {
  if (decimals === 0) return keepsPoint ? `${digits}.` : digits;
  const padded = digits.padStart(decimals + 1, '0');
  return `${padded.slice(0, -decimals)}.${padded.slice(-decimals)}`;
}

function exponentText(exponent: number): string {
  return `e${exponent < 0 ? '-' : '+'}${String(Math.abs(exponent)).padStart(2, '0')}`;
}

function notFinite(size: number): string {
  return size === Infinity ? 'inf' : 'nan';
}
