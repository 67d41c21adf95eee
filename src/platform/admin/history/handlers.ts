import { notFound, Problem } from '../../../operations';
import type { Call, Handlers } from '../api/routes';
import { CLUSTERS, nodesOf, type ClusterOutline } from '../clusters/records';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { maxOf, minOf, rounded, sumOf } from './arithmetic';
import { isPeakMetric, type HistoryReader, type Line, type Lines, type Metric, type Subject } from './metrics';

/** An answer with many lines gets fewer points, to stay below this limit. */
const VALUES_MAX = 120_000;
/** For a long range, each line takes some thousands of steps to compute. */
const LINES_MAX = 2000;

export function seriesReader(world: Platform['world'], history: HistoryReader) {
  return (subjects: readonly Subject[], query: Call<'GET /hosts/{host}/series'>['input']): Lines => {
    const { merge, metrics, points, rangeMs, toMs = world.clock.wallMs() } = query;
    const count = subjects.length * metrics.length;
    if (count > LINES_MAX)
      throw new Problem('refused', `this needs ${count} lines, and ${LINES_MAX} are allowed; ask for fewer metrics`);
    const pointsMax = Math.min(points, Math.floor(VALUES_MAX / count));
    return history.read(subjects, metrics, { fromMs: toMs - rangeMs, toMs, pointsMax }, merge);
  };
}

export function historyHandlers({ store, world }: Platform, history: HistoryReader) {
  const read = seriesReader(world, history);
  return {
    'GET /series'({ input, ...call }) {
      const clusters = store.all(CLUSTERS).filter(({ spec }) => call.sees(spec.business));
      const each = read(
        clusters.flatMap((cluster) => subjectsOf(cluster, 'cluster')),
        input,
      );
      if (input.by === 'cluster') return each;
      return { ...each, lines: input.metrics.map((metric) => combined(metric, each.lines)) };
    },
    'GET /clusters/{cluster}/series': (call) =>
      read(subjectsOf(call.cluster(call.params.cluster), call.input.by), call.input),
    'GET /hosts/{host}/series'(call) {
      const host = store.get(HOSTS, call.params.host);
      if (host === undefined || !call.sees(host.business)) notFound('host', call.params.host);
      return read([{ kind: 'host', name: host.name }], call.input);
    },
  } satisfies Partial<Handlers>;
}

export function subjectsOf(cluster: ClusterOutline, by: 'cluster' | 'group' | 'proxy' | 'server'): Subject[] {
  const { name } = cluster.spec;
  if (by === 'cluster') return [{ kind: 'cluster', name }];
  if (by !== 'group') return nodesOf(cluster, by).map(({ id }) => ({ kind: 'node', name: id }));
  const groups = new Set(nodesOf(cluster, 'server').map(({ group }) => group));
  return [...groups].sort((a, b) => a - b).map((group) => ({ kind: 'group', name: `${name}/${group}` }));
}

/** The sum over the clusters, or the worst value where a sum means nothing. */
function combined(metric: Metric, all: readonly Line[]): Line {
  const lines = all.filter((line) => line.metric === metric);
  const isLowWorse = metric === 'score' || metric === 'hitShare';
  const combine = isLowWorse ? minOf : isPeakMetric(metric) || metric === 'cpuShare' ? maxOf : sumOf;
  const values = (lines.at(0)?.values ?? []).map((_, i) => {
    const value = combine(lines.map((line) => line.values[i] ?? undefined));
    return value === undefined ? null : rounded(value);
  });
  return { subject: '', metric, values };
}
