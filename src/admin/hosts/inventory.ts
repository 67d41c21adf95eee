/**
 * The inventory: each host with its last report, and the nodes that the records place on it.
 */
import { NODE_KINDS, type HostReport, type NodeKind } from '../../agent';
import { chargeOf } from '../clusters/node-spec';
import { freePortsOf } from '../clusters/ports';
import { CLUSTERS, type ClusterRecord, type NodeRecord } from '../clusters/records';
import type { PlacementHost } from '../placement';
import type { Platform } from '../platform';
import type { Liveness } from './agents';
import { DEFERRED } from './deployer';
import { HOSTS, type HostRecord } from './records';

export interface Host extends PlacementHost {
  readonly record: HostRecord;
  readonly report: HostReport | null;
  readonly state: Liveness | 'joining' | 'cordoned';
  readonly nodes: readonly (NodeRecord & { readonly cluster: string })[];
  /** Of all hosts with its address. */
  readonly usedPorts: ReadonlySet<number>;
}

/** @param changed counts instead of the stored cluster of its name */
export function inventoryOf(
  { agents, settings, store }: Platform,
  changed?: Pick<ClusterRecord, 'spec' | 'nodes'>,
): Host[] {
  const others = store.all(CLUSTERS).filter(({ spec }) => spec.name !== changed?.spec.name);
  const all = [...others, ...(changed ? [changed] : [])].flatMap(({ nodes, spec }) =>
    nodes.map((node) => ({ node: { ...node, cluster: spec.name }, chargeBytes: chargeOf(spec, node.kind) })),
  );
  const outdated = new Set(store.all(DEFERRED).map(({ node }) => node.host));
  return store.all(HOSTS).map((record) => {
    const { address, business, name, zone } = record;
    const report = agents.reportOf(name);
    const liveness = agents.livenessOf(name);
    const state = address === '' ? 'joining' : liveness === 'ready' && record.isCordoned ? 'cordoned' : liveness;
    const here = all.filter(({ node }) => node.host === name);
    const usedPorts = new Set(all.flatMap(({ node }) => (node.address === address ? [node.port] : [])));
    const freeOf = (kind: NodeKind): number =>
      freePortsOf(settings['first-port'], kind, usedPorts, report?.firstEphemeralPort ?? 0).length;
    return {
      name,
      zone,
      business,
      isReady: state === 'ready' && !outdated.has(name),
      memoryBytes: report?.memoryBytes ?? 0,
      usedBytes: report?.usedBytes ?? 0,
      chargedBytes: here.reduce((sum, { chargeBytes }) => sum + chargeBytes, 0),
      cpuBusy: report?.cpuBusy ?? 0,
      networkBusy: report?.networkBusy ?? 0,
      freePorts: Object.fromEntries(NODE_KINDS.map((kind) => [kind, freeOf(kind)])) as Record<NodeKind, number>,
      record,
      report,
      state,
      nodes: here.map(({ node }) => node),
      usedPorts,
    };
  });
}
