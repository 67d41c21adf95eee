/**
 * Until its first sync, an added replica reports the keys and the offset of its earlier life. They must not count in a
 * change of master, or it would be promoted and the master would give up the data of the group for them.
 *
 * Its report alone does not show this, because a replica that has just synchronized may be in an unrecorded stream too.
 * So the state has the stream with which it was added. A sync replaces that stream, whether a config server sees it or not.
 */
import { isRecorded, positionOf, type MemberReport, type MemberStatus } from '../../../failover';
import type { ConfigState } from '../state/state';
import type { Monitor } from './monitor';

const NO_DATA = { offset: 0, formerStream: '', formerOffset: -1, hasKeys: false, priority: 0 };

/** The status of a member. One that has nothing of its group appears empty, and is promoted only if an operator names it. */
export function statusInGroup(state: ConfigState, monitor: Monitor, group: number, memberId: string): MemberStatus {
  const status = monitor.status(memberId);
  const { report } = status;
  const priorStream = state.members.get(memberId)?.priorStream;
  if (priorStream === undefined || report === null) return status;
  if (isRecorded(state.lineages.get(group) ?? [], report.stream)) return status;
  const master = monitor.status(state.view.group(group)?.master?.id ?? '').report;
  return hasPriorData(report, priorStream, master) ? { ...status, report: { ...report, ...NO_DATA } } : status;
}

function hasPriorData(report: MemberReport, priorStream: string, master: MemberReport | null): boolean {
  if (master !== null && [master.stream, positionOf(master).stream].includes(report.stream)) return false;
  if (report.stream === priorStream) return true;
  // After a restart its files may name another stream, or none. Then the keys of the master are the better guess.
  const hasOnlyFiles = report.isPending || (report.role === 'replica' && report.linkDownSeconds < 0);
  return hasOnlyFiles && master?.hasKeys === true;
}
