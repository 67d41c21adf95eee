/**
 * Selector: a set of commands, keys and channels. A user may run a command if one selector allows all its parts.
 *
 * The key specs of a command say whether it reads or writes each key, and one pattern must grant all of that access. A
 * user's selectors are checked for every command, so what each command needs is computed once, at the start.
 *
 * In Redis, patterns do not limit a command that names no key, so `~app:* +@all` may flush all keys. Here a category
 * grants such a command only together with all keys. A rule that names the command still grants it.
 */
import { ascii, EMPTY_BUFFER, globMatch, isGlob, NameMap, sameBytes } from '../../base';
import {
  commands,
  findKeys,
  FLAG_ADMIN,
  FLAG_NO_AUTH,
  FLAG_NOSCRIPT,
  keyFlagsOf,
  KeyPositions,
  type CommandArguments,
  type CommandSpec,
} from '../../commands';
import { BAD_SYNTAX, CommandRules, isOneWord } from './command-rules';
import { isPrefixPattern } from './key-scopes';

/** What is not allowed, and the position of that argument. */
export interface Denial {
  readonly reason: 'command' | 'key' | 'channel';
  readonly at: number;
}

const READ = 1;
const WRITE = 2;
const READ_WRITE = READ | WRITE;
const KEY_RULE = /^(?:%([RW]+))?~/i;
const ALIASES = new Map([
  ['allkeys', '~*'],
  ['allchannels', '&*'],
  ['allcommands', '+@all'],
  ['nocommands', '-@all'],
]);

/** The access that each command needs, for each of its key specs. */
const NEEDED_ACCESS = commands.all.map(({ keyLayout }) => keyLayout.specs.map(({ flags }) => accessOf(flags)));
/** The access that a command needs, by the result of its `keysOf`. */
const accessByWords = new Map<string, number>();
/** What is enough for the first key of each command, whatever the other arguments are. */
const MOST_ACCESS = Uint8Array.from(commands.all, ({ id, declaration }) =>
  declaration.keysOf === undefined ? (NEEDED_ACCESS[id][0] ?? READ_WRITE) : READ_WRITE,
);
/** The access to all keys that these commands need. A function is run by all users, with their rights. */
const ACCESS_TO_ALL: Readonly<Record<string, number | undefined>> = {
  'CLUSTER GETKEYSINSLOT': READ,
  FLUSHALL: WRITE,
  FLUSHDB: WRITE,
  'FUNCTION DELETE': WRITE,
  'FUNCTION FLUSH': WRITE,
  'FUNCTION LOAD': WRITE,
  'FUNCTION RESTORE': WRITE,
  RANDOMKEY: READ,
  SWAPDB: WRITE,
};
const NEEDED_OF_ALL = Uint8Array.from(commands.all, ({ name }) => ACCESS_TO_ALL[name] ?? 0);
const positions = new KeyPositions();

class Pattern {
  private readonly bytes: Uint8Array;
  /** Most patterns have the form `prefix*`, which needs only a comparison. */
  private readonly isPrefix: boolean;

  constructor(
    readonly text: string,
    readonly access = READ_WRITE,
  ) {
    this.bytes = ascii(text);
    this.isPrefix = isPrefixPattern(text);
  }

  matches(buffer: Uint8Array, start: number, end: number): boolean {
    const { length } = this.bytes;
    if (!this.isPrefix) return globMatch(this.bytes, 0, length, buffer, start, end, false);
    if (end - start < length - 1) return false;
    for (let i = 0; i < length - 1; i++) if (this.bytes[i] !== buffer[start + i]) return false;
    return true;
  }

  /** Whether it matches all names that begin with these bytes. */
  coversPrefix(buffer: Uint8Array, start = 0, end = buffer.length): boolean {
    return this.isPrefix && this.matches(buffer, start, end);
  }

  equals(buffer: Uint8Array, start: number, end: number): boolean {
    return end - start === this.bytes.length && sameBytes(this.bytes, 0, buffer, start, end - start);
  }
}

/** Patterns in their order, each text once. */
class Patterns {
  readonly all: Pattern[] = [];
  private readonly positions = new NameMap<string, number>();

