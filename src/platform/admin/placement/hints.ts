/**
 * Hints for a refused request: small changes with which it fits.
 *
 * Each kind of fix starts generous and shrinks while a search still finds a plan. So every hint is verified, and when
 * the steps run out it is only larger than needed.
 */
import { MIB } from '../../../base';
import { zonesOf, type PlacementHost, type PlacementRequest } from './layout';
import { Search } from './search';

export const RESTARTS_PER_TRIAL = 2;
export const STEPS_PER_TRIAL = 20_000;
const STEPS_PER_FIX = 2_000_000;
const HOSTS_PER_HINT_MAX = 12;
const NEW_ZONES = ['a new zone', 'a second new zone', 'a third new zone'];

/** Tells whether the request fits with these fields replaced. */
type Trial = (changes: Partial<PlacementRequest>) => boolean;
type Fix = (request: PlacementRequest, fits: Trial) => string | null;

/** The cheapest fix comes first. */
const FIXES: readonly Fix[] = [
  uncordon,
  freeMemory,
  fewer('proxy', 'proxies'),
  fewer('balancer', 'load balancers'),
  addHosts,
];

export function hintsFor(request: PlacementRequest): string[] {
  return FIXES.flatMap((fix) => {
    let steps = 0;
    const fits: Trial = (changes) => {
      if (steps > STEPS_PER_FIX) return false;
      const search = new Search({ ...request, ...changes });
      const isFound = search.run(RESTARTS_PER_TRIAL, STEPS_PER_TRIAL);
      steps += search.steps;
      return isFound;
    };
    return fix(request, fits) ?? [];
  });
}

function uncordon({ hosts, business }: PlacementRequest, fits: Trial): string | null {
  const needed = fewest(
    hosts.filter((host) => host.business === business && !host.isReady),
    (chosen) => fits({ hosts: hosts.map((host) => (chosen.includes(host) ? { ...host, isReady: true } : host)) }),
  );
  return needed && `uncordon or bring back ${needed.map(({ name }) => `host ${name}`).join(' and ')}`;
}

function freeMemory({ hosts, business }: PlacementRequest, fits: Trial): string | null {
  const taken = (host: PlacementHost): number => Math.max(host.usedBytes, host.chargedBytes);
  const emptied = (chosen: readonly PlacementHost[]): Map<PlacementHost, number> =>
    new Map(chosen.map((host) => [host, Math.ceil(taken(host) / MIB)]));
  const fitsWith = (freedMib: Map<PlacementHost, number>): boolean =>
    fits({ hosts: hosts.map((host) => (freedMib.has(host) ? relieved(host, freedMib.get(host)! * MIB) : host)) });

  const roomiestFirst = hosts
    .filter((host) => host.business === business && host.isReady)
    .sort((a, b) => 0.9 * (b.memoryBytes - a.memoryBytes) - (taken(b) - taken(a)));
  const needed = fewest(roomiestFirst, (chosen) => fitsWith(emptied(chosen)));
  if (needed === null) return null;
  const freedMib = emptied(needed);
  for (const [host, allMib] of freedMib) {
    freedMib.set(
      host,
      least(allMib, (mib) => fitsWith(new Map(freedMib).set(host, mib))),
    );
  }
  return `free ${[...freedMib].map(([{ name }, mib]) => `${mib} MiB on host ${name}`).join(' and ')}`;
}

function relieved(host: PlacementHost, bytes: number): PlacementHost {
  return {
    ...host,
    usedBytes: Math.max(0, host.usedBytes - bytes),
    chargedBytes: Math.max(0, host.chargedBytes - bytes),
  };
}

function fewer(kind: 'proxy' | 'balancer', plural: string): Fix {
  return ({ placed, wanted }, fits) => {
    const added = wanted.filter((node) => node.kind === kind);
    const total = added.length + placed.filter((node) => node.kind === kind).length;
    const fitsWithout = (count: number): boolean => {
      const left = wanted.filter((node) => !added.slice(-count).includes(node));
      return left.length > 0 && fits({ wanted: left });
    };
    // Not by bisection: fewer nodes also lower the limit for each zone.
    for (let count = 1; count <= Math.min(added.length, kind === 'proxy' ? total - 1 : total); count++) {
      if (fitsWithout(count)) return `lower the number of ${plural} from ${total} to ${total - count}`;
    }
    return null;
  };
}

function addHosts({ hosts, business, wanted }: PlacementRequest, fits: Trial): string | null {
  const zones = zonesOf(hosts, business);
  const newZones = NEW_ZONES.slice(0, Math.max(0, NEW_ZONES.length - zones.length));
  const inTurn = (names: string[]): string[] => Array.from({ length: HOSTS_PER_HINT_MAX }, () => names).flat();
  const fitsWith = (added: readonly string[], mib: number): boolean =>
    fits({ hosts: [...hosts, ...added.map((zone, i) => emptyHost(`new host ${i}`, zone, business, mib * MIB))] });

  const ampleMib = Math.ceil((2 * wanted.reduce((sum, node) => sum + node.chargeBytes, 1)) / MIB);
  const needed = fewest([...inTurn(zones), ...inTurn(newZones)], (chosen) => fitsWith(chosen, ampleMib));
  if (needed === null) return null;
  const mib = least(ampleMib, (each) => fitsWith(needed, each));
  const places = [...zones, ...newZones].flatMap((zone) => {
    const count = needed.filter((each) => each === zone).length;
    if (count === 0) return [];
    return `${count} ${count === 1 ? 'host' : 'hosts'} in ${zones.includes(zone) ? `zone ${zone}` : zone}`;
  });
  return `add ${places.join(' and ')}, with ${mib} MiB of memory${needed.length > 1 ? ' each' : ''}`;
}

function emptyHost(name: string, zone: string, business: string, memoryBytes: number): PlacementHost {
  const freePorts = { config: Infinity, server: Infinity, proxy: Infinity, balancer: Infinity, mirror: Infinity };
  const idle = { usedBytes: 0, chargedBytes: 0, cpuBusy: 0, networkBusy: 0 };
  return { name, zone, business, isReady: true, memoryBytes, freePorts, ...idle };
}

/** Some of the items that are enough, earlier ones preferred; null if all are not enough, or too many are needed. */
function fewest<Item>(items: readonly Item[], isEnough: (chosen: readonly Item[]) => boolean): Item[] | null {
  if (items.length === 0 || !isEnough(items)) return null;
  const needed: Item[] = [];
  // `rest` and `needed` together are enough. The last item of the shortest sufficient start of `rest` is needed.
  let rest = items;
  do {
    const count = least(rest.length, (each) => isEnough([...rest.slice(0, each), ...needed]));
    needed.unshift(rest[count - 1]);
    rest = rest.slice(0, count - 1);
    if (needed.length > HOSTS_PER_HINT_MAX) return null;
  } while (rest.length > 0 && !isEnough(needed));
  return needed;
}

/** The lowest number from 1 to `high` that is enough, by bisection. `high` is known to be enough. */
function least(high: number, isEnough: (value: number) => boolean): number {
  for (let low = 1; low < high;) {
    const middle = Math.floor((low + high) / 2);
    if (isEnough(middle)) high = middle;
    else low = middle + 1;
  }
  return high;
}
