/**
 * What one node of a Redis Cluster says in CLUSTER NODES. Unlike a topology, it is never stale about the node itself, and
 * it shows the slots that are on their way.
 */
import { CLUSTER_SLOT_COUNT, type Topology } from '../../../parts/external';

export interface ClusterNode {
  readonly id: string;
  readonly owned: ReadonlySet<number>;
  readonly importing: ReadonlySet<number>;
  /** The id of the node to which each slot is going. */
  readonly migrating: ReadonlyMap<number, string>;
  /** The ids of all nodes that own slots, as far as this one knows. */
  readonly owners: readonly string[];
}

/** Returns null if the text does not describe the node itself. */
export function parseClusterNode(text: string): ClusterNode | null {
  const lines = text.split('\n').map((line) => line.trim().split(' '));
  const own = lines.find((words) => words.at(2)?.includes('myself'));
  if (own === undefined) return null;
  const owned = new Set<number>();
  const importing = new Set<number>();
  const migrating = new Map<number, string>();
  for (const word of own.slice(8)) {
    const open = /^\[(\d+)-([<>])-(\w+)\]$/.exec(word);
    if (open === null) {
      const [from, to = from] = word.split('-').map(Number);
      for (let slot = from; slot <= to && slot < CLUSTER_SLOT_COUNT; slot++) owned.add(slot);
    } else if (open[2] === '<') importing.add(Number(open[1]) % CLUSTER_SLOT_COUNT);
    else migrating.set(Number(open[1]) % CLUSTER_SLOT_COUNT, open[3]);
  }
  const owners = lines.filter((words) => /^\d/.test(words.at(8) ?? '')).map(([id]) => id);
  return { id: own[0], owned, importing, migrating, owners };
}

/** Returns null unless the topology is that of a Redis Cluster. */
export function slotsOfMaster(topology: Topology, index: number): number[] | null {
  if (topology.kind !== 'cluster') return null;
  return Array.from({ length: CLUSTER_SLOT_COUNT }, (_, slot) => slot).filter(
    (slot) => topology.masterOf(slot) === index,
  );
}
