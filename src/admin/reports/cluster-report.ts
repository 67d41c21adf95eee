/**
 * The part of a report about one cluster. The functions are pure.
 */
import { DAY_MS, GIB, HOUR_MS, sum } from '../../base';
import type { ClusterRecord } from '../clusters/records';
import type { ClusterHealthDetail } from '../health/records';
import type { HistoryReader } from '../history/metrics';
import type { Violation } from '../placement';
import type { ClusterReport, Finding, Report } from './records';
import { known, last, mean, peak, percentile, slopePerDay } from './statistics';
import { Usage } from './usage';
import { chargedBytesOf, checkIdle, checkOversized, checkUnbalanced, IDLE_DAYS, OVERSIZED_DAYS } from './waste';

export interface ClusterFacts {
  readonly cluster: ClusterRecord;
  readonly history: HistoryReader;
  readonly health: ClusterHealthDetail | undefined;
  readonly violations: readonly Violation[];
  /** The numbers of alerts and of failovers in the period. */
  readonly alerts: number;
  readonly failovers: number | null;
}

const TREND_DAYS = 14;
const FULL_SHARE = 0.85;

export function clusterReportOf(facts: ClusterFacts, { fromMs, toMs }: Report['period']): ClusterReport {
  const { alerts, cluster, failovers, health, history, violations } = facts;
  const { business, groups, maxmemory, name } = cluster.spec;
  const ofDays = (days: number): Usage => new Usage(history, cluster, toMs, days * DAY_MS);
  const usage = new Usage(history, cluster, toMs, toMs - fromMs);
  const scores = usage.ofCluster('score', 'mean').values;
  const checks = [
    ['idle', checkIdle(cluster, ofDays(IDLE_DAYS))],
    ['oversized', checkOversized(cluster, ofDays(OVERSIZED_DAYS))],
    ['unbalanced', checkUnbalanced(cluster, usage)],
  ] as const;
  const waste = checks.flatMap(([kind, found]) => (found === null || found === 'unchecked' ? [] : { kind, ...found }));
  const isIdle = waste.some(({ kind }) => kind === 'idle');
  const failed = health?.exam.filter(({ isPassed }) => !isPassed) ?? [];
  const chargedBytes = chargedBytesOf(cluster, cluster.spec);
  return {
    name,
    business,
    groups,
    maxmemory,
    chargedBytes,
    ...figuresOf(usage, maxmemory),
    ...forecastOf(ofDays(TREND_DAYS), maxmemory),
    alerts,
    failovers,
    score: health?.score ?? null,
    band: health?.band ?? 'unknown',
    firstScore: known(scores).at(0) ?? null,
    lowestScore: percentile([...scores, health?.score ?? null], 0),
    isRisky: (health?.riskySinceMs ?? 0) > 0,
    largestLoss: health?.lost.at(0) ?? null,
    // An idle cluster gives all its memory back, which must not count twice.
    waste: isIdle ? waste.slice(0, 1) : waste,
    findings: [
      ...violations.map(({ detail, rule }): Finding => ({ kind: 'rule', title: rule, detail })),
      ...failed.map(({ detail, title }): Finding => ({ kind: 'exam', title, detail })),
    ],
    unchecked: [
      ...checks.flatMap(([kind, found]) => (found === 'unchecked' && !isIdle ? kind : [])),
      ...(health === undefined ? (['exam'] as const) : []),
    ],
    gibHours: (chargedBytes / GIB) * ((toMs - usage.fromMs) / HOUR_MS),
  };
}

function figuresOf(usage: Usage, maxmemory: number) {
  const requests = usage.ofCluster('requests', 'mean');
  const measuredMs = usage.measuredMs(requests);
  const slowPerMinute = mean(usage.ofCluster('slowCommands', 'mean').values);
  const fill = [50, 99, 100].map(usage.fullestGroup().bytesAt).map((bytes) => bytes && bytes / maxmemory);
  // A quiet hour must count less than a busy one.
  const hits = usage.ofCluster('hitShare', 'mean').values;
  const weights = hits.map((share, i) => (share === null ? 0 : (requests.values[i] ?? 0)));
  const weight = sum(weights);
  return {
    measuredMs,
    requestsMean: mean(requests.values),
    requestsPeak: peak(usage.ofCluster('requests', 'peak').values),
    tp999PeakMs: peak(usage.ofCluster('tp999Ms', 'peak').values),
    hitShare: weight === 0 ? null : sum(hits, (share, i) => (share ?? 0) * weights[i]) / weight,
    connectionsPeak: peak(usage.ofCluster('connections', 'peak').values),
    slowCommands: slowPerMinute && Math.round((slowPerMinute * measuredMs) / 60_000),
    keys: last(usage.ofCluster('keys', 'mean').values),
    usedBytes: last(usage.ofCluster('usedBytes', 'mean').values),
    fill: { p50: fill[0], p99: fill[1], peak: fill[2] },
  };
}

function forecastOf(usage: Usage, maxmemory: number): Pick<ClusterReport, 'growthBytesPerDay' | 'daysUntilFull'> {
  const { lastBytes, share, whole } = usage.fullestGroup();
  const growthBytesPerDay = slopePerDay(whole.values, whole.stepMs);
  const leftBytes = FULL_SHARE * maxmemory - (lastBytes ?? 0);
  const slope = share * (growthBytesPerDay ?? 0);
  return { growthBytesPerDay, daysUntilFull: leftBytes <= 0 ? 0 : slope > 0 ? leftBytes / slope : null };
}
