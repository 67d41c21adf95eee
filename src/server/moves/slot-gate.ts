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
import { SLOT_COUNT, type SlotRules } from '../../slots';
import { WAIT_KEY } from '../../views';
import type { Transaction } from '../transaction';

export const OPEN = 0;
export const CLOSED = 1;
export const AWAY = 2;

/** A channel has a slot, but no data. */
const HAS_KEYS = commands.all.map(
  ({ family, firstKey, movableKeys }) => family !== 'pubsub' && (firstKey > 0 || movableKeys),
);
const OWN_KEY = ascii(WAIT_KEY);
const NO_SLOT = -1;

export class SlotGate {
  /** By slot. */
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
