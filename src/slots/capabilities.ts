/**
 * Capabilities: what the config servers can do together. That is the *level* of the cluster, because all of them must apply
 * one log in the same way. Code asks for a capability by name, and never guesses an age.
 *
 * What 0.6.0 has needs no question, because older daemons are refused (oldest-release.ts).
 */
import type { MemberParts } from './groups';

/** The level from which the config servers have each capability. Those up to 5 are for the replay of stored logs. */
export const CAPABILITY_LEVELS = {
  /** The view has the id and settings of the cluster, and the ids of its nodes. */
  identity: 1,
  'group-lease': 1,
  /** Databases have modes, and slot rules cover braces. */
  homes: 1,
  /** The cluster has a shape, and nodes join by themselves. */
  forming: 1,
  /** The state says which members are in sync, and members can be added and removed during a failover. */
  'in-sync': 2,
  /** The view says which replicas can serve cluster clients, and which addresses the members announce. */
  topology: 3,
  /** Without `cluster-clients` too, the view has the topology of a group whose members announce direct ports. */
  'direct-ports': 4,
  /** The leader alone judges the name of a setting, before it proposes it. */
  scopes: 5,
} as const;

/** Whether all config servers have this capability, by their state or by one of their views. */
export function clusterCan(
  { level = 0 }: { readonly level?: number | undefined },
  capability: keyof typeof CAPABILITY_LEVELS,
): boolean {
  return level >= CAPABILITY_LEVELS[capability];
}

/** The level of a view that names none. */
export function impliedLevel(clusterId: string): number {
  return clusterId === '' ? 0 : 1;
}

/** Whether a member is known to be a cache-server. It gets its node id with its first answer, and a stock server has none. */
export function isCacheServer({ node }: Pick<MemberParts, 'node'>): boolean {
  return Boolean(node);
}
