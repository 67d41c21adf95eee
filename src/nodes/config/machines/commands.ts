/**
 * The commands for machines. api/commands.ts adds them to its table. The list has the hosts of any cluster, so that other
 * setups can ask whether one may stop too.
 */
import { ENDLESS_MINUTES, MINUTE_MS, periodMs, periodRule } from '../../../base';
import type { Group } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Declaration } from '../api/commands';
import { error, printable, propose, value, withInteger, type ConfigReply } from '../api/config-reply';
import type { MachineListRow } from '../api/reply-types';
import { livenessOf, proxyHostsOf } from '../health/machine-findings';
import { couldTakeOver } from '../health/member-findings';
import type { ClusterSettingName } from '../state/cluster-settings';
import type { ConfigState } from '../state/state';
import { allHosts, hostOf, MACHINE_STATES } from './records';
import { RESERVED_MINUTES, whyWait } from './stops';

export const MACHINE_COMMANDS: Readonly<Record<string, Declaration>> = {
  'MACHINE LIST': {
    usage: '',
    does: 'The machines: what is wanted of each, what it runs, and whether it may stop now.',
    isRead: true,
    run: ({ state, status }) => value(allHosts(state).map((host) => describeMachine(state, status, host))),
  },
  'MACHINE RESERVE': {
    usage: 'host',
    does: `If that machine may stop now, no other may until it has restarted, or for ${RESERVED_MINUTES} minutes.`,
    run({ args: [host], state, status }) {
      if (!allHosts(state).includes(host)) return error(`REFUSED there is no machine ${printable(host)}`);
      const { obstacle } = describeMachine(state, status, host);
      if (obstacle !== '') return error(`REFUSED ${obstacle}`);
      return propose({ does: 'reserve-stop', host, after: state.stop?.version ?? 0 });
    },
  },
  'MACHINE RENAME': {
    usage: 'token former=new [former=new|id@new ...]',
    does: 'Gives machines, and config servers by their numbers, other names. `slotcache node rename` causes it.',
    run({ args: [token, ...words] }) {
      const pairsOf = (form: RegExp) => words.filter((word) => form.test(word)).map((word) => word.split(/[=@]/));
      const hosts = pairsOf(/^[\w.-]+=[\w.-]+$/).map(([from, to]) => [from, to] as const);
      const configs = pairsOf(/^\d{1,10}@[\w.-]+$/).map(([id, to]) => [Number(id), to] as const);
      if (hosts.length + configs.length !== words.length) return error('ERR syntax error');
      return propose({ does: 'rename-hosts', token, hosts, configs });
    },
  },
  'MACHINE SET': {
    usage: `host [STATE ${MACHINE_STATES.join('|')}] [MEMORY bytes]`,
    does: 'Records what is wanted of a machine of slotcache node, and its memory for data nodes. Only the command line checks whether the data fit.',
    run({ args: [host], options }) {
      const state = MACHINE_STATES.find((each) => each === options.get('STATE')?.toLowerCase());
      if (options.has('STATE') && state === undefined) return error(`ERR the states are ${MACHINE_STATES.join(', ')}`);
      const command = { does: 'set-machine', host, ...(state && { state }) } as const;
      const memory = options.get('MEMORY');
      if (memory === undefined) return propose(command);
      return withInteger(memory, 1, (dataBytes) => propose({ ...command, dataBytes }));
    },
  },
};

/** SET for the schedule and the retention of backups. Other setups would ignore them. */
export function setForBackups({ machines }: ConfigState, name: ClusterSettingName, given: string): ConfigReply {
  const set = (minutes: number): ConfigReply => propose({ does: 'set', name, value: minutes });
  if (machines === undefined)
    return error(
      `REFUSED ${name} is for 'slotcache node'; use 'slotcache clusters set' on the platform, and the values of backup in the chart`,
    );
  if (name === 'backup-keep-last' || /^\d+$/.test(given)) return withInteger(given, 0, set);
  const fault = periodRule(name === 'backup-every' ? 'never' : 'forever').faultOf(given);
  if (fault !== null) return error(`REFUSED ${name} ${fault}`);
  const ms = periodMs(given);
  return set(ms === null ? ENDLESS_MINUTES : ms / MINUTE_MS);
}

