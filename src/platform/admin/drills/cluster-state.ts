/**
 * ClusterState: the state of a cluster as far as a drill depends on it. Each node is asked, because an agent reports a
 * frozen process as running.
 */
import type { FailoverReportRow, NodeListRow } from '../../../nodes/config';
import { infoField } from '../../../parts/metrics';
import type { ClusterView } from '../../../slots';
import { Control } from '../clusters/control';
import { configRowOf } from '../clusters/readiness';
import { activeNodesOf, endpointOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { Platform } from '../platform';
import type { FailoverSummary } from './records';

export interface NodeState extends NodeRecord {
  readonly pid: number;
  /** `replica` only for one that is in sync and can be promoted. */
  readonly role: 'master' | 'replica' | 'leader' | '';
  /** Why it does not work; '' if it does. */
  readonly trouble: string;
  readonly evictedKeys: number;
}

export interface ClusterState {
  readonly nodes: readonly NodeState[];
  readonly view: ClusterView;
  readonly isMoving: boolean;
  /** The groups whose automatic failover is paused. */
  readonly paused: readonly number[];
  /** The last changes of master, newest first. */
  readonly failovers: readonly FailoverSummary[];
}

/** PING would succeed at a config server without a leader, and at a proxy that cannot serve. */
const CHECKS = {
  config: ['STATUS'],
  server: ['INFO', 'persistence', 'stats'],
  proxy: ['EXISTS', '__drill:check'],
  balancer: ['EXISTS', '__drill:check'],
} as const;
const CHECK_MS_MAX = 1500;

/** Rejects if the config servers cannot answer. */
export async function readClusterState(platform: Platform, cluster: ClusterRecord): Promise<ClusterState> {
  const control = new Control(platform.world.timers, cluster);
  const nodes = activeNodesOf(cluster).flatMap(({ kind, ...node }) => (kind === 'mirror' ? [] : { ...node, kind }));
  const [view, members, configs, groups, moves, reports, checked] = await Promise.all([
    control.view(),
    control.read('NODE LIST'),
    control.read('CONFIG LIST'),
    control.read('GROUP LIST'),
    control.read('MOVE LIST'),
    control.read('FAILOVER REPORTS', 100),
    Promise.all(nodes.map((node) => check(platform, control, node))),
  ]);
  const roleOf = (node: NodeRecord): NodeState['role'] => {
    if (node.kind === 'server') return roleOfMember(members, endpointOf(node));
    return configRowOf(configs, node)?.role === 'leader' ? 'leader' : '';
  };
  return {
    nodes: checked.map((node) => ({ ...node, role: roleOf(node) })),
    view,
    isMoving: view.moves.length > 0 || (moves?.left ?? 0) > 0,
    paused: groups.filter((group) => group['automatic-failover'] === 'off').map(({ id }) => id),
    failovers: reports.map(summaryOf),
  };
}

async function check(
  platform: Platform,
  control: Control,
  node: NodeRecord & { kind: keyof typeof CHECKS },
): Promise<Omit<NodeState, 'role'>> {
  const status = platform.agents.statusOf(node);
  let [trouble, answer] = ['', ''];
  try {
    answer = String(await control.ask<string | number>(node, CHECKS[node.kind], CHECK_MS_MAX));
  } catch (error) {
    trouble = `does not serve: ${(error as Error).message}`;
  }
  if (hasDiskError(answer)) trouble = 'has failed to write to its disk';
  if (status?.state !== 'running') trouble = `is not running, but ${status?.state ?? 'unknown to its agent'}`;
  if (platform.agents.livenessOf(node.host) !== 'ready') trouble = `is on ${node.host}, whose agent is silent`;
  const evictedKeys = Number(infoField(answer, 'evicted_keys'));
  return { ...node, pid: status?.pid ?? 0, trouble, evictedKeys };
}

export function hasDiskError(info: string): boolean {
  return ['rdb_last_bgsave_status', 'aof_last_write_status'].some((name) => infoField(info, name) === 'err');
}

function roleOfMember(members: readonly NodeListRow[], id: string): NodeState['role'] {
  const member = members.find((each) => each.id === id);
  if (member?.health !== 'up' || member['reported-role'] !== member.role) return '';
  if (member.role === 'master') return 'master';
  const master = members.find(({ group, role }) => group === member.group && role === 'master');
  return member.link === 'up' && member.stream === master?.stream && member.priority > 0 ? 'replica' : '';
}

function summaryOf(report: FailoverReportRow): FailoverSummary {
  const { group, epoch, kind, outcome, phases } = report;
  return {
    group,
    epoch,
    kind,
    outcome,
    formerMaster: report['former-master'],
    newMaster: report['new-master'],
    detectedAfterMs: report['detected-after-ms'],
    phases,
    endedAtMs: report['ended-at-ms'],
  };
}

/** Why the cluster is not as sound as it was before the drill; null if it is. */
export function whyNotWhole(before: ClusterState, now: ClusterState): string | null {
  const troubled = now.nodes.find(({ trouble }) => trouble !== '');
  if (troubled !== undefined) return `${troubled.id} ${troubled.trouble}`;
  const changing = now.view.groups.find(({ state }) => state !== 'serving');
  if (changing !== undefined) return `group ${changing.id} is ${changing.state}`;
  const wasInSync = (id: string): boolean => before.nodes.some((node) => node.id === id && node.role !== '');
  const behind = now.nodes.find(({ id, kind, role }) => kind === 'server' && role === '' && wasInSync(id));
  return behind === undefined ? null : `${behind.id} is not in sync`;
}
