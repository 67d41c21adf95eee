/**
 * ClusterView: the state of the cluster at one moment: its groups, their members, and the owner of
 * each slot. The control plane publishes views; proxies and servers route by them.
 *
 * A view is immutable. A change creates a new view with the next version (the methods "with…" and
 * "without…"). Therefore views can be shared and kept, and comparing two versions tells which view is newer.
 * Every view passes the constructor, wherever it comes from. The constructor checks all of it and guarantees:
 *
 * - Groups are in ascending order, and a member is in one group only.
 * - A group has exactly one master, or no members at all. A group that owns slots has a master, so
 *   requests for an assigned slot always have a destination.
 * - A slot has one owner or none.
 * - A moving slot belongs to the source of its one move, and a group has no leftovers in slots that it owns or receives.
 * - While a change of master is in progress, the group's state is not `serving`. The epoch grew when
 *   the change began, which ended the rights of the former master.
 * - No epoch is greater than the version. A new group starts with the version as its epoch. Thus, if the number
 *   of a removed group is used again, the new group never repeats one of its epochs, and old masters stay fenced.
 *
 * If a change would violate these rules, it is refused with a CacheError BAD_VIEW that gives the reason.
 */
import { impliedLevel } from './capabilities';
import type { CommonEntry, KeptSetting } from './common';
import { DatabaseModes } from './databases';
import { externalGroupOf, type DualWrite } from './dual-write';
import {
  groupId,
  makeGroup,
  refuse,
  type Group,
  type GroupId,
  type Engine,
  type GroupParts,
  type GroupState,
  type Member,
  type MemberParts,
} from './groups';
import type { Departure, Leftovers, SlotMove } from './moves';
import { coveringBraces, SlotRules } from './rules';
import { parseSlots } from './slot-list';
import { SLOT_COUNT, type SlotId } from './slot-of';
import {
  DATABASE_ENTRIES_MAX,
  GROUPS_MAX,
  readViewParts,
  USERS_MAX,
  type SlotRange,
  type ViewParts,
  type ViewSettings,
} from './view-text';

/** Used instead of a group number for slots without an owner. */
export const GROUP_NONE = -1;

/**
 * The groups of a cluster, their members, and the owner of each slot. A view never changes: the `with…` methods return
 * a new one with the next version. They throw a `CacheError` BAD_VIEW if it would be inconsistent.
 */
export class ClusterView {
  /** The initial view: version 0, no groups, no owners. */
  static readonly empty = new ClusterView({ version: 0, groups: [], slots: [] });

  /** Grows by one per change; 0 … 2^53 − 1. */
  readonly version: number;
  /**
   * The id of the cluster. Versions and epochs can be compared only within one cluster. It is '' until all config
   * servers check identities and respect the leases of groups, so nodes rely on both only if it is set.
   */
  readonly cluster: string;
  /** Says which capabilities all config servers have. It grows when the last of them is upgraded. */
  readonly level: number;
  /** The settings of the cluster. They are empty while `cluster` is. */
  readonly settings: ViewSettings;
  readonly groups: readonly Group[];
  readonly rules: SlotRules;
  readonly databases: DatabaseModes;
  /** The group that owns all slots; null if there is none. */
  readonly soleOwner: Group | null;
  /** The users of the proxies, as lines of ACL LIST. */
  readonly users: readonly string[];
  /** The settings and libraries of all servers, in the order of their last changes. */
  readonly common: readonly CommonEntry[];
  /** The settings of all proxies. They are not in `common`, because older versions refuse an unknown kind there. @internal */
  readonly proxySettings: readonly KeptSetting[];
  readonly dualWrite: DualWrite | null;
  /** The external server of the dual write. It is not among `groups`. */
  readonly external: Group | null;
  readonly moves: readonly SlotMove[];
  readonly leftovers: readonly Leftovers[];
  readonly departures: readonly Departure[];
  private readonly groupsById = new Map<number, Group>();
  private readonly owners = new Int16Array(SLOT_COUNT).fill(GROUP_NONE);

