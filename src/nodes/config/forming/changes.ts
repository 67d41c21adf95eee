/**
 * What the commands for forming change in the state, and when they are refused.
 *
 * The leader has checked a node before it proposes it. The shape and the removals are checked here again, so of a join and
 * a scale-in, the first in the log wins.
 */
import { shellWord } from '../../../parts/documents';
import { clusterCan, GROUP_MEMBERS_MAX, GROUPS_MAX, type ClusterView } from '../../../slots';
import { decideChange } from '../databases/decision';
import { withSettings } from '../state/cluster-settings';
import type { ConfigCommand } from '../state/records';
import { isRepairable, refuse, type StateParts } from '../state/state-parts';
import { isSameShape, type FormerMember, type FormingCommand, type Joiner } from './records';

type Command<Does extends FormingCommand['does']> = Extract<FormingCommand, { does: Does }>;
/** Returns the parts of the state that another command changes. */
type ChangedBy = (state: StateParts, command: ConfigCommand) => Partial<StateParts>;

const FORMER_MEMBERS_MAX = 4096;

/** @throws CacheError BAD_VIEW if the command is refused */
export function formingChangedBy(
  state: StateParts,
  command: FormingCommand,
  changedBy: ChangedBy,
): Partial<StateParts> {
  switch (command.does) {
    case 'set-shape':
      return setShape(state, command);
    case 'note-balance':
      if (state.shape?.groups !== command.groups) refuse(`the shape does not have ${command.groups} groups`);
      return { shape: { groups: command.groups, replicas: state.shape.replicas } };
    case 'drop-group':
      return dropGroup(state, command.group, changedBy);
    case 'join-members':
      return new Steps(state, changedBy).join(command.joiners).state;
    case 'form-cluster':
      return formCluster(state, command, changedBy);
    case 'readmit': {
      const isNamed = ({ id }: FormerMember): boolean => id === command.memberId;
      if (!state.formerMembers?.some(isNamed)) refuse(`${command.memberId} was not removed from a group`);
      return { formerMembers: readmitted(state, isNamed) };
    }
    case 'set-zone': {
      const { memberId, zone } = command;
      const groups = state.view.groups.map((group) => ({
        ...group,
        members: group.members.map((member) => (member.id === memberId ? { ...member, zone } : member)),
      }));
      return { view: state.view.with({ groups }) };
    }
  }
}

export function isFormed(view: ClusterView): boolean {
  return view.ranges().length > 0;
}

/**
 * Why no node with this address may join the group, whatever its data; null if one may.
 * @param ahead how many others join the group first
 */
export function joinBlocker(state: StateParts, id: string, group: number, ahead = 0): string | null {
  const { formerMembers = [], shape, view } = state;
  const present = view.group(group);
  const size = (present?.members.length ?? 0) + ahead;
  if (shape !== undefined && group > shape.groups)
    return advised(
      state,
      `the shape of the cluster ends with group ${shape.groups}`,
      `'slotcache shape --groups ${group}' extends it`,
    );
  if (shape?.replicas != null && size > shape.replicas)
    return advised(
      state,
      `group ${group} is complete`,
      `remove a member, or run 'slotcache shape --groups ${shape.groups} --replicas ${size}'`,
    );
  if (size >= GROUP_MEMBERS_MAX) return `group ${group} has ${size} members, which is the most`;
  if (formerMembers.some((each) => each.id === id && each.group === group && !each.mayReturn))
    return advised(
      state,
      `it was removed from group ${group}`,
      `'slotcache nodes admit ${shellWord(id)}' lets it join again`,
    );
  if (present?.master == null) return null;
  if (present.engine === 'redis') return `group ${group} is of stock servers; choose another group`;
  return present.state === 'serving' || isRepairable(state, group)
    ? null
    : `group ${group} is ${present.state}; that must be over first`;
}

/** Machines add their own members, so their operator gets only the cause. */
export function advised({ machines }: StateParts, cause: string, remedy: string): string {
  return machines === undefined ? `${cause}; ${remedy}` : cause;
}

/** Records the cache-servers that a command has removed, and forgets those that it has added. */
export function withFormerMembers(before: StateParts, after: StateParts): Partial<StateParts> {
  if (!clusterCan(before, 'forming') || before.members.size === after.members.size) return {};
  const removed = before.view.groups
    .filter(({ engine }) => engine === 'slotcache')
    .flatMap(({ id: group, members }) =>
      members
        .filter(({ id }) => !after.members.has(id))
        .map(({ id, node = '', role }) => ({ id, group, node, wasReplica: role === 'replica', mayReturn: false })),
    );
  const all = [...(before.formerMembers ?? []).filter(({ id }) => !after.members.has(id)), ...removed];
  return { formerMembers: all.length === 0 ? undefined : all.slice(-FORMER_MEMBERS_MAX) };
}

