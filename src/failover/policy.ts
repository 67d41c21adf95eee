/**
 * FailoverPolicy: whether an automatic failover that is possible should begin now.
 *
 * The detector says which masters are down. These rules prevent failovers that do more harm than good. A group does
 * not fail over again shortly after the last time, unless its new master is gone or lost: a master that is
 * slow because its replicas resync would otherwise be replaced by a slower one. And only some groups may fail over at
 * the same time: if half of them seem dead, the cause is probably the network or the observers. There is no such doubt
 * about a process that is gone.
 */
import { isFailpointOn } from '../base';

export interface FailoverPolicy {
  /** Milliseconds between automatic failovers of one group. */
  readonly intervalMs: number;
  /** Percentage of the groups that may fail over at the same time. One group always may. */
  readonly atOncePercent: number;
}

/** The situation in which an automatic failover is considered. */
export interface FailoverOccasion {
  /** Milliseconds since the group's last automatic failover ended; Infinity if none is known. */
  readonly sinceLastMs: number;
  /** The master's machine refuses connections, or another process runs in its place. */
  readonly isProcessGone: boolean;
  /** The master is not merely slow: it has answered nobody and renewed no lease. */
  readonly isLost?: boolean;
  /** Automatic failover is switched off for this group or for all groups. */
  readonly isPaused: boolean;
  /** Number of groups that are failing over now, without those that cannot go on. */
  readonly running: number;
  /** Number of groups that have a master. */
  readonly groups: number;
}

/** Returns why an automatic failover must not begin now, as text; null if it may begin. */
export function whyNotNow(policy: FailoverPolicy, occasion: FailoverOccasion): string | null {
  const { sinceLastMs, isProcessGone, isPaused, running, groups } = occasion;
  if (isPaused) return 'automatic failover is paused';
  const isLost = occasion.isLost === true && !isFailpointOn('interval-blocks-silent-master');
  if (sinceLastMs < policy.intervalMs && !isProcessGone && !isLost && !isFailpointOn('anti-flap-ignored')) {
    return `the last failover was less than ${policy.intervalMs} ms ago`;
  }
  if (isProcessGone && !isFailpointOn('stuck-failover-counts')) return null;
  const limit = Math.max(1, Math.floor((groups * policy.atOncePercent) / 100));
  if (running >= limit) return `${running} groups are failing over already, and at most ${limit} may at the same time`;
  return null;
}
