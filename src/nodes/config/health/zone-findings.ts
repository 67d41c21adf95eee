/**
 * Which zones may not fail: those without which the cluster would stop, or would need a person.
 *
 * Two zones cannot both be spared, because one of them has half of the config servers or more. Their operator may have no
 * third one, and an alert that never ends would hide others. So with two zones, these findings are only notes.
 */
import type { Group } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Finding } from '../api/reply-types';
import { hostOf, isGone } from '../machines/records';
import type { ConfigState } from '../state/state';
import { about, isTrial } from './finding';

const ZONES_MIN = 3;

export function zoneFindings(state: ConfigState, status: ClusterStatus): Finding[] {
  return zonesOf(state).size < ZONES_MIN ? [] : neededZones(state, status);
}

export function zoneNotes(state: ConfigState, status: ClusterStatus): string[] {
  const { size } = zonesOf(state);
  if (size < 2 || size >= ZONES_MIN) return [];
  return neededZones(state, status).map(({ health, problem, remedy }) => `${health}: ${problem} ${remedy}`);
}

/** The hosts in each zone. */
function zonesOf(state: ConfigState): Map<string, Set<string>> {
  const zones = new Map<string, Set<string>>();
  const members = state.view.groups.flatMap((group) => group.members.map(({ id, zone }) => ({ address: id, zone })));
  for (const { address, zone } of isTrial(state) ? [] : [...members, ...state.configs, ...state.proxies.values()])
    if (zone !== '' && !state.machines?.some((each) => each.host === hostOf(address) && isGone(each)))
      zones.getOrInsert(zone, new Set()).add(hostOf(address));
  return zones;
}

function neededZones(state: ConfigState, status: ClusterStatus): Finding[] {
  const zones = zonesOf(state);
  // Other findings say what depends on a single machine.
  const named = [...zones].filter(([, hosts]) => state.machines === undefined || hosts.size > 1).map(([zone]) => zone);
  return named.sort().flatMap((zone) => {
    const risks = [
      majorityRisk(state, status, zone, zones.size),
      groupRisk(state, status, zone),
      proxyRisk(state, zone),
    ].filter((risk) => risk !== null);
    if (risks.length === 0) return [];
    const problem = `Zone ${zone} may not fail: ${risks.map(([cause]) => cause).join('; ')}.`;
    const remedy = risks.map(([, each]) => each).join(' ');
    return about({ group: null, id: '', role: 'cluster' }).warning('zone-needed', problem, remedy);
  });
}

type Risk = readonly [cause: string, remedy: string];

function majorityRisk(state: ConfigState, { voters }: ClusterStatus, zone: string, zoneCount: number): Risk | null {
  const inside = state.configs.filter((each) => each.zone === zone && voters.includes(each.id));
  if (inside.length === 0 || 2 * inside.length < voters.length) return null;
  const cause = `it has ${inside.length} of ${voters.length} config servers, so no master could be replaced`;
  const where = zoneCount < ZONES_MIN ? 'a third zone' : 'another zone';
  const remove = `run 'slotcache configs remove ${inside.at(-1)!.id}'`;
  if (state.machines !== undefined)
    return [
      cause,
      `If ${where} has no machine without a config server, add one. Then ${remove}, so that it starts one.`,
    ];
  if (voters.length < ZONES_MIN) return [cause, 'Run three config servers, in three zones.'];
  return [cause, `Let a new config server join in ${where}, and ${remove}.`];
}

function groupRisk(state: ConfigState, status: ClusterStatus, zone: string): Risk | null {
  const stops = ({ id, master, members }: Group): boolean => {
    const { writeQuorum = 0 } = state.members.get(master?.id ?? '') ?? {};
    // A group that could not spare any member has a finding of its own, or is meant to be so.
    if (members.length < writeQuorum + 2 || state.view.slotsOf(id).length === 0) return false;
    const outside = members.filter((member) => member.zone !== zone);
    const canLead = outside.some((member) => status.observation(member.id)?.info?.report.priority !== 0);
    const lost = members.length - outside.length;
    return lost > 0 && (!canLead || (writeQuorum > 0 && (outside.length <= writeQuorum || lost > writeQuorum)));
  };
  const ids = state.view.groups.filter(stops).map(({ id }) => id);
  if (ids.length === 0) return null;
  const groups = `${ids.length === 1 ? 'group' : 'groups'} ${ids.join(', ')}`;
  const remedy =
    state.machines === undefined
      ? `Give ${groups} a replica in another zone, with a replica-priority above 0.`
      : `Add a machine in another zone, or give one there more memory, so that ${groups} can move a member.`;
  return [`${groups} could not go on in the other zones`, remedy];
}

function proxyRisk({ proxies }: ConfigState, zone: string): Risk | null {
  const isAll = proxies.size > 0 && [...proxies.values()].every((each) => each.zone === zone);
  return isAll ? ['it has all proxies', 'Start a proxy in another zone.'] : null;
}