function setShape(state: StateParts, { isInitial, shape }: Command<'set-shape'>): Partial<StateParts> {
  const { groups, replicas } = shape;
  if (groups > GROUPS_MAX) refuse(`a cluster has at most ${GROUPS_MAX} groups`);
  if ((replicas ?? 0) >= GROUP_MEMBERS_MAX) refuse(`a group has at most ${GROUP_MEMBERS_MAX - 1} replicas`);
  if (isInitial && state.shape !== undefined) refuse('the cluster has a shape');
  const hasGrown = ({ group }: FormerMember): boolean => {
    const size = state.view.group(group)?.members.length ?? 0;
    const isNewGroup = state.shape === undefined ? size === 0 : group > state.shape.groups;
    return group <= groups && (isNewGroup || (replicas ?? -1) > (state.shape?.replicas ?? size - 1));
  };
  const owners = new Set(state.view.ranges().map(([, , group]) => group)).size;
  const addsGroups = !isInitial && owners > 0 && groups > (state.shape?.groups ?? owners);
  const needsRebalance = addsGroups || state.shape?.needsRebalance;
  return {
    shape: { ...shape, ...(needsRebalance && { needsRebalance }) },
    formerMembers: readmitted(state, (each) => !isInitial && hasGrown(each)),
  };
}

/** A group whose members are all lost never ends its failover, and never removes its leftovers. */
function dropGroup(state: StateParts, group: number, changedBy: ChangedBy): Partial<StateParts> {
  if (group <= (state.shape?.groups ?? Infinity)) refuse(`group ${group} is a part of the shape`);
  const failovers = new Map([...state.failovers].filter(([id]) => id !== group));
  const view = state.view.with({
    groups: state.view.groups.map((each) => (each.id === group ? { ...each, state: 'serving' } : each)),
    leftovers: state.view.leftovers.filter((each) => each.group !== group),
  });
  return { failovers, ...changedBy({ ...state, failovers, view }, { does: 'delete-group', group }) };
}

function readmitted(state: StateParts, isMeant: (former: FormerMember) => boolean): StateParts['formerMembers'] {
  return state.formerMembers?.map((each) => (isMeant(each) ? { ...each, mayReturn: true } : each));
}

function formCluster(state: StateParts, command: Command<'form-cluster'>, changedBy: ChangedBy): StateParts {
  const { joiners, modes, owners, shape } = command;
  if (isFormed(state.view)) refuse('slots have owners already');
  if (!isSameShape(state.shape ?? shape, shape)) refuse('the shape was changed meanwhile');
  const steps = new Steps({ ...state, shape, settings: withSettings(state.settings, command.settings) }, changedBy);
  steps.join(joiners);
  steps.apply({ does: 'spread-slots', groups: owners, force: false });
  for (const { database, mode } of modes) {
    steps.apply({ does: 'set-database-mode', database, mode, group: null });
    const entry = steps.state.view.databases.entryOf(database);
    // No keys need to be counted: there are none, or their group has got all slots.
    if (entry?.change !== undefined) steps.apply(decideChange(steps.state, entry, new Map()));
  }
  return steps.state;
}

/** Applies several commands as one. */
class Steps {
  private readonly version: number;

  constructor(
    public state: StateParts,
    private readonly changedBy: ChangedBy,
  ) {
    this.version = state.view.version;
  }

  /**
   * The view keeps its version, because each command takes the next one for that of its result. A new group gets that
   * version as its epoch, which no former master can have had: removing it has taken a version too.
   */
  apply(command: ConfigCommand): void {
    const next = { ...this.state, ...this.changedBy(this.state, command) };
    const { version } = this;
    const groups = next.view.groups.map((group) => ({ ...group, epoch: Math.min(group.epoch, version) }));
    this.state = { ...next, view: next.view.with({ version, groups }) };
  }

  join(joiners: readonly Joiner[]): this {
    for (const { group, member, runId } of joiners) {
      const blocker = joinBlocker(this.state, `${member.host}:${member.port}`, group);
      if (blocker !== null) refuse(blocker);
      if (this.state.view.group(group) === null) this.apply({ does: 'create-group', group });
      this.apply({ does: 'add-member', group, member, engine: 'slotcache', runId });
    }
    return this;
  }
}
