/**
 * Findings: everything that is wrong with the cluster, or puts it at risk. The leader computes this one list for STATUS and
 * for the metrics, from which the alerts and the platform's score take it.
 *
 * A finding is `critical` if clients fail now, and a `warning` if they would after one more fault, or soon. What always
 * holds: a node of which there is no fresh observation has a finding, so silence never counts as health.
 */
import { groupBy, isFailpointOn } from '../../../base';
import { diagnoseAny, TOO_MANY_CLIENTS } from '../../../net';
import { durationText, shellWord } from '../../../parts/documents';
import { CLOCK_REMEDY, type FindingKind } from '../../../parts/views';
import { SLOT_COUNT, type Group } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Finding, Verdict } from '../api/reply-types';
import { RESTORE_REMEDY } from '../state/restores';
import type { ConfigState } from '../state/state';
import { ALL_GROUPS } from '../state/state-parts';
import { about, certificateFinding, CLUSTER, isTrial, type Subject } from './finding';
import { withMachines } from './machine-findings';
import { couldTakeOver, memberFindings, userFindings } from './member-findings';
import { SILENT_MS_MAX } from './reports';
import { wantedFindings } from './wanted-findings';
import { zoneFindings } from './zone-findings';

const DATA_NODE_LOGIN = { password: 'server-password', tls: 'tls-servers' };
const OUTAGE_REMEDIES: Readonly<Record<string, string>> = {
  'no-master': 'Start the members that have the data.',
  'no-quorum': 'Start them, or check their masterauth and network.',
};

/** The critical ones come first, and among them those that have a `command`. */
export function findingsOf(state: ConfigState, status: ClusterStatus): Finding[] {
  const all = [
    ...state.view.groups.flatMap((group) => [...groupFindings(state, status, group)]),
    ...clusterFindings(state, status),
    ...userFindings(state, status),
    ...proxyFindings(state, status),
    ...configFindings(state, status),
    ...clockFindings(state, status),
    ...wantedFindings(state, status),
    ...zoneFindings(state, status),
  ];
  const rankOf = ({ command, severity }: Finding): number =>
    severity === 'warning' ? 2 : Number(command === undefined);
  return withMachines(state, status, all).sort((a, b) => rankOf(a) - rankOf(b));
}

/**
 * Anybody who reaches a port can cause a refused login, so that must not change the verdict. It is a problem only beside
 * others, which it may explain. Alone it is a note. The metrics always have it, for the alerts.
 */
export function problemsAndNotes(findings: Finding[]): { problems: Finding[]; notes: string[] } {
  if (findings.some(({ health }) => health !== 'login-refused')) return { problems: findings, notes: [] };
  return {
    problems: [],
    notes: findings.map(({ id, problem, remedy, role }) => `${role} ${id}: ${problem} ${remedy}`),
  };
}

export function verdictOf(findings: readonly Finding[]): Verdict {
  if (findings.length === 0) return 'healthy';
  return findings.some(({ severity }) => severity === 'critical') ? 'failing' : 'degraded';
}

function* groupFindings(state: ConfigState, status: ClusterStatus, group: Group): Iterable<Finding> {
  const { id, master, members } = group;
  const hasSlots = state.view.slotsOf(id).length > 0;
  const { critical, warning } = about({ group: id, id: master?.id ?? '', role: 'master' });
  const outage = hasSlots ? critical : warning;
  const spare = status.forming?.waiting().find((each) => each.group === id)?.id;
  const known = status.groupProblem(id, spare);
  if (known !== null)
    yield { ...outage(known.health as FindingKind, known.problem, OUTAGE_REMEDIES[known.health]), ...known };
  else if (group.state === 'failing-over')
    yield outage('failing-over', 'It is being replaced.', "Wait a moment. 'slotcache failover list' shows the phase.");
  else if (master === null && hasSlots)
    yield critical('no-master', 'The group has slots, but no member.', `Start a data node with 'group ${id}'.`);
  for (const member of members) yield* memberFindings(state, status, group, member);
  if (!hasSlots || master === null || group.state !== 'serving' || known !== null) return;
  const replicas = members.filter((member) => member !== master);
  if (replicas.length === 0 && state.shape?.replicas !== 0)
    yield warning(
      'no-failover',
      'The group has no replica.',
      state.machines ? 'Mend the other problems.' : `Start another data node with 'group ${id}'.`,
    );
  else if (replicas.length > 0 && !replicas.some((each) => couldTakeOver(state, status, group, each.id)))
    yield warning(
      'no-failover',
      state.members.get(master.id)!.confirmers?.runIds.length === 0
        ? 'It acknowledges writes alone, and no replica could replace it now.'
        : 'No replica could replace it now.',
      state.machines ? 'Mend the other problems.' : 'Bring a replica in sync, and give it a replica-priority above 0.',
    );
  if (state.isPaused(id) && !state.isPaused(ALL_GROUPS))
    yield warning('failover-paused', 'Its automatic failover is paused.', `Run 'slotcache failover resume ${id}'.`);
  if (replicas.length > 0 && replicas.every(({ host }) => host === master.host) && !isTrial(state))
    yield warning('one-machine', `All members are on ${master.host}.`, 'Add a replica on another machine.');
}

