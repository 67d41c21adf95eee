/**
 * SlotGate: decides whether a command may run while slots move. A node has one only then, and a minute longer.
 *
 *   open     The command runs.
 *   closed   The owner is about to change. The command waits for the view that says who it is.
 *   away     The slot belongs to another group. The command is refused, even if keys of the slot are here.
 *
 * Proxies send no commands for such slots, so this concerns direct clients, and bytes that were long on their way.
 */
import { ascii, isFailpointOn, sameBytes } from '../../base';
import {
  commands,
  findKeys,
  KeyPositions,
  needsAllSlots,
  type CommandArguments,
  type CommandSpec,
} from '../../commands';
import { parseSlots, SLOT_COUNT, type SlotId, type SlotRules } from '../../slots';
import { WAIT_KEY } from '../../views';
import type { DataNode } from '../data-node';
import type { Transaction } from '../transaction';
import type { SlotMoves } from './slot-moves';

export const OPEN = 0;
export const CLOSED = 1;
export const AWAY = 2;
/** Commands for closed slots are refused after this time. */
const WAIT_MS_MAX = 1500;
/** Slots that have left are refused so much longer, until no bytes for them can be on their way any more. */
const DEPARTED_MS = 60_000;
const SLOT_MOVED = 'UNBLOCKED force unblock from blocking operation, the slot has moved';

/** A channel has a slot, but no data. */
const HAS_KEYS = commands.all.map(
  ({ family, firstKey, movableKeys }) => family !== 'pubsub' && (firstKey > 0 || movableKeys),
);
const OWN_KEY = ascii(WAIT_KEY);
const NO_SLOT = -1;

export class SlotGate {
  /** The state of each slot. */
  readonly states = new Uint8Array(SLOT_COUNT);
  /** False after commands have waited too long. Those for closed slots are then refused. */
  isPatient = true;
  /** A closed slot, for commands that concern all slots. */
  private closedSlot = NO_SLOT;
  private readonly positions = new KeyPositions();

  constructor(private readonly rules: SlotRules) {}

  get hasClosedSlots(): boolean {
    return this.closedSlot !== NO_SLOT;
  }

  set(slots: readonly number[], state: typeof CLOSED | typeof AWAY): void {
    for (const slot of slots) this.states[slot] = state;
    this.closedSlot = this.states.indexOf(CLOSED);
  }

  /** Whether the command must wait. EXEC is judged by its queue. */
  holds(spec: CommandSpec, args: CommandArguments, transaction: Transaction | null): boolean {
    return this.hasClosedSlots && this.isPatient && this.states[this.obstacleOf(spec, args, transaction)] === CLOSED;
  }

  /** The error reply for a command that does not wait; null if it may run. */
  reasonAgainst(spec: CommandSpec, args: CommandArguments, transaction: Transaction | null = null): string | null {
    const slot = this.obstacleOf(spec, args, transaction);
    if (slot === NO_SLOT) return null;
    return `CLUSTERDOWN Slot ${slot} ${this.states[slot] === AWAY ? 'belongs' : 'is moving'} to another group`;
  }

  /** Whether a key of the command is in a slot that is not open. */
  concerns(spec: CommandSpec, args: CommandArguments): boolean {
    return this.obstacleOf(spec, args, null) !== NO_SLOT;
  }

  /** A slot of the command that is not open. */
  private obstacleOf(spec: CommandSpec, args: CommandArguments, transaction: Transaction | null): number {
    if (transaction !== null && spec.name === 'EXEC' && !isFailpointOn('queued-exec-not-judged')) {
      let slot = NO_SLOT;
      transaction.queue.some((queued, queuedArgs) => (slot = this.obstacleOf(queued, queuedArgs, null)) !== NO_SLOT);
      return slot;
    }
    if (!HAS_KEYS[spec.id]) return needsAllSlots(spec) ? this.closedSlot : NO_SLOT;
    const { buffer, ends, starts } = args;
    const count = findKeys(spec, args, this.positions);
    for (let i = 0; i < count; i++) {
      const at = this.positions.positions[i];
      const slot = this.rules.slotOf(buffer, starts[at], ends[at]);
      if (this.states[slot] !== OPEN && !isOwnKey(buffer, starts[at], ends[at])) return slot;
    }
    return NO_SLOT;
  }
}

function isOwnKey(buffer: Uint8Array, start: number, end: number): boolean {
  const { length } = OWN_KEY;
  return end - start === length && sameBytes(OWN_KEY, 0, buffer, start, length);
}

/**
 * Derives from the view which slots of this node are closed, away or hidden, and ends the waits of clients
 * when that changes. Replicas do the same as their masters.
 */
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
