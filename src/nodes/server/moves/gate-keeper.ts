/**
 * GateKeeper: derives from the view the state of each slot (slot-gate.ts) and which keys are hidden, and decides how long
 * commands wait. Replicas do the same as their masters.
 *
 * A client may know a newer view than this node. A proxy says so. For other clients, the node asks the config servers
 * whether its view is the newest before it refuses a slot.
 */
import { AwakeClock, isFailpointOn } from '../../../base';
import { ClusterView, GROUP_NONE, holdMsMax, parseSlots, SLOT_COUNT, type SlotId } from '../../../slots';
import type { DataNode } from '../data-node';
import type { Session } from '../session';
import { AWAY, CLOSED, FOREIGN, OPEN, SlotGate, UNOWNED, type Patience } from './slot-gate';
import type { SlotMoves } from './slot-moves';

/** Commands wait this much longer than a hold may last, because its end may need an election. */
const WAIT_MARGIN_MS = 1500;
/** Before its first view, a node does not know how long a hold lasts. This is the most that the setting allows. */
const HOLD_MS_UNKNOWN = 5000;
/** A proxy that names its view repeats refused commands, and its other clients wait behind one that is held. */
const PROXY_WAIT_MS = 1000;
const CONFIRM_WAIT_MS = 1000;
/** One confirmation of the view serves for the refusals of so long. */
const CONFIRMED_MS = 20;
const TICK_GAP_MS_MAX = 500;
const SLOT_MOVED = 'UNBLOCKED force unblock from blocking operation, the slot has moved';