  /** @throws CacheError BAD_VIEW if the parts are inconsistent */
  constructor(parts: ViewParts) {
    const {
      version,
      groups,
      slots,
      rules,
      users = [],
      dualWrite = null,
      held = [],
      moves = [],
      leftovers = [],
    } = parts;
    if (!Number.isSafeInteger(version) || version < 0) refuse(`a view cannot have the version ${version}`);
    if (groups.length > GROUPS_MAX) refuse(`a view has at most ${GROUPS_MAX} groups`);
    if (users.length > USERS_MAX) refuse(`a cluster has at most ${USERS_MAX} users`);
    if ((parts.databases?.length ?? 0) > DATABASE_ENTRIES_MAX)
      refuse(`a view describes at most ${DATABASE_ENTRIES_MAX} databases`);
    this.version = version;
    this.cluster = parts.cluster ?? '';
    this.level = Math.max(parts.level ?? 0, impliedLevel(this.cluster));
    this.settings = parts.settings ?? {};
    this.rules = new SlotRules(rules?.map((rule) => (parts.braceRules?.includes(rule) ? coveringBraces(rule) : rule)));
    this.databases = new DatabaseModes(parts.databases);
    this.users = users;
    this.common = parts.common ?? [];
    this.proxySettings = parts.proxySettings ?? [];
    this.groups = Object.freeze(groups.map(makeGroup).sort((a, b) => a.id - b.id));
    const groupByMember = new Map<string, GroupId>();
    for (const group of this.groups) {
      if (this.groupsById.has(group.id)) refuse(`group ${group.id} exists already`);
      if (group.epoch > version)
        refuse(`group ${group.id} has the epoch ${group.epoch}, but the view has the version ${version}`);
      this.groupsById.set(group.id, group);
      for (const member of group.members) {
        if (groupByMember.has(member.id)) refuse(`${member.id} is in group ${groupByMember.get(member.id)} already`);
        groupByMember.set(member.id, group.id);
      }
    }
    for (const range of [...slots, ...held]) this.assign(range);
    this.soleOwner = this.owners.every((owner) => owner === this.owners[0]) ? this.group(this.owners[0]) : null;
    this.moves = moves;
    this.leftovers = leftovers;
    this.departures = (parts.departures ?? []).filter(({ group }) => this.group(group)?.master != null);
    this.checkMoves();
    this.dualWrite = dualWrite;
    this.external = dualWrite === null ? null : externalGroupOf(dualWrite, slots);
    if (groupByMember.has(this.external?.master!.id ?? ''))
      refuse('the other side of a dual write cannot be a member of a group');
  }

  /**
   * Reads a view from its JSON text or from the result of `JSON.parse`; safe with hostile input.
   * @throws CacheError BAD_VIEW
   */
  static parse(source: unknown): ClusterView {
    return new ClusterView(readViewParts(source));
  }

  /** The parts in canonical form: equal views produce equal JSON text. */
  toJSON(): ViewParts {
    const { heldSlots, owners } = this;
    const { plainTexts, texts } = this.rules;
    const braceRules = plainTexts.filter((rule) => !texts.includes(rule));
    const parts = { ...this.parts(), ...(braceRules.length > 0 && { rules: plainTexts, braceRules }) };
    if (heldSlots.length === 0) return parts;
    const rangesWhere = (isHeld: boolean): SlotRange[] =>
      rangesOf(owners.map((owner, slot) => (heldSlots.includes(slot as SlotId) === isHeld ? owner : GROUP_NONE)));
    return { ...parts, slots: rangesWhere(false), held: rangesWhere(true) };
  }

  private parts(): ViewParts {
    return {
      version: this.version,
      ...(this.cluster !== '' && { cluster: this.cluster, settings: this.settings }),
      ...(this.level > impliedLevel(this.cluster) && { level: this.level }),
      groups: this.groups.map(({ id, epoch, engine, state, masterRunId, members }) => ({
        id,
        epoch,
        engine,
        state,
        ...(masterRunId && { masterRunId }),
        members: members.map(({ id: _id, ...member }) => member),
      })),
      slots: this.ranges(),
      ...(this.rules.texts.length > 0 ? { rules: this.rules.texts } : {}),
      ...(this.databases.entries.length > 0 ? { databases: this.databases.entries } : {}),
      ...(this.users.length > 0 ? { users: this.users } : {}),
      ...(this.common.length > 0 ? { common: this.common } : {}),
      ...(this.proxySettings.length > 0 ? { proxySettings: this.proxySettings } : {}),
      ...(this.dualWrite === null ? {} : { dualWrite: this.dualWrite }),
      ...(this.moves.length > 0 ? { moves: this.moves } : {}),
      ...(this.leftovers.length > 0 ? { leftovers: this.leftovers } : {}),
      ...(this.departures.length > 0 ? { departures: this.departures } : {}),
    };
  }

  /** The next view, with these parts replaced. */
  with(changes: Partial<ViewParts>): ClusterView {
    return new ClusterView({ ...this.parts(), version: this.version + 1, ...changes });
  }