function* clusterFindings(state: ConfigState, status: ClusterStatus): Iterable<Finding> {
  const { critical, warning } = about(CLUSTER);
  const unowned = state.view.ranges().reduce((count, [from, to]) => count - (to - from + 1), SLOT_COUNT);
  if (unowned > 0)
    yield critical(
      'no-slots',
      `${unowned} slots belong to no group.`,
      "Start all data nodes of a new cluster. If you add groups by hand, run 'slotcache slots spread'.",
    );
  if (state.isPaused(ALL_GROUPS))
    yield warning('failover-paused', 'Automatic failover is paused.', "Run 'slotcache failover resume'.");
  if (state.restores?.isRunning)
    yield warning(
      'restore-unfinished',
      'A restore has not ended, so keys are missing, and no backup is made.',
      `Wait for it. ${RESTORE_REMEDY}.`,
    );
  for (const { group, id, reason } of status.forming?.waiting() ?? [])
    yield about({ group, id, role: 'none' }).warning(
      'waiting',
      `It does not join: ${reason}.`,
      state.machines ? 'Wait, and mend the other problems.' : 'Remove that cause, or stop the node.',
    );
  if (state.view.dualWrite?.phase !== 'running') return;
  const problem = status.mirror()?.problem ?? 'no cache-mirror is running';
  if (problem !== '')
    yield warning('import-stalled', `The dual write copies nothing: ${problem}.`, "See 'slotcache dualwrite show'.");
}

function* proxyFindings(state: ConfigState, status: ClusterStatus): Iterable<Finding> {
  const { reports } = status;
  if (reports === undefined) return;
  const failing: string[] = [];
  let clientError = '';
  let working = 0;
  for (const { address, runId } of state.proxies.values()) {
    const subject = { group: null, id: address, role: 'proxy' };
    const { critical, warning } = about(subject);
    const misfit = status.proxyProblem(runId);
    const report = reports.ofProxy(runId);
    const renewedMsAgo = Number(status.lease(runId)['renewed-ms-ago']);
    if (misfit !== '') {
      yield critical('wrong-node', misfit, 'Remove that cause, or stop the proxy.');
    } else if (renewedMsAgo > SILENT_MS_MAX || (renewedMsAgo < 0 && !reports.isNewLeader)) {
      const remedy = `Start it, or check its config-servers and config-password. If it will not return, run 'slotcache proxies remove ${shellWord(address)}'.`;
      yield warning('proxy-down', 'It renews no lease.', remedy);
    } else {
      working++;
      if (report === null) yield unobserved(subject, status);
    }
    if (report === null || isFailpointOn('proxy-reports-ignored')) continue;
    const faults = reports.ownFaultsOf(report);
    if (faults.length > 0) {
      const { cause, remedy } = diagnoseAny(faults[0].reason, DATA_NODE_LOGIN);
      yield critical('unreachable', `It cannot use ${nodesText(faults)}: ${cause}.`, remedy);
    }
    if (report.middleware === 'lacking')
      yield critical(
        'no-middleware',
        'It lacks the middleware that the proxies of this cluster must have, so it serves nobody.',
        "Restart it with the setting middleware, which on a machine is '--proxy middleware FILE'. If no proxy needs middleware any more, run 'slotcache settings set require-middleware no'.",
      );
    if (report.certificateEnd !== '') yield certificateFinding(subject, report.certificateEnd);
    if (report.refusal !== '')
      yield warning(
        'login-refused',
        `It keeps refusing a client: ${report.refusal}.`,
        'Correct the password of that application. ACL LOG at this proxy shows its address.',
      );
    if (report.clientError !== '') failing.push(address);
    clientError ||= report.clientError;
  }
  const { critical } = about({ group: null, id: failing.length === 1 ? failing[0] : '', role: 'proxy' });
  if (failing.length > 0)
    yield critical(
      'clients-fail',
      `Clients of ${failing.length === 1 ? 'this proxy' : `${failing.length} proxies`} keep getting errors: ${clientError}`,
      clientError.includes(TOO_MANY_CLIENTS)
        ? "Find the application that holds so many connections with CLIENT LIST, or run 'slotcache settings set --proxy maxclients N'."
        : 'Mend the other problems first. The guide to troubleshooting explains each error.',
    );
  if (working === 0)
    yield critical('no-proxy', 'No proxy is at work.', 'Start one, or check its config-servers and config-password.');
}

