/**
 * Backends: the connections to all masters, and a table that gives the connection for each slot.
 *
 * The table is rebuilt for each new view, so that routing a command is one array access. Connections are kept if the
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
  private readonly bySlot2: (Backend | null)[] = Array.from<null>({ length: SLOT_COUNT }).fill(null);
  private readonly bySlot3: (Backend | null)[] = Array.from<null>({ length: SLOT_COUNT }).fill(null);
  /** All backends by server and protocol, including retired ones until they are closed. */
  private readonly byName = new Map<string, Backend>();
  private owners2: readonly Backend[] = [];
  private owners3: readonly Backend[] = [];
  /** The stand-in for each protocol. There are none unless something is held. */
  private readonly standIns = new Map<2 | 3, Backend>();
  private standInHold = '';
  /** The `layout` in which each group last lost keys. */
  private readonly losses = new Map<number, number>();

  constructor(private readonly node: ProxyNode) {}

  /** Returns the connection to the master that serves the slot; null if no group owns the slot. */
  of(slot: SlotId, protocol: 2 | 3): Backend | null {
    return protocol === 3 ? this.bySlot3[slot] : this.bySlot2[slot];
  }

  /** Does what `of` does, with regard to the mode of the database and to its hold. @param slot by the slot rules */
  at(database: number, slot: number, protocol: 2 | 3): Backend | null {
    if (this.isChanging(database)) return this.held(protocol);
    return this.of(this.node.route.databases.slotOf(database, slot), protocol);
  }

  /** Whether the commands of a database are held, because it gets or loses a home. */
  isChanging(database: number): boolean {
    return this.standIns.size > 0 && this.node.route.databases.entryOf(database)?.change !== undefined;
  }

  /** Returns the connections to the masters that may have keys of a database. */
  ownersOf(database: number, protocol: 2 | 3): readonly Backend[] {
    const { route, router } = this.node;
    const home = route.databases.homeOf(database);
    const owners = this.owners(protocol);
    return home === NO_HOME ? owners : owners.filter(({ group }) => group.id === router.groupOf(home as SlotId)?.id);
  }

  /** Returns the connections to the masters of all groups that own slots. Keys in other groups cannot be read. */
  owners(protocol: 2 | 3): readonly Backend[] {
    return protocol === 3 ? this.owners3 : this.owners2;
  }

  /** The stand-in for the held slots and databases; null if there are none. */
  held(protocol: 2 | 3): Backend | null {
    return this.standIns.get(protocol) ?? null;
  }

  /** It is false while a new view is being applied. Nothing may be sent then. */
  get isCurrent(): boolean {
    return this.version === this.node.router.view.version;
  }

  /** Whether the group still has all keys that it had in that layout. */
  hasKept(group: number, layout: number): boolean {
    return (this.losses.get(group) ?? 0) <= layout;
  }

  ofGroup(id: number, protocol: 2 | 3): Backend | null {
    return this.owners(protocol).find(({ group }) => group.id === id) ?? null;
  }

  /** Returns the connection to any master, if possible one that takes commands. */
  any(protocol: 2 | 3): Backend | null {
    const owners = this.owners(protocol);
    return (
      owners.find(({ takesCommands }) => takesCommands) ??
      owners.find(({ state }) => state !== 'broken') ??
      owners.at(0) ??
      null
    );
  }

  /** The masters of the groups that own slots. */
  get masters(): Member[] {
    return this.owners2.map(({ member }) => member);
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
    const isUsed2 = isUsed(this.owners2);
    const isUsed3 = isUsed(this.owners3);
    this.owners2 = this.assignSlots(router, 2, this.bySlot2, unused);
    this.owners3 = this.assignSlots(router, 3, this.bySlot3, unused);
    this.holdSlots(router.view);
    this.version = router.view.version;
    for (const backend of unused) {
      if (!isReplaced(backend, router.view) || isFailpointOn('stale-epoch-reply-accepted')) backend.retire();
      else if (this.node.fence.trustsAfterChange(backend.id, router.view.group(backend.group.id))) backend.retire(true);
      else backend.close();
    }
    if (isUsed2) for (const backend of this.owners2) backend.open();
    if (isUsed3) for (const backend of this.owners3) backend.open();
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
    const source = move === null ? this.owners2.at(0)?.group : view.group(move.source)!;
    if (hold === '' || source === undefined || isFailpointOn('slots-not-held')) return;
    const group: Group = { ...source, state: 'switching' };
    for (const protocol of [2, 3] as const) {
      if (!standIns.has(protocol)) standIns.set(protocol, new Backend(this.node, group.master!, group, protocol));
      for (const slot of view.heldSlots) (protocol === 3 ? this.bySlot3 : this.bySlot2)[slot] = standIns.get(protocol)!;
    }
  }

  /**
   * Fills `slots` and returns the connections in it. Looks up each group once, not each slot, because clients wait
   * for a view that ends a change of master.
   */
  private assignSlots(router: SlotRouter, protocol: 2 | 3, slots: (Backend | null)[], unused: Set<Backend>): Backend[] {
    const byGroup = new Map<Group | null, Backend | null>([[null, null]]);
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      const group = router.groupOf(slot as SlotId);
      let backend = byGroup.get(group);
      if (backend === undefined) {
        backend = this.masterOf(group!, protocol, unused);
        byGroup.set(group, backend);
      }
      slots[slot] = backend;
    }
    return [...new Set(byGroup.values())].filter((backend) => backend !== null);
  }

  /** Returns the connection to the group's master, a new one if necessary; null if the group has no master. */
  private masterOf(group: Group, protocol: 2 | 3, unused: Set<Backend>): Backend | null {
    if (group.master === null) return null;
    const name = nameOf(group.master.id, protocol);
    let backend = this.byName.get(name);
    if (backend === undefined) {
      backend = new Backend(this.node, group.master, group, protocol);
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
    for (const owners of [this.owners2, this.owners3]) {
      if (isUsed(owners)) for (const backend of owners) backend.open();
    }
  }

  /** Removes a backend that has closed. */
  forget(backend: Backend): void {
    const name = nameOf(backend.id, backend.protocol);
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

function nameOf(id: string, protocol: 2 | 3): string {
  return `${id}/${protocol}`;
}

function isUsed(backends: readonly Backend[]): boolean {
  return backends.some(({ commands, state }) => commands > 0 || state !== 'idle');
}

/** Whether the group of this master has another master now. */
function isReplaced({ group, id }: Backend, view: ClusterView): boolean {
  const now = view.group(group.id);
  return now !== null && now.epoch > group.epoch && now.master?.id !== id;
}
