/**
 * Route: decides what happens to a command, from the table of commands and the bytes of the command alone.
 *
 * It is pure and allocates nothing. Each command has a role, a number that is computed once. A plan takes one search
 * by name, the role, and the slots of the keys. It does not depend on which server owns a slot: keys in two slots are
 * treated alike whether one server or two have them. All keys of a whole database are in one slot. A proxy may
 * still accept a command with CROSS_SLOTS (placement.ts).
 */
import {
  CATEGORY_ADMIN,
  CATEGORY_BLOCKING,
  CATEGORY_CONNECTION,
  CATEGORY_PUBSUB,
  CATEGORY_SCRIPTING,
  CATEGORY_TRANSACTION,
  findKeys,
  KeyPositions,
  KEYS_INVALID,
  type CommandArguments,
  type CommandSpec,
  type CommandTable,
} from '../../../commands';
import { blockTimeoutAt, patternsStayIn, targetDatabaseOf } from '../../../parts/places';
import { DatabaseModes, NO_HOME, SlotRules, type SlotId } from '../../../slots';

// Results of `plan`.
/** All keys are in `slot`: the whole command goes to the owner. */
export const FORWARD = 0;
/** The keys are in several slots, and the command can be divided: `keys` has their positions, `slots` their slots. */
export const SPLIT = 1;
/** Every group gets the whole command. */
export const ALL_GROUPS = 2;
/** The gateway has a handler for the command. */
export const LOCAL = 3;
/** The command is refused for `reason`. */
export const REFUSED = 4;
export const CROSS_SLOTS = 5;
export const INVALID_ARGUMENTS = 6;
export const WRONG_ARITY = 7;
/** `spec` is the container command. */
export const UNKNOWN_SUBCOMMAND = 8;
export const UNKNOWN_COMMAND = 9;

// Roles of commands.
const ROLE_ONE_KEY = 0;
const ROLE_KEYS_TOGETHER = 1;
const ROLE_KEYS_APART = 2;
const ROLE_ALL_GROUPS = 3;
const ROLE_LOCAL = 4;
const ROLE_REFUSED = 5;
/** As ROLE_KEYS_TOGETHER, if its patterns stay in the slot of the key. */
const ROLE_SORT = 6;
/** As ROLE_KEYS_TOGETHER, if it does not block. */
const ROLE_STREAM_READ = 7;
/** As ROLE_KEYS_TOGETHER, if the database that it writes to places keys in the same way. */
const ROLE_TRANSFER = 8;

export class Route {
  /** The slot rules of the current view. */
  rules = new SlotRules();
  /** The modes of the databases in the current view. */
  databases = new DatabaseModes();

  // Valid from one call of `plan` to the next:
  spec!: CommandSpec;
  slot = 0 as SlotId;
  readonly keys = new KeyPositions();
  /** The slot of each key, after SPLIT. */
  slots = new Int16Array(64);

  /** The role of each command, by its ID. */
  private readonly roles: Uint8Array;
  private readonly reasons: string[];

  /** @param answered names of the commands that the gateway has handlers for */
  constructor(
    private readonly table: CommandTable,
    answered: ReadonlySet<string>,
  ) {
    this.reasons = table.all.map((spec) => refusalOf(spec) ?? NO_KEY_TO_ROUTE_BY);
    this.roles = Uint8Array.from(table.all, (spec) => (answered.has(spec.name) ? ROLE_LOCAL : roleOf(spec)));
  }

  /** Why `spec` is refused, after REFUSED. */
  get reason(): string {
    return this.reasons[this.spec.id];
  }

  /** Whether the proxy accepts the command at all. */
  passes(spec: CommandSpec): boolean {
    return this.roles[spec.id] !== ROLE_REFUSED;
  }

  /** @param database the one that the client has selected */
  plan(args: CommandArguments, database = 0): number {
    let spec = this.table.find(args.buffer, args.starts[0], args.ends[0]);
    if (spec === null) return UNKNOWN_COMMAND;
    if (spec.subcommands !== null && args.argc > 1) {
      this.spec = spec;
      spec = spec.subcommands.find(args.buffer, args.starts[1], args.ends[1]);
      if (spec === null) return UNKNOWN_SUBCOMMAND;
    }
    if (this.spec !== spec) this.spec = spec;
    if (args.argc < spec.argcMin || args.argc > spec.argcMax) return WRONG_ARITY;
    switch (this.roles[spec.id]) {
      case ROLE_ONE_KEY:
        this.slot = this.slotOf(database, args, spec.firstKey);
        return FORWARD;
      case ROLE_KEYS_TOGETHER:
        return this.planKeys(spec, args, CROSS_SLOTS, database);
      case ROLE_KEYS_APART:
        return this.planKeys(spec, args, SPLIT, database);
      case ROLE_SORT:
      case ROLE_TRANSFER:
        return this.planWithOptions(spec, args, database);
      case ROLE_STREAM_READ:
        return blockTimeoutAt(args) > 0 ? REFUSED : this.planKeys(spec, args, CROSS_SLOTS, database);
      case ROLE_ALL_GROUPS:
        return ALL_GROUPS;
      case ROLE_LOCAL:
        return LOCAL;
      default:
        return REFUSED;
    }
  }

