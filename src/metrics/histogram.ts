/**
 * Histogram: counts durations in buckets that grow by 9 % each, from 1/16 µs to an hour. A quantile is the upper
 * bound of its bucket.
 */
const BUCKETS_PER_DOUBLING = 8;
const DOUBLINGS_BELOW_MICROSECOND = 4;
const BUCKETS = 36 * BUCKETS_PER_DOUBLING;

/** Of the counts that proxies export for the history of cache-admin: each bucket is 19 % wide. */
export const EXPORTED_BUCKETS_PER_DOUBLING = 4;

export class Histogram {
  readonly counts = new Float64Array(BUCKETS);

  static bucketOf(microseconds: number): number {
    const bucket = Math.ceil((Math.log2(microseconds) + DOUBLINGS_BELOW_MICROSECOND) * BUCKETS_PER_DOUBLING);
    return bucket > 0 ? Math.min(bucket, BUCKETS - 1) | 0 : 0;
  }

  get count(): number {
    return this.countUpTo(Infinity);
  }

  /** Exact for powers of two. */
  countUpTo(microseconds: number): number {
    return this.counts.subarray(0, Histogram.bucketOf(microseconds) + 1).reduce((sum, count) => sum + count);
  }

  /** In microseconds; 0 if nothing was counted. */
  quantile(part: number): number {
    let missing = Math.max(1, Math.ceil(part * this.count));
    const bucket = this.counts.findIndex((count) => (missing -= count) <= 0);
    return bucket < 0 ? 0 : 2 ** (bucket / BUCKETS_PER_DOUBLING - DOUBLINGS_BELOW_MICROSECOND);
  }

  /** The upper bound in microseconds and the count of each exported bucket that is not empty. */
  *exported(): Iterable<[microseconds: number, count: number]> {
    const width = BUCKETS_PER_DOUBLING / EXPORTED_BUCKETS_PER_DOUBLING;
    for (let last = 0; last - width < BUCKETS; last += width) {
      const count = this.counts.subarray(Math.max(0, last - width + 1), last + 1).reduce((sum, each) => sum + each, 0);
      if (count > 0) yield [2 ** (last / BUCKETS_PER_DOUBLING - DOUBLINGS_BELOW_MICROSECOND), count];
    }
  }

  /** Adds the counts of another one, or subtracts them. */
  add(other: Histogram, sign: 1 | -1 = 1): this {
    other.counts.forEach((count, bucket) => (this.counts[bucket] += sign * count));
    return this;
  }
}
