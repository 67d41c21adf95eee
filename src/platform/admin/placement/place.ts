/**
 * The planner: a host for each wanted node, with reasons and alternates, or a refusal with reasons and hints.
 */
import { hintsFor, RESTARTS_PER_TRIAL, STEPS_PER_TRIAL } from './hints';
import type { PlacementRequest, WantedNode } from './layout';
import { partsOf, scoreOf } from './rules';
import { Search, type DeadEnd } from './search';

const RESTARTS_MAX = 64;
const STEPS_MAX = 1_000_000;
const ALTERNATES_MAX = 3;
const IMPROVEMENT_ROUNDS = 3;

/** Scores and alternates hold with all other nodes where the plan has them. */
export interface Placement {
  readonly node: string;
  readonly host: string;
  /** How well the host suits the node, from 0 to 100. */
  readonly score: number;
  /** The reasons for the score, each from 0 to 1. */
  readonly parts: Record<string, number>;
  readonly alternates: { readonly host: string; readonly score: number }[];
}

export interface PlacementRefusal extends DeadEnd {
  /** The number of hosts. */
  readonly evaluated: number;
  /** Each of these changes alone makes the request fit. */
  readonly hints: string[];
}

/** Placements are in the order of `wanted`. The search is bounded, so it can miss a plan that barely fits on many hosts. */
export function place(request: PlacementRequest): { placements: Placement[] } | { refusal: PlacementRefusal } {
  const search = new Search(request);
  if (!search.run(RESTARTS_MAX, STEPS_MAX)) {
    return { refusal: { ...search.deadEnd, evaluated: request.hosts.length, hints: hintsFor(request) } };
  }
  return { placements: finish(search, request) };
}

/** A short search without hints. `place` also finds a plan if this does. */
export function tryPlace(request: PlacementRequest): Placement[] | null {
  const search = new Search(request);
  return search.run(RESTARTS_PER_TRIAL, STEPS_PER_TRIAL) ? finish(search, request) : null;
}

function finish(search: Search, request: PlacementRequest): Placement[] {
  // An early choice did not know the later ones, and a restart chose with noise.
  for (let round = 0; round < IMPROVEMENT_ROUNDS; round++) for (const node of request.wanted) improve(search, node);
  return request.wanted.map((node) => explain(search, node));
}

function improve(search: Search, node: WantedNode): void {
  const site = search.plan.get(node)!;
  search.unassign(node);
  const [best] = search.choices(node);
  search.put(node, best.score > scoreOf(node, site) ? best.site : site);
}

function explain(search: Search, node: WantedNode): Placement {
  const site = search.plan.get(node)!;
  search.unassign(node);
  const others = search.choices(node).filter((choice) => choice.site !== site);
  const placement = {
    node: node.id,
    host: site.host.name,
    score: Math.round(scoreOf(node, site)),
    parts: Object.fromEntries(
      Object.entries(partsOf(node, site)).map(([name, part]) => [name, Math.round(part * 100) / 100]),
    ),
    alternates: others
      .slice(0, ALTERNATES_MAX)
      .map((choice) => ({ host: choice.site.host.name, score: Math.round(choice.score) })),
  };
  search.put(node, site);
  return placement;
}
