/**
 * The differences between what a cluster should have and what it has: its shape, its config servers and its settings.
 */
import { decodeUtf8, groupBy } from '../../../base';
import { shellWord } from '../../../parts/documents';
import { User } from '../../../parts/acl';
import { needsRestart, riskOf, type SettingFault } from '../../../parts/views';
import type { Member } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Finding } from '../api/reply-types';
import type { NodeInfo } from '../failover/info-reader';
import { isFormed } from '../forming/changes';
import { hostOf, SAFE_CONFIG_COUNT, stayingHosts, wantedConfigCount } from '../machines/records';
import { movesOf } from '../moves/records';
import type { ConfigState } from '../state/state';
import { userLineOf } from '../state/state-changes';
import { about, CLUSTER, type Subject } from './finding';

/** If members differ in one of these, a change of master changes which data survive. Undefined if a member does not say. */
const COMPARED: Readonly<Record<string, (info: NodeInfo) => string | undefined>> = {
  'maxmemory-policy': ({ policy }) => policy || undefined,
  'write-quorum': ({ capabilities, hasAutoQuorum, writeQuorum }) =>
    hasAutoQuorum ? 'auto' : capabilities && String(writeQuorum),
  'value-compression': ({ compression }) => compression?.setting,
};
const NAMED_MAX = 3;

const { critical, warning } = about(CLUSTER);

export function* wantedFindings(state: ConfigState, status: ClusterStatus): Iterable<Finding> {
  if (!isFormed(state.view)) return;
  yield* shapeFindings(state);
  yield* configCountFindings(state, status);
  const groups = state.view.groups.map(({ members }) => members);
  // Separate daemons may give each group its own settings. Machines hand their groups on to each other.
  for (const members of state.machines === undefined ? groups : [groups.flat()]) yield* differences(status, members);
  for (const { id: group, members } of state.view.groups)
    for (const { id, role } of members) yield* unmet(state, { group, id, role }, status.settingFault(id));
  for (const { address: id, runId } of state.proxies.values())
    yield* unmet(state, { group: null, id, role: 'proxy' }, status.reports?.ofProxy(runId)?.settingFault);
  if (state.machines !== undefined) yield* machineSettingFindings(state, status);
}

function* machineSettingFindings(state: ConfigState, { observation }: ClusterStatus): Iterable<Finding> {
  const { users } = state.view;
  const count = stayingHosts(state).length;
  const needsAll = (id: string): boolean => (observation(id)?.info?.replicasNeeded ?? 0) >= count - 1;
  if (count >= SAFE_CONFIG_COUNT && [...state.members.keys()].some(needsAll)) {
    const remedy = `Add a machine, or run 'slotcache settings set write-quorum auto', and set min-replicas-to-write to ${count - 2} if you use it.`;
    yield warning('no-spare-replica', 'Writes need all machines, and would stop if one were lost.', remedy);
  }
  if (userLineOf(state.view, 'default') !== '' && !users.some((line) => User.parse(line).isEnabled))
    yield critical(
      'no-user',
      'All users are off, so no application can log in.',
      "Run 'slotcache users set default on'.",
    );
}

function* shapeFindings(state: ConfigState): Iterable<Finding> {
  const { machines, shape, view } = state;
  if (shape === undefined) return;
  const needed = 1 + (shape.replicas ?? 0);
  const sizeOf = (group: number): number => view.group(group)?.members.length ?? 0;
  const short = Array.from({ length: shape.groups }, (_, i) => i + 1).filter((group) => sizeOf(group) < needed);
  const command = `slotcache shape --groups ${shape.groups}`;
  if (short.length > 0) {
    const [group] = short;
    const smaller = sizeOf(group) === 0 ? "make the shape smaller with 'slotcache shape'" : null;
    const remedy = `Start a data node with 'group ${group}', or ${smaller ?? `run '${command} --replicas ${sizeOf(group) - 1}'`}.`;
    const more = short.length > 1 ? `, and ${short.length - 1} more groups lack some` : '';
    // A machine that finds no place for them replaces this finding by its own.
    const problem = `Group ${group} has ${sizeOf(group)} of ${needed} members${more}.`;
    yield warning(
      'few-members',
      problem,
      machines === undefined ? remedy : 'Wait until the machines have started them.',
    );
  } else if (machines !== undefined && (shape.needsRebalance || view.groups.some(({ id }) => id > shape.groups))) {
    const problem = `The change to ${shape.groups} groups is ${movesOf(state).queue.length > 0 ? 'under way' : 'not finished'}.`;
    yield warning('shape-unfinished', problem, `Run '${command}', unless it is still running.`);
  }
}

