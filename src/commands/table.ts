/**
 * The command table: declarations compiled to numbers once at the start.
 *
 * `CommandSpec` has all that the data node's dispatch and a gateway's routing need to know about a command: bit
 * masks, bounds of the argument count, key positions. `id` counts all commands and subcommands from 0 without gaps,
 * so handlers and counters can be arrays. A container ('CLIENT') is a spec too; its subcommands have a table of
 * their own, indexed by the second word.
 */
import { ascii, assert, groupBy } from '../base';
import type { Container, Declaration, Effect, Family, FamilyName, Fanout, Merge } from './declaration';
import { categoriesImpliedBy, categoriesOf, FLAG_MODULE, FLAG_MOVABLEKEYS, FLAG_WRITE, flagsOf } from './flags';
import { arityOf, parseUsage, type Argument } from './grammar';
import {
  findKeysBySpecs,
  keyLayoutOf,
  keyRangeOf,
  KEYS_INVALID,
  type CommandArguments,
  type KeyLayout,
  type KeyPositions,
} from './keys';
import { NAME_UNKNOWN, NameIndex } from './names';

/** The value of `argcMax` if there is no upper limit. */
export const ARGC_UNLIMITED = 2 ** 31 - 1;

/** The ACL category of each family's commands; server commands have none in common. */
const FAMILY_CATEGORIES: Readonly<Record<FamilyName, string>> = {
  string: 'string',
  hash: 'hash',
  list: 'list',
  set: 'set',
  'sorted-set': 'sortedset',
  stream: 'stream',
  geo: 'geo',
  hyperloglog: 'hyperloglog',
  bitmap: 'bitmap',
  module: '',
  generic: 'keyspace',
  cluster: 'connection',
  connection: 'connection',
  pubsub: '',
  scripting: 'scripting',
  server: '',
  transactions: 'transaction',
};

/** Many commands have the same usage line, and every process parses all of them at its start. */
const parsedUsages = new Map<string, readonly Argument[]>();

function itemsOf({ types, usage }: Declaration): readonly Argument[] {
  if (types !== undefined) return parseUsage(usage, types);
  if (!parsedUsages.has(usage)) parsedUsages.set(usage, parseUsage(usage));
  return parsedUsages.get(usage)!;
}

/** @publicMembers name family arity flags isWrite firstKey lastKey keyStep movableKeys subcommands id */
export class CommandSpec {
  /** COMMAND DOCS reports it as the group. */
  readonly family: FamilyName;
  readonly lowerCaseName: string;
  /** As in Redis: a negative arity means "at least". */
  readonly arity: number;
  /**
   * Bounds of argc, derived from the arity and including the words of the name. Outside of them the number of
   * arguments is wrong.
   */
  readonly argcMin: number;
  readonly argcMax: number;
  /** FLAG_… */
  readonly flags: number;
  /** CATEGORY_… */
  readonly categories: number;
  /** Position of the first key; 0 if there is none. If keys are movable, this covers only those at fixed positions. */
  readonly firstKey: number;
  /** Position of the last key; negative counts from the end: -1 is the last argument. */
  readonly lastKey: number;
  readonly keyStep: number;
  /** Not all keys are at fixed positions; `keysOfCommand` finds them. */
  readonly movableKeys: boolean;
  readonly isWrite: boolean;
  /**
   * With at most this many arguments the command is short, so it need not be timed by itself; but see
   * `Declaration.isTimedByHandler`.
   */
  readonly briefArgcMax: number;
  readonly effect: Effect;
  readonly isInRedis: boolean;
  readonly fanout: Fanout | null;
  readonly merge: Merge | null;
  readonly items: readonly Argument[];
  readonly keyLayout: KeyLayout;

  constructor(
    readonly id: number,
    /** In capitals; 'CLIENT ID' for a subcommand. */
    readonly name: string,
    readonly declaration: Declaration,
    family: FamilyName,
    /** The subcommands, if the word has any, else null. */
    readonly subcommands: CommandTable | null,
    /** Set if the word needs a subcommand and therefore has no handler, else null. */
    readonly container: Container | null,
  ) {
    const words = name.split(' ').length;
    this.family = family;
    this.items = itemsOf(declaration);
    this.arity = declaration.arity ?? arityOf(words, this.items);
    this.argcMin = Math.abs(this.arity);
    this.argcMax = this.arity < 0 ? ARGC_UNLIMITED : this.arity;
    const isSearched = declaration.keysBy !== undefined;
    const hasUnknownPlaces = isSearched && declaration.tellsKeyPlaces !== true;
    this.keyLayout = keyLayoutOf(name, words, this.items, declaration.keys ?? '', hasUnknownPlaces);
    const range = keyRangeOf(this.keyLayout.specs);
    this.movableKeys = isSearched || !range.isAll;
    this.firstKey = range.first;
    this.lastKey = range.last;
    this.keyStep = range.step;
    this.flags =
      flagsOf(declaration.flags) | (this.movableKeys ? FLAG_MOVABLEKEYS : 0) | (family === 'module' ? FLAG_MODULE : 0);
    this.categories =
      categoriesImpliedBy(this.flags) | categoriesOf(declaration.categories ?? FAMILY_CATEGORIES[family]);
    this.lowerCaseName = name.toLowerCase();
    this.isWrite = (this.flags & FLAG_WRITE) !== 0;
    this.briefArgcMax = declaration.isTimedByHandler === true ? BRIEF_NAMES_MAX : briefArgcMaxOf(declaration.cost);
    this.isInRedis = declaration.notInRedis !== true;
    const isKnownToReplicas = this.isInRedis || family === 'module';
    this.effect = declaration.effect ?? (!this.isWrite ? 'never' : isKnownToReplicas ? 'verbatim' : 'rewritten');
    this.fanout = declaration.fanout ?? null;
    this.merge = declaration.merge ?? null;
  }
}

