/**
 * How the state keeps the set of members that are in sync (failover/in-sync.ts), from level 2 on.
 *
 * Only an observation of the leader brings a member into the set. But it leaves the set in the same entry of the log that
 * adds it, accepts its new process or deposes it, so no loss of the leader can come between the two.
 */
import { withFork } from '../../../failover';
import { PROMOTED_ALONE } from '../../../parts/views';
import { clusterCan, type GroupParts, type Member, type MemberParts } from '../../../slots';
import type { ConfigCommand, MemberRecord } from './records';
import { refuse, requireGroup, type StateParts } from './state-parts';

export function noteMember(
  state: StateParts,
  command: Extract<ConfigCommand, { does: 'note-member' }>,
  atMs: number,
): Partial<StateParts> {
  const { announcement, epoch, gap, isVolatile, memberId, runId, writeQuorum } = command;
  const group = requireGroup(state.view, command.group);
  const record = state.members.get(memberId);
  if (group.state !== 'serving' || group.epoch !== epoch || record?.runId !== runId)
    refuse(`${memberId} or its master has changed meanwhile`);
  const {
    announcement: _announcement,
    gap: before,
    isVolatile: _isVolatile,
    writeQuorum: _writeQuorum,
    ...rest
  } = record;
  const noted = {
    ...rest,
    ...(gap !== null && { gap: { ...gap, sinceMs: before?.sinceMs ?? atMs } }),
    ...(isVolatile && { isVolatile }),
    ...(writeQuorum > 0 && { writeQuorum }),
    ...(announcement && { announcement }),
  };
  return { members: new Map(state.members).set(memberId, noted) };
}

/** What follows from a command for the members of its group. */
export function withGaps(
  before: StateParts,
  after: StateParts,
  command: ConfigCommand,
  atMs: number,
): Partial<StateParts> {
  if (command.does === 'note-member') return {};
  const group = 'group' in command ? after.view.group(command.group ?? -1) : null;
  if (!clusterCan(after, 'in-sync') || group?.master == null || before.members === after.members) return {};
  const isNew = (id: string): boolean => before.members.get(id)?.runId !== after.members.get(id)!.runId;
  const change = command.does === 'end-failover' ? before.failovers.get(group.id) : undefined;
  const members = new Map(after.members);
  for (const { id, role } of group.members) {
    const { confirmers: _confirmers, ...record } = after.members.get(id)!;
    const isDeposed = id === change?.formerMaster && change.kind !== 'planned';
    if (role === 'master') {
      // The confirmers belong to one process, and only for as long as it stays the master.
      const confirmers = isNew(id) ? undefined : before.members.get(id)!.confirmers;
      members.set(id, { ...withSettingsOf(before, record), ...(confirmers && { confirmers }) });
    } else {
      members.set(id, isNew(id) || isDeposed ? { ...record, gap: { sinceMs: record.gap?.sinceMs ?? atMs } } : record);
    }
  }
  // A successor without a replica in sync would ask for this record first, and its writes would wait for one more entry.
  const former = before.members.get(change?.formerMaster ?? '')?.confirmers;
  const { id } = group.master;
  const isAlone = group.members.every((each) => each.id === id || members.get(each.id)!.gap !== undefined);
  if (former !== undefined && id !== change!.formerMaster && isAlone)
    members.set(id, { ...members.get(id)!, confirmers: { ...former, runIds: [], number: PROMOTED_ALONE } });
  return { members };
}

/** The end of a change of master replaces its record. What was noted of its settings holds until the next note. */
function withSettingsOf(before: StateParts, record: MemberRecord): MemberRecord {
  const { announcement, isVolatile, writeQuorum } = before.members.get(record.id) ?? {};
  return {
    ...record,
    ...(isVolatile && { isVolatile }),
    ...(writeQuorum !== undefined && { writeQuorum }),
    ...(announcement && { announcement }),
  };
}

/** Records where a new master goes on, so that each member can learn how much of its data the group has kept. */
export function withForkOf(state: StateParts, command: ConfigCommand): StateParts {
  if (!clusterCan(state, 'in-sync') || !('parting' in command) || !command.parting) return state;
  const history = withFork(state.lineages.get(command.group) ?? [], command.parting);
  return { ...state, lineages: new Map(state.lineages).set(command.group, history) };
}

/** The groups of the view, with what proxies and data nodes must know from the records of the members. */
export function groupsWithRecords(state: StateParts): GroupParts[] {
  const { members, view } = state;
  const hasTopology = view.rules.hasClusterClients && clusterCan(state, 'topology');
  const announces = ({ id }: Member): boolean => members.get(id)?.announcement !== undefined;
  return view.groups.map((group) => {
    const isShown = hasTopology || (clusterCan(state, 'direct-ports') && group.members.some(announces));
    return {
      ...group,
      masterRunId: members.get(group.master?.id ?? '')?.runId,
      members: group.members.map((member) => shownToClients(member, isShown ? members.get(member.id)! : {})),
    };
  });
}

/** A replica that is out of sync is dead, empty or stale, so clients must not read from it. */
function shownToClients(member: MemberParts, { announcement, gap }: Partial<MemberRecord>): MemberParts {
  const isServing = member.role === 'master' || gap === undefined;
  return { ...member, announcement, health: isServing ? undefined : gap.isAway ? 'fail' : 'loading' };
}
