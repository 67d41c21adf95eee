/**
 * SlotGate: decides by the slots of a command whether it runs, waits or is refused. Proxies go on without a lease, so this
 * is the fence of a move. GateKeeper sets the state of each slot. A state stops more clients than the one before it:
 *
 *   open       The slot belongs to this group.
 *   unowned    It belongs to no group. Proxies are refused.
 *   foreign    It belongs to another group. With `strict-slots`, direct clients are refused too.
 *   departed   It has left in the last minute. All direct clients are refused, and so are undeclared keys of scripts.
 *   away       Its keys are arriving, or are leftovers. Even a proxy with a newer view than this node's is not served.
 *   closed     Its owner is about to change, or its keys are not valid yet. Commands wait.
 *
 * A proxy that routes by the present owners sends only keys of this group. So its keys are not looked at, unless slots move.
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
import { ClusterView, SLOT_COUNT } from '../../slots';
import type { Keyspace } from '../../storage';
import { WAIT_KEY } from '../../views';
import type { Session } from '../session';

export const OPEN = 0;
export const UNOWNED = 1;
export const FOREIGN = 2;
export const DEPARTED = 3;
export const AWAY = 4;
export const CLOSED = 5;

/** A channel has a slot, but no data. */
const HAS_KEYS = commands.all.map(
  ({ family, firstKey, movableKeys }) => family !== 'pubsub' && (firstKey > 0 || movableKeys),
);
const HAS_ONE_KEY = Uint8Array.from(commands.all, ({ firstKey, id, lastKey, movableKeys }) =>
  Number(HAS_KEYS[id] && firstKey === 1 && lastKey === 1 && !movableKeys),
);
const NEEDS_ALL_SLOTS = commands.all.map(needsAllSlots);
const OWN_KEY = ascii(WAIT_KEY);
const NO_SLOT = -1;

/** Decides whether a command that cannot run waits. */
export interface Patience {
  waits(session: Session, state: number): boolean;
}

export class SlotGate {
  /** `holds` has found an obstacle for its last command, so Dispatch must ask `reasonAgainst`. */
  hasObstacle = false;
  /** `holds` need not be called for a client whose `routedVersion` is at least this. A direct client counts as −1. */
  trustedVersion = Infinity;
  /** The version of the view since which this group has the same slots under the same rules. */
  ownersVersion = 0;
  /** The last loss of slots. A proxy with an older view may not know all groups that have keys. */
  loss = { version: 0, slot: 0 };
  private readonly states = new Uint8Array(SLOT_COUNT);
  private view = ClusterView.empty;
  private highestState = OPEN;
  /** The lowest state that stops a direct client. */
  private directLimit = DEPARTED;
  /** The tables of the keyspace follow the rules of the view, so its lookahead knows the right slots. */
  private sharesRules = false;
  private notOpen: Pick<Keyspace, 'hidden' | 'hiddenSlots'> = { hidden: null, hiddenSlots: [] };
  private readonly positions = new KeyPositions();

  constructor(
    private readonly keyspace: Keyspace,
    private readonly patience: Patience,
  ) {}

  get hasClosedSlots(): boolean {
    return this.highestState === CLOSED;
  }

  get isAllOpen(): boolean {
    return this.highestState === OPEN;
  }

  set(view: ClusterView, states: Uint8Array): void {
    this.view = view;
    this.states.set(states);
    const hidden = new Uint8Array(SLOT_COUNT);
    const hiddenSlots: number[] = [];
    this.highestState = OPEN;
    for (let slot = 0; slot < SLOT_COUNT; slot++) {
      this.highestState = Math.max(this.highestState, states[slot]);
      if (states[slot] < FOREIGN) continue;
      hidden[slot] = 1;
      hiddenSlots.push(slot);
    }
    this.notOpen = { hidden, hiddenSlots };
    this.trustedVersion = this.highestState < AWAY ? this.ownersVersion : Infinity;
    this.directLimit = view.settings['strict-slots'] === 1 ? FOREIGN : DEPARTED;
    this.sharesRules = this.keyspace.slots.follows(view.rules);
  }

  /** Whether the command must wait. Must be called before each command of a client. */
  holds(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    // The usual case comes first: a command of a pipeline, whose slot the lookahead has computed.
    if (HAS_ONE_KEY[spec.id] === 1 && this.sharesRules) {
      const slot = this.keyspace.lookahead.slotOfNext(args);
      if (slot !== NO_SLOT && this.states[slot] === OPEN) return false;
    }
    return this.limitOf(session) <= this.highestState && this.waits(session, spec, args);
  }