  add(text: string, access: number): void {
    const at = this.positions.get(text) ?? this.all.length;
    this.positions.set(text, at);
    this.all[at] = new Pattern(text, (this.all.at(at)?.access ?? 0) | access);
  }

  copy(): Patterns {
    const copy = new Patterns();
    for (const [at, pattern] of this.all.entries()) {
      copy.all.push(pattern);
      copy.positions.set(pattern.text, at);
    }
    return copy;
  }
}

export class Selector {
  /** Null stands for all keys, or all channels. */
  private constructor(
    private readonly commandRules: CommandRules,
    private keys: Patterns | null,
    private channels: Patterns | null,
  ) {}

  static empty(hasAllChannels: boolean): Selector {
    return new Selector(new CommandRules(), new Patterns(), hasAllChannels ? null : new Patterns());
  }

  copy(): Selector {
    return new Selector(this.commandRules.copy(), this.keys?.copy() ?? null, this.channels?.copy() ?? null);
  }

  get allowsAll(): boolean {
    return this.keys === null && this.channels === null && this.commandRules.allowsAll;
  }

  get allowsAnyScript(): boolean {
    return (
      this.keys === null && this.channels === null && this.commandRules.allowsAllWithout(FLAG_NOSCRIPT | FLAG_ADMIN)
    );
  }

  get mayReadAllKeys(): boolean {
    return this.covers(EMPTY_BUFFER, READ);
  }

  get keyPatterns(): string[] {
    return this.keys?.all.map(({ text }) => text) ?? [];
  }

  get writablePatterns(): string[] {
    if (!this.commandRules.allowsAnyWrite) return [];
    return this.keys?.all.filter(({ access }) => (access & WRITE) !== 0).map(({ text }) => text) ?? ['*'];
  }

  /** Whether it has this access to all keys with the prefix. With 0, any access is enough. */
  covers(prefix: Uint8Array, needed: number): boolean {
    return this.keys?.all.some((each) => (each.access & needed) === needed && each.coversPrefix(prefix)) ?? true;
  }

  hasKey(buffer: Uint8Array, start: number, end: number): boolean {
    return this.keys?.all.some((each) => each.matches(buffer, start, end)) ?? true;
  }

  // ── checks ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** @param prefix that of the keys to which FLUSHDB and the like are confined */
  denialOf(spec: CommandSpec, args: CommandArguments, prefix: Uint8Array = EMPTY_BUFFER): Denial | null {
    if ((spec.flags & FLAG_NO_AUTH) === 0 && !this.commandRules.allows(spec, args)) return { reason: 'command', at: 0 };
    if (spec.family === 'pubsub') return this.denialOfChannels(spec, args);
    if (this.keys === null) return null;
    if (NEEDED_OF_ALL[spec.id] !== 0)
      return this.covers(prefix, NEEDED_OF_ALL[spec.id]) || this.commandRules.names(spec)
        ? null
        : { reason: 'command', at: 0 };
    const hasOneKey = spec.firstKey > 0 && spec.firstKey === spec.lastKey && !spec.movableKeys;
    if (hasOneKey && allowsKey(this.keys.all, MOST_ACCESS[spec.id], args, spec.firstKey)) return null;
    return this.denialOfKeys(this.keys.all, spec, args);
  }

  private denialOfKeys(keys: readonly Pattern[], spec: CommandSpec, args: CommandArguments): Denial | null {
    findKeys(spec, args, positions);
    const words = spec.declaration.keysOf?.(args);
    for (let i = 0; i < positions.count; i++) {
      const at = positions.positions[i];
      const needed =
        words === undefined ? (NEEDED_ACCESS[spec.id][positions.specs[i]] ?? READ_WRITE) : accessOfWords(words);
      if (!allowsKey(keys, needed, args, at)) return { reason: 'key', at };
    }
    return null;
  }

