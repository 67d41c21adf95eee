/**
 * The findings about one data node, from what the monitor has observed. Redis and Valkey get all that their INFO permits.
 */
import { diagnoseAny } from '../../../net';
import { bytesText, percentText, printable, shellWord } from '../../../parts/documents';
import type { Group, Member } from '../../../slots';
import type { ClusterStatus } from '../api/cluster-status';
import type { Finding } from '../api/reply-types';
import { whyTooSmall } from '../failover/failover-requests';
import type { NodeInfo } from '../failover/info-reader';
import type { ConfigState } from '../state/state';
import { about, certificateFinding, CLUSTER, type MakeFinding, type Subject } from './finding';

const NEARLY_FULL_SHARE = 0.9;
const MORE_MEMORY =
  "'slotcache users usage' and 'slotcache keys largest' show what fills it, and 'slotcache keys delete PATTERN' removes keys. If all that is wanted, raise its maxmemory, add a group, or choose a maxmemory-policy that begins with 'allkeys'.";
const MORE_DISK = 'Make room on its disk, and check that it may write to its dir.';
const WATCH_LOGIN = { password: 'server-password of the config servers', tls: 'their tls-servers' };
const MASTER_LOGIN = { password: 'masterauth of the replica', tls: 'tls-replication of the replica' };
const CONFIG_LOGIN = { password: 'config-password of the data node', tls: 'tls-config of the data node' };

export function* memberFindings(
  state: ConfigState,
  status: ClusterStatus,
  group: Group,
  { id, role }: Member,
): Iterable<Finding> {
  const observation = status.observation(id);
  if (observation === undefined) return;
  const subject = { group: group.id, id, role };
  const { critical, warning } = about(subject);
  const isServing = role === 'master' && state.view.slotsOf(group.id).length > 0;
  const outage = isServing ? critical : warning;
  const { failure, health, info, problem, progress } = observation;
  if (health === 'wrong-node')
    return yield outage(health, problem, 'Remove that cause, or correct its address or its directory.');
  if (info === null) {
    const { cause, remedy } = diagnoseAny(failure, WATCH_LOGIN);
    if (health === 'busy')
      return yield outage(health, 'It has been in one command for seconds.', 'Wait, or send it SCRIPT KILL.');
    if (health === 'unobserved') return yield warning(health, `The config servers cannot watch it: ${cause}.`, remedy);
    return yield outage('down', `The config servers cannot reach it: ${cause}.`, remedy);
  }
  if (health === 'disk-error') yield outage(health, problem, MORE_DISK);
  else if (info.failedSave !== undefined)
    yield warning('saves-fail', `Its last ${info.failedSave} has failed.`, MORE_DISK);
  else if (info.lowDiskBytes !== undefined)
    yield warning(
      'disk-low',
      `Its disk has only ${bytesText(info.lowDiskBytes)} left.`,
      'Make room there, or enlarge it.',
    );
  if (info.isMemoryShort === true)
    yield warning(
      'memory-short',
      `It is at its memory-limit, so ${role === 'master' ? 'writes wait or are refused' : 'it may not follow its master'}.`,
      'If that lasts, give it more memory, or add a group.',
    );
  if (health === 'no-lease') {
    const found = info.configError === undefined ? null : diagnoseAny(info.configError, CONFIG_LOGIN);
    if (found === null) yield outage(health, problem, 'Check its config-servers, config-password and network.');
    else yield outage(health, `It gets no lease, because it cannot use a config server: ${found.cause}.`, found.remedy);
  }
  if (info.certificateEnd !== undefined) yield certificateFinding(subject, info.certificateEnd);
  const doing = progress ? `It is ${progress}.` : null;
  // During a change of master, the roles are in flux. But it may wait for this load.
  if (group.state !== 'serving') {
    if (doing !== null && info.report.isLoading) yield warning('syncing', doing, 'Wait until it has them.');
  } else if (role === 'master') {
    yield* masterFindings(subject, info, outage, doing);
  } else {
    const lack = whyTooSmall(info, status.observation(group.master!.id)?.info);
    if (lack !== null) yield warning('small-replica', `It ${lack}.`, 'Give it the maxmemory of its master.');
    yield* replicaFindings(subject, info, state.members.get(id)?.gap !== undefined, doing);
  }
}

const COMPRESSION_OBSTACLES = new Map<string, [cause: string, remedy: string]>([
  ['disk', ['It compresses no further data, because its disk could not hold their files.', 'Enlarge its disk.']],
  [
    'replica',
    [
      'It compresses no further data, because a replica is a Redis or an older release, and could not hold them.',
      'Upgrade or remove that replica.',
    ],
  ],
  [
    'setting',
    [
      'Its data fit only compressed, but value-compression is no, so they grow with each write.',
      'Set value-compression to auto.',
    ],
  ],
]);

