/**
 * The findings about the machines of `slotcache node`: those that are missing, and what the others report.
 *
 * A cause is named once. A dead machine stands for its daemons, and what a machine says about a daemon replaces what the
 * leader can only guess from outside.
 */
import { VERSION } from '../../../base';
import type { FindingKind } from '../../../parts/views';
import type { ClusterStatus } from '../api/cluster-status';
import type { Finding, MachineListRow } from '../api/reply-types';
import { hostOf, isGone } from '../machines/records';
import type { ConfigState } from '../state/state';
import { about, CLUSTER } from './finding';
import { SILENT_MS_MAX } from './reports';

/** These kinds say only that a daemon is absent. */
const ABSENCES: readonly string[] = ['down', 'proxy-down', 'config-down', 'unobserved'] satisfies FindingKind[];

/** @param found the findings about the daemons */
export function withMachines(state: ConfigState, status: ClusterStatus, found: readonly Finding[]): Finding[] {
  let all = [...found];
  if (state.machines === undefined) return all;
  const proxyHosts = proxyHostsOf(state, status);
  const replace = (isMeant: (id: string) => boolean, finding: Finding): void => {
    const absent = all.filter(({ health, id }) => ABSENCES.includes(health) && isMeant(id));
    const severity = absent.some((each) => each.severity === 'critical') ? 'critical' : 'warning';
    all = [...all.filter((each) => !absent.includes(each)), { ...finding, severity }];
  };
  for (const { host } of state.machines.filter((each) => !isGone(each))) {
    const { warning } = about({ group: null, id: host, role: 'machine' });
    const report = status.reports?.ofMachine(host) ?? null;
    const start = `Run 'systemctl start slotcache' on ${host}`;
    if (report === null && status.reports?.isNewLeader === true) {
      all.push(warning('unobserved', 'It has not reported to the new leader yet.', 'Wait a moment.'));
    } else if (livenessOf(state, status, host) === 'down') {
      const remedy = `${start}; if it runs there already, check the network to it. If it will not return, run 'slotcache machines remove ${host}'.`;
      replace((id) => hostOf(id) === host, warning('machine-down', 'None of its daemons answers.', remedy));
    } else if (report === null) {
      const problem = "Daemons run there, but 'slotcache node' does not report, so nothing would start them again.";
      all.push(warning('unsupervised', problem, `${start}, and read its log.`));
    } else if (!proxyHosts.has(host)) {
      const remedy = `If that lasts, read nodes/proxy/node.log in the directory of ${host}.`;
      const subject = { group: null, id: report.proxy, role: 'proxy' };
      const lack = about(subject).warning('proxy-down', `The machine ${host} has no proxy at work.`, remedy);
      replace((id) => id.split('/')[0] === report.proxy, lack);
    }
    for (const { id, kind, problem, remedy } of report?.troubles ?? []) {
      const absence = all.find((each) => each.id === id && ABSENCES.includes(each.health));
      if (kind === 'daemon-fails' && absence !== undefined)
        replace((each) => each === id, { ...absence, problem, remedy });
      else
        all.push(
          about(id === '' ? CLUSTER : { group: null, id, role: 'machine' }).warning(
            kind as FindingKind,
            problem,
            remedy,
          ),
        );
    }
    if (report !== null) all = all.map((each) => (hostOf(each.id) === host ? withVersion(each, report.version) : each));
  }
  // The remedies for a silent machine are wrong for one that serves the other side of a split.
  const rivals = all.filter(({ health }) => health === 'split').map(({ id }) => id);
  all = all.filter(
    ({ health, id, severity }) => health === 'split' || severity === 'critical' || !rivals.includes(hostOf(id) || id),
  );
  // The members of such a machine return when the list is right, so nobody must be advised to give them up.
  for (const renaming of all.filter(({ health }) => health === 'renaming')) {
    const caused = all.filter(
      ({ command, health, id }) => command !== undefined || (ABSENCES.includes(health) && hostOf(id) === renaming.id),
    );
    const severity = all.some((each) => each.severity === 'critical') ? 'critical' : 'warning';
    all = [{ ...renaming, severity }, ...all.filter((each) => each !== renaming && !caused.includes(each))];
  }
  // Several machines see the same trouble, and two equal series would be invalid metrics.
  const subjects = new Map(all.map((each) => [[each.health, each.id, each.group].join(), each]));
  return [...subjects.values()];
}

/** A config server that does not know the level of its cluster ends at once, and an older machine cannot say why. */
function withVersion(finding: Finding, version: string): Finding {
  if (finding.health !== 'config-down' || version.localeCompare(VERSION, 'en', { numeric: true }) >= 0) return finding;
  const remedy = `Its machine has version ${version}, and a cluster cannot go back after an upgrade. Install version ${VERSION} there.`;
  return { ...finding, remedy };
}

/** What does not change the verdict, but is worth knowing. */
export function machineNotes({ machines = [] }: ConfigState, { reports }: ClusterStatus): string[] {
  const troubles = machines.flatMap(({ host }) => reports?.ofMachine(host)?.troubles ?? []);
  const isRival = (host: string): boolean => troubles.some(({ id, kind }) => kind === 'split' && id === host);
  return machines.flatMap(({ host, state }) =>
    state === 'replaced' && !isRival(host)
      ? `The machine ${host} was given up, and joins again if it returns. 'slotcache machines remove ${host}' ends that.`
      : (reports?.ofMachine(host)?.notes ?? []),
  );
}

export function livenessOf(state: ConfigState, status: ClusterStatus, host: string): MachineListRow['health'] {
  const { observation, reports } = status;
  if (reports?.ofMachine(host) != null) return 'up';
  const answers =
    [...state.members.keys()].some((id) => hostOf(id) === host && observation(id)?.info != null) ||
    state.configs.some(({ address, id }) => hostOf(address) === host && reports?.isConnected(id)) ||
    proxyHostsOf(state, status).has(host);
  if (!answers) return 'down';
  return state.machines?.some((each) => each.host === host) === true ? 'unsupervised' : 'up';
}

/** The hosts on which a proxy is at work. */
export function proxyHostsOf(state: ConfigState, status: ClusterStatus): Set<string> {
  const working = [...state.proxies.values()].filter(({ runId }) => {
    const renewedMsAgo = Number(status.lease(runId)['renewed-ms-ago']);
    return renewedMsAgo >= 0 && renewedMsAgo <= SILENT_MS_MAX && status.reports?.ofProxy(runId) != null;
  });
  return new Set(working.map(({ address }) => hostOf(address)));
}
