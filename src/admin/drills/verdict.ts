/**
 * The verdict on a drill that has run to its end.
 */
import type { DrillReport, Verdict } from './records';

/** @param notWhole why the cluster was not whole at the end, or null */
export function verdictOf(report: DrillReport, targetMs: number, notWhole: string | null): [Verdict, reason: string] {
  const { groups, failovers, evictedKeys, recoveryMs } = report;
  if (notWhole !== null) return ['failed', `the cluster is not whole again: ${notWhole}`];
  if (recoveryMs > targetMs) return ['failed', `recovery took ${recoveryMs} ms, and the target is ${targetMs} ms`];
  // Replication is asynchronous, so a failover may lose writes.
  if (groups.some(({ group, lostWrites }) => (lostWrites ?? 0) > 0 && !failovers.some((one) => one.group === group)))
    return evictedKeys === 0
      ? ['failed', 'a group has lost acknowledged writes without a failover']
      : ['inconclusive', 'acknowledged writes are missing, and may have been evicted'];
  if (!report.hasTakenEffect) return ['inconclusive', 'there is no proof that the fault took effect'];
  if (!report.hasRecovered) return ['inconclusive', 'the fault ended before the service had recovered'];
  if (groups.some(({ lostWrites }) => lostWrites === null)) return ['inconclusive', 'the written keys cannot be read'];
  return ['passed', ''];
}
