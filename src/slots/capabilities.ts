/**
 * Capabilities: what a peer of any version can do. Code asks for a capability by name, and never guesses an age.
 *
 * A data node lists its capabilities in INFO, and a proxy or mirror in each renewal of its lease. The config servers have
 * theirs together, as the *level* of the cluster, because all of them must apply one log in the same way. Versions up to
 * 0.2.0 send no list. Only this file knows the signs by which their lists are derived. Unknown names are ignored.
 */
import type { MemberParts } from './groups';

/** The level from which the config servers have each capability. */
export const CAPABILITY_LEVELS = {
  /** The view has the id and settings of the cluster, and the ids of its nodes. */
  identity: 1,
  'group-lease': 1,
  'unwritable-masters': 1,
  /** Settings and libraries are kept for all servers. */
  common: 1,
  /** Databases have modes, and slot rules cover braces. */
  homes: 1,
  /** The cluster has a shape, and nodes join by themselves. */
  forming: 1,
  'durable-moves': 1,
  'dual-write-options': 1,
  /** The state says which members are in sync, and members can be added and removed during a failover. */
  'in-sync': 2,
  /** Renewals may list capabilities. */
  lists: 2,
  /** The state has the machines of `slotcache node`, and settings for all proxies. */
  machines: 3,
  /** The view says which replicas can serve cluster clients, and which addresses the members announce. */
  topology: 3,
  /** The state says whether a restore runs. */
  restores: 3,
  /** The schedule and the retention of backups are settings of the cluster. */
  'backup-settings': 4,
  /** Machines can reserve a stop, and get new names. */
  'machine-changes': 4,
  /** Without `cluster-clients` too, the view has the topology of a group whose members announce direct ports. */
  'direct-ports': 4,
  /** The state says which replicas confirm the writes of a master. */
  confirmers: 5,
  /** The leader alone judges the name of a setting, before it proposes it. COMMON SET has the option REPLACES. */
  scopes: 5,
} as const;

/** Those of every cache-server that has a node id, as since version 0.2.0. */
const OF_IDENTIFIED_SERVERS = ['homes', 'group-lease', 'durable-moves', 'numbered-commands', 'routed-views'] as const;
/**
 * With `sync-report`, INFO says whether the node keeps files, and how far it has acknowledged writes. With `member-info`,
 * INFO MEMBER has only the fields that a config server reads. With `confirmers`, the node knows `write-quorum auto`.
 */
export const SERVER_CAPABILITIES = [
  ...OF_IDENTIFIED_SERVERS,
  'sync-report',
  'member-info',
  'cluster-clients',
  'confirmers',
] as const;

/** Those of every proxy or mirror that says HOMES, as version 0.2.0 does. */
const OF_HOMES_FOLLOWERS = ['homes', 'dual-write-options'] as const;
export const FOLLOWER_CAPABILITIES = [...OF_HOMES_FOLLOWERS] as const;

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

/** Whether a data node has this capability, by its INFO or by its entry in a view. A stock server has none. */
export function serverCan(
  { capabilities, node }: Pick<MemberParts, 'node'> & { readonly capabilities?: readonly string[] | undefined },
  capability: (typeof SERVER_CAPABILITIES)[number],
): boolean {
  if (capabilities !== undefined) return capabilities.includes(capability);
  return Boolean(node) && (OF_IDENTIFIED_SERVERS as readonly string[]).includes(capability);
}

/** Whether a proxy or mirror has this capability, by a renewal of its lease. */
export function followerCan(
  renewal: { readonly capabilities?: readonly string[]; readonly knowsHomes?: true; readonly report?: string },
  capability: (typeof FOLLOWER_CAPABILITIES)[number] | 'holds-slots',
): boolean {
  const { capabilities, knowsHomes, report } = renewal;
  // A proxy says `holds-slots` as its report, and only while its view has a move.
  return [...(capabilities ?? (knowsHomes ? OF_HOMES_FOLLOWERS : [])), report].includes(capability);
}