function* configCountFindings(state: ConfigState, { reports, voters }: ClusterStatus): Iterable<Finding> {
  if (reports === undefined) return;
  const hosts = stayingHosts(state).length;
  const ofMachines = wantedConfigCount(state);
  const wanted = ofMachines ?? (voters.length === 2 ? SAFE_CONFIG_COUNT : state.configs.length);
  if (voters.length >= wanted) return;
  const risk = voters.length < SAFE_CONFIG_COUNT ? ' If one fails, no master can be replaced.' : '';
  const remedy =
    ofMachines === null
      ? "Start another one with 'join yes', and add it with 'slotcache configs add'."
      : hosts < wanted
        ? 'Add a machine.'
        : 'Wait until the machines have started them.';
  yield warning('few-configs', `${voters.length} of ${wanted} config servers vote.${risk}`, remedy);
}

function* differences(status: ClusterStatus, members: readonly Member[]): Iterable<Finding> {
  for (const [name, valueOf] of Object.entries(COMPARED)) {
    const seen = members.flatMap(({ id }) => {
      const info = status.observation(id)?.info;
      const value = info == null || info.report.isPending || info.report.isLoading ? undefined : valueOf(info);
      return value === undefined ? [] : { id, value };
    });
    const parties = [...groupBy(seen, ({ value }) => value)].sort(([, a], [, b]) => b.length - a.length);
    if (parties.length < 2) continue;
    const values = parties.map(([value, all]) => `${value} at ${someOf(all.map(({ id }) => id))}`);
    const commands = parties.map(([value]) => `'slotcache settings set ${name} ${shellWord(value)}'`);
    return yield about({ group: null, id: parties.at(-1)![1][0].id, role: 'none' }).warning(
      'settings-differ',
      `${name} is ${values.join(', but ')}.`,
      `Run ${commands.join(' or ')}, or give all the same flags.`,
    );
  }
}

function* unmet({ machines }: ConfigState, subject: Subject, fault?: SettingFault | null): Iterable<Finding> {
  if (fault == null) return;
  const { kind, name, reason } = fault;
  const { warning } = about(subject);
  const forget = `run 'slotcache common unset ${kind} ${shellWord(name)}'`;
  if (!needsRestart(reason))
    return yield warning('setting-refused', `It refuses ${name}: ${reason}.`, `Give another value, or ${forget}.`);
  const host = hostOf(subject.id);
  const restart = machines?.some((each) => each.host === host)
    ? `When 'slotcache machines ok-to-stop ${host}' agrees, run 'systemctl restart slotcache' on ${host}`
    : 'Restart it. If that does not help, put the value into its flags or its file';
  yield warning('restart-pending', `It takes the new ${name} only at a start.`, `${restart}. Or ${forget}.`);
}

/** Names the daemons whose own flags or files have lost against a setting of the cluster, and the settings that risk data. */
export function overrideNotes(
  { members, proxies, view }: ConfigState,
  { observation, reports }: ClusterStatus,
): string[] {
  const noteOf = (name: string, value: string, ids: readonly string[]): string[] =>
    ids.length === 0
      ? []
      : [`${name} is '${value}' for the cluster, whatever the flags or files of ${someOf(ids)} say.`];
  const ofServers = view.common.flatMap(({ kind, name, value }) => {
    const isOverridden = (id: string) => kind === 'setting' && observation(id)?.info?.overridden?.includes(name);
    return noteOf(name, decodeUtf8(value), [...members.keys()].filter(isOverridden));
  });
  const ofProxies = view.proxySettings.flatMap(({ name, value }) => {
    const overridden = [...proxies.values()].filter(({ runId }) => reports?.ofProxy(runId)?.overridden?.includes(name));
    return noteOf(
      name,
      decodeUtf8(value),
      overridden.map(({ address }) => address),
    );
  });
  const risks = view.common.flatMap(({ kind, name, value }) => (kind === 'setting' && riskOf(name, value)) || []);
  return [...risks, ...ofServers, ...ofProxies];
}

function someOf(ids: readonly string[]): string {
  return ids.slice(0, NAMED_MAX).join(', ') + (ids.length > NAMED_MAX ? ` and ${ids.length - NAMED_MAX} more` : '');
}
