/**
 * GateKeeper: derives from the view which slots of this node are closed, away or hidden, and ends the waits of clients
 * when that changes. Replicas do the same as their masters.
 */
import { isFailpointOn } from '../../base';
import { parseSlots, type SlotId } from '../../slots';
import type { DataNode } from '../data-node';
import { AWAY, CLOSED, SlotGate } from './slot-gate';
import type { SlotMoves } from './slot-moves';

/** Commands for closed slots are refused after this time. */
const WAIT_MS_MAX = 1500;
/** Slots that have left are refused so much longer, until no bytes for them can be on their way any more. */
const DEPARTED_MS = 60_000;
const SLOT_MOVED = 'UNBLOCKED force unblock from blocking operation, the slot has moved';

export class GateKeeper {
  /** Until when each slot that has left is refused. */
  private readonly departed = new Map<SlotId, number>();
  private closedSinceMs = Infinity;

  constructor(
    private readonly node: DataNode,
    private readonly moves: SlotMoves,
  ) {}

  /** Whether time has changed anything since the last `update`. */
  isDue(nowMs: number): boolean {
    const hasWaitedEnough = this.node.slotGate?.isPatient === true && nowMs - this.closedSinceMs >= WAIT_MS_MAX;
    return hasWaitedEnough || [...this.departed.values()].some((untilMs) => untilMs < nowMs);
  }

  update(): void {
    const { departed, moves, node } = this;
    const { group, view } = moves;
    const nowMs = node.world.clock.monotonicMs();
    const leftovers = view.leftoversOf(group);
    const arriving = view.moves.filter(({ target }) => target === group).flatMap(({ slots }) => parseSlots(slots));
    for (const [slot, untilMs] of departed)
      if (untilMs < nowMs || view.ownerOf(slot)?.id === group) departed.delete(slot);
    for (const slot of leftovers) departed.set(slot, nowMs + DEPARTED_MS);
    const gate = new SlotGate(view.rules);
    gate.set([...departed.keys(), ...arriving], AWAY);
    // A newer view, which is on its way, may give them to this group.
    gate.set([...this.closedSlots(), ...(moves.isBehind ? arriving : [])], CLOSED);
    this.closedSinceMs = gate.hasClosedSlots ? Math.min(this.closedSinceMs, nowMs) : Infinity;
    gate.isPatient = nowMs - this.closedSinceMs < WAIT_MS_MAX;
    const hadClosedSlots = node.slotGate?.hasClosedSlots === true;
    node.slotGate = departed.size + arriving.length > 0 || gate.hasClosedSlots ? gate : null;
    this.hide([...leftovers, ...arriving], gate);
    if (hadClosedSlots) node.pauses.resumeAll();
  }

  private closedSlots(): SlotId[] {
    const { exporter, group, importer, view } = this.moves;
    const { isReplica } = this.node;
    return view.moves.flatMap(({ attempt, hold, slots, source, target }) => {
      const isArriving =
        target === group && (hold !== 0 || (importer?.move.attempt === attempt && importer.sealedHold !== 0));
      // A master that is not the exporter has an old view, and the former one may have sealed the slots.
      const isLeaving =
        source === group && !isReplica && (exporter?.move.attempt !== attempt || exporter.closedHold !== 0);
      return isArriving || (isLeaving && !isFailpointOn('source-stays-open')) ? parseSlots(slots) : [];
    });
  }

  private hide(slots: readonly SlotId[], gate: SlotGate): void {
    const { keyspace, sessions, watches } = this.node;
    const isNew = slots.some((slot) => !keyspace.isHidden(slot));
    keyspace.hide(isFailpointOn('moving-keys-counted') ? [] : slots);
    keyspace.arriving = isFailpointOn('arriving-expires-by-itself') ? null : keyspace.hidden;
    if (!isNew) return;
    watches.touchWhere((key) => keyspace.isHidden(this.moves.rules.slotOf(key, 0, key.length)));
    for (const session of sessions.values())
      if (session.parked !== null && gate.concerns(session.parked.spec, session.parked.args))
        session.unblock(SLOT_MOVED);
  }
}
