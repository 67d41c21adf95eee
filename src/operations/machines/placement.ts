/**
 * Placement: which machine runs which daemon, and with how much memory. These are pure functions.
 *
 * Each machine computes the same plan from the config servers' facts and the cards, and starts its own part. The config
 * servers admit no more members than the shape allows, so machines that disagree for a moment cannot overfill a group.
 * The plan has the first of these that is due:
 *
 *   1. A group that lacks members gets them from the machines with the least load.
 *   2. A machine without data nodes takes the place of a lost one. The lost one is removed, and rule 1 does the rest.
 *   3. A group with a member too many gives one up.
 *   4. A member moves to a machine with less load. The new one is added, and rule 3 does the rest, so no copy is missing
 *      in between.
 *
 * A machine never has two members of one group. Rules 3 and 4 wait until everything is in sync.
 */
import { MIB } from '../../base';
import type { ChangeRequest } from '../../operations';
import { SLOT_COUNT } from '../../slots';
import type { Card, ConfigSeat } from './cards';

export type Host = Pick<Card, 'host' | 'zone' | 'dataBytes' | 'groups'>;

export interface PlacedMember {
  readonly id: string;
  readonly host: string;
  readonly group: number;
  readonly isMaster: boolean;
  readonly state: 'fit' | 'unfit' | 'down';
}

export interface Layout {
  readonly groups: number;
  readonly replicas: number;
  readonly configCount: number;
  /** Whether slots are moving, or are about to. */
  readonly isMoving: boolean;
  /** The machines that answer. */
  readonly hosts: readonly Host[];
  /** The machines that have been silent for `replace-after`. */
  readonly lost: readonly string[];
  readonly members: readonly PlacedMember[];
  readonly configs: readonly (ConfigSeat & { readonly isUp: boolean })[];
  readonly proxies: readonly { readonly host: string; readonly address: string }[];
}

export interface Seat {
  readonly host: string;
  readonly group: number;
}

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

/** With less, `maxmemory auto` finds next to no room for data. */
export const NODE_BYTES_MIN = 256 * MIB;
/** Machines of one type differ a little in their memory, which is no reason to move anything. */
const TOLERANCE = 1.1;

export function planOf(layout: Layout): Plan {
  const { hosts, members } = layout;
  const seats: Seat[] = members.map(({ group, host }) => ({ host, group }));
  const short = fill(layout, seats);
  const plan = {
    seats,
    short,
    held: heldSeats(layout, seats),
    arrival: null,
    newConfig: newConfigOf(layout),
    changes: [],
  };
  if (seats.length > members.length) return plan;
  const changes = replacement(layout);
  if (changes.length > 0) return { ...plan, changes };
  const isCalm = members.every((member) => member.state === 'fit' && hosts.some(({ host }) => host === member.host));
  if (!isCalm || layout.isMoving || short.length > 0) return plan;
  const overfull = groupsOf(layout).find((group) => membersOf(members, group).length > layout.replicas + 1);
  if (overfull !== undefined) return { ...plan, changes: [departure(layout, overfull)] };
  const arrival = arrivalOf(layout);
  return arrival === null ? plan : { ...plan, arrival, seats: [...seats, arrival] };
}

