/**
 * StateChanges: what each command changes in the state, and when it is refused.
 *
 * The guards here ensure that each change of master happens exactly once. It begins only if the group is serving at the
 * epoch that the proposer saw, and ends only while the change with that epoch is running. If two nodes both consider
 * themselves leader, or if one proposal is made twice, one of the two commands is accepted and the other refused,
 * whatever their order in the log.
 *
 * The text of a refusal is stored in the state, as the outcome of its request. If a new version changed these texts,
 * config servers of both versions would have different states during an update.
 */
import { isFailpointOn } from '../../../base';
import { withHistoryEntry, type HistoryEntry, type ReplicationHistory } from '../../../failover';
import { clusterCan, ClusterView, spread, type GroupParts } from '../../../slots';
import { checkAgainstModeChanges, viewChangedBy } from '../databases/changes';
import { isDatabaseCommand, type DatabaseCommand } from '../databases/records';
import { setCommon, setProxySetting } from '../common/changes';
import { formingChangedBy, withFormerMembers } from '../forming/changes';
import { isFormingCommand, type FormingCommand } from '../forming/records';
import { setMachine } from '../machines/records';
import { renameHosts } from '../machines/renaming';
import { reserveStop } from '../machines/stops';
import { checkAgainstMoves, movesChangedBy, withoutDivisions, withoutStaleAttempts } from '../moves/changes';
import { isMoveCommand, movesOf, type MoveCommand } from '../moves/records';
import { isMoveSetting, withSetting } from './cluster-settings';
import { noteConfirmers, type NoteConfirmers } from './confirmers';
import { noteDeletion, type NoteDeletion } from './deletions';
import { levelOf, withDefaults } from './levels';
import {
  STREAM_CHARS_MAX,
  type ConfigCommand,
  type ConfigMember,
  type FailoverReport,
  type MemberRecord,
  type RunningFailover,
} from './records';
import { markRestore } from './restores';
import { rulesSetBy, withNewClusterRules } from './slot-rules';
import { ALL_GROUPS, isRepairable, refuse, REPORTS_MAX, requireGroup, type StateParts } from './state-parts';
import { noteMember, withForkOf, withGaps } from './sync-changes';

type Changes = Partial<StateParts>;
type Command<Does extends ConfigCommand['does']> = Extract<ConfigCommand, { does: Does }>;
type Note = NoteConfirmers | NoteDeletion;
type WantedCommand = Command<
  'set-common' | 'set-proxy-setting' | 'set-machine' | 'mark-restore' | 'reserve-stop' | 'rename-hosts'
>;

const PROXIES_MAX = 10_000;
const CONFIGS_MAX = 64;
const CONFIG_ID_MAX = 4294967295;

/**
 * The parts of the state that the command changes.
 * @param atMs milliseconds since the Unix epoch at which it was proposed
 * @throws CacheError BAD_VIEW if the command is refused; the message has the reason
 */
export function changedBy(state: StateParts, command: ConfigCommand, atMs: number): Changes {
  if (command.does === 'set-common') return setCommon(state, command);
  if (command.does === 'set-proxy-setting') return setProxySetting(state, command);
  if (command.does === 'set-machine') return setMachine(state, command);
  if (command.does === 'reserve-stop') return reserveStop(state, command);
  if (command.does === 'rename-hosts') return renameHosts(state, command);
  if (command.does === 'mark-restore') return markRestore(state, command);
  if (command.does === 'note-confirmers') return noteConfirmers(state, command);
  if (command.does === 'note-deletion') return noteDeletion(state, command);
  if (isFormingCommand(command)) return formingChangedBy(state, command, (each, step) => changedBy(each, step, atMs));
  if (isDatabaseCommand(command)) {
    const view = viewChangedBy(state, command);
    return state.moves === undefined ? { view } : withoutDivisions(state, { view, moves: state.moves }, atMs);
  }
  checkAgainstModeChanges(state, command);
  if (isMoveCommand(command)) return withoutDivisions(state, movesChangedBy(state, command, atMs), atMs);
  checkAgainstMoves(state, command);
  const forked = withForkOf(state, command);
  const changes = { lineages: forked.lineages, ...ownChangesBy(forked, command, atMs) };
  const after = { ...state, ...changes };
  return {
    ...changes,
    ...withoutStaleAttempts(state, after),
    ...withFormerMembers(state, after),
    ...withGaps(state, after, command, atMs),
  };
}

