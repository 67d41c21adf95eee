/**
 * The metrics of a config server. Only the leader reports those of the cluster, so that sums are right.
 */
import type { MetricsSource, Sample } from '../metrics';
import type { ConfigNode } from './config-node';
import type { ControlPlane } from './control-plane';

export function configMetrics(node: ConfigNode): MetricsSource {
  const hasStarted = (): boolean => node.addresses.length > 0;
  return {
    isReady: () => hasStarted() && node.plane.status.leader !== 0,
    samples: () => (hasStarted() ? samplesOf(node.plane) : []),
  };
}

function* samplesOf({ raft, state: { view }, status }: ControlPlane): Iterable<Sample> {
  yield ['slotcache_config_has_leader', status.leader !== 0];
  yield ['slotcache_config_is_leader', raft.isLeader];
  yield ['slotcache_config_raft_term', raft.term];
  yield ['slotcache_config_raft_commit_index', raft.commit];
  yield ['slotcache_config_raft_applied_index', raft.applied];
  yield ['slotcache_config_raft_peers', status.voters.length];
  if (!raft.isLeader) return;
  yield ['slotcache_config_route_version', view.version];
  yield ['slotcache_config_groups', view.groups.length];
  for (const { id: group, epoch, members } of view.groups) {
    const seen = members.map(({ id, role }) => {
      const { health, link } = status.health(id);
      return { id, role, link, state: stateOf(health) };
    });
    const alive = seen.filter(({ state }) => state !== 'odown');
    yield ['slotcache_config_group_epoch', epoch, { group }];
    yield ['slotcache_config_group_masters', alive.filter(({ role }) => role === 'master').length, { group }];
    yield ['slotcache_config_group_replicas_in_sync', alive.filter(({ link }) => link === 'up').length, { group }];
    for (const { id, state } of seen) yield ['slotcache_config_node_state', 1, { group, node: id, state }];
  }
}

function stateOf(health: unknown): string {
  if (health === 'up' || health === 'busy') return health;
  return health === 'down' ? 'odown' : 'sdown';
}