  /** Returns FORWARD if all keys are in one slot, else `apart`; or why there are no keys. */
  planKeys(spec: CommandSpec, args: CommandArguments, apart = CROSS_SLOTS, database = 0): number {
    // The last pair is incomplete. A server would report that, but the parts of a divided command might not show it.
    if (spec.keyStep > 1 && (args.argc - spec.firstKey) % spec.keyStep !== 0) return WRONG_ARITY;
    const count = findKeys(spec, args, this.keys);
    if (count === KEYS_INVALID) return INVALID_ARGUMENTS;
    if (count === 0) return REFUSED;
    if (count > this.slots.length) this.slots = new Int16Array(count * 2);
    const { keys, slots } = this;
    let isApart = false;
    for (let i = 0; i < count; i++) {
      slots[i] = this.slotOf(database, args, keys.positions[i]);
      if (slots[i] !== slots[0]) isApart = true;
    }
    this.slot = slots[0] as SlotId;
    return isApart ? apart : FORWARD;
  }

  /** The slot of the argument at this position. */
  slotOf(database: number, args: CommandArguments, at: number): SlotId {
    const home = this.databases.homeOf(database);
    return home === NO_HOME ? this.rules.slotOf(args.buffer, args.starts[at], args.ends[at]) : (home as SlotId);
  }

  private planWithOptions(spec: CommandSpec, args: CommandArguments, database: number): number {
    const answer = this.planKeys(spec, args, CROSS_SLOTS, database);
    if (answer !== FORWARD) return answer;
    if (this.roles[spec.id] === ROLE_SORT)
      return this.databases.homeOf(database) !== NO_HOME || patternsStayIn(this.rules, args, this.slot)
        ? FORWARD
        : CROSS_SLOTS;
    // Either database may be whole, or be about to change.
    const isAlike = this.databases.entries.length === 0 || targetDatabaseOf(spec, args, database) === database;
    return isAlike ? FORWARD : CROSS_SLOTS;
  }
}

function roleOf(spec: CommandSpec): number {
  const { proxy } = spec.declaration;
  if (spec.fanout === 'all groups') return ROLE_ALL_GROUPS;
  if (proxy === 'blocks by option') return ROLE_STREAM_READ;
  if (refusalOf(spec) !== null) return ROLE_REFUSED;
  if (proxy === 'key patterns') return ROLE_SORT;
  if (spec.name === 'MOVE' || spec.name === 'COPY') return ROLE_TRANSFER;
  if (spec.fanout === 'by key') return ROLE_KEYS_APART;
  if (spec.movableKeys) return ROLE_KEYS_TOGETHER;
  if (spec.firstKey === 0) return ROLE_REFUSED;
  return spec.firstKey === spec.lastKey ? ROLE_ONE_KEY : ROLE_KEYS_TOGETHER;
}

/** Reasons for commands that may have keys and are refused nevertheless, by ACL category. */
const REASONS_BY_CATEGORY: readonly (readonly [category: number, reason: string])[] = [
  [CATEGORY_BLOCKING, 'it would block a connection that all clients share'],
  [CATEGORY_PUBSUB, 'channels need connections of their own'],
  [CATEGORY_TRANSACTION, 'transactions need a connection that no other client uses'],
  [CATEGORY_SCRIPTING, 'scripts must be loaded into all servers'],
  [CATEGORY_CONNECTION, 'it concerns one connection, and servers are shared'],
  [CATEGORY_ADMIN, 'it concerns one server; ask that server'],
];

/**
 * The commands that a gateway refuses unless it has a handler for them, each with a reason for the user.
 *
 * Clients share the connections to servers, so the proxy passes on only commands that are harmless there. Commands
 * that change the state of a connection, that block, or that concern one server and not the cluster are refused here,
 * by declaration or category. All others without a key are refused because they cannot be routed.
 * Returns why a command is refused although it may have keys; null if it is not.
 */
export function refusalOf(spec: CommandSpec): string | null {
  const { proxy } = spec.declaration;
  if (typeof proxy === 'object') return proxy.refused;
  for (const [category, why] of REASONS_BY_CATEGORY) if ((spec.categories & category) !== 0) return why;
  return null;
}

/** The reason for all other commands without a key. */
const NO_KEY_TO_ROUTE_BY = 'it has no key to route by; ask a server';
