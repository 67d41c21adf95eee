/**
 * `rename-command`: gives a command another name, or with an empty name turns it off, for clients and scripts.
 *
 * Files and replicas always get the original name, so they do not depend on this setting.
 */
import { CacheError, quote, Refusal, stringOfBytes, type Setting } from '../../../base';
import { commands, type CommandArguments, type CommandSpec } from '../../../commands';
import { CommandParser, encodeCommand, NO_LIMITS, type ReceivedCommand } from '../../../resp';

type Renames = readonly (readonly [from: string, to: string])[];

const NAME_BYTES_MAX = 1024;
/** Config servers, proxies and replicas send these on their own. */
const OF_CLUSTER =
  /^(?:AUTH|CLIENT|CONFIG|DBSIZE|EXEC|FUNCTION|HELLO|INFO|MULTI|PING|PSYNC|REPLCONF|REPLICAOF|SELECT|SLOTCACHE|WAIT)$/;

export const renameCommandSetting: Setting<Renames> = {
  initial: [],
  traits: {
    immutable: true,
    sensitive: true,
    hidden: true,
    does: 'A command and its new name; `""` turns it off. It may be repeated.',
  },
  takesWords: true,
  parse(words, before) {
    const [from, to] = words.map((word) => word.toUpperCase());
    if (words.length !== 2 || to.length > NAME_BYTES_MAX || /[^!-~]/.test(to))
      return new Refusal('it takes a command and its new name in ASCII, or "" to turn the command off');
    const names = namesAfter(before);
    if (!names.has(from)) return new Refusal('No such command in rename-command');
    return to !== from && names.has(to) ? new Refusal('Target command name already exists') : [...before, [from, to]];
  },
  format: (renames) => renames.map(lineOf).join('\n'),
  lines: (renames) => renames.map((each) => ({ words: lineOf(each), forced: true })),
};

export class RenamedCommands {
  private readonly names: ReadonlyMap<string, CommandSpec>;
  private readonly renamed: ReadonlySet<CommandSpec>;

  /** @throws CacheError BAD_SETTING if a cluster could not manage this node */
  constructor(renames: Renames, isManaged: boolean) {
    this.names = namesAfter(renames);
    this.renamed = new Set(commands.roots.filter((spec) => this.names.get(spec.name) !== spec));
    const needed = [...this.renamed].find(({ name }) => isManaged && OF_CLUSTER.test(name));
    if (needed === undefined) return;
    throw new CacheError(
      'BAD_SETTING',
      `a node with config servers needs ${needed.name}. Remove its rename-command, and give applications a user with -${needed.lowerCaseName}`,
    );
  }

  /** The command that a client means with its first word. @param root the one that has this name by default */
  find(root: CommandSpec | null, { buffer, starts, ends }: CommandArguments): CommandSpec | null {
    if (root !== null && !this.renamed.has(root)) return root;
    if (ends[0] - starts[0] > NAME_BYTES_MAX) return null;
    return this.names.get(stringOfBytes(buffer, starts[0], ends[0]).toUpperCase()) ?? null;
  }

  /** Returns the command under its original name; null if clients have no such command. */
  original(command: ReceivedCommand): ReceivedCommand | null {
    const { argc, buffer, starts, ends } = command;
    const named = commands.find(buffer, starts[0], ends[0]);
    const root = this.find(named, command);
    if (root === null || root === named) return root && command;
    const bytes = encodeCommand(
      Array.from({ length: argc }, (_, i) => (i === 0 ? root.name : buffer.subarray(starts[i], ends[i]))),
    );
    const parser = new CommandParser(NO_LIMITS);
    parser.feed(bytes, 0, bytes.length);
    parser.next();
    return parser;
  }
}

function namesAfter(renames: Renames): Map<string, CommandSpec> {
  const names = new Map(commands.roots.map((spec) => [spec.name, spec]));
  for (const [from, to] of renames) {
    const spec = names.get(from)!;
    names.delete(from);
    if (to !== '') names.set(to, spec);
  }
  return names;
}

function lineOf(words: readonly string[]): string {
  return words.map((word) => quote(Buffer.from(word))).join(' ');
}
