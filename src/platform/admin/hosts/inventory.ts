/**
 * The inventory: each host with its last report, and the nodes that the records place on it.
 */
import { NODE_KINDS, type HostReport, type NodeKind } from '../../agent';
import { chargeOf } from '../clusters/node-spec';
import { countFreePorts } from '../clusters/ports';
import { activeNodesOf, CLUSTERS, isRetiring, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { PlacementHost } from '../placement';
import type { Platform } from '../platform';
import type { Store } from '../store';
import type { Liveness } from './agents';
import { DEFERRED } from './deployer';
import { HOSTS, type HostRecord } from './records';

export interface Host extends PlacementHost {
  readonly record: HostRecord;
  readonly report: HostReport | null;
  readonly state: Liveness | 'joining' | 'cordoned';
  readonly nodes: readonly (NodeRecord & { readonly cluster: string })[];
  /** The ports of nodes on all hosts that share its address. */
  readonly usedPorts: ReadonlySet<number>;
}

type Placed = Pick<ClusterRecord, 'spec' | 'nodes'>;
type Occupancy = ReturnType<typeof occupancyOf>;

/** Each round of the monitor audits every cluster, and each audit asks for the inventory. Records are immutable. */
const lastOccupancies = new WeakMap<Store, { clusters: readonly Placed[]; occupancy: Occupancy }>();

/** @param changed counts instead of the stored cluster of its name */
export function inventoryOf({ agents, settings, store }: Platform, changed?: Placed): Host[] {
  const { loads, ports } = occupancyWith(store, changed);
  const outdated = new Set(store.all(DEFERRED).flatMap(({ node }) => (isRetiring(node) ? [] : node.host)));
  return store.all(HOSTS).map((record) => {
    const { address, business, name, zone } = record;
    const report = agents.reportOf(name);
    const liveness = agents.livenessOf(name);
    const state = address === '' ? 'joining' : liveness === 'ready' && record.isCordoned ? 'cordoned' : liveness;
    const { chargedBytes, nodes } = loads.get(name) ?? { chargedBytes: 0, nodes: [] };
    const usedPorts = ports.get(address) ?? new Set<number>();
    const freeOf = (kind: NodeKind): number =>
      countFreePorts(settings['first-port'], kind, usedPorts, report?.firstEphemeralPort ?? 0);
    return {
      name,
      zone,
      business,
      isReady: state === 'ready' && !outdated.has(name),
      memoryBytes: report?.memoryBytes ?? 0,
      usedBytes: report?.usedBytes ?? 0,
      chargedBytes,
      cpuBusy: report?.cpuBusy ?? 0,
      networkBusy: report?.networkBusy ?? 0,
      freePorts: Object.fromEntries(NODE_KINDS.map((kind) => [kind, freeOf(kind)])) as Record<NodeKind, number>,
      record,
      report,
      state,
      nodes,
      usedPorts,
    };
  });
}

/** Whether so many hosts are silent that the fault may be the admin's own. A silent host without work does not count. */
export function isCutOff(platform: Platform): boolean {
  const hosts = inventoryOf(platform);
  const silent = hosts.filter(({ name }) => platform.agents.livenessOf(name) !== 'ready');
  return silent.filter((host) => activeNodesOf(host).length > 0).length >= hosts.length - silent.length;
}

function occupancyWith(store: Store, changed: Placed | undefined): Occupancy {
  const clusters = store.all(CLUSTERS);
  if (changed && !clusters.some(({ nodes, spec }) => nodes === changed.nodes && spec === changed.spec))
    return occupancyOf([...clusters.filter(({ spec }) => spec.name !== changed.spec.name), changed]);
  const last = lastOccupancies.get(store);
  if (last?.clusters.length === clusters.length && last.clusters.every((each, i) => each === clusters[i]))
    return last.occupancy;
  const occupancy = occupancyOf(clusters);
  lastOccupancies.set(store, { clusters, occupancy });
  return occupancy;
}

/** The nodes by the name of their host, and their ports by address. */
function occupancyOf(clusters: readonly Placed[]) {
  const loads = new Map<string, { chargedBytes: number; nodes: Host['nodes'][number][] }>();
  const ports = new Map<string, Set<number>>();
  for (const { nodes, spec } of clusters) {
    for (const node of nodes) {
      const load = loads.getOrInsert(node.host, { chargedBytes: 0, nodes: [] });
      load.chargedBytes += chargeOf(spec, node.kind);
      load.nodes.push({ ...node, cluster: spec.name });
      ports.getOrInsert(node.address, new Set()).add(node.port);
    }
  }
  return { loads, ports };
}
