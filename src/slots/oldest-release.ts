/**
 * The oldest release whose daemons can be in one cluster with this version, and what an older one is told.
 *
 * Each daemon tells its version to those that judge it:
 *
 *   a data node         in INFO, to the config servers (nodes/config/failover/wrong-node.ts)
 *   a proxy or mirror   in each renewal of its lease, to the leader (nodes/config/proxy-watch.ts)
 *   a config server     in HELLO, to the daemons that follow its views (parts/views/view-link.ts). Among themselves, the
 *                       config servers judge by the level that each knows (nodes/config/peers/level-keeper.ts).
 *   a machine           in its card, to the other machines (programs/machine/admission.ts)
 *   an agent, an admin  in each poll and its answer, to each other (platform/agent/protocol.ts)
 *
 * Proxies, mirrors, machines and admins of 0.6.0 do not tell it there, and pass. Only the two places that are marked with
 * UNTOLD VERSION look further, and they can go when 0.6.0 is no longer supported.
 *
 * Stored data have no such limit. The level of an older state is raised before the cluster serves.
 */
import type { ClusterView } from './view';

export const OLDEST_VERSION = '0.6.0';

/** The highest level that OLDEST_VERSION knows. A config server of this version does not lead a cluster below it. */
export const OLDEST_LEVEL = 5;

/** A leader of 0.6.0 also serves at this level, until all config servers and a data node have answered it. */
const OLDEST_VIEW_LEVEL = 4;

/** The end of a sentence about a daemon that is refused for its age. */
export const TOO_OLD = `is older than ${OLDEST_VERSION}: upgrade the cluster to ${OLDEST_VERSION} first, or stop all daemons and start them all with the new version`;

/** Whether a version such as `0.5.0` is older than OLDEST_VERSION. A text that is no version is not. */
export function isOutdatedVersion(version: string): boolean {
  return rankOf(version) < rankOf(OLDEST_VERSION);
}

function rankOf(version: string): number {
  const [major, minor, patch] = version.split('.').map((part) => Number.parseInt(part, 10));
  return (major * 1000 + minor) * 1000 + patch;
}

/** Whether no daemon may follow this view. A new cluster gets its level after its first views, which have no groups. */
export function isOutdatedView({ groups, level }: ClusterView): boolean {
  return level < OLDEST_VIEW_LEVEL && groups.length > 0;
}
