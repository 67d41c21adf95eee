/**
 * SlotGate: decides by the slots of a command whether it runs, waits or is refused. Proxies go on without a lease, so this
 * is the fence of a move. GateKeeper sets the state of each slot. A state stops more clients than the one before it:
 *
 *   open       The slot belongs to this group.
 *   unowned    It belongs to no group. Proxies are refused, and with `cluster-clients` all clients.
 *   foreign    It belongs to another group. Clients without a proxy are refused too.
 *   away       Its keys are arriving, or are leftovers. Even a proxy with a newer view than this node's is not served.
 *   closed     Its owner is about to change, or its keys are not valid yet. Commands wait.
 *
 * Each use of a whole database is one of its home. A database that is getting or losing a home is closed in all slots.
 *
 * A proxy that routes by the present owners sends only keys of this group. So its keys are not looked at, unless slots move.
 */
import { isFailpointOn } from '../../../base';
import { FLAG_RUNS_SCRIPT, needsAllSlots, type CommandArguments, type CommandSpec } from '../../../commands';
import { ClusterView, NO_HOME, SLOT_COUNT } from '../../../slots';
import type { Keyspace } from '../../../storage';
import type { Session } from '../session';
import { ALL_SLOTS, CommandSlots, integerAt, REACHES, UNDECLARED, type SlotTest } from './command-slots';

export const OPEN = 0;
export const UNOWNED = 1;
export const FOREIGN = 2;
export const AWAY = 3;
export const CLOSED = 4;
/** The state of all slots for a database that is getting or losing a home. */
const CHANGING = 5;

const HAS_ONE_KEY = Uint8Array.from(REACHES, (reach) => Number(reach === 'key'));
const COUNTS_KEYS: ReadonlySet<string> = new Set(['DBSIZE', 'KEYS']);
const NO_SLOT = -1;

/** Decides whether a command that cannot run waits. */
export interface Patience {
  waits(session: Session, state: number): boolean;
}

export class SlotGate implements SlotTest {
  /** `holds` has found an obstacle for its last command, so Dispatch must ask `reasonAgainst`. */
  hasObstacle = false;
  /** `holds` need not be called for a client whose `routedVersion` is at least this. A client without a proxy counts as −1. */
  trustedVersion = Infinity;
  /** The version of the view since which this group has the same slots under the same rules and homes. */
  ownersVersion = 0;
  /** The last loss of slots. A proxy with an older view may not know all groups that have keys. */
  loss = { version: 0, slot: 0 };
  /** The last gain of slots. Their former owner may have counted their keys already for a proxy with an older view. */
  gain = { version: 0, slot: 0 };
  private readonly states = new Uint8Array(SLOT_COUNT);
  private view = ClusterView.empty;
  private highestState = OPEN;
  /** The lowest state that stops a client without a proxy. */
  private applicationLimit = FOREIGN;
  /** The tables of the keyspace follow the rules of the view, so its lookahead knows the right slots. */
  private sharesRules = false;
  private notOpen: Pick<Keyspace, 'hidden' | 'hiddenSlots'> = { hidden: null, hiddenSlots: [] };
  /** The first of the slots with the highest state. */
  private worstSlot = 0;
  private isOwnSlotClosed = false;
  private changingDatabases: readonly number[] = [];
  private readonly slots = new CommandSlots(this, false);
  /** What `stopsAt` looks for: the lowest states that stop a key and a use of all slots, and the version of a proxy's view. */
  private readonly search = { limit: OPEN, limitOfAll: CLOSED, version: -1 };
  /** What `stopsAt` has found last. */
  private readonly obstacle = { slot: 0, state: OPEN };

  constructor(
    private readonly keyspace: Keyspace,
    private readonly patience: Patience,
  ) {}

  get hasClosedSlots(): boolean {
    return this.highestState >= CLOSED;
  }

  get isAllOpen(): boolean {
    return this.highestState === OPEN;
  }

