/**
 * Restarted masters: decides whether a master whose process was restarted may remain master.
 *
 * After a restart the process has only the data from its disk, which may be nothing. Its replicas may then be the only
 * ones with the data, and they would discard it as soon as they synchronize with this master. Therefore it remains
 * master only if it lacks nothing that any replica is known to have. Stock Redis reports the necessary positions from
 * its RDB file: the former replication stream and the offset where it left it, as a promoted replica does.
 *
 * A master that is known by a name can also return at another IP address, as a pod does. If its old address has gone
 * silent, nothing resets the connections that proxies and replicas have there. A failover makes them all connect again.
 */
import { isIP } from 'node:net';
import { isFailpointOn } from '../../base';
import { isBelowFloor, mayReturn, positionOf } from '../../failover';
import type { Group } from '../../slots';
import { floorOf } from '../moves/records';
import { statusInGroup } from './added-replica';
import type { Monitor } from './monitor';
import type { ConfigState } from '../state/state';

/** Whether the process at the master's address is another one than the state has recorded. */
export function isRestarted(state: ConfigState, monitor: Monitor, { master }: Group): boolean {
  const known = state.members.get(master?.id ?? '')?.runId ?? '';
  const info = master === null ? null : monitor.info(master.id);
  return info !== null && known !== '' && info.report.runId !== known && !info.report.isLoading;
}

/** Whether the master was restarted and must not simply go on. Then it is treated as down, although it answers. */
export function isReplaced(state: ConfigState, monitor: Monitor, group: Group): boolean {
  return whyReplaced(state, monitor, group) !== null;
}

/** The reason for {@link isReplaced}, as the words after the master's name; null if it is not replaced. */
export function whyReplaced(state: ConfigState, monitor: Monitor, group: Group): string | null {
  if (group.members.length < 2 || !isRestarted(state, monitor, group)) return null;
  if (!hasAllData(state, monitor, group)) return 'was restarted and lacks data';
  if (state.isPaused(group.id)) return null;
  const sinceMs = monitor.runSinceMs(group.master!.id);
  const isUnnoticed = strandedReplicas(monitor, group).some((id) => monitor.status(id).askedMs >= sinceMs);
  return isUnnoticed ? 'was restarted, and a replica is still connected to the former process' : null;
}

/** The replicas whose last reports show a link to a former process of the master. A pending master accepts no link. */
export function strandedReplicas(monitor: Monitor, { master, members }: Group): string[] {
  if (master === null || isIP(master.host) !== 0 || monitor.info(master.id)?.report.isPending !== true) return [];
  return members.map(({ id }) => id).filter((id) => id !== master.id && monitor.info(id)?.report.isLinkUp === true);
}

/**
 * Whether all reachable replicas have reported their offsets since the master was restarted. Asks those that have not.
 */
export function haveReportedSince(monitor: Monitor, { master, members }: Group): boolean {
  const sinceMs = monitor.runSinceMs(master!.id);
  const silent = members.filter(({ id }) => {
    const { isReachable, askedMs } = monitor.status(id);
    return id !== master!.id && isReachable && askedMs < sinceMs;
  });
  for (const { id } of silent) monitor.ask(id);
  return silent.length === 0;
}

/**
 * Whether the new process has everything that the old one was seen to have, and no replica has more. False if not all
 * replicas have reported.
 */
function hasAllData(state: ConfigState, monitor: Monitor, { id: group, master, members }: Group): boolean {
  if (isFailpointOn('restarted-master-goes-on')) return true;
  const masterId = master!.id;
  const report = monitor.info(masterId)!.report;
  if (report.role !== 'master') return false;
  const others = members.map(({ id }) => id).filter((id) => id !== masterId);
  const { stream, offset } = positionOf(report);
  const lastSeen = monitor.lastSeenAsMaster(masterId, state.members.get(masterId)!.runId, others);
  if (lastSeen !== null && (lastSeen.stream !== stream || lastSeen.offset > offset)) return false;
  const lineage = state.lineages.get(group) ?? [];
  if (isBelowFloor(report, { floor: floorOf(state, group), lineage }, lastSeen)) return false;
  const reports = others.flatMap((id) => statusInGroup(state, monitor, group, id).report ?? []);
  const areAll = reports.length === others.length;
  return areAll && mayReturn(report, reports, areAll, lineage);
}
