/**
 * The natural logarithm, correctly rounded.
 *
 * A layer stores a number that follows from the logarithm of its error rate. The last bit of Math.log depends on the
 * engine, and often differs from that of glibc, which nearly always rounds correctly. So the logarithm is computed here
 * with integers that have a fixed binary point. Results are kept, because a server sees few different rates.
 */

const FRACTION_BITS = 128n;
const ONE = 1n << FRACTION_BITS;
const LOG_OF_TWO = 0xb17217f7d1cf79abc9e3b39803f2f6afn;
const KNOWN_MAX = 256;

const known = new Map<number, number>();

/** The value must be above 0 and below 1. */
export function logarithm(value: number): number {
  let result = known.get(value);
  if (result === undefined) {
    if (known.size === KNOWN_MAX) known.clear();
    result = compute(value);
    known.set(value, result);
  }
  return result;
}

/** With z = (x − 1) / (x + 1), ln x = 2 (z + z³/3 + z⁵/5 + …). The series is short for x from 1 to 2. */
function compute(value: number): number {
  let doublings = 0;
  for (; value < 1; value *= 2) doublings++;
  const x = BigInt(value * Number(ONE));
  const z = ((x - ONE) << FRACTION_BITS) / (x + ONE);
  const square = (z * z) >> FRACTION_BITS;
  let series = 0n;
  for (let power = z, exponent = 1n; power > 0n; exponent += 2n) {
    series += power / exponent;
    power = (power * square) >> FRACTION_BITS;
  }
  return Number(2n * series - BigInt(doublings) * LOG_OF_TWO) / Number(ONE);
}
