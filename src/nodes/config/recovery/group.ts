/**
 * What a recovery makes of one group.
 *
 * A master that is at work keeps its role and its epoch, so no client notices anything. Otherwise the recovery promotes
 * nobody. It records a run id that no process has, and the rules for a master that is down or was restarted decide.
 */
import { positionOf, withHistoryEntry, type ReplicationHistory } from '../../../failover';
import type { Group, GroupParts } from '../../../slots';
import { lostRunIdOf, type MemberRecord, type RecoveredGroup } from '../state/records';
import type { Witness } from './survey';

export interface GroupPlan {
  readonly parts: GroupParts;
  readonly records: RecoveredGroup;
  /** The master, if it is at work. */
  readonly master: Witness | null;
  /** Why data may be lost. */
  readonly doubts: readonly string[];
}

type Witnesses = ReadonlyMap<string, Witness>;

/**
 * @param witnesses the members that have answered as themselves
 * @param version that of the recovered view
 */
export function planGroup(group: Group, witnesses: Witnesses, version: number): GroupPlan {
  const epoch = Math.max(group.epoch, ...Array.from(witnesses.values(), (each) => each.epoch));
  const { id: masterId, rivals } = findMaster(group, witnesses, epoch);
  const found = witnesses.get(masterId);
  const master = found !== undefined && isAtWork(found) ? found : null;
  const known = master?.view?.group(group.id)?.members;
  const members = group.members.map(({ id }): MemberRecord => {
    const witness = id === masterId ? master : witnesses.get(id);
    const isUnconfirmed =
      id !== masterId && known?.some((each) => each.id === id && each.node === (witness?.node || each.node)) === false;
    return { id, runId: witness?.report.runId ?? lostRunIdOf(id), ...(isUnconfirmed && { unconfirmedSince: version }) };
  });
  const { formerStream = '', formerOffset = -1 } = master?.report ?? {};
  const remedy = `make it a replica of ${masterId}, or the other way round`;
  return {
    master,
    doubts: rivals.map((id) => `${id} is a second master with keys in group ${group.id} (${remedy})`),
    parts: {
      ...group,
      epoch,
      state: master !== null || group.master === null || group.state === 'serving' ? 'serving' : 'failing-over',
      members: group.members.map((member) => ({ ...member, role: member.id === masterId ? 'master' : 'replica' })),
    },
    records: {
      group: group.id,
      members,
      history: historyOf(master, [...witnesses.values()]),
      fork: formerStream === '' ? null : { stream: formerStream, offset: formerOffset },
    },
  };
}

function isAtWork({ report }: Witness): boolean {
  return report.role === 'master' && !report.isPending;
}

/** `rivals` are other masters that may have acknowledged writes which this one lacks. */
function findMaster(group: Group, witnesses: Witnesses, epoch: number): { id: string; rivals: string[] } {
  const listed = group.master?.id ?? '';
  const all = [...witnesses];
  const masters = all.filter(([, each]) => isAtWork(each));
  // Only one cache-server is told to serve in an epoch, and one that is merely promoted has acknowledged nothing.
  const serving = masters.find(([, each]) => each.duty === 'serve' && each.epoch === epoch);
  if (serving !== undefined) return { id: serving[0], rivals: [] };
  if (epoch === group.epoch && all.some(([, { view }]) => view !== null)) return { id: listed, rivals: [] };
  const isFollowed = (id: string): boolean =>
    all.some(([other, { report }]) => other !== id && `${report.masterHost}:${report.masterPort}` === id);
  const withKeys = masters.filter(([, { report }]) => report.hasKeys).map(([id]) => id);
  const ids = [listed, ...group.members.map(({ id }) => id)].filter(
    (id) => witnesses.get(id)?.report.role !== 'replica',
  );
  const id = ids.find(isFollowed) ?? ids.find((each) => withKeys.includes(each)) ?? ids.at(0) ?? listed;
  return { id, rivals: withKeys.filter((each) => each !== id) };
}

/** The streams of the master, or else of the member that has come furthest in a stream that no other has left. */
function historyOf(master: Witness | null, witnesses: readonly Witness[]): ReplicationHistory {
  const reports = witnesses.map(({ report }) => report).filter(({ hasKeys }) => hasKeys);
  const current = reports.filter(({ stream }) => !reports.some(({ formerStream }) => formerStream === stream));
  const report = master?.report ?? current.sort((a, b) => b.offset - a.offset).at(0);
  if (report === undefined) return [];
  const { stream } = master?.report ?? positionOf(report);
  const former = withHistoryEntry([], { stream: report.formerStream, since: 0 });
  return withHistoryEntry(former, { stream, since: Math.max(0, report.formerOffset) });
}
