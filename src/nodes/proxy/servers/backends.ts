/**
 * Backends: the connections to all masters, and a table that gives the connection for each slot and lane (lanes.ts).
 *
 * The table is rebuilt for each new view, so that routing a command takes only array accesses. Connections are kept if the
 * new view still has their server as a master, with all commands in flight. Other connections are retired: their
 * commands may finish. But if a group has replaced its master, the connection to the former one is closed at once,
 * unless that server fences itself. Held slots and databases have a stand-in, which never connects (held-slots.ts).
 */
import { isFailpointOn } from '../../../base';
import {
  NO_HOME,
  SLOT_COUNT,
  type ClusterView,
  type Group,
  type Member,
  type SlotId,
  type SlotRouter,
} from '../../../slots';
import { holdOf } from '../held-slots';
import type { ProxyNode } from '../proxy-node';
import { Backend } from './backend';
import { protocolOf, type Lane } from './lanes';

/** The entries of a lane that come before its masters. */
const NO_OWNER = 0;
const HELD = 1;
const FIRST_OWNER = 2;

export class Backends {
  /** Grows when keys change their group or their slot. */
  layout = 0;
  /** When that last happened, monotonic ms. */
  layoutMs = -Infinity;
  /** The same without changes of mode, which leave each key at its server. */
  movedMs = -Infinity;
  /** Commands without keys that should stay together go there. */
  firstSlot = 0 as SlotId;
  private layoutText = '';
  private version = -1;
  /** For each slot, its position in `entries` of a lane. */
  private readonly positions = new Uint16Array(SLOT_COUNT);
  /** The groups that own slots and have a master. */
  private groups: readonly Group[] = [];
  private readonly entries: (readonly (Backend | null)[])[] = [[], [], [null], [null]];
  private readonly lanes = new Map<Lane, readonly Backend[]>([
    [2, []],
    [3, []],
  ]);
  /** All backends by server and lane, including retired ones until they are closed. */
  private readonly byName = new Map<string, Backend>();
  /** The stand-in for each protocol. There are none unless something is held. */
  private readonly standIns = new Map<2 | 3, Backend>();
  private standInHold = '';
  /** The `layout` in which each group last lost keys. */
  private readonly losses = new Map<number, number>();

  constructor(private readonly node: ProxyNode) {}

  /** Returns the connection to the master that serves the slot; null if no group owns the slot. */
  of(slot: SlotId, lane: Lane): Backend | null {
    return this.entries[lane][this.positions[slot]];
  }

  /** Does what `of` does, with regard to the mode of the database and to its hold. @param slot by the slot rules */
  at(database: number, slot: number, lane: Lane): Backend | null {
    if (this.isChanging(database)) return this.held(lane);
    return this.of(this.node.route.databases.slotOf(database, slot), lane);
  }

  /** Whether the commands of a database are held, because it gets or loses a home. */
  isChanging(database: number): boolean {
    return this.standIns.size > 0 && this.node.route.databases.entryOf(database)?.change !== undefined;
  }

  /** Returns the connections to the masters that may have keys of a database. */
  ownersOf(database: number, lane: Lane): readonly Backend[] {
    const { route, router } = this.node;
    const home = route.databases.homeOf(database);
    const owners = this.owners(lane);
    return home === NO_HOME ? owners : owners.filter(({ group }) => group.id === router.groupOf(home as SlotId)?.id);
  }

  /** Returns the connections to the masters of all groups that own slots. Keys in other groups cannot be read. */
  owners(lane: Lane): readonly Backend[] {
    return this.lanes.get(lane) ?? this.lanes.get(protocolOf(lane))!;
  }

  /** Those of all lanes. */
  get allOwners(): Backend[] {
    return [...this.lanes.values()].flat();
  }

  /** The stand-in for the held slots and databases; null if there are none. */
  held(lane: Lane): Backend | null {
    return this.standIns.get(protocolOf(lane)) ?? null;
  }

  /** It is false while a new view is being applied. Nothing may be sent then. */
  get isCurrent(): boolean {
    return this.version === this.node.router.view.version;
  }

  /** Whether the group still has all keys that it had in that layout. */
  hasKept(group: number, layout: number): boolean {
    return (this.losses.get(group) ?? 0) <= layout;
  }

  ofGroup(id: number, lane: Lane): Backend | null {
    return this.owners(lane).find(({ group }) => group.id === id) ?? null;
  }

  /** Returns the connection to any master, if possible one that takes commands. */
  any(lane: Lane): Backend | null {
    const owners = this.owners(lane);
    return (
      owners.find(({ takesCommands }) => takesCommands) ??
      owners.find(({ state }) => state !== 'broken') ??
      owners.at(0) ??
      null
    );
  }

  /** The masters of the groups that own slots. */
  get masters(): Member[] {
    return this.owners(2).map(({ member }) => member);
  }

  /** All shared connections, including those to replicas. */
  get all(): Iterable<Backend> {
    return [...this.byName.values(), ...this.node.replicas.backends];
  }