/** Adds the missing seats. Returns the groups that stay short. */
function fill(layout: Layout, seats: Seat[]): number[] {
  return groupsOf(layout).filter((group) => {
    while (membersOf(seats, group).length <= layout.replicas) {
      const zones = membersOf(seats, group).map(({ host }) => hostNamed(layout, host)?.zone);
      // A node that runs already keeps its seat, so that the plan does not change while nodes join one by one.
      const best = leastBy(candidatesFor(layout, seats, group), (each) => [
        Number(!each.groups.includes(group)),
        Number(zones.includes(each.zone)),
        loadOf(each, seats, 1),
      ]);
      if (best === undefined) return true;
      seats.push({ host: best.host, group });
    }
    return false;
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

function candidatesFor({ hosts }: Layout, seats: readonly Seat[], group: number): Host[] {
  const taken = membersOf(seats, group).map(({ host }) => host);
  return hosts.filter((each) => !taken.includes(each.host) && loadOf(each, seats, 1) * NODE_BYTES_MIN <= 1);
}

function newConfigOf(layout: Layout): string | null {
  const { configCount, configs, hosts } = layout;
  if (configs.length >= configCount) return null;
  const zones = configs.map(({ host }) => hostNamed(layout, host)?.zone);
  const free = hosts.filter((each) => !configs.some(({ host }) => host === each.host));
  return leastBy(free, ({ zone }) => [Number(zones.includes(zone))])?.host ?? null;
}

/** Only an empty machine can take all that the lost one had without taking memory from any group. */
function replacement({ configs, hosts, lost, members, proxies }: Layout): ChangeRequest[] {
  const isEmpty = (each: Host): boolean => !members.some(({ host }) => host === each.host);
  const bytesMin = Math.min(...hosts.filter((each) => !isEmpty(each)).map(({ dataBytes }) => dataBytes));
  if (!hosts.some((each) => isEmpty(each) && each.dataBytes * TOLERANCE >= bytesMin)) return [];
  for (const name of lost) {
    const on = <Item extends { readonly host: string }>(all: readonly Item[]): Item[] =>
      all.filter(({ host }) => host === name);
    const isGone = on(members).every((each) => each.state === 'down' && !each.isMaster);
    if (!isGone || on(configs).some(({ isUp }) => isUp) || on(members).length + on(configs).length === 0) continue;
    return [
      ...on(members).map(({ group, id }): ChangeRequest => ['GROUP REMOVE', group, id]),
      ...on(configs).map(({ id }): ChangeRequest => ['CONFIG REMOVE', id]),
      ...on(proxies).map(({ address }): ChangeRequest => ['PROXY DEREGISTER', address]),
    ];
  }
  return [];
}

function departure(layout: Layout, group: number): ChangeRequest {
  const { host } = leaverOf(layout, layout.members, group);
  const { id, isMaster } = membersOf(layout.members, group).find((member) => member.host === host)!;
  return isMaster ? ['GROUP SWITCH', group] : ['GROUP REMOVE', group, id];
}

/** The machine that gives its member up: one that shares its zone with another, and then the one with the most load. */
function leaverOf(layout: Layout, seats: readonly Seat[], group: number): Host {
  const all = membersOf(seats, group).map(({ host }) => hostNamed(layout, host)!);
  const master = membersOf(layout.members, group).find(({ isMaster }) => isMaster);
  return leastBy(all, (each) => [
    -all.filter(({ zone }) => zone === each.zone).length,
    -loadOf(each, seats),
    Number(each.host === master?.host),
  ])!;
}

/** Each move lowers the higher load of the two machines, so the moves come to an end. */
function arrivalOf(layout: Layout): Seat | null {
  const { members } = layout;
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

/**
 * The `memory-limit` of a data node. A replica must hold all that its master holds, so the fullest machine of a group
 * decides for all its members.
 * @param currentBytes the limit that the node has; null for a new one
 * @param slotCount the slots for which the group has keys
 */
export function limitOf(
  layout: Layout,
  plan: Plan,
  group: number,
  currentBytes: number | null,
  slotCount: number,
): number {
  if (group > layout.groups) return currentBytes ?? NODE_BYTES_MIN;
  // The groups that stay need the memory of those that go before they can take their keys.
  const staying = plan.seats.filter((seat) => seat.group <= layout.groups);
  const shares = membersOf(staying, group).map(({ host }) => {
    const known = hostNamed(layout, host);
    return known === undefined ? (currentBytes ?? Infinity) : 1 / loadOf(known, staying);
  });
  const shareBytes = Math.min(...shares);
  if (shareBytes === Infinity) return NODE_BYTES_MIN;
  // A group gives its memory to the new groups as its slots leave, and not before.
  const keptBytes = layout.isMoving ? (shareBytes * slotCount * layout.groups) / SLOT_COUNT : 0;
  return MIB * Math.round(Math.max(shareBytes, Math.min(currentBytes ?? 0, keptBytes)) / MIB);
}

/** Data nodes for each byte. */
function loadOf({ dataBytes, host }: Host, seats: readonly Seat[], added = 0): number {
  return (seats.filter((seat) => seat.host === host).length + added) / dataBytes;
}

function membersOf<Item extends Seat>(seats: readonly Item[], group: number): Item[] {
  return seats.filter((seat) => seat.group === group);
}

function groupsOf({ groups }: Layout): number[] {
  return Array.from({ length: groups }, (_, i) => i + 1);
}

function hostNamed({ hosts }: Layout, name: string): Host | undefined {
  return hosts.find(({ host }) => host === name);
}

/** The first cost that differs decides, and at last the name, so that all machines choose the same. */
function leastBy(hosts: readonly Host[], costsOf: (host: Host) => readonly number[]): Host | undefined {
  const compare = (one: Host, other: Host): number => {
    const others = costsOf(other);
    const differences = costsOf(one).map((cost, i) => cost - others[i]);
    return differences.find((each) => each !== 0) ?? (one.host < other.host ? -1 : 1);
  };
  return [...hosts].sort(compare).at(0);
}
