/**
 * The metrics of a config server. Only the leader reports those of the cluster, so that sums are right.
 */
import type { MetricsSource } from '../../parts/metrics';
import type { Sample } from '../../parts/prometheus';
import { certificateSamples } from '../../parts/views';
import { GROUP_NONE, SLOT_COUNT } from '../../slots';
import type { ConfigNode } from './config-node';
import type { ControlPlane } from './control-plane';
import { findingsOf } from './health/findings';

/** A server with such a health answers, but its group cannot rely on it. */
const UNFIT = ['wrong-node', 'no-lease', 'disk-error'];

export function configMetrics(node: ConfigNode): MetricsSource {
  const hasStarted = (): boolean => node.addresses.length > 0;
  return {
    isReady: () => hasStarted() && node.plane.readiness.isReady,
    samples: () => (hasStarted() ? [...samplesOf(node.plane), ...certificateSamples(node.serverSockets)] : []),
  };
}

function* samplesOf(plane: ControlPlane): Iterable<Sample> {
  const { raft, status } = plane;
  const { view } = plane.state;
  yield ['slotcache_config_has_leader', status.leader !== 0];
  yield ['slotcache_config_is_leader', raft.isLeader];
  yield ['slotcache_config_raft_term', raft.term];
  yield ['slotcache_config_raft_commit_index', raft.commit];
  yield ['slotcache_config_raft_applied_index', raft.applied];
  yield ['slotcache_config_raft_peers', status.voters.length];
  // Followers report this too, so that an election does not interrupt its alert.
  for (const { id: group } of view.groups)
    yield ['slotcache_config_failover_paused', plane.state.isPaused(group), { group }];
  if (!raft.isLeader) return;
  yield ['slotcache_config_route_version', view.version];
  yield ['slotcache_config_groups', view.groups.length];
  yield ['slotcache_config_failure_tolerance', toleranceOf(plane)];
  yield* slotSamples(plane);
  yield* failoverSamples(plane);
  yield* problemSamples(plane);
  for (const { id: group, epoch, members } of view.groups) {
    const seen = members.map(({ id, role }) => {
      const { health, link } = status.health(id);
      return { id, role, link, state: stateOf(String(health)) };
    });
    const alive = seen.filter(({ state }) => state !== 'odown' && !UNFIT.includes(state));
    yield ['slotcache_config_group_epoch', epoch, { group }];
    yield ['slotcache_config_group_members', members.length, { group }];
    yield ['slotcache_config_group_masters', alive.filter(({ role }) => role === 'master').length, { group }];
    yield ['slotcache_config_group_replicas_in_sync', alive.filter(({ link }) => link === 'up').length, { group }];
    for (const { id, state } of seen) yield ['slotcache_config_node_state', 1, { group, node: id, state }];
  }
}

/** How many more config servers may fail before the others have no majority. */
function toleranceOf({ id, peers, voters }: ControlPlane): number {
  const reached = [id, ...(peers.connected ?? [])];
  return voters.filter((voter) => reached.includes(voter)).length - Math.floor(voters.length / 2) - 1;
}

function* problemSamples({ state, status }: ControlPlane): Iterable<Sample> {
  const findings = findingsOf(state, status);
  for (const severity of ['critical', 'warning'])
    yield ['slotcache_config_problems', findings.filter((each) => each.severity === severity).length, { severity }];
  for (const { health: kind, id, role, severity } of findings)
    yield ['slotcache_config_problem', 1, { severity, kind, node: id || role }];
}

function* slotSamples({ state: { view }, status }: ControlPlane): Iterable<Sample> {
  const unassigned = view.slotsOf(GROUP_NONE).length;
  yield ['slotcache_config_slots', SLOT_COUNT - unassigned, { state: 'assigned' }];
  yield ['slotcache_config_slots', unassigned, { state: 'unassigned' }];
  const moves = status.moves() as { state: string; left: number; keys: number } | null;
  if (moves == null) return;
  yield ['slotcache_config_moves_left', moves.left, { state: moves.state === 'paused' ? 'paused' : 'moving' }];
  yield ['slotcache_config_moves_keys', moves.keys];
}

/** The last automatic failover of each group. It is in the replicated state, so every leader reports the same. */
function* failoverSamples({ state: { reports, view } }: ControlPlane): Iterable<Sample> {
  const failovers = reports.filter(({ kind, outcome }) => kind === 'automatic' && outcome === 'promoted');
  for (const { id: group } of view.groups) {
    const last = failovers.filter((each) => each.group === group).at(-1);
    const durationMs = last === undefined ? 0 : last.detectedAfterMs + last.endedAtMs - last.beganAtMs;
    yield ['slotcache_config_last_failover_timestamp_seconds', (last?.endedAtMs ?? 0) / 1000, { group }];
    yield ['slotcache_config_last_failover_duration_seconds', durationMs / 1000, { group }];
  }
}

function stateOf(health: string): string {
  if (health === 'up' || health === 'busy' || UNFIT.includes(health)) return health;
  return health === 'down' ? 'odown' : 'sdown';
}