  /** The error reply for a command that does not wait; null if it may run. EXEC is judged by its queue. */
  reasonAgainst(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    this.hasObstacle = false;
    return this.refusalOf(this.obstacleOf(session, spec, args));
  }

  /** The same for a command within a script, which may use keys of other groups that it has not declared. */
  reasonInScript(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    const limit = this.isAhead(session) ? AWAY : DEPARTED;
    const refusal = limit > this.highestState ? null : this.refusalOf(this.slotFrom(limit, spec, args, false));
    // A proxy repeats a command that gets the plain refusal, but the script may have written already.
    return refusal === null ? null : `${refusal}, and the script has not declared this key`;
  }

  /** Whether a key of the command is in a slot that this client cannot expect to open. */
  isGone(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const slot = this.slotFrom(this.isAhead(session) ? AWAY : this.checkedLimitOf(session), spec, args, false);
    return slot !== NO_SLOT && this.states[slot] < CLOSED;
  }

  /** Whether the client is a proxy with a newer view than this node has. */
  isAhead({ routedVersion }: Session): boolean {
    return routedVersion !== null && routedVersion > this.view.version;
  }

  /** Runs a command that lists or counts keys, without those that the client could not read. */
  withoutStrays<Call extends { readonly session: Session }>(handler: (call: Call) => void, call: Call): void {
    const { keyspace, notOpen } = this;
    const { hidden, hiddenSlots } = keyspace;
    const seesAll = this.isAhead(call.session) || this.checkedLimitOf(call.session) > FOREIGN;
    if (seesAll || !this.sharesRules || isFailpointOn('moving-keys-counted')) return handler(call);
    keyspace.hidden = notOpen.hidden;
    keyspace.hiddenSlots = notOpen.hiddenSlots;
    try {
      handler(call);
    } finally {
      keyspace.hidden = hidden;
      keyspace.hiddenSlots = hiddenSlots;
    }
  }

  /** The lowest state for which the keys of this client must be looked at. */
  private limitOf({ routedVersion }: Session): number {
    if (routedVersion === null) return this.directLimit;
    return routedVersion >= this.ownersVersion ? AWAY : UNOWNED;
  }

  private checkedLimitOf({ routedVersion }: Session): number {
    return routedVersion === null ? this.directLimit : UNOWNED;
  }

  private waits(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const slot = this.obstacleOf(session, spec, args);
    this.hasObstacle = slot !== NO_SLOT;
    return this.hasObstacle && session.authenticated && this.patience.waits(session, this.states[slot]);
  }

  private refusalOf(slot: number): string | null {
    if (slot === NO_SLOT) return null;
    return `CLUSTERDOWN Slot ${slot} ${this.states[slot] < CLOSED ? 'belongs' : 'is moving'} to another group`;
  }

  private obstacleOf(session: Session, spec: CommandSpec, args: CommandArguments): number {
    const { routedVersion, transaction } = session;
    if (transaction !== null && spec.name === 'EXEC') return this.obstacleInQueue(session);
    const missesOwners = routedVersion !== null && routedVersion >= 0 && routedVersion < this.loss.version;
    return this.slotFrom(this.limitOf(session), spec, args, missesOwners);
  }

  private obstacleInQueue(session: Session): number {
    let slot = NO_SLOT;
    if (!isFailpointOn('queued-exec-not-judged'))
      session.transaction!.queue.some((spec, args) => (slot = this.obstacleOf(session, spec, args)) !== NO_SLOT);
    return slot;
  }

  /** A slot of the command whose state is at least `limit`. */
  private slotFrom(limit: number, spec: CommandSpec, args: CommandArguments, missesOwners: boolean): number {
    if (NEEDS_ALL_SLOTS[spec.id]) {
      if (missesOwners) return this.loss.slot;
      return this.hasClosedSlots ? this.states.indexOf(this.highestState) : NO_SLOT;
    }
    const { buffer, ends, starts } = args;
    const count = HAS_KEYS[spec.id] ? findKeys(spec, args, this.positions) : 0;
    for (let i = 0; i < count; i++) {
      const at = this.positions.positions[i];
      const slot = this.view.rules.slotOf(buffer, starts[at], ends[at]);
      if (this.states[slot] >= limit && !isOwnKey(buffer, starts[at], ends[at])) return slot;
    }
    return NO_SLOT;
  }
}

function isOwnKey(buffer: Uint8Array, start: number, end: number): boolean {
  const { length } = OWN_KEY;
  return end - start === length && sameBytes(OWN_KEY, 0, buffer, start, length);
}
