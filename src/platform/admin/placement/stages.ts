/**
 * A placement in two stages: some nodes move first, and the others may then use the hosts that these have left.
 * Each stage is an ordinary request, so the rules hold at every moment.
 */
import { sum } from '../../../base';
import type { PlacedNode, PlacementHost, PlacementRequest } from './layout';
import type { Placement } from './place';

/**
 * @param first the ids of the leaving and the wanted nodes of the first stage
 * @param placeStage returns null if a stage does not fit
 */
export function placeInStages(
  request: PlacementRequest,
  first: readonly string[],
  placeStage: (stage: PlacementRequest) => Placement[] | null,
): Placement[] | null {
  if (first.length === 0) return placeStage(request);
  const isFirst = ({ id }: { id: string }): boolean => first.includes(id);
  const gone = request.leaving.filter(isFirst);
  const leaving = request.leaving.filter((node) => !isFirst(node));
  const successors = request.wanted.filter(isFirst);
  const early = placeStage({
    ...request,
    placed: [...request.placed, ...leaving],
    leaving: gone,
    wanted: successors,
    avoid: [...request.avoid, ...gone.map(({ host }) => host)],
  });
  if (early === null) return null;
  const added = successors.map((node, i) => ({ ...node, host: early[i].host }));
  const late = placeStage({
    ...request,
    hosts: request.hosts.map((host) => changed(host, added, gone)),
    placed: [...request.placed, ...added],
    leaving,
    wanted: request.wanted.filter((node) => !isFirst(node)),
  });
  return late && [...early, ...late];
}

function changed(host: PlacementHost, added: readonly PlacedNode[], gone: readonly PlacedNode[]): PlacementHost {
  const isHere = (node: PlacedNode): boolean => node.host === host.name;
  const addedBytes = sum(added.filter(isHere), ({ chargeBytes }) => chargeBytes);
  // A load balancer keeps its memory until its clients have left.
  const freed = gone.filter((node) => isHere(node) && node.kind !== 'balancer');
  return {
    ...host,
    chargedBytes: host.chargedBytes + addedBytes - sum(freed, ({ chargeBytes }) => chargeBytes),
    usedBytes: host.usedBytes + addedBytes - sum(freed, ({ usedBytes = 0 }) => usedBytes),
  };
}
