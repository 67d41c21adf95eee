/**
 * Fields of the section "replication" of INFO that show the duty, group and lease of a managed node. Config servers
 * and operators read them.
 */
import type { Fields } from '../../../parts/metrics';
import { certificateEndOf, dutyWord } from '../../../parts/views';
import type { DataNode } from '../data-node';
import { announcementOf } from '../cluster-clients/endpoints';
import { oneLine } from '../replication/info';

/** A node without config servers has none of these fields, so that it looks like a Redis. */
export function controlPlaneFields(node: DataNode): Fields {
  const { controlPlane, gracefulShutdown, persistence, replication, states, world } = node;
  const { values } = node.settings;
  if (controlPlane === null) return {};
  const { configServer, duty, epoch, group, guard, isPending, lastDemotion, viewVersion } = controlPlane;
  const { answeredMs, grants, identity } = controlPlane;
  const nowMs = world.clock.monotonicMs();
  return {
    slotcache_managed: 1,
    // A leader of 0.6.0 lets no replica confirm writes unless all replicas of the group list the first word.
    slotcache_capabilities: 'confirmers quotas',
    slotcache_node: identity.node,
    slotcache_cluster: controlPlane.knownCluster(),
    slotcache_data_group: identity.group,
    slotcache_identity_error: controlPlane.identityError,
    slotcache_duty: duty === 'pending' || (isPending && duty !== 'unassigned') ? 'pending' : dutyWord(duty),
    slotcache_pending: isPending ? 1 : 0,
    slotcache_group: group,
    slotcache_epoch: epoch,
    slotcache_lease_ms: guard.isHeld(nowMs) ? Math.floor(guard.lease.leftMs(nowMs)) : 0,
    slotcache_lease_source: guard.source(nowMs),
    slotcache_fenced_epoch: grants.fencedEpoch(nowMs),
    slotcache_renewed_ms_ago: answeredMs === null ? -1 : Math.round(nowMs - answeredMs),
    slotcache_replicas_needed: Math.max(replication.fixedQuorum, values['min-replicas-to-write']),
    slotcache_write_quorum: values['write-quorum'],
    slotcache_confirmers: controlPlane.confirmers.count,
    slotcache_lacks_quorum: Number(duty === 'serve' && node.quorum?.isLacking === true),
    slotcache_acknowledged_offset: replication.acknowledgedOffset,
    slotcache_left_behind: Number(replication.isReplica && replication.replicaRole.isLeftBehind),
    slotcache_keeps_files: Number(persistence.keepsFiles),
    slotcache_clean_runs: isPending ? controlPlane.cleanStop.runIds.join(' ') : '',
    slotcache_kept_run: controlPlane.standing.keptRunId,
    slotcache_stopping: Number(gracefulShutdown.awaitsReplicas),
    slotcache_write_error: states.misconfiguration ?? '',
    slotcache_link_error: replication.isReplica ? oneLine(replication.replicaRole.linkFailure) : '',
    slotcache_config_error: oneLine(controlPlane.configFailure),
    slotcache_certificate_end: certificateEndOf(node.serverSockets),
    slotcache_value_compression: node.settings.getText('value-compression')!,
    slotcache_overridden: controlPlane.sharedSettings.overridden.join(' '),
    slotcache_room: controlPlane.sharedSettings.roomText,
    slotcache_announcement: node.clusterClients === null && node.directPort === null ? '' : announcementOf(node),
    slotcache_low_disk_bytes: node.diskSpace.lowBytes() ?? '',
    slotcache_memory_short: Number(node.memory.isShort),
    slotcache_clock_correction_ms: node.clusterClock?.correctionMs ?? 0,
    slotcache_view: viewVersion,
    slotcache_config_server: configServer ?? '',
    last_demotion_discarded_bytes: lastDemotion?.discardedBytes ?? 0,
    last_demotion_file: lastDemotion?.file ?? '',
  };
}
