/**
 * Shape: which nodes must come and go so that a cluster matches a spec. The functions are pure.
 */
import type { NodeKind } from '../../agent';
import { isRetiring, nodesOf, type ClusterRecord, type ClusterSpec, type NodeRecord } from '../clusters/records';

export interface NewNode extends Pick<NodeRecord, 'id' | 'kind' | 'number' | 'group'> {
  readonly isMaster: boolean;
  /** The id of the node whose work it takes over; '' for none. */
  readonly replaces: string;
}

export interface Shape {
  readonly wanted: readonly NewNode[];
  readonly leaving: readonly NodeRecord[];
  readonly newGroups: readonly number[];
  readonly goneGroups: readonly number[];
  /** Ids of the leaving and wanted nodes that move first, to make room for the others. */
  readonly makingRoom?: readonly string[];
}

export interface NodeStates {
  /** Ids of the data nodes that are masters. */
  readonly masters: readonly string[];
  /** Ids of nodes that must be replaced by others. */
  readonly moving: readonly string[];
  /** Ids of nodes that do not run. */
  readonly down: readonly string[];
}

export function shapeOf(
  cluster: Pick<ClusterRecord, 'nodes' | 'lastNumbers'>,
  spec: ClusterSpec,
  { down, masters, moving }: NodeStates,
): Shape {
  const numbers = { ...cluster.lastNumbers };
  const wanted: NewNode[] = [];
  const leaving: NodeRecord[] = [];
  const add = (kind: NodeKind, group: number, isMaster: boolean, replaces = ''): void => {
    const number = (numbers[kind] ?? 0) + 1;
    numbers[kind] = number;
    wanted.push({ id: `${spec.name}-${kind}-${number}`, kind, number, group, isMaster, replaces });
  };
  const fit = (kind: NodeKind, group: number, count: number): void => {
    const staying = nodesOf(cluster, kind).filter((node) => node.group === group && !isRetiring(node));
    // A node that is down or moving goes first and a master last; otherwise the newest of the fullest zone.
    const removalPriority = ({ id, zone }: NodeRecord): number =>
      (masters.includes(id) ? -1000 : 0) +
      (down.includes(id) || moving.includes(id) ? 100 : 0) +
      staying.filter((node) => node.zone === zone).length;
    while (staying.length > count) {
      const surplus = staying.reduce((a, b) => (removalPriority(b) >= removalPriority(a) ? b : a));
      leaving.push(...staying.splice(staying.indexOf(surplus), 1));
    }
    for (const node of staying.filter(({ id }) => moving.includes(id))) {
      leaving.push(node);
      add(kind, group, masters.includes(node.id), node.id);
    }
    for (let i = staying.length; i < count; i++) add(kind, group, kind === 'server' && i === 0);
  };
  const groups = groupsOf(cluster.nodes);
  const highest = groups.at(-1) ?? 0;
  const newGroups = Array.from({ length: Math.max(0, spec.groups - groups.length) }, (_, i) => highest + i + 1);
  const goneGroups = groups.slice(spec.groups);
  fit('config', 0, spec.configs);
  for (const group of [...groups, ...newGroups])
    fit('server', group, goneGroups.includes(group) ? 0 : spec.replicas + 1);
  fit('proxy', 0, spec.proxies);
  fit('balancer', 0, spec.balancers);
  // Only an import adds or removes a mirror, but it moves like any other node.
  fit('mirror', 0, Math.min(1, nodesOf(cluster, 'mirror').length));
  return { wanted, leaving, newGroups, goneGroups };
}

/** Returns the groups of these nodes, in ascending order. */
export function groupsOf(nodes: readonly Pick<NodeRecord, 'kind' | 'group'>[]): number[] {
  return [...new Set(nodes.filter(({ kind }) => kind === 'server').map(({ group }) => group))].sort((a, b) => a - b);
}
