/**
 * The part of a report about one cluster. The functions are pure.
 */
import { DAY_MS, GIB, HOUR_MS, sum } from '../../../base';
import type { ClusterRecord } from '../clusters/records';
import type { ClusterHealthDetail } from '../health/records';
import { HIT_ESTIMATES, type HistoryReader } from '../history/metrics';
import type { Violation } from '../placement';
import type { ClusterReport, Finding, Report } from './records';
import { known, last, mean, peak, percentile, slopePerDay, type Values } from './statistics';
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
/** The history rounds its values. */
const SAME_SIZE_SHARE = 0.02;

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
    ...hitEstimatesOf(usage),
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
  return {
    measuredMs,
    requestsMean: mean(requests.values),
    requestsPeak: peak(usage.ofCluster('requests', 'peak').values),
    tp999PeakMs: peak(usage.ofCluster('tp999Ms', 'peak').values),
    hitShare: meanShare(usage.ofCluster('hitShare', 'mean').values, requests.values),
    connectionsPeak: peak(usage.ofCluster('connections', 'peak').values),
    slowCommands: slowPerMinute && Math.round((slowPerMinute * measuredMs) / 60_000),
    keys: last(usage.ofCluster('keys', 'mean').values),
    usedBytes: last(usage.ofCluster('usedBytes', 'mean').values),
    fill: { p50: fill[0], p99: fill[1], peak: fill[2] },
  };
}

/** A quiet hour must count less than a busy one. */
function meanShare(shares: Values, requests: Values): number | null {
  const weights = shares.map((share, i) => (share === null ? 0 : (requests[i] ?? 0)));
  const weight = sum(weights);
  return weight === 0 ? null : sum(shares, (share, i) => (share ?? 0) * weights[i]) / weight;
}

/** Only the time at the present size counts. The series have different gaps, so their differences are averaged. */
function hitEstimatesOf(usage: Usage): Pick<ClusterReport, 'hitEstimates'> {
  const limits = usage.ofCluster('limitBytes', 'mean').values;
  const limit = last(limits) ?? 0;
  const requests = usage
    .ofCluster('requests', 'mean')
    .values.map((count, i) => (Math.abs((limits[i] ?? 0) - limit) <= SAME_SIZE_SHARE * limit ? count : null));
  const own = usage.ofCluster('hitShareAt1x', 'mean').values;
  const ownShare = meanShare(own, requests);
  if (ownShare === null) return {};
  const hitEstimates = HIT_ESTIMATES.map(([metric, factor]) => {
    const gains = usage
      .ofCluster(metric, 'mean')
      .values.map((share, i) => (share === null ? null : share - (own[i] ?? share)));
    const gain = meanShare(gains, requests);
    return { factor, hitShare: gain === null ? null : Math.max(0, Math.min(1, ownShare + gain)) };
  });
  return { hitEstimates };
}

function forecastOf(usage: Usage, maxmemory: number): Pick<ClusterReport, 'growthBytesPerDay' | 'daysUntilFull'> {
  const { lastBytes, share, whole } = usage.fullestGroup();
  const growthBytesPerDay = slopePerDay(whole.values, whole.stepMs);
  const leftBytes = FULL_SHARE * maxmemory - (lastBytes ?? 0);
  const slope = share * (growthBytesPerDay ?? 0);
  return { growthBytesPerDay, daysUntilFull: leftBytes <= 0 ? 0 : slope > 0 ? leftBytes / slope : null };
}
