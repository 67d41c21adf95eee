/**
 * The percentiles of the latency, from the histograms of proxies.
 */
import { EXPORTED_BUCKETS_PER_DOUBLING } from '../../../parts/metrics';
import type { Figures } from './metrics';

/** Commands per second, by the upper bound of their bucket in seconds. */
export type Buckets = ReadonlyMap<number, number>;

export const QUANTILES = [
  ['tp50Ms', 0.5],
  ['tp99Ms', 0.99],
  ['tp999Ms', 0.999],
  ['tp9999Ms', 0.9999],
  ['tp100Ms', 1],
] as const;

/** Returns the percentiles of all these histograms together, interpolated within a bucket, or none if they are empty. */
export function percentilesOf(histograms: readonly Buckets[]): Figures {
  const merged = new Map<number, number>();
  for (const buckets of histograms)
    for (const [bound, count] of buckets) if (count > 0) merged.set(bound, (merged.get(bound) ?? 0) + count);
  if (merged.size === 0) return {};
  let total = 0;
  const buckets = [...merged]
    .sort(([a], [b]) => a - b)
    .map(([bound, count]) => ({ bound, count, upTo: (total += count) }));
  return Object.fromEntries(
    QUANTILES.map(([metric, quantile]) => {
      const rank = quantile * total;
      const { bound, count, upTo } = buckets.find((bucket) => bucket.upTo >= rank)!;
      return [metric, (1000 * bound) / 2 ** ((upTo - rank) / count / EXPORTED_BUCKETS_PER_DOUBLING)];
    }),
  );
}
