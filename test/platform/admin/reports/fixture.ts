/**
 * Clusters and a history that are given as functions of time.
 */
import type { ClusterRecord, ClusterSpec } from '../../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC } from '../../../../src/platform/admin/clusters/spec';
import type { Figures, HistoryReader } from '../../../../src/platform/admin/history/metrics';
import { shapeOf } from '../../../../src/platform/admin/plans/shape';

export const [MIB, HOUR_MS, DAY_MS] = [2 ** 20, 3_600_000, 86_400_000];
/** A Tuesday. All clusters are created then. */
export const START_MS = Date.UTC(2030, 0, 1);

/** What a cluster, or its group, measures on a day after START_MS. Group 0 is the whole cluster. */
export type Script = (day: number, group: number) => Figures;

export function clusterOf(name: string, more: Partial<ClusterSpec> = {}, host = 'a1'): ClusterRecord {
  const spec = { ...DEFAULT_SPEC, name, balancers: 1, ...more };
  const lastNumbers = { config: 0, server: 0, proxy: 0, balancer: 0 };
  const { wanted } = shapeOf({ nodes: [], lastNumbers }, spec, { masters: [], moving: [], down: [] });
  const nodes = wanted.map((node) => ({ ...node, host, zone: host[0], address: '127.0.0.1', port: 0 }));
  return {
    spec,
    nodes,
    lastNumbers,
    generation: 1,
    createdAtMs: START_MS,
    createdBy: '',
    password: '',
    secret: '',
    bound: [],
  };
}

/** It has steps of one hour. Groups have only the last 7 days, as in the admin. */
export function historyOf(scriptOf: (cluster: string) => Script): HistoryReader {
  return {
    read(subjects, metrics, { fromMs, toMs }) {
      const startMs = fromMs + HOUR_MS;
      const days = Array.from(
        { length: (toMs - fromMs) / HOUR_MS },
        (_, i) => (startMs + i * HOUR_MS - START_MS) / DAY_MS,
      );
      const lines = subjects.flatMap(({ name }) => {
        const [cluster, group = 0] = name.split('/');
        const figures = days.map((day, i): Figures =>
          group !== 0 && i < days.length - 7 * 24 ? {} : scriptOf(cluster)(day, Number(group)),
        );
        return metrics.map((metric) => ({
          subject: name,
          metric,
          values: figures.map((each) => each[metric] ?? null),
        }));
      });
      return { startMs, stepMs: HOUR_MS, lines };
    },
  };
}

/** Two equal groups with this much memory each. */
export function holding(mib: number, group: number, more: Figures = {}): Figures {
  return { usedBytes: (group === 0 ? 2 : 1) * mib * MIB, requests: 500, connections: 20, ...more };
}
