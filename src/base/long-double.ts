/**
 * Long doubles: the 80-bit floating-point numbers that Redis on x86 uses for INCRBYFLOAT.
 *
 * A JavaScript number has a mantissa of 53 bits, a long double one of 64 bits and a far larger range.
 * Clients can see the difference: 9223372036854775807 plus 1 must be 9223372036854775808, and 0.1 plus
 * 0.2 must be 0.3. Therefore a value is stored as an exact `mantissa × 2^exponent` with a BigInt
 * mantissa. Parsing and adding compute the exact result and round it once to the nearest 80-bit
 * number, ties to even, as the processor and glibc do. Printing rounds to seventeen places.
 *
 * The accepted spellings are those of C's `strtold` (decimal, hexadecimal, infinity), except those
 * that Redis refuses: surrounding blanks, NaN, and numbers that overflow or underflow to zero. Zero
 * has no sign, because no reply shows it.
 */
import type { Bytes } from './bytes';

export interface LongDouble {
  /** At most 64 bits and a sign; 0 for infinity too. */
  readonly mantissa: bigint;
  /** `Infinity` for both infinities. They need not be distinguished, because a sum with either is never stored. */
  readonly exponent: number;
}

const MANTISSA_BITS = 64;
/** Exponent of the smallest denormal number, 2^-16445. */
const EXPONENT_MIN = -16445;
/** Numbers must be below 2^16384. */
const MAGNITUDE_BITS_MAX = 16384;

/** Longest text that Redis reads as a number. */
const TEXT_BYTES_MAX = 5 * 1024 - 1;
/**
 * Exponents beyond this are always out of range: no text of allowed length has enough digits to compensate for them.
 */
const WRITTEN_EXPONENT_MAX = 100_000;
/** If the first digit is outside these powers of ten, the number overflows or underflows and need not be computed. */
const DECIMAL_POWER_MAX = 4934;
const DECIMAL_POWER_MIN = -4953;

/** Number of digits printed after the decimal point. */
const PLACES = 17;
const PLACES_SCALE = 10n ** BigInt(PLACES);

/** The powers that usual numbers need. Each operation on BigInts allocates. */
const POWERS_OF_TWO = Array.from({ length: 200 }, (_, i) => 1n << BigInt(i));
const POWERS_OF_TEN = Array.from({ length: 40 }, (_, i) => 10n ** BigInt(i));

const DECIMAL = /^([+-]?)([0-9]*)(?:\.([0-9]*))?(?:e([+-]?[0-9]+))?$/i;
const HEXADECIMAL = /^([+-]?)0x([0-9a-f]*)(?:\.([0-9a-f]*))?(?:p([+-]?[0-9]+))?$/i;
const INFINITE_WORD = /^[+-]?inf(?:inity)?$/i;

const ZERO: LongDouble = { mantissa: 0n, exponent: 0 };
const INFINITE: LongDouble = { mantissa: 0n, exponent: Infinity };

/** Parses the bytes and rounds the number to 80 bits. Returns null if Redis says that they are not a valid float. */
export function parseLongDouble(bytes: Bytes): LongDouble | null {
  if (bytes.length === 0 || bytes.length > TEXT_BYTES_MAX) return null;
  const text = bytes.toLatin1();
  const decimal = DECIMAL.exec(text);
  if (decimal !== null) return fromDigits(decimal, nearestDecimal);
  const hexadecimal = HEXADECIMAL.exec(text);
  if (hexadecimal !== null) return fromDigits(hexadecimal, nearestHexadecimal);
  return INFINITE_WORD.test(text) ? INFINITE : null;
}

/** The sum, rounded to the nearest long double. Not finite if it overflows or one of the operands is not finite. */
export function addLongDoubles(a: LongDouble, b: LongDouble): LongDouble {
  if (!isFiniteLongDouble(a) || !isFiniteLongDouble(b)) return INFINITE;
  const exponent = Math.min(a.exponent, b.exponent);
  const aligned = (each: LongDouble): bigint => each.mantissa << BigInt(each.exponent - exponent);
  return rounded(aligned(a) + aligned(b), exponent);
}

export function isFiniteLongDouble(value: LongDouble): boolean {
  return value.exponent !== Infinity;
}

