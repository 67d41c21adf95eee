/**
 * Placement: which machine runs which daemon. These are pure functions.
 *
 * Each machine computes the same plan from the config servers' facts and the cards, and starts its own part. The config
 * servers admit no more members than the shape allows, so machines that disagree for a moment cannot overfill a group.
 * The daemons of a machine that is gone are always removed. Besides that, the plan has the first of these that is due:
 *
 *   1. A group that lacks members gets them from the machines with the least load, where the data fit.
 *   2. The members of a lost machine are removed, as far as rule 1 can replace them.
 *   3. A group with a member too many gives one up.
 *   4. A member leaves a machine that is drained, returns to a zone of its own, or moves to a machine with less load. The
 *      new one is added, and rule 3 does the rest, so no copy is missing in between.
 *
 * A machine never has two members of one group. Rule 3 waits until those that stay are in sync, and rule 4 until all are.
 */
import type { ChangeRequest } from '../control/requests';
import {
  groupsOf,
  hostNamed,
  loadOf,
  membersOf,
  on,
  type Host,
  type Layout,
  type PlacedMember,
  type Seat,
} from './layout';
import { holds, NODE_BYTES_MIN } from './memory';

export interface Plan {
  /** All data nodes that should run, including the members. */
  readonly seats: readonly Seat[];
  /** The seats that do not start yet, because the first node that joins a new group becomes its master. */
  readonly held: readonly Seat[];
  /** The seat that must be added to a complete group. */
  readonly arrival: Seat | null;
  /** The machine that must add a config server. */
  readonly newConfig: string | null;
  /** What one of the machines must send to the config servers. */
  readonly changes: readonly ChangeRequest[];
  /** The groups for which no machine is left. */
  readonly short: readonly number[];
}

/** Machines of one type differ a little in their memory, which is no reason to move anything. */
const TOLERANCE = 1.1;

export function planOf(layout: Layout): Plan {
  const { members } = layout;
  const { added, short } = without(layout, []);
  const seats = [...members.map(({ group, host }) => ({ host, group })), ...added];
  const plan = {
    seats,
    short,
    held: heldSeats(layout, seats),
    arrival: null,
    newConfig: newConfigOf(layout),
    changes: [...clearance(layout), ...configRemoval(layout)],
  };
  if (added.length > 0) return plan;
  const changes = [...replacement(layout), ...plan.changes];
  if (changes.length > 0) return { ...plan, changes };
  const overfull = groupsOf(layout).filter((group) => membersOf(members, group).length > layout.replicas + 1);
  if (overfull.length > 0)
    return { ...plan, changes: overfull.flatMap((group) => departure(layout, group)).slice(0, 1) };
  const isCalm = members.every((member) => isAtWork(layout, member));
  const arrival = isCalm && !layout.isMoving && short.length === 0 ? arrivalOf(layout, members) : null;
  return arrival === null ? plan : { ...plan, arrival, seats: [...seats, arrival] };
}

/** The seats that the groups would get without these machines and those that are gone, and the groups that stay short. */
export function without(layout: Layout, names: readonly string[]): { added: Seat[]; short: number[] } {
  const stays = ({ host }: Seat | Host): boolean => !names.includes(host) && !layout.gone.includes(host);
  const rest = { ...layout, hosts: layout.hosts.filter(stays) };
  const seats: Seat[] = layout.members.filter(stays);
  const count = seats.length;
  const short = groupsOf(layout).filter((group) => {
    while (membersOf(seats, group).length <= layout.replicas) {
      const best = bestFor(rest, seats, group);
      if (best === undefined) return true;
      seats.push({ host: best.host, group });
    }
    return false;
  });
  return { added: seats.slice(count), short };
}

/** The seats when no member has a reason to move any more. All machines must be in `hosts`. */
export function settled(layout: Layout, first: readonly Seat[]): Seat[] {
  let seats = [...first];
  for (;;) {
    const overfull = groupsOf(layout).find((group) => membersOf(seats, group).length > layout.replicas + 1);
    if (overfull === undefined) {
      const arrival = arrivalOf(layout, seats);
      if (arrival === null) return seats;
      seats.push(arrival);
    } else {
      const { host } = leaverOf(layout, seats, overfull);
      seats = seats.filter((seat) => seat.host !== host || seat.group !== overfull);
    }
  }
}

