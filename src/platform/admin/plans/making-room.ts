/**
 * If the nodes of a move fit nowhere, this finds other nodes of the cluster whose move makes room for them.
 */
import { groupBy, sum } from '../../../base';
import { activeNodesOf, dnsHostOf, entrancesOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import { isFront } from '../placement';
import { shapeOf, type NodeStates, type Shape } from './shape';

const TRIALS_MAX = 48;

/** Returns the shape of the plain move if that fits, or if nothing helps. */
export function shapeWithRoom(cluster: ClusterRecord, states: NodeStates, fits: (shape: Shape) => boolean): Shape {
  const plain = shapeOf(cluster, cluster.spec, states);
  if (fits(plain)) return plain;
  for (const nodes of candidatesOf(cluster, states, plain).slice(0, TRIALS_MAX)) {
    const ids = nodes.map(({ id }) => id);
    const shape = shapeOf(cluster, cluster.spec, { ...states, moving: [...states.moving, ...ids] });
    const successors = shape.wanted.filter(({ replaces }) => ids.includes(replaces)).map(({ id }) => id);
    const staged = { ...shape, makingRoom: [...ids, ...successors] };
    if (fits(staged)) return staged;
  }
  return plain;
}

/** Each host can be cleared for the other kind of node, or give up one node for its memory. The mildest comes first. */
function candidatesOf(
  cluster: ClusterRecord,
  { down, masters }: NodeStates,
  { leaving, wanted }: Shape,
): NodeRecord[][] {
  const needsFront = wanted.some(({ kind }) => isFront(kind));
  // Clients must not have to learn a new address only to make room.
  const fixed = dnsHostOf(cluster.spec) === null ? entrancesOf(cluster) : [];
  const movable = activeNodesOf(cluster)
    .filter(({ kind }) => kind === 'server' || (isFront(kind) && !needsFront))
    .filter((node) => !down.includes(node.id) && !leaving.includes(node) && !fixed.includes(node));
  const byHost = [...groupBy(movable, ({ host }) => host).values()];
  const singles = needsFront ? [] : byHost.flatMap((nodes) => (nodes.length > 1 ? nodes.map((node) => [node]) : []));
  const costOf = ({ id, kind }: NodeRecord): number => (kind === 'balancer' ? 10 : masters.includes(id) ? 3 : 2);
  return [...byHost, ...singles].sort((a, b) => sum(a, costOf) - sum(b, costOf));
}