/** @publicMembers all byName find */
export class CommandTable {
  /** Commands, containers and subcommands. In the table of all commands, `all[id].id === id`. */
  readonly all: readonly CommandSpec[];
  private readonly index: NameIndex;

  constructor(
    /** The commands that `find` searches; subcommands are in their container's table. */
    readonly roots: readonly CommandSpec[],
  ) {
    this.all = roots.flatMap((spec) => [spec, ...(spec.subcommands?.all ?? [])]).sort((a, b) => a.id - b.id);
    this.index = new NameIndex(roots.map((spec) => spec.name.slice(spec.name.indexOf(' ') + 1)));
  }

  /** The command whose name is `buffer[start, end)`, ignoring case; in a container's table, the subcommand. */
  find(buffer: Uint8Array, start: number, end: number): CommandSpec | null {
    const number = this.index.find(buffer, start, end);
    return number === NAME_UNKNOWN ? null : this.roots[number];
  }

  /** The command with this name, as people write it: 'get', 'CLIENT ID', 'client|id'. Allocates. */
  byName(name: string): CommandSpec | undefined {
    const [first, second, ...more] = name.split(/[ |]/);
    const bytes = ascii(first);
    const spec = this.find(bytes, 0, bytes.length) ?? undefined;
    if (second === undefined) return spec;
    return more.length === 0 ? spec?.subcommands?.byName(second) : undefined;
  }
}

/**
 * The spec of a command: that of the subcommand if there is one. For an unknown subcommand it is the container's,
 * so `spec.subcommands !== null && args.argc > 1` means "unknown subcommand". Null if there is no such command.
 */
export function resolve(table: CommandTable, args: CommandArguments): CommandSpec | null {
  const spec = table.find(args.buffer, args.starts[0], args.ends[0]);
  if (spec === null || spec.subcommands === null || args.argc < 2) return spec;
  return spec.subcommands.find(args.buffer, args.starts[1], args.ends[1]) ?? spec;
}

/**
 * Writes the positions of a command's keys to `into`, in the order of the arguments. The arity must have been
 * checked.
 *
 * @returns the number of keys, or KEYS_INVALID if the arguments are invalid (for example fewer keys than `numkeys`
 * says)
 */
export function findKeys(spec: CommandSpec, args: CommandArguments, into: KeyPositions): number {
  into.clear();
  if (spec.movableKeys) {
    const { keysBy } = spec.declaration;
    return keysBy === undefined ? findKeysBySpecs(spec.keyLayout.specs, args, into) : keysBy(args, into);
  }
  if (spec.firstKey === 0) return 0;
  const last = spec.lastKey < 0 ? args.argc + spec.lastKey : spec.lastKey;
  if (last >= args.argc) return KEYS_INVALID;
  const lastSpec = spec.keyLayout.specs.length - 1;
  for (let at = spec.firstKey, i = 0; at <= last; at += spec.keyStep, i++) into.add(at, i < lastSpec ? i : lastSpec);
  return into.count;
}

/** Compiles families to one table. */
export function compile(families: readonly Family[]): CommandTable {
  const roots: CommandSpec[] = [];
  let id = 0;
  for (const { name: family, commands, containers } of families) {
    const names = Object.keys(commands);
    const containerOf = (name: string): string => name.slice(0, name.indexOf(' '));
    const namesWithin = groupBy(
      names.filter((name) => name.includes(' ')),
      containerOf,
    );
    const subcommandsOf = (word: string): CommandTable | null => {
      const own = namesWithin.get(word);
      if (own === undefined) return null;
      return new CommandTable(own.map((name) => new CommandSpec(id++, name, commands[name], family, null, null)));
    };
    for (const name of names) {
      if (name.includes(' ')) {
        const word = containerOf(name);
        assert(word in commands || word in containers, `"${name}" is declared without "${word}"`);
      } else {
        roots.push(new CommandSpec(id++, name, commands[name], family, subcommandsOf(name), null));
      }
    }
    for (const [name, container] of Object.entries(containers)) {
      const subcommands = subcommandsOf(name);
      assert(subcommands !== null, `the container "${name}" is empty`);
      const declaration: Declaration = {
        usage: '',
        flags: container.flags ?? '',
        reply: 'nothing',
        does: container.does,
        since: container.since,
        cost: 'that of the subcommand',
        arity: -2,
        categories: family === 'module' ? (subcommands.all[0].declaration.categories ?? '') : '',
        ...(subcommands.all.some(({ isInRedis }) => isInRedis) ? {} : { notInRedis: true }),
      };
      roots.push(new CommandSpec(id++, name, declaration, family, subcommands, container));
    }
  }
  return new CommandTable(roots);
}

/** How many arguments a command may name if it takes time for each of them, and still be short. */
const BRIEF_NAMES_MAX = 16;

/**
 * Derives `briefArgcMax` from the declared cost. Commands that remove elements take a count as their third
 * argument.
 */
function briefArgcMaxOf(cost: string): number {
  if (cost === 'O(1)' || cost.startsWith('O(log(N)),')) return ARGC_UNLIMITED;
  if (/ = \w+ named\b(?! and)/.test(cost)) return BRIEF_NAMES_MAX;
  return / = \w+ removed\b/.test(cost) ? 2 : 0;
}