  /**
   * In Redis, a subscription to a pattern needs a rule with exactly that pattern. Here `&app:*` also allows `app:news.*`,
   * because otherwise users of patterns would need `&*`.
   */
  allowsChannel(buffer: Uint8Array, start: number, end: number, isPattern: boolean): boolean {
    if (this.channels === null) return true;
    if (!isPattern) return this.channels.all.some((each) => each.matches(buffer, start, end));
    const hasWildcard = isGlob(buffer.subarray(start, end));
    return this.channels.all.some(
      (each) => each.equals(buffer, start, end) || (hasWildcard && each.coversPrefix(buffer, start, end)),
    );
  }

  private denialOfChannels({ name }: CommandSpec, { argc, buffer, starts, ends }: CommandArguments): Denial | null {
    const end = name.endsWith('PUBLISH') ? 2 : /^[PS]?SUBSCRIBE/.test(name) ? argc : 0;
    for (let at = 1; at < end; at++) {
      if (!this.allowsChannel(buffer, starts[at], ends[at], name === 'PSUBSCRIBE')) return { reason: 'channel', at };
    }
    return null;
  }

  // ── rules ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns why the rule is invalid, or null. */
  apply(given: string): string | null {
    const word = given.toLowerCase();
    const rule = ALIASES.get(word) ?? given;
    if (rule === '~*' || word === 'resetkeys') this.keys = rule === '~*' ? null : new Patterns();
    else if (rule === '&*' || word === 'resetchannels') this.channels = rule === '&*' ? null : new Patterns();
    else if (rule[0] === '~' || rule[0] === '%') return this.addKeys(rule);
    else if (rule[0] === '&') return this.addChannels(rule.slice(1));
    else return rule[0] === '+' || rule[0] === '-' ? this.commandRules.apply(rule) : BAD_SYNTAX;
    return null;
  }

  /** The rules, in the parts that ACL GETUSER shows. */
  describe(): { commands: string; keys: string; channels: string } {
    const keys = this.keys?.all.map(
      ({ text, access }) => `${access === READ ? '%R' : access === WRITE ? '%W' : ''}~${text}`,
    );
    const channels = this.channels?.all.map(({ text }) => `&${text}`);
    // After `~*` no other pattern could be read back.
    const hasAllKeys = keys === undefined || keys.includes('~*');
    return {
      commands: String(this.commandRules),
      keys: hasAllKeys ? '~*' : keys.join(' '),
      channels: channels?.join(' ') ?? '&*',
    };
  }

  toString(): string {
    const { keys, channels } = this.describe();
    return [keys, this.channels === null ? '' : 'resetchannels', channels, String(this.commandRules)]
      .filter(Boolean)
      .join(' ');
  }

  private addKeys(rule: string): string | null {
    if (this.keys === null) return afterAll('keys', 'patterns');
    const [head, letters = 'RW'] = KEY_RULE.exec(rule) ?? [];
    if (head === undefined || !isOneWord(rule)) return BAD_SYNTAX;
    this.keys.add(rule.slice(head.length), (/r/i.test(letters) ? READ : 0) | (/w/i.test(letters) ? WRITE : 0));
    return null;
  }

  private addChannels(text: string): string | null {
    if (this.channels === null) return afterAll('channels', 'channels');
    if (!isOneWord(text)) return BAD_SYNTAX;
    this.channels.add(text, READ_WRITE);
    return null;
  }
}

function allowsKey(
  keys: readonly Pattern[],
  needed: number,
  { buffer, starts, ends }: CommandArguments,
  at: number,
): boolean {
  for (let i = 0; i < keys.length; i++) {
    if ((keys[i].access & needed) === needed && keys[i].matches(buffer, starts[at], ends[at])) return true;
  }
  return false;
}

function accessOf(flags: readonly string[]): number {
  return (
    (flags.includes('access') ? READ : 0) |
    (['insert', 'update', 'delete'].some((flag) => flags.includes(flag)) ? WRITE : 0)
  );
}

function accessOfWords(words: string): number {
  if (!accessByWords.has(words)) accessByWords.set(words, accessOf(keyFlagsOf(words)));
  return accessByWords.get(words)!;
}

function afterAll(what: string, list: string): string {
  return (
    `Adding a pattern after the * pattern (or the 'all${what}' flag) is not valid and does not have any effect. ` +
    `Try 'reset${what}' to start with an empty list of ${list}`
  );
}