function ownChangesBy(
  state: StateParts,
  command: Exclude<ConfigCommand, MoveCommand | DatabaseCommand | FormingCommand | WantedCommand | Note>,
  atMs: number,
): Changes {
  const { view } = state;
  switch (command.does) {
    case 'create-group':
      return { view: view.withGroup(command.group) };
    case 'delete-group':
      return deleteGroup(state, command.group);
    case 'add-member':
      return addMember(state, command);
    case 'remove-member':
      return removeMember(state, command);
    case 'identify-member':
      return identifyMember(state, command);
    case 'confirm-members':
      return { members: confirmedMembers(state, command.group, command.version) };
    case 'raise-level':
      return raiseLevel(state, command);
    case 'recover':
      return recover(state, command, atMs);
    case 'note-stream':
      return noteStream(state, command);
    case 'note-member':
      return noteMember(state, command, atMs);
    case 'assign-slots':
      return { view: view.withSlots(command.from, command.to, command.group) };
    case 'spread-slots':
      return { view: view.withRanges(spread(command.groups)) };
    case 'set-slot-rules':
      return { view: view.with({ rules: rulesSetBy(state, command) }) };
    case 'set-dual-write':
      return setDualWrite(view, command);
    case 'set-user':
      return setUser(view, command);
    case 'register-worker':
    case 'register-proxy':
      return registerProxy(state, command);
    case 'deregister-proxy':
      if (!state.proxies.has(command.address)) refuse(`there is no proxy ${command.address}`);
      return { proxies: without(state.proxies, command.address) };
    case 'begin-failover':
      return beginFailover(state, command);
    case 'end-failover':
      return endFailover(state, command, atMs);
    case 'abandon-failover':
      return abandonFailover(state, command, atMs);
    case 'pause-failover':
      if (command.group !== ALL_GROUPS) requireGroup(view, command.group);
      return { paused: new Set([...state.paused, command.group]) };
    case 'resume-failover':
      if (command.group !== ALL_GROUPS) requireGroup(view, command.group);
      return { paused: new Set([...state.paused].filter((group) => group !== command.group)) };
    case 'set':
      return setSetting(state, command);
    case 'name-cluster':
      if (state.clusterId !== '') refuse(`the cluster is named ${state.clusterId}`);
      return {
        clusterId: command.clusterId,
        view: view.ranges().length + view.rules.texts.length > 0 ? view : view.with({ rules: command.rules ?? [] }),
      };
    case 'add-config':
      return { configs: configsWith(state.configs, command.member) };
    case 'remove-config':
      return { configs: configsWithout(state.configs, command.id) };
  }
}

function raiseLevel(state: StateParts, { level, settings }: Command<'raise-level'>): Changes {
  if (level <= (state.level ?? 0)) refuse(`the cluster has the level ${state.level}`);
  return { level, ...(settings && { settings: withDefaults(state, settings), view: withNewClusterRules(state) }) };
}

function recover(state: StateParts, { groups, view: parts }: Command<'recover'>, atMs: number): Changes {
  if (state.view.groups.length > 0) refuse('these config servers have groups already');
  const view = ClusterView.parse(parts);
  const reason = 'it was under way when the config servers were lost';
  const begun = { kind: 'automatic', target: '', reason, votes: [], beganAtMs: atMs, detectedAfterMs: 0 } as const;
  const changing = view.groups.filter((group) => group.state !== 'serving');
  return {
    view,
    clusterId: view.cluster,
    settings: { ...state.settings, ...view.settings },
    members: new Map(groups.flatMap(({ members }) => members.map((member) => [member.id, member] as const))),
    lineages: new Map(groups.map(({ group, history }) => [group, history])),
    partings: new Map(groups.flatMap(({ fork, group }) => (fork === null ? [] : [[group, fork] as const]))),
    failovers: new Map(
      changing.map(({ epoch, id, master }) => [id, { ...begun, group: id, epoch, formerMaster: master!.id }]),
    ),
    moves: movesOf(state),
  };
}

function setSetting(state: StateParts, command: Command<'set'>): Changes {
  // An older leader puts any name into the log, and then refuses it with these words.
  if (levelOf(command) > (state.level ?? 0)) refuse(`there is no setting '${command.name}'`);
  return {
    settings: withSetting(state.settings, command.name, command.value),
    ...(isMoveSetting(command.name) && { moves: movesOf(state) }),
  };
}