/** Formats a finite number in plain decimal notation with seventeen places after the point, without trailing zeros. */
export function formatLongDouble(value: LongDouble): string {
  const { mantissa, exponent } = value;
  const magnitude = mantissa < 0n ? -mantissa : mantissa;
  const scaled =
    exponent >= 0 ? (magnitude << BigInt(exponent)) * PLACES_SCALE : shiftedRight(magnitude * PLACES_SCALE, -exponent);
  if (scaled === 0n) return '0';
  const digits = scaled.toString().padStart(PLACES + 1, '0');
  const whole = digits.slice(0, -PLACES);
  const fraction = digits.slice(-PLACES).replace(/0+$/, '');
  return `${mantissa < 0n ? '-' : ''}${whole}${fraction === '' ? '' : `.${fraction}`}`;
}

type Nearest = (digits: string, fractionDigits: number, exponent: number) => LongDouble;

/**
 * Converts a match of sign, whole digits, fraction digits and exponent. Returns null if it has no
 * digits, or if it overflows or underflows.
 */
function fromDigits(match: RegExpExecArray, nearest: Nearest): LongDouble | null {
  const [, sign, whole, fraction = '', exponentText = '0'] = match;
  const digits = whole + fraction;
  if (digits === '') return null;
  const significant = digits.replace(/^0+/, '');
  if (significant === '') return ZERO;
  const exponent = Math.max(-WRITTEN_EXPONENT_MAX, Math.min(WRITTEN_EXPONENT_MAX, Number(exponentText)));
  const { mantissa, exponent: power } = nearest(significant, fraction.length, exponent);
  if (mantissa === 0n) return null;
  return { mantissa: sign === '-' ? -mantissa : mantissa, exponent: power };
}

function nearestDecimal(digits: string, fractionDigits: number, exponent: number): LongDouble {
  const power = exponent - fractionDigits;
  const firstDigitPower = digits.length + power;
  if (firstDigitPower > DECIMAL_POWER_MAX) return INFINITE;
  if (firstDigitPower < DECIMAL_POWER_MIN) return ZERO;
  const numerator = BigInt(digits);
  if (power >= 0) return rounded(numerator * powerOfTen(power), 0);
  const denominator = powerOfTen(-power);
  // Two more bits than the result keeps, of which the last is 1 if there is a remainder, make rounding as exact as
  // for the full quotient.
  const shift = Math.max(0, MANTISSA_BITS + 2 - (bitLength(numerator) - bitLength(denominator)));
  const shifted = numerator << BigInt(shift);
  const quotient = shifted / denominator;
  return rounded(quotient * denominator === shifted ? quotient : quotient | 1n, -shift);
}

function nearestHexadecimal(digits: string, fractionDigits: number, exponent: number): LongDouble {
  return rounded(BigInt(`0x${digits}`), exponent - 4 * fractionDigits);
}

/** The long double nearest to `value × 2^exponent`. */
function rounded(value: bigint, exponent: number): LongDouble {
  const magnitude = value < 0n ? -value : value;
  const surplus = Math.max(0, bitLength(magnitude) - MANTISSA_BITS, EXPONENT_MIN - exponent);
  const kept = shiftedRight(magnitude, surplus);
  if (kept === 0n) return ZERO;
  const power = exponent + surplus;
  if (power >= MAGNITUDE_BITS_MAX - MANTISSA_BITS && bitLength(kept) + power > MAGNITUDE_BITS_MAX) return INFINITE;
  return { mantissa: value < 0n ? -kept : kept, exponent: power };
}

/** `value / 2^count`, rounded to the nearest integer, ties to even. */
function shiftedRight(value: bigint, count: number): bigint {
  if (count === 0) return value;
  const half = powerOfTwo(count - 1);
  const raised = value + half;
  const quotient = raised >> BigInt(count);
  return BigInt.asUintN(count, raised) === 0n ? quotient & ~1n : quotient;
}

function powerOfTwo(exponent: number): bigint {
  return exponent < POWERS_OF_TWO.length ? POWERS_OF_TWO[exponent] : 1n << BigInt(exponent);
}

function powerOfTen(exponent: number): bigint {
  return exponent < POWERS_OF_TEN.length ? POWERS_OF_TEN[exponent] : 10n ** BigInt(exponent);
}

function bitLength(magnitude: bigint): number {
  if (magnitude === 0n) return 0;
  // The logarithm is nearly exact, so the length is this number or the next.
  const nearest = Math.round(Math.log2(Number(magnitude)));
  if (nearest < POWERS_OF_TWO.length) return magnitude < POWERS_OF_TWO[nearest] ? nearest : nearest + 1;
  const text = magnitude.toString(16);
  return text.length * 4 - (Math.clz32(parseInt(text[0], 16)) - 28);
}