function* masterFindings(
  subject: Subject,
  { compression, memory, report }: NodeInfo,
  outage: MakeFinding,
  doing: string | null,
): Iterable<Finding> {
  if (report.isLoading || report.isPending || report.role !== 'master')
    return yield outage(
      'no-master',
      doing ?? 'It is loading its data, or has not taken its role yet.',
      'Wait, and read its log.',
    );
  const { evictableBytes = 0, maxBytes, usedBytes } = memory;
  const share = maxBytes === 0 ? 0 : Math.max(0, usedBytes - evictableBytes) / maxBytes;
  if (share >= 1) yield outage('memory-full', 'It is full and can evict nothing, so it refuses writes.', MORE_MEMORY);
  else if (share >= NEARLY_FULL_SHARE)
    yield about(subject).warning(
      'memory-low',
      `Keys that it cannot evict take ${percentText(share)} of its maxmemory.`,
      MORE_MEMORY,
    );
  const obstacle = COMPRESSION_OBSTACLES.get(compression?.obstacle ?? '');
  // A cache only holds fewer keys for it.
  if (obstacle !== undefined && evictableBytes === 0 && share > 0)
    yield about(subject).warning('compression-limited', ...obstacle);
}

function* replicaFindings(subject: Subject, info: NodeInfo, hasGap: boolean, doing: string | null): Iterable<Finding> {
  const { warning } = about(subject);
  const { linkError, replicationError, report } = info;
  if (replicationError !== '') {
    yield warning('no-link', `It has stopped following its master: ${replicationError}`, 'Read its log.');
  } else if (report.isSyncing || report.isLoading) {
    yield warning('syncing', doing ?? 'It is loading the data of its group.', 'Wait until it has them.');
  } else if (linkError !== undefined) {
    const { cause, remedy } = diagnoseAny(linkError, MASTER_LOGIN);
    yield warning('no-link', `It gets no writes from its master: ${cause}.`, remedy);
  } else if (!report.isLinkUp) {
    const remedy =
      info.isMemoryShort === true
        ? 'Mend the other problems.'
        : 'If that lasts, read its log, and check its masterauth and tls-replication.';
    yield warning('no-link', 'It is not connected to its master.', remedy);
  } else if (hasGap || info.isCatchingUp === true) {
    yield warning(
      'behind',
      doing ?? 'It does not keep up with its master.',
      'If that lasts, check the network between them, and its CPU.',
    );
  }
}

/** Each master that has keys of such a user reports it, so there is one finding for all of them. */
export function* userFindings({ view }: ConfigState, status: ClusterStatus): Iterable<Finding> {
  const reported = view.groups.flatMap(
    ({ master }) => (master && status.observation(master.id)?.info?.fullUsers) ?? [],
  );
  const { warning } = about(CLUSTER);
  for (const [name, all] of Map.groupBy(reported, ([user]) => user)) {
    const share = Math.max(...all.map(([, each]) => each));
    const effect = share >= 1 ? 'are refused' : 'will be refused at 100 %';
    const command = `slotcache users set ${shellWord(printable(name))}`;
    yield warning(
      'user-memory-low',
      `The user ${printable(name)} has ${percentText(Math.min(1, share))} of its memory, and its writes ${effect}.`,
      `Remove keys with 'slotcache keys delete PATTERN', or run '${command} --memory SIZE'. For a cache, run '${command} --when-full evict'.`,
    );
  }
}

/** Names the data that members have given up. */
export function setAsideNotes({ members }: ConfigState, status: ClusterStatus): string[] {
  return [...members.keys()].flatMap((id) => {
    const { bytes, count, path } = status.observation(id)?.info?.setAside ?? {};
    if (path === undefined) return [];
    const files = count === 1 ? 'one file' : `${count} files`;
    const effect = path.endsWith('.aof') ? 'if it has acknowledged writes' : 'also over newer keys of the same names';
    const remedy = `On its machine, 'slotcache backups restore --replace ${shellWord(path)}' loads ${count === 1 ? 'it' : 'the newest'}, ${effect}`;
    return `set-aside: ${id} keeps data that the cluster may lack, in ${files} of ${bytesText(bytes!)}. ${remedy}.`;
  });
}

/** Whether an automatic failover could promote this replica now, and would keep the data. */
export function couldTakeOver(state: ConfigState, status: ClusterStatus, group: Group, id: string): boolean {
  const { health, info } = status.observation(id) ?? {};
  // A replica that is busy for a moment still has a fresh INFO. Under load, all replicas of a group can be so at once.
  if ((health !== 'up' && health !== 'busy') || info == null || state.members.get(id)?.gap !== undefined) return false;
  if (state.members.get(group.master!.id)!.confirmers?.runIds.includes(info.report.runId) === false) return false;
  if (info.isCatchingUp === true || whyTooSmall(info, status.observation(group.master!.id)?.info) !== null)
    return false;
  return info.report.isLinkUp && !info.report.isSyncing && info.report.priority > 0;
}
