/**
 * The operations of the API that read the history.
 */
import * as v from 'valibot';
import { fields, wholeNumber } from '../api/inputs';
import { operation, type AnyOperation } from '../api/operation';
import { CLUSTERS, nodesOf, type ClusterRecord } from '../clusters/records';
import { HOSTS } from '../hosts/records';
import type { Platform } from '../platform';
import { notFound, Problem } from '../problem';
import { maxOf, minOf, rounded, sumOf } from './arithmetic';
import { isPeakMetric, METRICS, type HistoryReader, type Line, type Lines, type Metric, type Subject } from './metrics';

const RANGE_MS_MAX = 90 * 86_400_000;
/** The end of the year 9999. */
const TIME_MS_MAX = 253_402_300_799_999;
const POINTS_MAX = 5000;
/** Of one answer, which gets fewer points if it has many lines. */
const VALUES_MAX = 120_000;
/** For a long range, each line takes some thousands of steps to compute. */
const LINES_MAX = 2000;

const QUERY = {
  metrics: v.pipe(
    v.string('must be text'),
    v.transform((text) => [...new Set(text.split(','))]),
    v.array(v.picklist(METRICS, `must be one of ${METRICS.join(', ')}`)),
  ),
  rangeMs: v.optional(wholeNumber(1000, RANGE_MS_MAX), 3_600_000),
  toMs: v.optional(wholeNumber(0, TIME_MS_MAX)),
  points: v.optional(wholeNumber(1, POINTS_MAX), 240),
  merge: v.optional(v.picklist(['mean', 'peak'], 'must be mean or peak')),
};

type Query = v.InferOutput<ReturnType<typeof fields<typeof QUERY>>>;

/** The first one is the default. */
function oneOf<const Name extends string>(...names: [Name, ...Name[]]) {
  return v.optional(v.picklist(names, `must be one of ${names.join(', ')}`), names[0]);
}

export function historyOperations({ store, world }: Platform, history: HistoryReader): AnyOperation[] {
  const read = (subjects: readonly Subject[], query: Query): Lines => {
    const { merge, metrics, points, rangeMs, toMs = world.clock.wallMs() } = query;
    const count = subjects.length * metrics.length;
    if (count > LINES_MAX)
      throw new Problem('refused', `this needs ${count} lines, and ${LINES_MAX} are allowed; ask for fewer metrics`);
    const pointsMax = Math.min(points, Math.floor(VALUES_MAX / count));
    return history.read(subjects, metrics, { fromMs: toMs - rangeMs, toMs, pointsMax }, merge);
  };
  return [
    operation({
      route: 'GET /series',
      role: 'viewer',
      input: fields({ ...QUERY, by: oneOf('all', 'cluster') }),
      run({ input, ...call }) {
        const clusters = store.all(CLUSTERS).filter(({ spec }) => call.sees(spec.business));
        const each = read(
          clusters.flatMap((cluster) => subjectsOf(cluster, 'cluster')),
          input,
        );
        if (input.by === 'cluster') return each;
        return { ...each, lines: input.metrics.map((metric) => combined(metric, each.lines)) };
      },
    }),
    operation({
      route: 'GET /clusters/{cluster}/series',
      role: 'viewer',
      input: fields({ ...QUERY, by: oneOf('cluster', 'group', 'proxy', 'server') }),
      run: (call) => read(subjectsOf(call.cluster(call.params.cluster), call.input.by), call.input),
    }),
    operation({
      route: 'GET /hosts/{host}/series',
      role: 'viewer',
      input: fields(QUERY),
      run(call) {
        const host = store.get(HOSTS, call.params.host);
        if (host === undefined || !call.sees(host.business)) notFound('host', call.params.host);
        return read([{ kind: 'host', name: host.name }], call.input);
      },
    }),
  ];
}

function subjectsOf(cluster: ClusterRecord, by: 'cluster' | 'group' | 'proxy' | 'server'): Subject[] {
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
