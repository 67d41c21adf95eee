/**
 * placement: chooses hosts for the nodes of a cluster, and checks where they run. It is pure and deterministic.
 *
 * layout.ts counts what each host and zone has. rules.ts says whether one more node may go to a host, and how well it
 * suits. search.ts looks for a host for every node, and place.ts improves and explains the result. If there is none,
 * hints.ts searches again with small changes, to say what would help. risks.ts names the losses that a cluster would
 * not survive. stages.ts places a move for which other nodes make room first.
 */
export { place, tryPlace, type Placement } from './place';
export type { PlacedNode, PlacementHost, PlacementRequest, WantedNode } from './layout';
export { risksOf } from './risks';
export { isFront, violationsOf, type Violation } from './rules';
export { placeInStages } from './stages';
