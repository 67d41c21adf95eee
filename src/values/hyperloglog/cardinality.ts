/**
 * Estimates how many different elements a HyperLogLog has seen, from the frequency of each register value.
 *
 * Redis has used this estimator since version 4. It needs no bias tables, and the same formula works for small and
 * large sets. The terms are added in the same order and as doubles, as in Redis, so that the results are identical to
 * the last digit.
 *
 * Source: Otmar Ertl, "New cardinality estimation algorithms for HyperLogLog sketches", arXiv:1702.01284, algorithm 6.
 */

/** Number of registers of a HyperLogLog: 2^14. 14 bits of an element's hash choose the register. */
export const REGISTER_COUNT = 16384;
/** Number of hash bits that remain for the value of a register. */
export const VALUE_BITS = 50;

/** 1 / (2 ln 2), the limit of the correction factor for many registers. */
const ALPHA = 0.7213475204444817;
const INT64_OVERFLOW = 2 ** 63;

/**
 * Returns the estimate, an integer. `histogram[v]` is the number of registers with the value v, for all 64 values
 * of 6 bits. An estimate that does not fit into an int64 becomes −2^63, as in a processor's conversion. No real
 * set can cause it.
 */
export function estimateCardinality(histogram: Int32Array): number {
  let sum = REGISTER_COUNT * tau((REGISTER_COUNT - histogram[VALUE_BITS + 1]) / REGISTER_COUNT);
  for (let value = VALUE_BITS; value >= 1; value--) sum = (sum + histogram[value]) * 0.5;
  sum += REGISTER_COUNT * sigma(histogram[0] / REGISTER_COUNT);
  const estimate = Math.round((ALPHA * REGISTER_COUNT * REGISTER_COUNT) / sum);
  return estimate < INT64_OVERFLOW ? estimate : -INT64_OVERFLOW;
}

/** The contribution of the registers that are still 0. */
function sigma(fraction: number): number {
  if (fraction === 1) return Infinity;
  let power = fraction;
  let weight = 1;
  let sum = fraction;
  for (let before = NaN; before !== sum; weight += weight) {
    power *= power;
    before = sum;
    sum += power * weight;
  }
  return sum;
}

/** The correction for the registers that have reached the maximum. */
function tau(fraction: number): number {
  if (fraction === 0 || fraction === 1) return 0;
  let root = fraction;
  let weight = 1;
  let sum = 1 - fraction;
  for (let before = NaN; before !== sum;) {
    root = Math.sqrt(root);
    before = sum;
    weight *= 0.5;
    sum -= (1 - root) ** 2 * weight;
  }
  return sum / 3;
}
