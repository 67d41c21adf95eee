/**
 * CommandSlots: finds the slots that a command uses, by the slot rules and the modes of the databases in a view.
 *
 * Besides its keys, these are the second database of MOVE, COPY and SWAPDB, the keys that SORT looks up, and the keys
 * that KEYS, FLUSHDB and the like reach without naming them. Nothing is allocated, except for patterns.
 */
import { ascii, BACKSLASH, Bytes, parseIntegerAt, sameBytes, STAR } from '../../../base';
import {
  commands,
  findKeys,
  KeyPositions,
  needsAllSlots,
  type CommandArguments,
  type CommandSpec,
} from '../../../commands';
import { ClusterView, NO_HOME } from '../../../slots';
import { WAIT_KEY } from '../../../parts/views';

/** Stands for the slot of keys that may be in any slot. */
export const ALL_SLOTS = -1;
/** Stands for the slot of a script without keys in a database that is not whole. */
export const UNDECLARED = -2;
/** Stands for the database of a command that concerns the whole server. */
export const ALL_DATABASES = -1;

export interface SlotTest {
  /** @param at the position of the key or pattern among the arguments; 0 if there is none */
  stopsAt(database: number, slot: number, at: number): boolean;
}

type Reach =
  'nothing' | 'key' | 'keys' | 'script' | 'move' | 'copy' | 'sort' | 'listing' | 'database' | 'swap' | 'server';

const SPECIAL_REACHES: Readonly<Record<string, Reach>> = {
  COPY: 'copy',
  DBSIZE: 'database',
  FLUSHDB: 'database',
  KEYS: 'listing',
  MOVE: 'move',
  RANDOMKEY: 'database',
  SCAN: 'listing',
  SORT: 'sort',
  SORT_RO: 'sort',
  SWAPDB: 'swap',
};

/** By command: what it uses. `key` means only the key in its first argument. */
export const REACHES: readonly Reach[] = commands.all.map((spec) => {
  const { family, firstKey, lastKey, movableKeys, name } = spec;
  if (name in SPECIAL_REACHES) return SPECIAL_REACHES[name];
  if (needsAllSlots(spec)) return 'server';
  // A channel has a slot, but no data.
  if (family === 'pubsub' || (firstKey === 0 && !movableKeys)) return 'nothing';
  if (family === 'scripting') return 'script';
  return firstKey === 1 && lastKey === 1 && !movableKeys ? 'key' : 'keys';
});

const OWN_KEY = ascii(WAIT_KEY);
const WILDCARDS = ascii('*?[');
const argument = new Bytes();

export class CommandSlots {
  view: Pick<ClusterView, 'databases' | 'rules'> = ClusterView.empty;
  private readonly positions = new KeyPositions();

  /** @param readsPatterns KEYS and SCAN use only one slot if their pattern confines them to it */
  constructor(
    private readonly test: SlotTest,
    private readonly readsPatterns: boolean,
  ) {}

  /** Whether the test stops at any slot of the command. */
  some(database: number, spec: CommandSpec, args: CommandArguments): boolean {
    switch (REACHES[spec.id]) {
      case 'key':
        return this.key(database, args, 1);
      case 'nothing':
        return false;
      case 'keys':
        return this.keys(database, spec, args);
      case 'script':
        return this.keys(database, spec, args) || this.visit(database, UNDECLARED, 0);
      case 'move':
        return this.key(database, args, 1) || this.key(integerAt(args, 2), args, 1);
      case 'copy':
        return this.key(database, args, 1) || this.key(targetOfCopy(database, args), args, 2);
      case 'sort':
        return this.keys(database, spec, args) || this.sortPatterns(database, args);
      case 'listing':
        return this.listing(database, spec, args);
      case 'database':
        return this.visit(database, ALL_SLOTS, 0);
      case 'swap':
        return this.visit(integerAt(args, 1), ALL_SLOTS, 0) || this.visit(integerAt(args, 2), ALL_SLOTS, 0);
      case 'server':
        return this.visit(ALL_DATABASES, ALL_SLOTS, 0);
    }
  }

  private visit(database: number, slot: number, at: number): boolean {
    return this.test.stopsAt(database, this.view.databases.slotOf(database, slot), at);
  }

  private key(database: number, { buffer, ends, starts }: CommandArguments, at: number): boolean {
    const { databases, rules } = this.view;
    const { length } = OWN_KEY;
    if (ends[at] - starts[at] === length && sameBytes(OWN_KEY, 0, buffer, starts[at], length)) return false;
    const home = databases.homeOf(database);
    return this.test.stopsAt(database, home === NO_HOME ? rules.slotOf(buffer, starts[at], ends[at]) : home, at);
  }

  private keys(database: number, spec: CommandSpec, args: CommandArguments): boolean {
    const count = findKeys(spec, args, this.positions);
    for (let i = 0; i < count; i++) if (this.key(database, args, this.positions.positions[i])) return true;
    return false;
  }

  private sortPatterns(database: number, args: CommandArguments): boolean {
    for (let at = 2; at + 1 < args.argc; at++) {
      const hasPattern = argumentIs(args, at, 'by') || argumentIs(args, at, 'get');
      if (hasPattern || argumentIs(args, at, 'store')) at++;
      if (!hasPattern) continue;
      const pattern = bytesAt(args, at);
      const star = pattern.indexOf(STAR);
      if (star >= 0 && this.visit(database, this.slotOfPrefix(pattern.subarray(0, star)), at)) return true;
    }
    return false;
  }

  private listing(database: number, { name }: CommandSpec, args: CommandArguments): boolean {
    let at = name === 'KEYS' ? 1 : 0;
    for (let i = 2; i + 1 < args.argc; i += 2) if (argumentIs(args, i, 'match')) at = i + 1;
    return this.visit(database, this.readsPatterns && at > 0 ? this.slotOfGlob(bytesAt(args, at)) : ALL_SLOTS, at);
  }

  private slotOfGlob(pattern: Uint8Array): number {
    const literal = new Uint8Array(pattern.length);
    let length = 0;
    for (let i = 0; i < pattern.length; i++) {
      if (WILDCARDS.includes(pattern[i])) return this.slotOfPrefix(literal.subarray(0, length));
      if (pattern[i] === BACKSLASH && i + 1 < pattern.length) i++;
      literal[length++] = pattern[i];
    }
    return this.view.rules.slotOf(literal, 0, length);
  }

  /** Two keys that differ only in their last bit share a slot only if a hash tag or a rule has ended before it. */
  private slotOfPrefix(prefix: Uint8Array): number {
    const [first, second] = [0, 1].map((last) =>
      this.view.rules.slotOf(Buffer.concat([prefix, Uint8Array.of(last)]), 0, prefix.length + 1),
    );
    return first === second ? first : ALL_SLOTS;
  }
}

/** Returns NaN if the argument is no integer. */
export function integerAt({ buffer, ends, starts }: CommandArguments, at: number): number {
  return parseIntegerAt(buffer, starts[at], ends[at]);
}

function argumentIs({ buffer, ends, starts }: CommandArguments, at: number, word: string): boolean {
  return argument.set(buffer, starts[at], ends[at]).is(word);
}

function bytesAt({ buffer, ends, starts }: CommandArguments, at: number): Uint8Array {
  return buffer.subarray(starts[at], ends[at]);
}

function targetOfCopy(selected: number, args: CommandArguments): number {
  for (let at = args.argc - 2; at >= 3; at--) if (argumentIs(args, at, 'db')) return integerAt(args, at + 1);
  return selected;
}
