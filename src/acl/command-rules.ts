/**
 * CommandRules: which commands a selector allows, and the rules that have led to that: `+get`, `-@admin`, `+select|0`.
 *
 * Rules apply in their order, and a later one wins. Each is applied at once to a table by command id, so that a check
 * is one array access. The texts are kept only to show and save the user; applied again, they give the same table.
 */
import { Bytes } from '../base';
import { categoryBit, commands, type CommandArguments, type CommandSpec } from '../commands';

export const UNKNOWN_NAME = 'Unknown command or category name in ACL';
export const BAD_SYNTAX = 'Syntax error';

export class CommandRules {
  /** It has a 1 at the id of each command that is allowed. */
  private readonly allowed = new Uint8Array(commands.all.length);
  /** Commands that are allowed only with one of these first arguments. */
  private firstArguments = new Map<number, readonly string[]>();
  /** The rules are in lower case. The first one is about `@all`. */
  private rules: readonly string[] = ['-@all'];

  get allowsAll(): boolean {
    return !this.allowed.includes(0);
  }

  /** Whether it allows all commands that have none of these flags. */
  allowsAllWithout(flags: number): boolean {
    return commands.all.every((spec) => (spec.flags & flags) !== 0 || this.allowed[spec.id] === 1);
  }

  allows({ id }: CommandSpec, args: CommandArguments): boolean {
    return this.allowed[id] === 1 || this.allowsFirstArgument(id, args);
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
    const isReplaced = (other: string): boolean => name === '@all' || `${other}|`.startsWith(`${name}|`, 1);
    this.rules = [...this.rules.filter((other) => !isReplaced(other)), rule];
    return null;
  }

  copy(): CommandRules {
    const copy = new CommandRules();
    copy.allowed.set(this.allowed);
    copy.firstArguments = new Map(this.firstArguments);
    copy.rules = this.rules;
    return copy;
  }

  toString(): string {
    return this.rules.join(' ');
  }

  private allowFirstArgument(name: string): string | null {
    const bar = name.lastIndexOf('|');
    const spec = bar < 0 ? undefined : commands.byName(name.slice(0, bar));
    const word = name.slice(bar + 1);
    if (spec === undefined) return UNKNOWN_NAME;
    if (spec.name.includes(' ')) return 'Allowing first-arg of a subcommand is not supported';
    if (!isOneWord(word) || word === '') return BAD_SYNTAX;
    if (spec.subcommands !== null && spec.container?.hidesSubcommands !== true) return UNKNOWN_NAME;
    this.firstArguments.set(spec.id, [...new Set(this.firstArguments.get(spec.id)).add(word)]);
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
  const bit = name.startsWith('@') ? categoryBit(name.slice(1)) : 0;
  if (bit !== 0) return commands.all.filter(({ categories }) => (categories & bit) !== 0);
  const spec = isOneWord(name) ? commands.byName(name) : undefined;
  return spec === undefined ? null : [spec, ...(spec.subcommands?.all ?? [])];
}