function deleteGroup(state: StateParts, group: number): Changes {
  if (!isRepairable(state, group)) requireServing(state, group);
  const gone = requireGroup(state.view, group).members.map(({ id }) => id);
  return {
    view: state.view.withoutGroup(group),
    members: without(state.members, ...gone),
    failovers: without(state.failovers, group),
    partings: without(state.partings, group),
    lineages: without(state.lineages, group),
    paused: new Set([...state.paused].filter((paused) => paused !== group)),
  };
}

function addMember(state: StateParts, { group, member, engine, runId, priorStream }: Command<'add-member'>): Changes {
  const { members, engine: present } = requireGroup(state.view, group);
  if (!isRepairable(state, group)) requireServing(state, group);
  const isFirst = members.length === 0;
  if (!isFirst && engine !== present) {
    refuse(`group ${group} has members of the engine ${present}, and one of ${engine} does not go with them`);
  }
  const base = isFirst && engine !== present ? state.view.withEngine(group, engine) : state.view;
  const view = base.withMember(group, member);
  const id = `${member.host}:${member.port}`;
  const twin = runId === '' ? undefined : [...state.members.values()].find((other) => other.runId === runId);
  if (twin !== undefined) refuse(`${id} is the server that is a member as ${twin.id}`);
  const isUnconfirmed = !isFirst && engine === 'slotcache' && clusterCan(state, 'group-lease');
  const record = {
    id,
    runId,
    ...(isUnconfirmed && { unconfirmedSince: state.view.version + 1 }),
    ...(priorStream !== undefined && clusterCan(state, 'identity') && { priorStream }),
  };
  return { view, members: new Map([...state.members, [id, record]]) };
}

function removeMember(state: StateParts, { group, memberId }: Command<'remove-member'>): Changes {
  const members = without(state.members, memberId);
  if (!isRepairable(state, group)) return { members, view: state.view.withoutMember(group, memberId) };
  const view = state.view.withState(group, 'serving').withoutMember(group, memberId);
  if (view.group(group)!.master === null) return { members, view, failovers: without(state.failovers, group) };
  const groups = view.groups.map((each): GroupParts => (each.id === group ? { ...each, state: 'failing-over' } : each));
  return { members, view: view.with({ groups }) };
}

/** The records of all members, after the master of `group` has got the view with this version. */
function confirmedMembers(state: StateParts, group: number, version: number): StateParts['members'] {
  const members = new Map(state.members);
  for (const { id } of requireGroup(state.view, group).members) {
    if (!members.has(id)) continue;
    const { unconfirmedSince, ...confirmed } = members.get(id)!;
    if (unconfirmedSince !== undefined && unconfirmedSince <= version) members.set(id, confirmed);
  }
  return members;
}

/**
 * The records of all members with this one, so that no process is two members. A process that was known as a replica of
 * the same group gives up that place, because two that have exchanged their addresses would else wait for each other.
 */
function membersWith(state: StateParts, group: number, record: MemberRecord): StateParts['members'] {
  const members = new Map(state.members).set(record.id, record);
  if (!clusterCan(state, 'identity') || record.runId === '' || isFailpointOn('identity-ignored')) return members;
  for (const twin of state.members.values()) {
    if (twin.id === record.id || twin.runId !== record.runId) continue;
    const role = requireGroup(state.view, group).members.find(({ id }) => id === twin.id)?.role;
    if (role !== 'replica') refuse(`${record.id} is the server that is a member as ${twin.id}`);
    members.set(twin.id, { ...twin, runId: '' });
  }
  return members;
}

function identifyMember(state: StateParts, command: Command<'identify-member'>): Changes {
  const { group, memberId, runId, node, isSynchronized } = command;
  const { master, members } = requireGroup(state.view, group);
  if (!members.some(({ id }) => id === memberId)) refuse(`${memberId} is not a member of group ${group}`);
  if (master?.id === memberId) requireServing(state, group);
  // The master may get grants from the former node until it has the next view.
  const isOtherNode = members.some((each) => each.id === memberId && each !== master && (each.node ?? node) !== node);
  const record = {
    ...state.members.get(memberId),
    id: memberId,
    runId,
    ...(isOtherNode && { unconfirmedSince: state.view.version + 1 }),
  };
  if (isSynchronized) delete record.priorStream;
  return {
    members: membersWith(state, group, record),
    ...(clusterCan(state, 'identity') && { view: state.view.withNode(group, memberId, node) }),
  };
}

