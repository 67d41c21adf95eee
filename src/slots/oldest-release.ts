/**
 * The oldest release whose daemons can be in one cluster with this version, and what an older one is told.
 *
 * Each side refuses the other by what it can see of it:
 *
 *   a config server sees   an older config server by the level that it knows (nodes/config/peers/level-keeper.ts)
 *                          an older data node by its INFO (nodes/config/failover/wrong-node.ts)
 *                          an older proxy or mirror by what it does not say (nodes/config/proxy-watch.ts)
 *   the other daemons see  older config servers by the level of their view (parts/views/view-link.ts)
 *
 * Stored data have no such limit. The level of an older state is raised before the cluster serves.
 */
import type { ClusterView } from './view';

/** The level of a cluster of 0.5.0. Only the code that applies the Raft log needs to know lower ones. */
export const OLDEST_LEVEL = 4;

/** The end of a sentence about a daemon that is refused for its age. */
export const TOO_OLD =
  'is older than 0.5.0: upgrade the cluster to 0.5.0 first, or stop all daemons and start them all with the new version';

/** @param version as INFO has it in `slotcache_version` */
export function isOutdatedVersion(version: string): boolean {
  return /^0\.[0-4]\./.test(version);
}

/** Whether no daemon may follow this view. A new cluster gets its level after its first views, which have no groups. */
export function isOutdatedView({ groups, level }: ClusterView): boolean {
  return level < OLDEST_LEVEL && groups.length > 0;
}