  /** The group with that number, or null. */
  group(id: number): Group | null {
    return this.groupsById.get(id) ?? null;
  }

  /** The slot of the key in `buffer[start, end)`, by the mode of its database and the slot rules. Allocates nothing. */
  slotOf(database: number, buffer: Uint8Array, start: number, end: number): SlotId {
    return this.databases.slotOf(database, this.rules.slotOf(buffer, start, end));
  }

  /** The group that owns the slot, or null. */
  ownerOf(slot: SlotId): Group | null {
    return this.group(this.owners[slot]);
  }

  /** The owners of all slots, as the fewest ranges in ascending order. Slots without an owner are omitted. */
  ranges(): SlotRange[] {
    return rangesOf(this.owners);
  }

  /** The slots of a group in ascending order; for {@link GROUP_NONE}, the slots without an owner. */
  slotsOf(group: number): SlotId[] {
    const slots: SlotId[] = [];
    for (let slot = 0; slot < SLOT_COUNT; slot++) if (this.owners[slot] === group) slots.push(slot as SlotId);
    return slots;
  }

  /** The move whose slots are being handed over, or null. There is at most one. */
  get heldMove(): SlotMove | null {
    return this.moves.find(({ hold }) => hold !== 0) ?? null;
  }

  /** The slots whose commands proxies must hold back. */
  get heldSlots(): SlotId[] {
    return this.moves.flatMap(({ hold, slots }) => (hold === 0 ? [] : parseSlots(slots)));
  }

  leftoversOf(group: number): SlotId[] {
    return this.leftovers.flatMap((each) => (each.group === group ? parseSlots(each.slots) : []));
  }

  /** Adds an empty group. */
  withGroup(id: number, engine: Engine = 'redis'): ClusterView {
    return this.next([...this.groups, { id, epoch: this.version, engine, members: [] }]);
  }

  /** Changes the engine of a group, which must not have members yet. */
  withEngine(id: number, engine: Engine): ClusterView {
    const group = this.requireGroup(id);
    if (group.members.length > 0) refuse(`group ${id} has members; its engine is ${group.engine}`);
    return this.replace(group, { engine });
  }

  /** Changes the state of a group. Leaving `serving` begins a change of master and adds one to the epoch. */
  withState(id: number, state: GroupState): ClusterView {
    const group = this.requireGroup(id);
    if (state === group.state) refuse(`group ${id} is ${state} already`);
    if (state !== 'serving' && group.state !== 'serving') refuse(`group ${id} is ${group.state}`);
    return this.replace(group, { state, epoch: state === 'serving' ? group.epoch : group.epoch + 1 });
  }

  /** Removes a group, which must not own slots. */
  withoutGroup(id: number): ClusterView {
    const group = this.requireGroup(id);
    const slotCount = this.slotsOf(group.id).length;
    if (slotCount > 0) refuse(`group ${id} still owns ${slotCount} slots; give them to another group first`);
    return this.next(this.groups.filter((other) => other !== group));
  }

  /** Adds a member. The first member of a group must be its master, which counts as a change of master. */
  withMember(id: number, member: MemberParts): ClusterView {
    const group = this.requireGroup(id);
    if (group.master !== null && member.role === 'master') refuse(`group ${id} has a master, ${group.master.id}`);
    if (group.master === null && member.role === 'replica') refuse(`group ${id} has no master to replicate from`);
    return this.replaceMembers(group, [...group.members, member]);
  }

  /** Sets which cache-server must answer at the address of a member; undefined accepts any server. */
  withNode(id: number, memberId: string, node: string | undefined): ClusterView {
    const group = this.requireGroup(id);
    const named = requireMember(group, memberId);
    return this.replace(group, { members: group.members.map((each) => (each === named ? { ...each, node } : each)) });
  }

  /** Removes a member. The master can only be removed last, and not while the group owns slots. */
  withoutMember(id: number, memberId: string): ClusterView {
    const group = this.requireGroup(id);
    const gone = requireMember(group, memberId);
    if (group.state !== 'serving') refuse(`group ${id} is ${group.state}; members can only be removed after that`);
    if (gone === group.master) {
      if (group.members.length > 1) refuse(`${memberId} is the master of group ${id}, which still has replicas`);
      if (this.slotsOf(group.id).length > 0) refuse(`${memberId} is the only member of group ${id}, which owns slots`);
    }
    return this.replaceMembers(
      group,
      group.members.filter((member) => member !== gone),
    );
  }