export class GateKeeper implements Patience {
  private readonly gate: SlotGate;
  private readonly clock: AwakeClock;
  private view = ClusterView.empty;
  private owned: readonly SlotId[] = [];
  /** When the first command began to wait under this view, by the view that its client routes by. */
  private readonly waitsSinceMs = new Map<Session['routedVersion'], number>();
  /** When the config servers were asked whether there is a newer view; null if they have answered. */
  private askedMs: number | null = null;
  /** The time counts from the first refusal after the answer, so a slow node does not ask without end. */
  private confirmedUntilMs = -Infinity;
  private isAnyHeld = false;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
  ) {
    this.gate = new SlotGate(node.keyspace, this);
    this.clock = new AwakeClock(node.world.clock, TICK_GAP_MS_MAX);
  }

  /** Must be called several times a second. */
  tick(): void {
    const nowMs = this.clock.nowMs();
    if (this.confirmedUntilMs === Infinity) this.confirmedUntilMs = nowMs + CONFIRMED_MS;
    this.resume();
  }

  waits(session: Session, state: number): boolean {
    const { gate, view } = this;
    const nowMs = this.clock.nowMs();
    const namesView = (session.routedVersion ?? -1) >= 0;
    if (state < CLOSED && !gate.isAhead(session)) return !namesView && this.doubtsView(nowMs);
    const limitMs = namesView
      ? PROXY_WAIT_MS
      : holdMsMax(view.settings['move-hold-ms'] ?? HOLD_MS_UNKNOWN) + WAIT_MARGIN_MS;
    this.isAnyHeld = true;
    return nowMs - this.waitsSinceMs.getOrInsert(session.routedVersion, nowMs) < limitMs;
  }

  update(): void {
    const { gate, moves, node } = this;
    const { group, leftovers, view } = moves;
    this.noteOwners(view, group);
    const states = this.statesByOwner(view, group);
    const set = (slots: Iterable<SlotId>, state: number): void => {
      for (const slot of slots) states[slot] = state;
    };
    const isOwn = (slot: SlotId): boolean => view.ownerOf(slot)?.id === group;
    const hidden = new Set(leftovers.slots);
    set(hidden, AWAY);
    set(leftovers.slots.filter(isOwn), CLOSED);
    for (const { attempt, hold, slots, source, target } of view.moves) {
      if (source === group && this.isLeaving(attempt)) set(parseSlots(slots), CLOSED);
      if (target !== group) continue;
      // A newer view, which is on its way, may give them to this group. The importer knows that this cannot be before its
      // seal. Until then it must answer the proxies, because the seal waits for their last commands.
      const { importer } = moves;
      const mayBeOurs = moves.isBehind || (importer?.move.attempt === attempt ? importer.sealedHold : hold) !== 0;
      set(parseSlots(slots), mayBeOurs ? CLOSED : AWAY);
      for (const slot of parseSlots(slots)) hidden.add(slot);
    }
    if (moves.awaitsView) states.fill(CLOSED);
    gate.set(view, states, this.owned);
    node.slotGate = gate.isAllOpen ? null : gate;
    this.hide([...hidden]);
    for (const session of node.sessions.values())
      if (session.parked !== null && gate.isGone(session, session.parked.spec, session.parked.args))
        session.unblock(SLOT_MOVED);
    this.resume();
  }

  private doubtsView(nowMs: number): boolean {
    if (this.confirmedUntilMs === Infinity) this.confirmedUntilMs = nowMs + CONFIRMED_MS;
    if (nowMs < this.confirmedUntilMs || this.node.controlPlane!.configServer === null) return false;
    this.isAnyHeld = true;
    if (this.askedMs !== null) return nowMs - this.askedMs < CONFIRM_WAIT_MS;
    this.askedMs = nowMs;
    this.moves.confirmView(() => {
      this.askedMs = null;
      if (this.isAnyHeld) this.confirmedUntilMs = Infinity;
      this.resume();
    });
    return true;
  }

  private resume(): void {
    if (this.isAnyHeld) this.node.pauses.resumeAll();
    this.isAnyHeld = false;
  }

  private noteOwners(view: ClusterView, group: number): void {
    const { gate, owned: ownedBefore, view: before } = this;
    this.view = view;
    this.owned = group === GROUP_NONE ? [] : view.slotsOf(group);
    if (view !== before) this.waitsSinceMs.clear();
    const isSame = layoutOf(view, this.owned) === layoutOf(before, ownedBefore);
    if (view.databases.signature !== before.databases.signature) this.touchRehomed(before, group);
    if (!isSame || view.cluster !== before.cluster) gate.ownersVersion = view.version;
    if (view.cluster !== before.cluster) gate.loss = gate.gain = { version: 0, slot: 0 };
    const lost = ownedBefore.filter((slot) => view.ownerOf(slot)?.id !== group);
    if (lost.length > 0)
      gate.loss = { version: versionOfDeparture(before, view, lost, (id) => id === group), slot: lost[0] };
    // No proxy with an older view asks a group that had no slots.
    const hadSlots = ownedBefore.length > 0 && view.cluster === before.cluster;
    const gained =
      hadSlots && !isSame ? this.owned.filter((slot) => (before.ownerOf(slot)?.id ?? group) !== group) : [];
    if (gained.length > 0)
      gate.gain = { version: versionOfDeparture(before, view, gained, (id) => id !== group), slot: gained[0] };
    if (ownedBefore.length > 0) return;
    // This process has not seen the slots leave.
    for (const { group: id, slots, version } of view.departures)
      if (id === group && version > gate.loss.version) gate.loss = { version, slot: parseSlots(slots)[0] };
  }

  /** This node will not see the changes of keys that a new mode has given to another group. */
  private touchRehomed(before: ClusterView, group: number): void {
    const { node, view } = this;
    node.watches.touchWhere(
      (key, database) =>
        view.databases.homeOf(database) !== before.databases.homeOf(database) &&
        view.ownerOf(view.slotOf(database, key, 0, key.length))?.id !== group,
    );
  }

  /** Before its first view, a node knows no owners. A node in no group is free for applications. */
  private statesByOwner(view: ClusterView, group: number): Uint8Array {
    const states = new Uint8Array(SLOT_COUNT);
    if (view.cluster === '' || isFailpointOn('foreign-slots-served')) return states;
    states.fill(UNOWNED);
    if (group === GROUP_NONE) return states;
    for (const [from, to, owner] of view.ranges()) states.fill(owner === group ? OPEN : FOREIGN, from, to + 1);
    return states;
  }

  private isLeaving(attempt: number): boolean {
    const { exporter } = this.moves;
    if (this.node.isReplica || isFailpointOn('source-stays-open')) return false;
    // A master that is not the exporter has an old view, and the former one may have sealed the slots.
    return exporter?.move.attempt !== attempt || exporter.closedHold !== 0;
  }

  private hide(slots: readonly SlotId[]): void {
    const { keyspace, watches } = this.node;
    const isNew = slots.some((slot) => !keyspace.isHidden(slot));
    keyspace.hide(isFailpointOn('moving-keys-counted') ? [] : slots);
    keyspace.arriving = isFailpointOn('arriving-expires-by-itself') ? null : keyspace.hidden;
    if (isNew) watches.touchWhere((key, database) => keyspace.isHidden(this.view.slotOf(database, key, 0, key.length)));
  }
}

/** Returns a text that changes whenever other keys belong to the group. */
function layoutOf({ databases, rules }: ClusterView, owned: readonly SlotId[]): string {
  return String([owned, rules.texts, databases.signature, databases.entries.flatMap(({ since }) => since ?? [])]);
}

/** This node may have skipped the view in which the slots left. A proxy that has that view knows their owners. */
function versionOfDeparture(
  before: ClusterView,
  view: ClusterView,
  left: readonly SlotId[],
  isSource: (group: number) => boolean,
): number {
  const recent = view.departures.filter((each) => isSource(each.group) && each.version > before.version);
  const departed = new Set(recent.flatMap(({ slots }) => parseSlots(slots)));
  return left.every((slot) => departed.has(slot)) ? Math.max(...recent.map(({ version }) => version)) : view.version;
}