/** A node that runs already keeps its seat, so that the plan does not change while nodes join one by one. */
function bestFor(layout: Layout, seats: readonly Seat[], group: number): Host | undefined {
  const staying = membersOf(seats, group).filter(({ host }) => !layout.draining.includes(host));
  const zones = staying.map(({ host }) => hostNamed(layout, host)?.zone);
  return leastBy(candidatesFor(layout, seats, group), (each) => [
    Number(!each.groups.includes(group)),
    Number(zones.includes(each.zone)),
    loadOf(each, seats, 1),
  ]);
}

/** While slots move, the present sizes of the groups say nothing. `cachectl shape` has checked the later ones. */
function candidatesFor(layout: Layout, seats: readonly Seat[], group: number): Host[] {
  const barred = [...layout.draining, ...membersOf(seats, group).map(({ host }) => host)];
  return layout.hosts.filter((each) => {
    if (barred.includes(each.host) || loadOf(each, seats, 1) * NODE_BYTES_MIN > 1) return false;
    return layout.isMoving || holds(layout, each, [...on(seats, each.host), { host: each.host, group }]);
  });
}

/** A new cluster spreads its masters by itself, and forms only when all nodes are there. */
function heldSeats(layout: Layout, seats: readonly Seat[]): Seat[] {
  const masters = layout.members.filter(({ isMaster }) => isMaster).map(({ host }) => host);
  if (masters.length === 0) return [];
  const empty = groupsOf(layout).filter((group) => membersOf(layout.members, group).length === 0);
  return empty.flatMap((group) => {
    const hosts = membersOf(seats, group).map(({ host }) => hostNamed(layout, host)!);
    const first = leastBy(hosts, (each) => [
      Number(!each.groups.includes(group)),
      masters.filter((host) => host === each.host).length,
    ]);
    if (first !== undefined) masters.push(first.host);
    return membersOf(seats, group).filter(({ host }) => host !== first?.host);
  });
}

/** Config servers come one at a time, and only after those of machines that are gone have left. */
function newConfigOf(layout: Layout): string | null {
  const { configCount, configs, draining, gone } = layout;
  const staying = configs.filter(({ host }) => !draining.includes(host));
  if (staying.length >= configCount || configs.some(({ host, votes }) => !votes || gone.includes(host))) return null;
  const zones = staying.map(({ host }) => hostNamed(layout, host)?.zone);
  return leastBy(freeForConfig(layout), ({ zone }) => [Number(zones.includes(zone))])?.host ?? null;
}

function freeForConfig({ configs, draining, hosts }: Layout): Host[] {
  return hosts.filter(({ host }) => on(configs, host).length === 0 && !draining.includes(host));
}

/** A config server that is down goes before its successor comes, and one that works after that. */
function configRemoval(layout: Layout): ChangeRequest[] {
  const { configs, draining, gone, lost } = layout;
  const hasFree = freeForConfig(layout).length > 0;
  const dead = configs.find(({ host, isUp }) => !isUp && (gone.includes(host) || (hasFree && lost.includes(host))));
  const mayLeave =
    configs.length > 1 && configs.every(({ isUp, votes }) => isUp && votes) && newConfigOf(layout) === null;
  const leaving = dead ?? configs.find(({ host }) => mayLeave && [...gone, ...draining].includes(host));
  return leaving === undefined ? [] : [['CONFIG REMOVE', leaving.id]];
}

/** A group without a master keeps all its members, because any of them may have the newest data. */
function clearance({ gone, members, proxies, sizes }: Layout): ChangeRequest[] {
  return gone.flatMap((name) => [
    ...on(proxies, name).map(({ address }): ChangeRequest => ['PROXY DEREGISTER', address]),
    ...on(members, name)
      .filter(({ group }) => sizes.has(group))
      .map(removalOf),
  ]);
}

/** A lost machine stays a finding for the operator, unless an empty one takes its place. */
function replacement(layout: Layout): ChangeRequest[] {
  const { configs, lost, members, sizes } = layout;
  if (members.some(({ group }) => !sizes.has(group))) return [];
  for (const name of lost) {
    const own = on(members, name);
    if (own.some(({ isMaster, state }) => isMaster || state !== 'down') || on(configs, name).some(({ isUp }) => isUp))
      continue;
    const { added, short } = without({ ...layout, isMoving: false }, [name]);
    const replaced = own.filter(({ group }) => !short.includes(group));
    if (replaced.length === 0) continue;
    const hasHeir = replaced.length === own.length && added.some(({ host }) => on(members, host).length === 0);
    return [
      ...replaced.map(removalOf),
      ...(hasHeir ? [['MACHINE SET', name, 'STATE', 'replaced'] as ChangeRequest] : []),
    ];
  }
  return [];
}

