/**
 * Reading the stored series of the admin.
 */
import type { InputOf, Lines, Metric } from '../../src/platform/admin';
import { api } from '../../src/platform/api';
import { SELDOM_MS, useResource } from './resources';

export const HOUR_MS = 3_600_000;

export function useFleetSeries(metrics: readonly Metric[], query: Omit<InputOf<'GET /series'>, 'metrics'>) {
  return useResource(api('GET /series', { metrics: metrics.join(), ...query }), SELDOM_MS);
}

/** Without `subject`, of the first line that has the metric. */
export function valuesOf(lines: Lines | undefined, metric: Metric, subject?: string): readonly (number | null)[] {
  return (
    lines?.lines.find((line) => line.metric === metric && (subject ?? line.subject) === line.subject)?.values ?? []
  );
}
