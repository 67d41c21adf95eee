/**
 * Histogram: counts durations in buckets that grow by 9 % each, from 1/16 µs to an hour. A quantile is the upper
 * bound of its bucket.
 */
const BUCKETS_PER_DOUBLING = 8;
const DOUBLINGS_BELOW_MICROSECOND = 4;
const BUCKETS = 36 * BUCKETS_PER_DOUBLING;
/** The upper bound of each bucket, in microseconds. */
const UPPER_BOUNDS = Float64Array.from(
  { length: BUCKETS },
  (_, bucket) => 2 ** (bucket / BUCKETS_PER_DOUBLING - DOUBLINGS_BELOW_MICROSECOND),
);

/** The resolution of the counts that proxies export for the history of cache-admin: each bucket is 19 % wide. */
export const EXPORTED_BUCKETS_PER_DOUBLING = 4;

export class Histogram {
  readonly counts = new Float64Array(BUCKETS);

  static bucketOf(microseconds: number): number {
    if (!(microseconds > UPPER_BOUNDS[0])) return 0;
    // The highest bit gives the doubling. That is faster than `Math.log2`.
    const doubling = 31 - Math.clz32(Math.min(microseconds / UPPER_BOUNDS[0], 2 ** 30));
    let bucket = doubling * BUCKETS_PER_DOUBLING;
    while (bucket < BUCKETS - 1 && microseconds > UPPER_BOUNDS[bucket]) bucket++;
    return bucket;
  }

  get count(): number {
    return this.countUpTo(Infinity);
  }

  /** The result is exact for powers of two. */
  countUpTo(microseconds: number): number {
    return this.counts.subarray(0, Histogram.bucketOf(microseconds) + 1).reduce((sum, count) => sum + count);
  }

  /** Returns microseconds, or 0 if nothing was counted. */
  quantile(part: number): number {
    let missing = Math.max(1, Math.ceil(part * this.count));
    const bucket = this.counts.findIndex((count) => (missing -= count) <= 0);
    return bucket < 0 ? 0 : UPPER_BOUNDS[bucket];
  }

  /** The upper bound in microseconds and the count of each exported bucket that is not empty. */
  *exported(): Iterable<[microseconds: number, count: number]> {
    const width = BUCKETS_PER_DOUBLING / EXPORTED_BUCKETS_PER_DOUBLING;
    for (let last = 0; last - width < BUCKETS; last += width) {
      const count = this.counts.subarray(Math.max(0, last - width + 1), last + 1).reduce((sum, each) => sum + each, 0);
      if (count > 0) yield [2 ** (last / BUCKETS_PER_DOUBLING - DOUBLINGS_BELOW_MICROSECOND), count];
    }
  }

  /** Adds the counts of another histogram, or subtracts them. */
  add(other: Histogram, sign: 1 | -1 = 1): this {
    other.counts.forEach((count, bucket) => (this.counts[bucket] += sign * count));
    return this;
  }
}
