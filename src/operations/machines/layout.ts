/**
 * Layout: what is known about the machines of `slotcache node` and their daemons, as the input of all plans.
 */

export interface Host {
  readonly host: string;
  readonly zone: string;
  /** The memory for all its data nodes. */
  readonly dataBytes: number;
  /** The groups for which it runs a data node. */
  readonly groups: readonly number[];
}

export interface Seat {
  readonly host: string;
  readonly group: number;
}

export interface PlacedMember extends Seat {
  readonly id: string;
  readonly isMaster: boolean;
  readonly state: 'fit' | 'unfit' | 'down';
  /** Whether nothing speaks against making it the master. */
  readonly mayLead?: boolean;
}

export interface ConfigSeat {
  readonly host: string;
  readonly id: number;
}

/** The data of a master. `maxBytes` is its `maxmemory`. */
export interface GroupSize {
  readonly usedBytes: number;
  /** What they take once memory is short, if the master knows that. */
  readonly compressedBytes?: number | undefined;
  readonly maxBytes: number;
  readonly evicts: boolean;
}

export interface Layout {
  readonly groups: number;
  readonly replicas: number;
  readonly configCount: number;
  /** Whether slots are moving, or are about to. */
  readonly isMoving: boolean;
  /** Whether the operator accepts evictions to make room (`move-may-evict`). */
  readonly mayEvict: boolean;
  /** The setting `restore-placement`. */
  readonly restoresPlacement?: boolean;
  /** The machines that answer, without those that are gone. */
  readonly hosts: readonly Host[];
  /** The machines that have been silent for `replace-after`, those that are being drained, and those that were given up. */
  readonly lost: readonly string[];
  readonly draining: readonly string[];
  readonly gone: readonly string[];
  readonly members: readonly PlacedMember[];
  /** A group is missing while its master does not serve. */
  readonly sizes: ReadonlyMap<number, GroupSize>;
  readonly configs: readonly (ConfigSeat & { readonly isUp: boolean; readonly votes: boolean })[];
  readonly proxies: readonly { readonly host: string; readonly address: string }[];
}

export function membersOf<Item extends Seat>(seats: readonly Item[], group: number): Item[] {
  return seats.filter((seat) => seat.group === group);
}

export function on<Item extends { readonly host: string }>(items: readonly Item[], name: string): Item[] {
  return items.filter(({ host }) => host === name);
}

export function groupsOf({ groups }: Layout): number[] {
  return Array.from({ length: groups }, (_, i) => i + 1);
}

export function hostNamed({ hosts }: Layout, name: string): Host | undefined {
  return hosts.find(({ host }) => host === name);
}

/** Data nodes for each byte. */
export function loadOf({ dataBytes, host }: Host, seats: readonly Seat[], added = 0): number {
  return (on(seats, host).length + added) / dataBytes;
}

/** This machine does what must be done only once. */
export function firstHostOf({ hosts }: Layout): string | undefined {
  return hosts.map(({ host }) => host).sort()[0];
}
