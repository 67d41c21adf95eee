/**
 * Fields of the section "replication" of INFO that show the duty, group and lease of a managed node. Config servers
 * and operators read them.
 */
import type { Fields } from '../../metrics';
import { dutyWord } from '../../views';
import type { DataNode } from '../data-node';

/** A node without config servers has none of these fields, so that it looks like a Redis. */
export function controlPlaneFields({ controlPlane, runId, world }: DataNode): Fields {
  if (controlPlane === null) return {};
  const { configServer, duty, epoch, group, guard, isPending, lastDemotion, viewVersion } = controlPlane;
  const nowMs = world.clock.monotonicMs();
  return {
    slotcache_managed: 1,
    slotcache_node: runId,
    slotcache_duty: duty === 'pending' || (isPending && duty !== 'unassigned') ? 'pending' : dutyWord(duty),
    slotcache_pending: isPending ? 1 : 0,
    slotcache_group: group,
    slotcache_epoch: epoch,
    slotcache_lease_ms: guard.isHeld(nowMs) ? Math.floor(guard.lease.leftMs(nowMs)) : 0,
    slotcache_view: viewVersion,
    slotcache_config_server: configServer ?? '',
    last_demotion_discarded_bytes: lastDemotion?.discardedBytes ?? 0,
    last_demotion_file: lastDemotion?.file ?? '',
  };
}
