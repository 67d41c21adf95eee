/**
 * placement: chooses hosts for the nodes of a cluster, and judges where they run. Pure and deterministic.
 */
export { place, type Placement, type PlacementRefusal } from './place';
export type { PlacedNode, PlacementHost, PlacementRequest, WantedNode } from './layout';
export { risksOf } from './risks';
export { violationsOf, type Violation } from './rules';