function departure(layout: Layout, group: number): ChangeRequest[] {
  const all = membersOf(layout.members, group);
  const working = all.filter((member) => isAtWork(layout, member));
  if (working.length === all.length) return on(all, leaverOf(layout, layout.members, group).host).map(removalOf);
  const isComplete = layout.sizes.has(group) && working.length > layout.replicas;
  return all.filter(({ state }) => isComplete && state === 'down').map(removalOf);
}

function isAtWork(layout: Layout, { host, state }: PlacedMember): boolean {
  return state === 'fit' && hostNamed(layout, host) !== undefined;
}

function removalOf({ group, id, isMaster }: PlacedMember): ChangeRequest {
  return isMaster ? ['GROUP SWITCH', group] : ['GROUP REMOVE', group, id];
}

/** The machine that gives its member up: one that is drained, one that shares its zone, and then the one with the most load. */
function leaverOf(layout: Layout, seats: readonly Seat[], group: number): Host {
  const all = membersOf(seats, group).map(({ host }) => hostNamed(layout, host)!);
  const master = membersOf(layout.members, group).find(({ isMaster }) => isMaster);
  return leastBy(all, (each) => [
    Number(!layout.draining.includes(each.host)),
    -all.filter(({ zone }) => zone === each.zone).length,
    -loadOf(each, seats),
    Number(each.host === master?.host),
  ])!;
}

/** Each move empties a machine, or lowers the higher load of the two. So the moves come to an end. */
function arrivalOf(layout: Layout, members: readonly Seat[]): Seat | null {
  for (const { group } of members.filter(({ host }) => layout.draining.includes(host))) {
    const best = bestFor(layout, members, group);
    if (best !== undefined) return { host: best.host, group };
  }
  const ofZones = layout.restoresPlacement === true ? zoneArrivalOf(layout, members) : null;
  if (ofZones !== null) return ofZones;
  for (const group of groupsOf(layout)) {
    const gains = candidatesFor(layout, members, group).filter((each) => {
      const seats = [...members, { host: each.host, group }];
      return loadOf(leaverOf(layout, seats, group), seats) > loadOf(each, seats) * TOLERANCE;
    });
    const best = leastBy(gains, (each) => [loadOf(each, members, 1)]);
    if (best !== undefined) return { host: best.host, group };
  }
  return null;
}

/** A seat in another zone for a group that has two members in one. Rule 3 then removes one of those. */
export function zoneArrivalOf(layout: Layout, members: readonly Seat[]): Seat | null {
  for (const group of groupsOf(layout)) {
    const zones = membersOf(members, group).map(({ host }) => hostNamed(layout, host)?.zone);
    if (zones.includes(undefined) || new Set(zones).size === zones.length) continue;
    const elsewhere = candidatesFor(layout, members, group).filter(({ zone }) => !zones.includes(zone));
    const best = leastBy(elsewhere, (each) => [loadOf(each, members, 1)]);
    if (best !== undefined) return { host: best.host, group };
  }
  return null;
}

/**
 * The replica that should become a master next, so that the machines get equal numbers of them. The machine with too many may
 * share no group with the one that has too few. Then the switches form a chain, of which this is the last link.
 */
export function nextMasterOf({ draining, hosts, members }: Layout): PlacedMember | null {
  const countOf = (host: string): number => on(members, host).filter(({ isMaster }) => isMaster).length;
  for (const first of hosts.map(({ host }) => host).sort((a, b) => countOf(b) - countOf(a) || (a < b ? -1 : 1))) {
    const reached = new Set([first]);
    for (const host of reached)
      for (const { group } of on(members, host).filter(({ isMaster }) => isMaster)) {
        const heirs = membersOf(members, group).filter(
          (each) => each.mayLead === true && !draining.includes(each.host),
        );
        const heir = heirs.sort((a, b) => countOf(a.host) - countOf(b.host)).at(0);
        if (heir !== undefined && countOf(heir.host) < countOf(first) - 1) return heir;
        for (const each of heirs) reached.add(each.host);
      }
  }
  return null;
}

/** The first cost that differs decides, and at last the name, so that all machines choose the same. */
function leastBy(hosts: readonly Host[], costsOf: (host: Host) => readonly number[]): Host | undefined {
  const rated = hosts.map((host) => ({ host, costs: costsOf(host) }));
  rated.sort((one, other) => {
    const differences = one.costs.map((cost, i) => cost - other.costs[i]);
    return differences.find((each) => each !== 0) ?? (one.host.host < other.host.host ? -1 : 1);
  });
  return rated.at(0)?.host;
}