function describeMachine(state: ConfigState, status: ClusterStatus, host: string): MachineListRow {
  const entry = state.machines?.find((each) => each.host === host);
  const report = status.reports?.ofMachine(host);
  const groups = state.view.groups.filter(({ members }) => members.some((member) => member.host === host));
  const stop = status.reports?.reservedStop ?? null;
  const obstacle = [
    ...groups.map((group) => whyGroupNeeds(state, status, group, host)),
    whyConfigsNeed(state, status, host),
    whyProxiesNeed(state, proxyHostsOf(state, status), host),
    report?.troubles.find(({ kind }) => kind === 'secret-file')?.problem ?? null,
    stop === null || stop.host === host ? null : whyWait(stop),
  ].find((each) => each !== null);
  return {
    host,
    state: entry?.state ?? '',
    health: livenessOf(state, status, host),
    groups: groups.map(({ id }) => id),
    masters: groups.filter(({ master }) => master?.host === host).map(({ id }) => id),
    config: state.configs.find(({ address }) => hostOf(address) === host)?.id ?? null,
    'may-stop': obstacle === undefined ? 'yes' : 'no',
    obstacle: obstacle ?? '',
    ...(stop?.host === host && { reserved: 'yes' }),
    release: report?.version ?? '',
    zone: report?.zone ?? recordedZoneOf(state, host),
    'data-bytes': report?.dataBytes ?? null,
    'planned-bytes': entry?.dataBytes || null,
  };
}

/** A working member may stop only while all others work, so that a rolling restart takes one copy away at a time. */
function whyGroupNeeds(state: ConfigState, status: ClusterStatus, group: Group, host: string): string | null {
  const { id, master, members } = group;
  const infoOf = (memberId: string) => status.observation(memberId)?.info ?? null;
  const others = members.filter((member) => member.host !== host);
  if (members.every((member) => member.host !== host || infoOf(member.id) === null)) return null;
  if (group.state !== 'serving') return `group ${id} is ${group.state}`;
  if (others.length === 0) return `it has the only copy of group ${id}`;
  const lagging = others.find((each) => infoOf(each.id) === null || state.members.get(each.id)?.gap !== undefined);
  if (lagging !== undefined) return `${lagging.id} of group ${id} is down or not in sync`;
  if (master!.host === host && !others.some((each) => couldTakeOver(state, status, group, each.id)))
    return `no replica could take group ${id} over`;
  const needed = infoOf(master!.id)?.replicasNeeded ?? 0;
  return others.length > needed ? null : `group ${id} would lack the replicas that its writes need`;
}

function whyConfigsNeed({ configs }: ConfigState, { reports, voters }: ClusterStatus, host: string): string | null {
  const left = configs.filter(({ address, id }) => hostOf(address) !== host && voters.includes(id));
  const hasMajority = 2 * left.filter(({ id }) => reports?.keepsUp(id)).length > voters.length;
  return hasMajority ? null : 'the other config servers would have no majority';
}

/** A proxy that has not survived its restart shows a mistake, which must not be repeated on the next machine. */
function whyProxiesNeed({ machines }: ConfigState, proxyHosts: ReadonlySet<string>, host: string): string | null {
  if (!proxyHosts.has(host)) return null;
  if (proxyHosts.size === 1) return 'it has the only proxy that works';
  const lacking = machines?.find((machine) => machine.state === 'active' && !proxyHosts.has(machine.host));
  return lacking === undefined ? null : `the proxy of ${lacking.host} does not work; mend or remove that machine`;
}

/** A machine that is down makes no report, but the state still has the zone of its nodes. */
function recordedZoneOf({ configs, proxies, view }: ConfigState, host: string): string {
  const members = view.groups.flatMap((group) => group.members.map(({ id, zone }) => ({ address: id, zone })));
  return [...members, ...configs, ...proxies.values()].find(({ address }) => hostOf(address) === host)?.zone ?? '';
}
