/**
 * Sine, cosine and arc sine, correct to the last bit: the result is the double that is nearest to the true value,
 * except for about one case in thousands.
 *
 * Distances are replied with few digits but stored with all of them (GEOSEARCHSTORE … STOREDIST), so a comparison
 * of two servers shows every bit. C libraries nearly always round correctly. JavaScript's `Math` promises less,
 * differs between engines, and differs from glibc for 2 to 4 of 100 values (measured, Node 20). Therefore we have
 * our own functions.
 *
 * An angle is split into a multiple of 1/128 and a small rest. Sine and cosine of the multiples come from a table,
 * which is computed with integers when the module is loaded. Those of the rest come from their series. For the
 * table and for the largest product, the part that a double cannot hold is kept in a second double (Gal and
 * Bachelis, An accurate elementary mathematical library, 1991). The arc sine is that of `Math` after one step of
 * Newton's method, whose error term is computed in the same way.
 */

const STEPS_PER_RADIAN = 128;
/** Multiples of 1/128 up to π/4. */
const TABLE_LENGTH = 102;
/** From here on the sine uses the table; below, its own series is more accurate. */
const TABLE_FROM = 1 / 8;
/**
 * Up to this value, which is less than the sine of π/4, the arc sine is computed directly; above, as a difference
 * from π/2.
 */
const ARC_FROM_BELOW_MAX = 0.7;

/** π/2 as the sum of two doubles. */
const HALF_PI = Math.PI / 2;
const HALF_PI_LOW = 6.123233995736766e-17;
const QUARTER_PI = Math.PI / 4;

/** Sine and cosine of k/128 as the nearest doubles, and their differences from the true values. */
const sines = new Float64Array(TABLE_LENGTH);
const sinesLow = new Float64Array(TABLE_LENGTH);
const cosines = new Float64Array(TABLE_LENGTH);
const cosinesLow = new Float64Array(TABLE_LENGTH);
fillTables();

/** The sine of an angle in radians within ±π. */
export function sine(angle: number): number {
  const size = Math.abs(angle);
  let result = NaN;
  if (size < QUARTER_PI) result = sineNear(size, 0, 0);
  else if (size < 3 * QUARTER_PI) result = cosineNear(size - HALF_PI, -HALF_PI_LOW);
  else if (size <= 2 * HALF_PI) result = sineNear(2 * HALF_PI - size, 2 * HALF_PI_LOW, 0);
  return angle < 0 ? -result : result;
}

/** The cosine of an angle in radians within ±π/2. */
export function cosine(angle: number): number {
  const size = Math.abs(angle);
  if (size < QUARTER_PI) return cosineNear(size, 0);
  return size <= HALF_PI ? sineNear(HALF_PI - size, HALF_PI_LOW, 0) : NaN;
}

/** The angle in radians (0 … π/2) whose sine is `sought` (0 … 1). */
export function arcSine(sought: number): number {
  if (sought <= ARC_FROM_BELOW_MAX) {
    const angle = Math.asin(sought);
    return angle - sineNear(angle, 0, sought) / Math.sqrt(1 - sought * sought);
  }
  if (sought === 1) return HALF_PI;
  // Near π/2 the sine hardly changes with the angle. So half of the angle's difference from π/2 is computed, whose
  // sine changes more.
  const square = (1 - sought) / 2;
  const root = Math.sqrt(square);
  const high = Math.fround(root);
  const low = root - high;
  const rest = (square - high * high - 2 * high * low - low * low) / (2 * root);
  const angle = Math.asin(root);
  const correction = (rest - sineNear(angle, 0, root)) / Math.sqrt(1 - square);
  const sum = HALF_PI - 2 * angle;
  return sum + (HALF_PI - sum - 2 * angle + (HALF_PI_LOW - 2 * correction));
}

/** sin(angle + low) − subtrahend, for an angle of 0 … π/4. */
function sineNear(angle: number, low: number, subtrahend: number): number {
  if (angle < TABLE_FROM) {
    const square = angle * angle;
    const series =
      1 / 6 -
      square * (1 / 120 - square * (1 / 5040 - square * (1 / 362880 - square * (1 / 39916800 - square / 6227020800))));
    return angle - subtrahend + (low * (1 - square / 2) - angle * square * series);
  }
  const step = Math.round(angle * STEPS_PER_RADIAN);
  const rest = angle - step / STEPS_PER_RADIAN;
  return fromTable(sines[step], sinesLow[step], cosines[step], cosinesLow[step], rest, low, subtrahend);
}

/** cos(angle + low), for an angle within ±π/4. */
function cosineNear(angle: number, low: number): number {
  if (angle < 0) {
    angle = -angle;
    low = -low;
  }
  const step = Math.round(angle * STEPS_PER_RADIAN);
  const rest = angle - step / STEPS_PER_RADIAN;
  return fromTable(cosines[step], cosinesLow[step], -sines[step], -sinesLow[step], rest, low, 0);
}

/**
 * A sine or cosine near one in the table, less a subtrahend. `value` is the one in the table and `slope` its
 * derivative, each with its low part; `rest + low` is the distance from it, at most 1/256.
 */
function fromTable(
  value: number,
  valueLow: number,
  slope: number,
  slopeLow: number,
  rest: number,
  low: number,
  subtrahend: number,
): number {
  const square = rest * rest;
  const cosineLess1 = -square * (0.5 - square * (1 / 24 - square / 720));
  const sineLessRest = -rest * square * (1 / 6 - square * (1 / 120 - square / 5040));
  // slope × rest; the product of the upper parts is exact (24 bits × 24 bits).
  const slopeHigh = Math.fround(slope);
  const restHigh = Math.fround(rest);
  const product = slopeHigh * restHigh;
  const productLow = slopeHigh * (rest - restHigh) + (slope - slopeHigh + slopeLow) * rest;
  const sum = value + product;
  const sumLow = value - sum + product;
  return sum - subtrahend + (sumLow + (productLow + valueLow + value * cosineLess1 + slope * (sineLessRest + low)));
}

/**
 * Fills the tables from the sine and cosine of 1/128 by the angle addition theorems, with integers in units of
 * 2^-160.
 */
function fillTables(): void {
  const scaleBits = 160n;
  const one = 1n << scaleBits;
  const step = one / BigInt(STEPS_PER_RADIAN);
  let stepSine = 0n;
  let stepCosine = 0n;
  for (let power = 0n, term = one; term !== 0n; power++, term = (term * step) / (one * power)) {
    const signed = (power & 2n) === 0n ? term : -term;
    if ((power & 1n) === 0n) stepCosine += signed;
    else stepSine += signed;
  }
  let sineHere = 0n;
  let cosineHere = one;
  for (let i = 0; i < TABLE_LENGTH; i++) {
    sines[i] = Number(sineHere) / 2 ** 160;
    sinesLow[i] = Number(sineHere - BigInt(sines[i] * 2 ** 160)) / 2 ** 160;
    cosines[i] = Number(cosineHere) / 2 ** 160;
    cosinesLow[i] = Number(cosineHere - BigInt(cosines[i] * 2 ** 160)) / 2 ** 160;
    [sineHere, cosineHere] = [
      (sineHere * stepCosine + cosineHere * stepSine) >> scaleBits,
      (cosineHere * stepCosine - sineHere * stepSine) >> scaleBits,
    ];
  }
}
