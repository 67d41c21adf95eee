/**
 * Orphans: clusters of which the hosts have nodes or copies that the records lack.
 */
import { Problem } from '../../../operations';
import { clusterOfNode, type CopyStatus, type Revision } from '../../agent';
import { groupBy } from '../../../base';
import { CLUSTERS } from '../clusters/records';
import { DEFERRED } from '../hosts/deployer';
import { HOSTS } from '../hosts/records';
import type { Plan } from '../plans/plan';
import type { Platform } from '../platform';
import type { Store } from '../store';
import { REVISIONS } from './records';

export interface Orphan {
  readonly name: string;
  readonly business: string;
  readonly hosts: string[];
  /** The ids of the nodes that no record has. */
  readonly nodes: string[];
  /** Whether the rest of the cluster is in the records. */
  readonly isManaged: boolean;
}

/** A cluster has this history until its first change after an upgrade from format 1. */
const UNCOUNTED = [{ epoch: 0, number: 0 }];

export function historyOf(store: Store, name: string): readonly Revision[] {
  return store.get(REVISIONS, name) ?? (store.get(CLUSTERS, name) === undefined ? [] : UNCOUNTED);
}

/** Whether this state has had the revision, or has replaced it by creating or adopting the cluster later. */
export function isKnown(store: Store, { cluster, revision }: CopyStatus): boolean {
  return historyOf(store, cluster).some(({ epoch, number }, i) =>
    revision.epoch === epoch ? revision.number <= number : i === 0 && revision.epoch < epoch,
  );
}

/** The ids of the nodes on a host that are neither in a record nor due for removal, by their cluster. */
export function strangersOn({ agents, store }: Platform, host: string): Map<string, string[]> {
  const ids = agents.reportOf(host)?.nodes.map(({ id }) => id) ?? [];
  return groupBy(ids, (id) => {
    const name = clusterOfNode(id);
    if (name === null || store.get(DEFERRED, `${host}/${id}`) !== undefined) return undefined;
    return store.get(CLUSTERS, name)?.nodes.some((node) => node.id === id && node.host === host) ? undefined : name;
  });
}

export function orphansOf(platform: Platform): Orphan[] {
  const { agents, store } = platform;
  const orphans = new Map<string, Orphan>();
  for (const { business, name: host } of store.all(HOSTS)) {
    const copies = agents.pollOf(host)?.copies.filter((each) => each.hasContents && !isKnown(store, each)) ?? [];
    const strangers = strangersOn(platform, host);
    for (const name of new Set([...strangers.keys(), ...copies.map(({ cluster }) => cluster)])) {
      const isManaged = store.get(CLUSTERS, name) !== undefined;
      if (isManaged && !strangers.has(name)) continue;
      const orphan = orphans.getOrInsert(`${business}/${name}`, { name, business, hosts: [], nodes: [], isManaged });
      orphan.hosts.push(host);
      orphan.nodes.push(...(strangers.get(name) ?? []));
    }
  }
  return [...orphans.values()];
}

/** An agent would take a new node for the stranger of the same id, and a rollback would remove it. @throws Problem conflict */
export function requireNoOrphan(platform: Platform, { added, spec }: Pick<Plan, 'added' | 'spec'>): void {
  const isInTheWay = ({ hosts, isManaged, name }: Orphan): boolean =>
    name === spec.name && (!isManaged || added.some(({ node }) => hosts.includes(node.host)));
  if (!orphansOf(platform).some(isInTheWay)) return;
  const hints = [`slotcache clusters adopt ${spec.name}`];
  throw new Problem('conflict', `the hosts have nodes of '${spec.name}' that this admin does not manage`, { hints });
}
