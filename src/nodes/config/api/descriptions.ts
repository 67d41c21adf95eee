/**
 * Descriptions: replies of the commands that list and show the cluster, as plain values with names.
 *
 * Names have the style of the settings: lower-case words with hyphens. Points in time end in `at-ms` (Unix time),
 * durations in `ms`. Unknown values are '' or null.
 */
import type { Group } from '../../../slots';
import { lossNotes } from '../failover/outage';
import { findingsOf, problemsAndNotes, verdictOf } from '../health/findings';
import { machineNotes } from '../health/machine-findings';
import { setAsideNotes } from '../health/member-findings';
import { overrideNotes } from '../health/wanted-findings';
import { zoneNotes } from '../health/zone-findings';
import { movesOf, weightOf } from '../moves/records';
import type { FailoverReport, RunningFailover } from '../state/records';
import type { ReplyValue, ClusterStatus } from './cluster-status';
import type { ConfigListRow, FailoverListRow, FailoverReportRow, FailoverRow, StatusReply } from './reply-types';
import type { ConfigState } from '../state/state';
import { ALL_GROUPS } from '../state/state-parts';

export function describeGroups(state: ConfigState): ReplyValue {
  return state.view.groups.map((group) => ({
    id: group.id,
    engine: group.engine,
    state: group.state,
    epoch: group.epoch,
    slots: state.view.slotsOf(group.id).length,
    weight: weightOf(movesOf(state), group.id),
    'automatic-failover': onOff(!state.isPaused(group.id)),
    members: group.members.map(({ id, role, zone }) => ({ id, role, zone })),
  }));
}

export function describeNodes(state: ConfigState, status: ClusterStatus): ReplyValue {
  return state.view.groups.flatMap((group) =>
    group.members.map((member) => describeNode(state, status, group, member)),
  );
}

function describeNode(
  state: ConfigState,
  status: ClusterStatus,
  group: Group,
  member: Group['members'][number],
): ReplyValue {
  const { id, role, zone } = member;
  const runId = state.members.get(id)?.runId ?? '';
  return {
    id,
    group: group.id,
    role,
    zone,
    engine: group.engine,
    'run-id': runId,
    ...status.health(id),
    ...(runId !== '' && status.lease(runId)),
    'in-sync': state.members.get(id)?.gap === undefined ? 'yes' : 'no',
  };
}

export function describeProxies(state: ConfigState, status: ClusterStatus): ReplyValue {
  return Array.from(state.proxies.values(), ({ runId, address, zone }) => ({
    id: address,
    zone,
    'run-id': runId,
    ...status.lease(runId),
    release: status.proxyRelease(runId),
    problem: status.proxyProblem(runId),
  }));
}

export function describeFailovers(state: ConfigState, status: ClusterStatus): FailoverListRow[] {
  return Array.from(state.failovers.values(), (running) => ({
    ...describeRunning(running),
    phase: status.phase(running.group),
  }));
}

export function describeReports(reports: readonly FailoverReport[]): FailoverReportRow[] {
  return reports.map((report) => ({
    ...describeRunning(report),
    outcome: report.outcome,
    attested: report.isAttested === true ? 'yes' : 'no',
    'new-master': report.newMaster,
    'ended-at-ms': report.endedAtMs,
    'bytes-lost-at-least': report.bytesLostAtLeast,
    'bytes-lost-at-most': report.bytesLostAtMost,
    phases: report.phases.map(({ phase, ms }) => ({ phase, ms })),
    offsets: report.offsets,
    ...(report.candidates && { candidates: report.candidates.map((candidate) => ({ ...candidate })) }),
  }));
}

function describeRunning(running: RunningFailover): FailoverRow {
  return {
    group: running.group,
    kind: running.kind,
    epoch: running.epoch,
    'former-master': running.formerMaster,
    target: running.target,
    reason: running.reason,
    votes: running.votes,
    'began-at-ms': running.beganAtMs,
    'detected-after-ms': Math.round(running.detectedAfterMs),
  };
}

export function describeConfigs(
  state: ConfigState,
  { leader, voters, learners, reports }: ClusterStatus,
): ConfigListRow[] {
  return state.configs.map(({ id, peerAddress, address, zone }) => ({
    id,
    role: id === leader ? 'leader' : voters.includes(id) ? 'voter' : learners.includes(id) ? 'learner' : 'outsider',
    address,
    'peer-address': peerAddress,
    zone,
    ...(reports && { health: reports.isConnected(id) ? 'up' : 'down', release: reports.ofConfig(id)?.version ?? '' }),
  }));
}

export function describeStatus(state: ConfigState, status: ClusterStatus): StatusReply {
  const { view } = state;
  const groupsIn = (each: Group['state']): number => view.groups.filter((group) => group.state === each).length;
  const { notes: refusals, problems } = problemsAndNotes(findingsOf(state, status));
  const notes = [
    ...new Set([
      ...refusals,
      ...lossNotes(state.reports, status.reports?.clocks?.datingMs ?? Infinity),
      ...zoneNotes(state, status),
      ...machineNotes(state, status),
      ...overrideNotes(state, status),
      ...setAsideNotes(state, status),
    ]),
  ];
  return {
    verdict: verdictOf(problems),
    'cluster-id': state.clusterId,
    level: state.level,
    'level-waits-for': status.levelObstacles(),
    id: status.id,
    leader: status.leader,
    term: status.term,
    voters: status.voters,
    learners: status.learners,
    version: view.version,
    groups: view.groups.length,
    serving: groupsIn('serving'),
    switching: groupsIn('switching'),
    'failing-over': groupsIn('failing-over'),
    members: view.groups.reduce((count, { members }) => count + members.length, 0),
    slots: view.ranges().reduce((count, [from, to]) => count + to - from + 1, 0),
    proxies: state.proxies.size,
    'automatic-failover': onOff(!state.isPaused(ALL_GROUPS)),
    'history-since': historySince(state, status),
    problems,
    ...(notes.length > 0 && { notes }),
    followers: Array.from(status.followers, ({ name, version }) => [name, version]),
  };
}

/** A group can restore what one of its members can, and the cluster what all its groups can. */
function historySince({ view }: ConfigState, status: ClusterStatus): number | null {
  const owners = view.groups.filter(({ id }) => view.slotsOf(id).length > 0);
  const infos = owners.map(({ members }) => members.flatMap(({ id }) => status.observation(id)?.info ?? []));
  if (infos.length === 0 || infos.some((ofGroup) => ofGroup.length === 0)) return null;
  const oldest = infos.map((ofGroup) => Math.min(...ofGroup.map((info) => info.historySince ?? Infinity)));
  if (oldest.includes(Infinity)) return 0;
  // A group that was added later has its whole history, and is not needed for the time before.
  const isWhole = (i: number): boolean =>
    infos[i].some((info) => info.historySince === oldest[i] && info.isHistoryWhole);
  return Math.max(Math.min(...oldest), ...oldest.filter((_, i) => !isWhole(i)));
}

function onOff(isOn: boolean): 'on' | 'off' {
  return isOn ? 'on' : 'off';
}