  /** Applies the router's new view. Connects at once to new masters, in the versions of RESP that clients use. */
  follow(router: SlotRouter, before: ClusterView): void {
    const ranges = router.view.ranges();
    const layoutText = JSON.stringify([ranges, router.view.rules.texts]);
    const hasMoved = layoutText !== this.layoutText;
    if (hasMoved || !hasSameSlots(before, router.view)) this.changeLayout(before, router.view);
    if (hasMoved) this.movedMs = this.layoutMs;
    this.layoutText = layoutText;
    this.firstSlot = (ranges.at(0)?.[0] ?? 0) as SlotId;
    const unused = new Set(this.byName.values());
    const used = [2, 3].filter((lane) => isUsed(this.owners(lane)));
    this.assignSlots(router);
    for (const lane of this.lanes.keys()) this.fill(lane, unused);
    this.holdSlots(router.view);
    for (const lane of this.lanes.keys()) this.fill(lane);
    this.version = router.view.version;
    for (const backend of unused) {
      if (!isReplaced(backend, router.view) || isFailpointOn('stale-epoch-reply-accepted')) backend.retire();
      else if (this.node.fence.trustsAfterChange(backend.id, router.view.group(backend.group.id))) backend.retire(true);
      else backend.close();
    }
    for (const lane of used) for (const backend of this.owners(lane)) backend.open();
  }

  /** Makes the backends of a lane, or lets the `unused` ones follow the view. They connect when they are needed. */
  fill(lane: Lane, unused = new Set<Backend>()): void {
    const owners = this.groups.map((group) => this.masterOf(group, lane, unused));
    this.lanes.set(lane, owners);
    this.entries[lane] = [null, this.held(lane), ...owners];
  }

  /** No client may be in the lane. */
  remove(lane: Lane): void {
    const owners = this.owners(lane);
    this.lanes.delete(lane);
    for (const backend of owners) backend.close();
  }

  private changeLayout(before: ClusterView, view: ClusterView): void {
    const hasNewRules = !hasSameSlots(before, view);
    this.layout++;
    this.layoutMs = this.node.world.clock.monotonicMs();
    for (const { id } of before.groups)
      if (hasNewRules || before.slotsOf(id).some((slot) => view.ownerOf(slot)?.id !== id))
        this.losses.set(id, this.layout);
  }

  private holdSlots(view: ClusterView): void {
    const { standIns } = this;
    const move = view.heldMove;
    const hold = holdOf(view);
    if (hold !== this.standInHold) {
      this.standInHold = hold;
      for (const [protocol, standIn] of standIns) {
        standIns.delete(protocol);
        standIn.close();
      }
    }
    const source = move === null ? this.owners(2).at(0)?.group : view.group(move.source)!;
    if (hold === '' || source === undefined || isFailpointOn('slots-not-held')) return;
    const group: Group = { ...source, state: 'switching' };
    for (const protocol of [2, 3] as const) {
      if (!standIns.has(protocol)) standIns.set(protocol, new Backend(this.node, group.master!, group, protocol));
    }
    for (const slot of view.heldSlots) this.positions[slot] = HELD;
  }

  private assignSlots(router: SlotRouter): void {
    const positions = new Map<Group, number>();
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const group = router.groupOf(slot as SlotId);
      if (group?.master != null && !positions.has(group)) positions.set(group, FIRST_OWNER + positions.size);
      this.positions[slot] = positions.get(group!) ?? NO_OWNER;
    }
    this.groups = [...positions.keys()];
  }

  /** Returns the connection to the group's master, a new one if necessary. */
  private masterOf(group: Group, lane: Lane, unused: Set<Backend>): Backend {
    const name = nameOf(group.master!.id, lane);
    let backend = this.byName.get(name);
    if (backend === undefined) {
      backend = new Backend(this.node, group.master!, group, lane);
      this.byName.set(name, backend);
    } else if (unused.delete(backend)) {
      backend.follow(group);
    }
    return backend;
  }

  /** Whether the view is in force: no command is in flight to a server that it replaces or is going to replace. */
  get isSettled(): boolean {
    for (const backend of this.all) if (!backend.isSettled) return false;
    return true;
  }

  leaseChanged(): void {
    const { mayServe } = this.node;
    for (const backend of this.all) {
      if (mayServe) backend.resume();
      else backend.updateReadiness();
    }
    if (!mayServe) return;
    for (const owners of [this.owners(2), this.owners(3)]) {
      if (isUsed(owners)) for (const backend of owners) backend.open();
    }
  }

  /** Removes a backend that has closed. */
  forget(backend: Backend): void {
    const name = nameOf(backend.id, backend.lane);
    if (this.byName.get(name) === backend) this.byName.delete(name);
  }

  checkTimeouts(nowMs: number): void {
    for (const backend of this.all) backend.checkTimeout(nowMs);
  }

  close(): void {
    for (const backend of [...this.all, ...this.standIns.values()]) backend.close();
  }
}

/** Whether two views put each key into the same slot. */
function hasSameSlots(a: ClusterView, b: ClusterView): boolean {
  return String(a.rules.texts) === String(b.rules.texts) && a.databases.signature === b.databases.signature;
}

function nameOf(id: string, lane: Lane): string {
  return `${id}/${lane}`;
}

function isUsed(backends: readonly Backend[]): boolean {
  return backends.some(({ commands, state }) => commands > 0 || state !== 'idle');
}

/** Whether the group of this master has another master now. */
function isReplaced({ group, id }: Backend, view: ClusterView): boolean {
  const now = view.group(group.id);
  return now !== null && now.epoch > group.epoch && now.master?.id !== id;
}
