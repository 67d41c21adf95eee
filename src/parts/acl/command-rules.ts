/**
 * CommandRules: which commands a selector allows, and the rules that have led to that: `+get`, `-@admin`, `+select|0`.
 *
 * Rules apply in their order, and a later one wins. Each is applied at once to a table by command id, so that a check
 * is one array access. The texts are kept only to show and save the user; applied again, they give the same table.
 */
import { Bytes, NameMap, NameSet } from '../../base';
import { categoryBit, commands, type CommandArguments, type CommandSpec } from '../../commands';

export const UNKNOWN_NAME = 'Unknown command or category name in ACL';
export const BAD_SYNTAX = 'Syntax error';

/** The categories of types and modules that are left out. They are empty, so that the users of a Redis 8 can move in. */
export const ABSENT_CATEGORY = /^(?:array|cms|cuckoo|search|tdigest|timeseries|topk|vectorset)$/i;
/** The same for their commands. */
const ABSENT_COMMAND = /^(?:cf|cms|_?ft|tdigest|topk|ts)\.[\w|]+$/;

export class CommandRules {
  /** It has a 1 at the id of each command that is allowed. */
  private readonly allowed = new Uint8Array(commands.all.length);
  /** Commands that are allowed only with one of these first arguments. */
  private readonly firstArguments = new Map<number, NameSet>();
  /** The rules, in lower case and in their order, by what follows the sign. The first one is about `@all`. */
  private readonly rules = new NameMap([['@all', '-@all']]);
  /** The names with a bar, by the command before it. A rule about that command replaces theirs. */
  private readonly namesWithin = new Map<string, NameSet>();

  get allowsAll(): boolean {
    return !this.allowed.includes(0);
  }

  get allowsAnyWrite(): boolean {
    return commands.all.some(({ id, isWrite }) => isWrite && this.allowed[id] === 1);
  }

  /** Whether it allows all commands that have none of these flags. */
  allowsAllWithout(flags: number): boolean {
    return commands.all.every((spec) => (spec.flags & flags) !== 0 || this.allowed[spec.id] === 1);
  }

  allows({ id }: CommandSpec, args: CommandArguments): boolean {
    return this.allowed[id] === 1 || this.allowsFirstArgument(id, args);
  }

  /** Whether a rule allows the command by its name or by that of its container, and not only by a category. */
  names({ lowerCaseName }: CommandSpec): boolean {
    const words = lowerCaseName.split(' ');
    return [words[0], words.join('|')].some((name) => this.rules.get(name) === `+${name}`);
  }

  private allowsFirstArgument(id: number, { argc, buffer, starts, ends }: CommandArguments): boolean {
    const first = argc > 1 ? new Bytes(buffer, starts[1], ends[1]) : null;
    for (const word of this.firstArguments.get(id) ?? []) if (first?.is(word) === true) return true;
    return false;
  }

  /** Applies a rule that begins with + or -. Returns why it is invalid, or null. */
  apply(given: string): string | null {
    const rule = given.replace(/[A-Z]/g, (letter) => letter.toLowerCase());
    const name = rule.slice(1);
    const allows = rule.startsWith('+');
    const specs = specsOf(name);
    const error = specs !== null ? null : allows ? this.allowFirstArgument(name) : UNKNOWN_NAME;
    if (error !== null) return error;
    for (const { id } of specs ?? []) {
      this.allowed[id] = Number(allows);
      this.firstArguments.delete(id);
    }
    this.record(rule);
    return null;
  }

  copy(): CommandRules {
    const copy = new CommandRules();
    copy.allowed.set(this.allowed);
    for (const [id, words] of this.firstArguments) copy.firstArguments.set(id, new NameSet(words));
    for (const rule of this.rules.values()) copy.record(rule);
    return copy;
  }

  toString(): string {
    return [...this.rules.values()].join(' ');
  }

  private record(rule: string): void {
    const { namesWithin, rules } = this;
    const name = rule.slice(1);
    const [command] = name.split('|', 1);
    if (name === '@all') {
      rules.clear();
      namesWithin.clear();
    } else if (name === command) {
      for (const within of namesWithin.get(command) ?? []) rules.delete(within);
      namesWithin.delete(command);
    } else {
      namesWithin.set(command, (namesWithin.get(command) ?? new NameSet()).add(name));
    }
    rules.delete(name);
    rules.set(name, rule);
  }

  private allowFirstArgument(name: string): string | null {
    const bar = name.lastIndexOf('|');
    const spec = bar < 0 ? undefined : commands.byName(name.slice(0, bar));
    const word = name.slice(bar + 1);
    if (spec === undefined) return UNKNOWN_NAME;
    if (spec.name.includes(' ')) return 'Allowing first-arg of a subcommand is not supported';
    if (!isOneWord(word) || word === '') return BAD_SYNTAX;
    if (spec.subcommands !== null && spec.container?.hidesSubcommands !== true) return UNKNOWN_NAME;
    this.firstArguments.set(spec.id, (this.firstArguments.get(spec.id) ?? new NameSet()).add(word));
    return null;
  }
}

/** Whether a text stays one word in an ACL file. */
export function isOneWord(text: string): boolean {
  return !/[ \t-\r]/.test(text) && !text.includes('\0');
}

/** The commands of a category, or a command with its subcommands; null for an unknown name. */
function specsOf(name: string): readonly CommandSpec[] | null {
  if (name === '@all') return commands.all;
  if (name.startsWith('@') ? ABSENT_CATEGORY.test(name.slice(1)) : ABSENT_COMMAND.test(name)) return [];
  const bit = name.startsWith('@') ? categoryBit(name.slice(1)) : 0;
  if (bit !== 0) return commands.all.filter(({ categories }) => (categories & bit) !== 0);
  const spec = isOneWord(name) ? commands.byName(name) : undefined;
  return spec === undefined ? null : [spec, ...(spec.subcommands?.all ?? [])];
}
