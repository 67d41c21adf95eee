/**
 * Room: the largest cluster that can still be placed. Free memory does not tell, because the rules spread the nodes.
 *
 * It tries clusters that have the default spec except for `groups` and `maxmemory`. Each try is a short search, and the
 * planner finds every plan that a short search finds. So the result fits, and a somewhat larger cluster may fit too.
 */
import { MIB } from '../../../base';
import { chargeOf } from '../clusters/node-spec';
import { DEFAULT_SPEC } from '../clusters/spec';
import type { PlacementHost } from '../placement';
import { Search } from '../placement/search';
import { NO_NODES } from '../plans/planner';
import { shapeOf } from '../plans/shape';
import type { Room } from './records';

const GROUP_COUNTS = [1, 2, 3, 4, 6, 8, 12, 16, 24, 32, 48, 64, 96, 128];
/** `maxmemory` is tried in units of its lowest value, up to its highest. */
const UNIT_BYTES = 16 * MIB;
const UNITS_MAX = 2048;
/** More groups are chosen only if they hold this much more. */
const GAIN_MIN = 1.05;
const RESTARTS_PER_TRY = 2;
const STEPS_PER_TRY = 2000;
/** A try has one step for each node and host. Larger ones would hold up the event loop. */
const PAIRS_MAX = 20_000;

/** @param nextTurn is awaited before each try */
export async function roomOf(
  business: string,
  allHosts: readonly PlacementHost[],
  nextTurn: () => Promise<void>,
): Promise<Room> {
  const hosts = allHosts.filter((host) => host.business === business);
  let best: Room = { business, groups: 0, maxmemory: 0 };
  for (const groups of GROUP_COUNTS.filter((count) => 2 * count * hosts.length <= PAIRS_MAX)) {
    let low = Math.max(1, Math.ceil((GAIN_MIN * best.groups * best.maxmemory) / groups / UNIT_BYTES));
    await nextTurn();
    if (low > UNITS_MAX || !fits(hosts, { business, groups, maxmemory: low * UNIT_BYTES })) continue;
    for (let high = UNITS_MAX; low < high;) {
      await nextTurn();
      const middle = Math.ceil((low + high) / 2);
      if (fits(hosts, { business, groups, maxmemory: middle * UNIT_BYTES })) low = middle;
      else high = middle - 1;
    }
    best = { business, groups, maxmemory: low * UNIT_BYTES };
  }
  return best;
}

function fits(hosts: readonly PlacementHost[], room: Room): boolean {
  // The planner also takes one load balancer if two do not fit.
  const spec = { ...DEFAULT_SPEC, name: 'new', balancers: 1, ...room };
  const shape = shapeOf(NO_NODES, spec, { masters: [], moving: [], down: [] });
  const wanted = shape.wanted.map((node) => ({ ...node, chargeBytes: chargeOf(spec, node.kind) }));
  const search = new Search({ hosts, business: room.business, placed: [], leaving: [], wanted, avoid: [] });
  return search.run(RESTARTS_PER_TRY, STEPS_PER_TRY);
}