  /**
   * Makes that member the master of its group and the former master a replica, and sets the state to
   * `serving`. The epoch grows by one, unless it already did when the change began.
   */
  withMaster(id: number, memberId: string): ClusterView {
    const group = this.requireGroup(id);
    const master = requireMember(group, memberId);
    if (master === group.master) refuse(`${memberId} is the master of group ${id} already`);
    const members = group.members.map((member): MemberParts => ({
      ...member,
      role: member === master ? 'master' : 'replica',
    }));
    const epoch = group.state === 'serving' ? group.epoch + 1 : group.epoch;
    return this.replace(group, { members, epoch, state: 'serving' });
  }

  /**
   * Gives the slots `from` to `to` to the group, whoever owned them before. {@link GROUP_NONE} leaves
   * them without an owner.
   */
  withSlots(from: number, to: number, group: number): ClusterView {
    return this.withRanges([[from, to, group]]);
  }

  /** Does the same as {@link withSlots} for several ranges that do not overlap, as one change. */
  withRanges(ranges: readonly SlotRange[]): ClusterView {
    const owners = this.owners.slice();
    const isNamed = new Uint8Array(SLOT_COUNT);
    for (const [from, to, group] of ranges) {
      checkBounds(from, to);
      for (let slot = from; slot <= to; slot++) {
        if (isNamed[slot] === 1) refuse(`slot ${slot} is named twice`);
        isNamed[slot] = 1;
      }
      if (group !== GROUP_NONE) this.requireGroup(group);
      owners.fill(group, from, to + 1);
    }
    return this.with({ slots: rangesOf(owners) });
  }

  private next(groups: readonly GroupParts[]): ClusterView {
    return this.with({ groups });
  }

  private replaceMembers(group: Group, members: readonly MemberParts[]): ClusterView {
    const master = members.find((member) => member.role === 'master');
    const isSameMaster = master?.host === group.master?.host && master?.port === group.master?.port;
    return this.replace(group, { members, epoch: isSameMaster ? group.epoch : group.epoch + 1 });
  }

  private replace(group: Group, changes: Partial<GroupParts>): ClusterView {
    return this.next(this.groups.map((other) => (other === group ? { ...group, ...changes } : other)));
  }

  private requireGroup(id: number): Group {
    return this.groupsById.get(groupId(id)) ?? refuse(`there is no group ${id}`);
  }

  private checkMoves(): void {
    const targets = new Map<SlotId, number>();
    for (const { slots, source, target } of this.moves) {
      if (this.requireGroup(target).master === null || source === target)
        refuse(`group ${target} cannot receive slots`);
      for (const slot of parseSlots(slots)) {
        if (this.owners[slot] !== source || targets.has(slot)) refuse(`slot ${slot} cannot move from group ${source}`);
        targets.set(slot, target);
      }
    }
    for (const { group, slots } of this.leftovers) {
      this.requireGroup(group);
      const own = parseSlots(slots).find((slot) => this.owners[slot] === group || targets.get(slot) === group);
      if (own !== undefined) refuse(`group ${group} is still removing former keys of slot ${own}`);
    }
  }

  private assign([from, to, id]: SlotRange): void {
    checkBounds(from, to);
    if (this.requireGroup(id).master === null) refuse(`group ${id} cannot own slots before it has a master`);
    for (let slot = from; slot <= to; slot++) {
      if (this.owners[slot] !== GROUP_NONE) refuse(`slot ${slot} has two owners, ${this.owners[slot]} and ${id}`);
      this.owners[slot] = id;
    }
  }
}

function rangesOf(owners: Int16Array): SlotRange[] {
  const ranges: SlotRange[] = [];
  for (let from = 0, to = 0; from < SLOT_COUNT; from = to) {
    const owner = owners[from];
    while (to < SLOT_COUNT && owners[to] === owner) to++;
    if (owner !== GROUP_NONE) ranges.push([from, to - 1, owner]);
  }
  return ranges;
}

function checkBounds(from: number, to: number): void {
  if (!Number.isInteger(from) || !Number.isInteger(to) || from < 0 || to >= SLOT_COUNT || from > to) {
    refuse(`slots are 0 to ${SLOT_COUNT - 1} in ascending order, not ${from} to ${to}`);
  }
}

function requireMember(group: Group, memberId: string): Member {
  const member = group.members.find(({ id }) => id === memberId);
  return member ?? refuse(`${memberId} is not a member of group ${group.id}`);
}
