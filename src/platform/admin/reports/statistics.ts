/**
 * Statistics of a series with gaps. A result is null if nothing was measured.
 */
import { DAY_MS, sum } from '../../../base';

export type Values = readonly (number | null)[];

/** A line that explains less of the variance (r²) is no basis for a forecast. */
const EXPLAINED_MIN = 0.6;

export function known(values: Values): number[] {
  return values.filter((value) => value !== null);
}

export function mean(values: Values): number | null {
  const numbers = known(values);
  return numbers.length === 0 ? null : sum(numbers) / numbers.length;
}

export function last(values: Values): number | null {
  return known(values).at(-1) ?? null;
}

/** Takes the nearest rank, so 0 gives the lowest value and 100 the highest. */
export function percentile(values: Values, percent: number): number | null {
  const sorted = known(values).sort((a, b) => a - b);
  return sorted[Math.max(0, Math.ceil((percent * sorted.length) / 100) - 1)] ?? null;
}

export function peak(values: Values): number | null {
  return percentile(values, 100);
}

/** The slope of the least-squares line. Null for less than a day of values, or if they do not follow a line. */
export function slopePerDay(values: Values, stepMs: number): number | null {
  const points = values.flatMap((y, i) => (y === null ? [] : [{ x: (i * stepMs) / DAY_MS, y }]));
  if (points.length < 3 || points.length * stepMs < DAY_MS) return null;
  const [meanX, meanY] = [mean(points.map(({ x }) => x))!, mean(values)!];
  const xx = sum(points, ({ x }) => (x - meanX) ** 2);
  const yy = sum(points, ({ y }) => (y - meanY) ** 2);
  const xy = sum(points, ({ x, y }) => (x - meanX) * (y - meanY));
  if (yy === 0) return 0;
  return xy ** 2 / (xx * yy) > EXPLAINED_MIN ? xy / xx : null;
}
