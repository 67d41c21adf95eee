/**
 * The verbs for the health and the history of clusters and hosts.
 */
import type { Plain } from '../../../operations';
import type { ClusterHealthDetail, InputOf, Lines, Metric, Score } from '../../../platform/admin';
import { cellText, type Unit } from '../../../parts/documents';
import { textOf } from '../present';
import { durationMsOf } from './alert-verbs';
import type { PlatformVerb } from './verb';

const PERIOD = [
  ['--last <duration>', 'such as 30m, 2h or 7d (default: 1h)'],
  ['--points <count>', 'at most so many rows (default: 20)'],
] as const;
const HOST_METRICS = 'cpuShare,loadPerCore,usedBytes,diskShare,receivedBytes,sentBytes,resentShare';

export const HEALTH_VERBS: readonly PlatformVerb[] = [
  {
    name: 'clusters health',
    syntax: '[cluster]',
    description: 'the scores of all clusters, lowest first; or the points that one has lost, with advice',
    async run(context, [cluster]: readonly (string | undefined)[]) {
      if (cluster !== undefined) {
        const detail = await context.call('GET /clusters/{cluster}/health', { cluster });
        return context.show(detail, detailText(detail));
      }
      const overview = await context.call('GET /health');
      const rows = overview.clusters.map((each) => ({
        cluster: each.name,
        ...summaryOf(each),
        risky: each.riskySinceMs !== 0,
        'largest loss': largestLossOf(each),
      }));
      context.show(overview, textOf(rows));
    },
  },
  {
    name: 'clusters series',
    syntax: '<cluster> <metrics...>',
    description: 'figures over time, such as requests, tp999Ms, usedBytes, keys or score',
    options: [...PERIOD, ['--by <subject>', 'cluster, group, proxy or server (default: cluster)']],
    async run(context, [cluster, ...metrics], { by = 'cluster', last = '1h', points = '20' }) {
      const rangeMs = durationMsOf('--last', String(last));
      const subject = by as InputOf<'GET /clusters/{cluster}/series'>['by'];
      const query = { metrics: metrics.join(), rangeMs, points: String(points), by: subject };
      const answer = await context.call('GET /clusters/{cluster}/series', { cluster, ...query });
      context.show(answer, linesText(answer, by !== 'cluster'));
    },
  },
  {
    name: 'hosts series',
    syntax: '<host> [metrics...]',
    description: 'its CPU, load, memory, disk, network traffic and packet loss over time',
    options: PERIOD,
    async run(context, [host, ...metrics], { last = '1h', points = '20' }) {
      const period = { rangeMs: durationMsOf('--last', String(last)), points: String(points) };
      const answer = await context.call('GET /hosts/{host}/series', {
        host,
        metrics: metrics.join() || HOST_METRICS,
        ...period,
      });
      context.show(answer, linesText(answer, false));
    },
  },
];

function summaryOf({ band, score }: Score): Record<string, Plain> {
  return { score, band };
}

function largestLossOf({ lost }: Score): string {
  return lost.length === 0 ? '' : `${lost[0].title}: ${lost[0].detail}`;
}

function detailText(health: ClusterHealthDetail): string {
  const { coverage, exam, lost, name, nodes, riskySinceMs } = health;
  return textOf({
    cluster: name,
    ...summaryOf(health),
    coverage: cellText(coverage, 'share'),
    'risky since': riskySinceMs === 0 ? null : cellText(riskySinceMs, 'time'),
    ...(health.recovery?.length > 0 && { recovery: health.recovery.join('; ') }),
    'points lost': lost.flatMap(({ advice, detail, points, title }) => [
      [points.toFixed(1).padStart(5), `${title}: ${detail}`],
      [' ', advice],
    ]),
    nodes: nodes.map((node) => ({ node: node.id, ...summaryOf(node), 'largest loss': node.lost.at(0)?.title ?? '' })),
    exam: exam.map(({ detail, isPassed, title }) => [isPassed ? 'passed' : 'FAILED', title, detail]),
  });
}

/** A row for each step, from the first that has a value. */
function linesText({ lines, startMs, stepMs }: Lines, namesSubjects: boolean): string {
  const steps = (lines.at(0)?.values ?? []).map((_, i) => i);
  const first = steps.findIndex((i) => lines.some(({ values }) => values[i] !== null));
  if (first < 0) return '(nothing was measured)';
  const heading = lines.map(({ metric, subject }) => (namesSubjects ? `${subject} ${metric}` : metric));
  const rows = steps
    .slice(first)
    .map((i) => [
      cellText(startMs + i * stepMs, 'time'),
      ...lines.map(({ metric, values }) => cellText(values[i], unitOf(metric))),
    ]);
  return textOf([['until', ...heading], ...rows]);
}

function unitOf(metric: Metric): Unit {
  if (metric.endsWith('Bytes')) return 'bytes';
  return metric.endsWith('Share') ? 'share' : metric.endsWith('Ms') ? 'ms' : 'count';
}