function* configFindings(state: ConfigState, status: ClusterStatus): Iterable<Finding> {
  const { reports, voters } = status;
  if (reports === undefined) return;
  const reached = voters.filter((id) => reports.keepsUp(id)).length;
  const risk = 2 * (reached - 1) > voters.length ? '' : ' If one more fails, no master can be replaced.';
  for (const { address, id, peerAddress } of state.configs) {
    const subject = { group: null, id: address || peerAddress, role: 'config' };
    const { warning } = about(subject);
    const report = reports.ofConfig(id);
    if (!reports.isConnected(id)) {
      const remedy = `Start it, or check its peers, cluster-secret and tls-peers. If it will not return, run 'slotcache configs remove ${id}'.`;
      yield warning('config-down', `The leader has no connection to config server ${id}.${risk}`, remedy);
    } else if (!reports.keepsUp(id)) {
      const remedy = 'If that lasts, read its log, and check its disk. With an empty directory it joins again.';
      yield warning('config-behind', `Config server ${id} does not keep up with the log.${risk}`, remedy);
    } else if (report === null) {
      yield unobserved(subject, status);
    } else {
      // What the leader cannot watch either has a finding of its own.
      const faults = reports.ownFaultsOf(report).filter((each) => status.observation(each.id)?.info != null);
      if (faults.length > 0) {
        const { cause, remedy } = diagnoseAny(faults[0].reason, DATA_NODE_LOGIN);
        yield warning('unreachable', `It cannot watch ${nodesText(faults)}: ${cause}.`, remedy);
      }
      if (report.refusal !== '')
        yield warning(
          'login-refused',
          `It keeps refusing a client from ${report.refusal}.`,
          'Correct the config-password of the daemon there.',
        );
      if (report.certificateEnd !== '') yield certificateFinding(subject, report.certificateEnd);
    }
  }
}

/** One for each machine, however many daemons it has. */
function* clockFindings({ machines, view }: ConfigState, { reports }: ClusterStatus): Iterable<Finding> {
  for (const [host, [{ aheadMs, id, isConfig }]] of groupBy(reports?.clocks?.wrong ?? [], (clock) => clock.host)) {
    const group = view.groups.find(({ members }) => members.some((member) => member.id === id));
    const role = isConfig ? 'config' : group?.master?.id === id ? 'master' : 'replica';
    const subject = machines ? { group: null, id: host, role: 'machine' } : { group: group?.id ?? null, id, role };
    const error = `${durationText(Math.abs(aheadMs))} ${aheadMs > 0 ? 'ahead of' : 'behind'}`;
    yield about(subject).warning('clock-differs', `Its clock is ${error} those of the others.`, CLOCK_REMEDY);
  }
}

function unobserved(subject: Subject, { reports }: ClusterStatus): Finding {
  const { warning } = about(subject);
  return reports?.isNewLeader === true
    ? warning('unobserved', 'It has not reported to the new leader yet.', 'Wait a moment.')
    : warning('unobserved', 'It does not report whether it works.', 'Upgrade it, unless it has just started.');
}

function nodesText(faults: readonly { readonly id: string }[]): string {
  return faults.length === 1 ? faults[0].id : `${faults.length} data nodes, such as ${faults[0].id}`;
}
