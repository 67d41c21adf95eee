/**
 * The checks for waste. Each returns what it has found, null if all is well, or `unchecked` if the history is too short.
 */
import { MIB, sum } from '../../../base';
import { bytesText, countText } from '../../../parts/documents';
import { chargeOf } from '../clusters/node-spec';
import type { ClusterRecord, ClusterSpec } from '../clusters/records';
import type { Waste } from './records';
import { known, last, mean, peak, percentile, type Values } from './statistics';
import type { Usage } from './usage';

type Outcome = Omit<Waste, 'kind'> | null | 'unchecked';

export const IDLE_DAYS = 7;
export const OVERSIZED_DAYS = 14;
const IDLE_BELOW = { requests: 1, connections: 2 };
const OVERSIZED_BELOW = 0.4;
const SUGGESTED_FILL = 0.7;
const SUGGESTED_BYTES_MIN = 64 * MIB;
const DEVIATION_MAX = 0.2;
/** Smaller differences between groups are noise, however large their share of the mean is. */
const NOISE = { shareOfMaxmemory: 0.02, requests: 100 };

/** The memory that all nodes reserve. */
export function chargedBytesOf({ nodes }: ClusterRecord, spec: ClusterSpec): number {
  return sum(nodes, ({ kind }) => chargeOf(spec, kind));
}

/**
 * It judges the mean of each step, about half an hour, so that the few requests by which a task tests the cluster do not
 * count as use.
 * @param usage of IDLE_DAYS
 */
export function checkIdle(cluster: ClusterRecord, usage: Usage): Outcome {
  const [requests, connections] = [usage.ofCluster('requests', 'mean'), usage.ofCluster('connections', 'mean')];
  const isUsed = (level: typeof mean): boolean =>
    (level(requests.values) ?? 0) >= IDLE_BELOW.requests || (level(connections.values) ?? 0) >= IDLE_BELOW.connections;
  if (!usage.isCoveredBy(requests) || !usage.isCoveredBy(connections)) return isUsed(mean) ? null : 'unchecked';
  if (isUsed(peak)) return null;
  return {
    detail: `Below ${IDLE_BELOW.requests} request a second and ${IDLE_BELOW.connections} connections for ${IDLE_DAYS} days`,
    advice: 'Delete it if its owner no longer needs it',
    suggestedMaxmemory: null,
    savedBytes: chargedBytesOf(cluster, cluster.spec),
  };
}

/** `usage` must cover OVERSIZED_DAYS. */
export function checkOversized(cluster: ClusterRecord, usage: Usage): Outcome {
  const { spec } = cluster;
  const fullest = usage.fullestGroup();
  // The percentile ignores data that were loaded in the last hours.
  const usedBytes = Math.max(fullest.bytesAt(99) ?? 0, fullest.lastBytes ?? 0);
  const maxmemory = Math.max(Math.ceil(usedBytes / SUGGESTED_FILL / MIB) * MIB, SUGGESTED_BYTES_MIN);
  if (usedBytes >= OVERSIZED_BELOW * spec.maxmemory || maxmemory >= spec.maxmemory) return null;
  if (!usage.isCoveredBy(fullest.whole)) return 'unchecked';
  return {
    detail: `The fullest group has used ${bytesText(usedBytes)} of ${bytesText(spec.maxmemory)} in ${OVERSIZED_DAYS} days`,
    advice: `Set maxmemory to ${maxmemory / MIB}mb`,
    suggestedMaxmemory: maxmemory,
    savedBytes: chargedBytesOf(cluster, spec) - chargedBytesOf(cluster, { ...spec, maxmemory }),
  };
}

/** Compares the last memory of the groups, and then their mean requests. */
export function checkUnbalanced({ spec }: ClusterRecord, usage: Usage): Outcome {
  const outlierOf = (values: Values, noise: number, textOf: (value: number) => string): string | null => {
    const middle = mean(values) ?? 0;
    const limit = Math.max(DEVIATION_MAX * middle, noise);
    const far = [peak(values), percentile(values, 0)].find((value) => Math.abs((value ?? middle) - middle) > limit);
    if (far == null) return null;
    return `Group ${usage.groups[values.indexOf(far)]} has ${textOf(far)}; the mean is ${textOf(middle)}`;
  };
  const bytes = usage.ofGroups('usedBytes', 'mean').map(({ values }) => last(values));
  if (known(bytes).length < bytes.length) return 'unchecked';
  const requests = usage.ofGroups('requests', 'mean').map(({ values }) => mean(values));
  const detail =
    outlierOf(bytes, NOISE.shareOfMaxmemory * spec.maxmemory, bytesText) ??
    outlierOf(requests, NOISE.requests, (count) => `${countText(count)} requests/s`);
  const advice = 'Look for big or hot keys, or move slots';
  return detail === null ? null : { detail, advice, suggestedMaxmemory: null, savedBytes: 0 };
}
