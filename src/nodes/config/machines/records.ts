/**
 * The machines of `slotcache node` that a cluster should have. Other setups have none. The command needs level 3.
 *
 * The config servers only store this list, and compare it with what they observe (health/machine-findings.ts). The
 * machines read it, and move their daemons accordingly (operations/machines/placement.ts).
 */
import * as v from 'valibot';
import { formatMemory, type Parsed } from '../../../base';
import { addressOf } from '../../../net';
import { refuse, type StateParts } from '../state/state-parts';
import type { RenameHosts } from './renaming';
import type { ReserveStop } from './stops';

/** A `replaced` machine joins again when it returns. A `removed` one does so only with an empty directory. */
export const MACHINE_STATES = ['active', 'draining', 'replaced', 'removed'] as const;
export type MachineState = (typeof MACHINE_STATES)[number];

export type MachineEntry = Parsed<typeof MACHINE_ENTRY>;
export const MACHINE_ENTRY = v.object({
  host: v.string(),
  state: v.picklist(MACHINE_STATES),
  /** The memory for data nodes on which the cluster counts, even if the machine returns with less; 0 if it is unknown. */
  dataBytes: v.number(),
});

export interface SetMachine {
  readonly does: 'set-machine';
  readonly host: string;
  /** What is missing stays as it is. */
  readonly state?: MachineState;
  readonly dataBytes?: number;
}

const MACHINES_MAX = 4096;
/** With fewer config servers, the loss of one ends all failovers. */
export const SAFE_CONFIG_COUNT = 3;

/** @throws CacheError BAD_VIEW */
export function setMachine(state: StateParts, command: SetMachine): Partial<StateParts> {
  const { does: _, ...given } = command;
  const { machines: before = [] } = state;
  requireHostName(given.host);
  const known = before.find(({ host }) => host === given.host);
  const entry: MachineEntry = { state: 'active', dataBytes: 0, ...known, ...given };
  const machines = [...before.filter((each) => each !== known), entry];
  if (machines.length > MACHINES_MAX) {
    const oldestGone = machines.findIndex(isGone);
    if (oldestGone < 0) refuse(`a cluster has at most ${MACHINES_MAX} machines`);
    machines.splice(oldestGone, 1);
  }
  const count = state.configCount ?? state.configs.length;
  const isGrown = count > 1 || stayingHosts({ ...state, machines }).length >= SAFE_CONFIG_COUNT;
  return { machines, configCount: isGrown ? Math.max(count, SAFE_CONFIG_COUNT) : count };
}

/** @throws CacheError BAD_VIEW */
export function requireHostName(host: string): void {
  if (!/^[a-z\d_][a-z\d._-]{0,252}$/.test(host)) refuse('a machine is named by its host name or IPv4 address');
}

export function isGone({ state }: MachineEntry): boolean {
  return state === 'replaced' || state === 'removed';
}

/** The listed machines, and all other hosts of members and config servers. A machine of an older version is not listed. */
export function allHosts({ configs, machines = [], view }: StateParts): string[] {
  const hosts = [
    ...[...machines, ...view.groups.flatMap(({ members }) => members)].map(({ host }) => host),
    ...configs.map(({ address, peerAddress }) => hostOf(address || peerAddress)),
  ];
  return [...new Set(hosts)].filter((host) => host !== '').sort();
}

export function stayingHosts(state: StateParts): string[] {
  const leaving = new Set(state.machines?.filter((each) => each.state !== 'active').map(({ host }) => host));
  return allHosts(state).filter((host) => !leaving.has(host));
}

/** Null if the cluster has no machines. Five config servers become three while machines are lacking, but three do not become two. */
export function wantedConfigCount(state: StateParts): number | null {
  const { configCount } = state;
  if (configCount === undefined) return null;
  const { length } = stayingHosts(state);
  if (length >= configCount) return configCount;
  return length === 2 ? SAFE_CONFIG_COUNT : Math.max(1, length - 1 + (length % 2));
}

/** Takes the address of any daemon, or ''. That of a worker ends with a slash and its number. */
export function hostOf(address: string): string {
  return address.includes(':') ? addressOf(address.split('/')[0]).host : address;
}

export function machineCommandText(command: SetMachine | ReserveStop | RenameHosts): string {
  if (command.does === 'reserve-stop') return `MACHINE RESERVE ${command.host}`;
  if (command.does === 'rename-hosts') return `MACHINE RENAME ${command.hosts.map((pair) => pair.join('=')).join(' ')}`;
  const { dataBytes, host, state } = command;
  const memory = dataBytes === undefined ? '' : ` MEMORY ${formatMemory(dataBytes)}`;
  return `MACHINE SET ${host}${state === undefined ? '' : ` STATE ${state}`}${memory}`;
}