function noteStream({ view, lineages }: StateParts, { group, epoch, era }: Command<'note-stream'>): Changes {
  const { epoch: present, state } = requireGroup(view, group);
  if (state !== 'serving' || epoch !== present) refuse(`group ${group} is ${state} at epoch ${present}, not ${epoch}`);
  if (era.stream.length > STREAM_CHARS_MAX) refuse(`the name of a stream has at most ${STREAM_CHARS_MAX} characters`);
  // A deposed master that gets its role back continues a stream that the group had left.
  const history = withHistoryEntry(lineages.get(group) ?? [], era).map((entry) =>
    entry.stream === era.stream ? { stream: entry.stream, since: entry.since } : entry,
  );
  return { lineages: new Map(lineages).set(group, history) };
}

function historiesWith(
  lineages: StateParts['lineages'],
  group: number,
  ...eras: readonly HistoryEntry[]
): StateParts['lineages'] {
  return new Map([...lineages, [group, eras.reduce<ReplicationHistory>(withHistoryEntry, lineages.get(group) ?? [])]]);
}

/** '' if there is no such user. */
export function userLineOf({ users }: ClusterView, name: string): string {
  return users.find((line) => line.split(' ')[1] === name) ?? '';
}

function setUser(view: ClusterView, { name, before, after }: Command<'set-user'>): Changes {
  if (userLineOf(view, name) !== before) refuse('the user was changed meanwhile');
  if (before === '' && after === '') refuse('there is no such user');
  return {
    view: view.with({ users: [...view.users.filter((line) => line !== before), after].filter(Boolean).sort() }),
  };
}

function setDualWrite(view: ClusterView, { before, viewVersion, after }: Command<'set-dual-write'>): Changes {
  if ((view.dualWrite?.version ?? 0) !== before || (viewVersion ?? view.version) !== view.version)
    refuse('the dual write was changed meanwhile');
  return { view: view.with({ dualWrite: after && { ...after, version: view.version + 1 } }) };
}

function registerProxy(
  { proxies }: StateParts,
  { does, proxy }: Command<'register-proxy' | 'register-worker'>,
): Changes {
  requireAddress(does === 'register-worker' ? proxy.address.replace(/\/\d{1,4}$/, '') : proxy.address);
  if (!/^[A-Za-z0-9]{1,64}$/.test(proxy.runId)) refuse('a run of a proxy is named with at most 64 letters and digits');
  requireZone(proxy.zone);
  const others = [...proxies].filter(([address, { runId }]) => address !== proxy.address && runId !== proxy.runId);
  if (others.length >= PROXIES_MAX) refuse(`there are ${PROXIES_MAX} proxies, which is the most`);
  return { proxies: new Map([...others, [proxy.address, proxy]]) };
}

function beginFailover({ view, failovers }: StateParts, command: Command<'begin-failover'>): Changes {
  const { does: _, ...begun } = command;
  const { group, kind, target, epoch } = begun;
  const { master, members, epoch: present, state } = requireGroup(view, group);
  if (master === null) refuse(`group ${group} has no members`);
  if (state !== 'serving') refuse(`group ${group} is ${state} already`);
  if (epoch !== present && !isFailpointOn('stale-epoch-accepted')) {
    refuse(`group ${group} is at epoch ${present}, not ${epoch}`);
  }
  if (target === master.id) refuse(`${target} is the master of group ${group} already`);
  if (target !== '' && !members.some(({ id }) => id === target)) refuse(`${target} is not a member of group ${group}`);
  const next = view.withState(group, kind === 'planned' ? 'switching' : 'failing-over');
  const running: RunningFailover = { ...begun, epoch: requireGroup(next, group).epoch, formerMaster: master.id };
  return { view: next, failovers: new Map([...failovers, [group, running]]) };
}

function endFailover(state: StateParts, command: Command<'end-failover'>, atMs: number): Changes {
  const { group, epoch, newMaster, runId, stream, parting, report } = command;
  const running = requireRunning(state, group, epoch);
  const since = parting?.offset ?? 0;
  const ended: FailoverReport = {
    ...running,
    bytesLostAtLeast: 0,
    ...report,
    newMaster,
    outcome: 'promoted',
    endedAtMs: atMs,
  };
  const view = state.view.withMaster(group, newMaster);
  const members = confirmedMembers(state, group, Infinity);
  return {
    view,
    members: membersWith({ ...state, view, members }, group, { id: newMaster, runId }),
    failovers: without(state.failovers, group),
    partings: parting === null ? without(state.partings, group) : new Map([...state.partings, [group, parting]]),
    lineages: historiesWith(state.lineages, group, { stream: parting?.stream ?? '', since }, { stream, since }),
    reports: [...state.reports.slice(-REPORTS_MAX + 1), ended],
  };
}