  set(view: ClusterView, states: Uint8Array, owned: readonly number[]): void {
    this.view = this.slots.view = view;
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
    this.worstSlot = states.indexOf(this.highestState);
    this.isOwnSlotClosed = owned.some((slot) => states[slot] === CLOSED);
    this.changingDatabases = view.databases.entries.flatMap(({ change, database }) =>
      change === undefined ? [] : database,
    );
    if (this.changingDatabases.length > 0) this.highestState = CHANGING;
    this.notOpen = { hidden, hiddenSlots };
    this.trustedVersion = this.highestState < AWAY ? this.ownersVersion : Infinity;
    this.applicationLimit = view.rules.hasClusterClients ? UNOWNED : FOREIGN;
    this.sharesRules = this.keyspace.slots.follows(view.rules);
  }

  /** Whether the command must wait. Must be called before each command of a client. */
  holds(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    // The usual case comes first: a command of a pipeline, whose slot the lookahead has computed.
    if (HAS_ONE_KEY[spec.id] === 1 && this.sharesRules && this.highestState < CHANGING) {
      const slot = this.keyspace.lookahead.slotOfNext(args);
      if (slot !== NO_SLOT && this.states[this.view.databases.slotOf(session.database.index, slot)] === OPEN)
        return false;
    }
    const mayStop = this.limitOf(session) <= this.highestState || this.precedesGain(session.routedVersion ?? -1);
    return mayStop && this.waits(session, spec, args);
  }

  /** The error reply for a command that does not wait; null if it may run. EXEC is judged by its queue. */
  reasonAgainst(session: Session, spec: CommandSpec, args: CommandArguments): string | null {
    this.hasObstacle = false;
    return this.findsObstacle(session, spec, args) ? refusalOf(this.obstacle.slot, this.obstacle.state) : null;
  }

  /** The same for a command within a script. ScriptKeys has refused the keys of other groups already. */
  reasonInScript(database: number, spec: CommandSpec, args: CommandArguments): string | null {
    if (AWAY > this.highestState || !this.reaches(AWAY, -1, database, spec, args)) return null;
    // A proxy repeats a command that gets the plain refusal, but the script may have written already.
    return `${refusalOf(this.obstacle.slot, this.obstacle.state)}, and the script has not declared this key`;
  }

  /** Whether a key of the command is in a slot that this client cannot expect to open. */
  isGone(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const limit = this.isAhead(session) ? AWAY : this.checkedLimitOf(session);
    return this.reaches(limit, -1, session.database.index, spec, args) && this.obstacle.state < CLOSED;
  }

  stopsAt(database: number, slot: number): boolean {
    const { loss, search, states, worstSlot } = this;
    if (this.highestState === CHANGING && this.changingDatabases.includes(database))
      return this.found(Math.max(0, slot), CHANGING);
    if (slot === UNDECLARED) return false;
    if (slot !== ALL_SLOTS) return states[slot] >= search.limit && this.found(slot, states[slot]);
    if (search.version >= 0) {
      if (search.version < loss.version) return this.found(loss.slot, states[loss.slot]);
      // This proxy may take the database for whole, and then asks no other group.
      if (search.version < (this.view.databases.entryOf(database)?.since ?? 0)) return this.found(worstSlot, FOREIGN);
    }
    return states[worstSlot] >= search.limitOfAll && this.found(worstSlot, states[worstSlot]);
  }

  /** Whether the client is a proxy with a newer view than this node has. */
  isAhead({ routedVersion }: Session): boolean {
    return routedVersion !== null && routedVersion > this.view.version;
  }

  /** Runs a command that lists or counts keys, without those that the client could not read. */
  withoutStrays<Call extends { readonly session: Session }>(handler: (call: Call) => void, call: Call): void {
    const { keyspace, notOpen } = this;
    const { hidden, hiddenSlots } = keyspace;
    if (this.isAhead(call.session) || !this.sharesRules || isFailpointOn('moving-keys-counted')) return handler(call);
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
    if (routedVersion === null) return this.applicationLimit;
    return routedVersion >= this.ownersVersion ? AWAY : UNOWNED;
  }

