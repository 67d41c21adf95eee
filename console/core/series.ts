/**
 * Reading the stored series of the admin.
 */
import type { Lines, Metric } from '../../src/admin';
import { SELDOM_MS, useResource, type Resource } from './resources';

export const HOUR_MS = 3_600_000;

/** @param owner '' for all clusters, else such as `/clusters/orders` */
export function useSeries(
  owner: string,
  metrics: readonly Metric[],
  query: Readonly<Record<string, string | number>>,
): Resource<Lines> {
  const pairs = Object.entries(query).map(([name, value]) => `&${name}=${value}`);
  return useResource<Lines>(`${owner}/series?metrics=${metrics.join()}${pairs.join('')}`, SELDOM_MS);
}

/** Without `subject`, of the first line that has the metric. */
export function valuesOf(lines: Lines | undefined, metric: Metric, subject?: string): readonly (number | null)[] {
  return (
    lines?.lines.find((line) => line.metric === metric && (subject ?? line.subject) === line.subject)?.values ?? []
  );
}