function abandonFailover(state: StateParts, command: Command<'abandon-failover'>, atMs: number): Changes {
  const { group, epoch, reason, runId } = command;
  const running = requireRunning(state, group, epoch);
  const { formerMaster } = running;
  // An older leader does not say what a restarted master has lost.
  const hasRestarted = runId !== (state.members.get(formerMaster)?.runId ?? '');
  const ended: FailoverReport = {
    ...running,
    reason: `${running.reason}; given up: ${reason}`,
    newMaster: '',
    phases: [],
    offsets: [],
    bytesLostAtLeast: 0,
    bytesLostAtMost: hasRestarted ? -1 : 0,
    ...command.report,
    outcome: 'abandoned',
    endedAtMs: atMs,
  };
  return {
    view: state.view.withState(group, 'serving'),
    members: membersWith(state, group, { id: formerMaster, runId }),
    failovers: without(state.failovers, group),
    reports: [...state.reports.slice(-REPORTS_MAX + 1), ended],
  };
}

function configsWith(configs: readonly ConfigMember[], member: ConfigMember): ConfigMember[] {
  const { id, address, peerAddress, zone, incarnation } = member;
  if (!Number.isInteger(id) || id < 1 || id > CONFIG_ID_MAX)
    refuse(`config servers are numbered 1 to ${CONFIG_ID_MAX}`);
  if (address !== '') requireAddress(address);
  if (peerAddress !== '') requireAddress(peerAddress);
  requireZone(zone);
  const others = configs.filter((other) => other.id !== id);
  if (others.length >= CONFIGS_MAX) refuse(`there are ${CONFIGS_MAX} config servers, which is the most`);
  const twin = others.find((other) => peerAddress !== '' && other.peerAddress === peerAddress);
  if (twin !== undefined) refuse(`config server ${twin.id} is at ${peerAddress}`);
  const known = configs.find((other) => other.id === id)?.incarnation ?? '';
  if (known !== '' && incarnation !== '' && known !== incarnation) {
    refuse(`config server ${id} has another disk than the one it is known by; give it another number`);
  }
  const updated = { id, peerAddress, address, zone, incarnation: incarnation === '' ? known : incarnation };
  return [...others, updated].sort((a, b) => a.id - b.id);
}

function configsWithout(configs: readonly ConfigMember[], id: number): ConfigMember[] {
  const left = configs.filter((member) => member.id !== id);
  if (left.length === configs.length) refuse(`there is no config server ${id}`);
  if (left.length === 0) refuse(`config server ${id} is the only one`);
  return left;
}

/** Refuses the command while a change of master is running in the group. */
function requireServing({ view }: StateParts, group: number): void {
  const { state } = requireGroup(view, group);
  if (state !== 'serving') refuse(`group ${group} is ${state}; that must be over first`);
}

function requireRunning({ failovers }: StateParts, group: number, epoch: number): RunningFailover {
  const running = failovers.get(group);
  if (running === undefined) refuse(`no change of master is under way in group ${group}`);
  if (running.epoch !== epoch && !isFailpointOn('stale-epoch-accepted')) {
    refuse(`the change of master in group ${group} is that of epoch ${running.epoch}, not ${epoch}`);
  }
  return running;
}

export function requireAddress(address: string): void {
  const parts = /^([A-Za-z0-9._:%-]{1,253}|\[[0-9A-Fa-f:.%]{2,64}\]):([0-9]{1,5})$/.exec(address);
  if (parts === null || Number(parts[2]) < 1 || Number(parts[2]) > 65535) {
    refuse(`${JSON.stringify(address.slice(0, 300))} is no address: host:port`);
  }
}

function requireZone(zone: string): void {
  if (!/^[A-Za-z0-9._-]{0,64}$/.test(zone)) {
    refuse("a zone is named with at most 64 letters, digits, '.', '_' and '-'");
  }
}

function without<Key, Value>(map: ReadonlyMap<Key, Value>, ...keys: readonly Key[]): Map<Key, Value> {
  const rest = new Map(map);
  for (const key of keys) rest.delete(key);
  return rest;
}