  private checkedLimitOf({ routedVersion }: Session): number {
    return routedVersion === null ? this.applicationLimit : UNOWNED;
  }

  private waits(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    this.hasObstacle = this.findsObstacle(session, spec, args);
    if (!session.authenticated) return false;
    // A script may need a closed slot that it has not declared, and cannot wait half-way. It runs when patience ends.
    if (!this.hasObstacle)
      return this.isOwnSlotClosed && this.startsDividedScript(session, spec) && this.patience.waits(session, CLOSED);
    const { state } = this.obstacle;
    // A change of mode waits until the commands of proxies are answered, so these must not wait for it.
    if (state === CHANGING && session.routedVersion !== null && !this.isAhead(session)) return false;
    return this.patience.waits(session, state);
  }

  private startsDividedScript({ database, transaction }: Session, { id, name }: CommandSpec): boolean {
    if (this.isWhole(database.index)) return false;
    return transaction === null
      ? REACHES[id] === 'script'
      : name === 'EXEC' && (transaction.flags & FLAG_RUNS_SCRIPT) !== 0;
  }

  private findsObstacle(session: Session, spec: CommandSpec, args: CommandArguments): boolean {
    const { database, transaction } = session;
    if (transaction !== null) {
      if (spec.name === 'EXEC') return !isFailpointOn('queued-exec-not-judged') && this.stopsQueue(session);
      // A SELECT may be queued before this command. Where that matters, only EXEC is judged.
      if (transaction.queues(spec) && (this.view.databases.signature !== '' || this.highestState === CHANGING))
        return false;
    }
    return this.stops(session, database.index, spec, args);
  }

  private stopsQueue(session: Session): boolean {
    let database = session.database.index;
    return session.transaction!.queue.some((spec, args) => {
      if (spec.name === 'SELECT' && this.keyspace.isDatabaseIndex(integerAt(args, 1))) database = integerAt(args, 1);
      return this.stops(session, database, spec, args);
    });
  }

  private stops(session: Session, database: number, spec: CommandSpec, args: CommandArguments): boolean {
    const { routedVersion } = session;
    // A message must not overtake the refused write that it announces.
    if (this.highestState === CHANGING && spec.name.endsWith('PUBLISH')) return this.stopsAt(database, UNDECLARED);
    // Tools list and flush each server directly, whichever keys it has.
    const isLocal =
      routedVersion === null && HAS_ONE_KEY[spec.id] === 0 && needsAllSlots(spec) && spec.name !== 'SWAPDB';
    return this.reaches(isLocal ? CLOSED : this.limitOf(session), routedVersion ?? -1, database, spec, args);
  }

  /** Whether the command uses a slot whose state is at least `limit`. @param version that of a proxy's view, or −1 */
  private reaches(
    limit: number,
    version: number,
    database: number,
    spec: CommandSpec,
    args: CommandArguments,
  ): boolean {
    const { search } = this;
    // The keys of a whole database would come to count in any slot.
    const scatters =
      REACHES[spec.id] === 'swap' && this.isWhole(integerAt(args, 1)) !== this.isWhole(integerAt(args, 2));
    search.limit = limit;
    search.limitOfAll = scatters ? limit : CLOSED;
    search.version = version;
    if (this.slots.some(database, spec, args)) return true;
    const countsTwice = this.precedesGain(version) && COUNTS_KEYS.has(spec.name) && !this.isWhole(database);
    return countsTwice && this.found(this.gain.slot, FOREIGN);
  }

  private precedesGain(version: number): boolean {
    return version >= 0 && version < this.gain.version;
  }

  private found(slot: number, state: number): true {
    this.obstacle.slot = slot;
    this.obstacle.state = state;
    return true;
  }

  private isWhole(database: number): boolean {
    return this.view.databases.homeOf(database) !== NO_HOME;
  }
}

function refusalOf(slot: number, state: number): string {
  return `CLUSTERDOWN Slot ${slot} ${state < CLOSED ? 'belongs' : 'is moving'} to another group`;
}
