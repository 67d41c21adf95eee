/**
 * The figures of a group, from two replies to TOP.
 */
import type { TopRow } from '../../nodes/config';

export type Rates = ReturnType<typeof ratesOf>;

/** A figure is null if the master does not answer, has changed since `before`, or has had nothing to measure. */
export function ratesOf({ counters: now, group, master }: TopRow, before: readonly TopRow[]) {
  const then = before.find(({ counters }) => counters !== null && counters['run-id'] === now?.['run-id'])?.counters;
  type Counter = 'at-us' | 'requests' | 'command-us' | 'hits' | 'misses' | 'evictions' | 'compression-us';
  const rise = (name: Counter): number => {
    const difference = (now?.[name] ?? NaN) - (then?.[name] ?? NaN);
    return difference >= 0 ? difference : NaN;
  };
  const ratio = (part: number, whole: number): number | null => (Number.isFinite(part / whole) ? part / whole : null);
  return {
    group,
    master,
    'requests-per-second': ratio(rise('requests'), rise('at-us') / 1e6),
    'hit-ratio': ratio(rise('hits'), rise('hits') + rise('misses')),
    // The estimate is about the last minutes, so it comes with the ratio of that time.
    'recent-hit-ratio': ratio(now?.['hits-ppm'] ?? NaN, 1e6),
    'hit-ratio-at-double-memory': ratio(now?.['hits-at-double-ppm'] ?? NaN, 1e6),
    'evictions-per-second': ratio(rise('evictions'), rise('at-us') / 1e6),
    keys: now?.keys ?? null,
    'used-bytes': now?.['used-bytes'] ?? null,
    'max-bytes': now?.['max-bytes'] ?? null,
    'saved-bytes': now?.['saved-bytes'] ?? null,
    'compression-cpu-share': ratio(rise('compression-us'), rise('at-us')),
    'lag-bytes': now?.['lag-bytes'] ?? null,
    'command-ms': ratio(rise('command-us') / 1000, rise('requests')),
    'round-trip-ms': ratio(now?.['round-trip-us'] ?? NaN, 1000),
  };
}
