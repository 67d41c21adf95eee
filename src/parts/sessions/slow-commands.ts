/**
 * SlowCommands: the last commands that took at least `slowlog-log-slower-than`.
 *
 * Data nodes and proxies time commands in different ways, so each has a subclass that adds the entries. An entry has
 * its own copy of the words, shortened and without passwords. Ids never repeat, and the oldest entry is dropped first.
 */
import type { Setting, Settings, World } from '../../base';
import {
  FLAG_FAST,
  replyBulks,
  unknownSubcommandOrArity,
  type CallSession,
  type CommandArguments,
  type CommandCall,
  type CommandSpec,
} from '../../commands';
import type { ReplyWriter } from '../../resp';
import { shownWords } from './shown-words';

const LIMITS = { words: 32, bytesPerWord: 128 };
/** Entries are on the V8 heap, so their number is limited whatever `slowlog-max-len` says. */
const ENTRIES_MAX = 50_000;
const ENTRIES_DEFAULT = 10;
const BAD_COUNT = 'ERR count should be greater than or equal to -1';

export interface StartedCommand {
  readonly words: readonly string[];
  readonly address: string;
  readonly clientName: string;
  /** Null if the client is a daemon, which sends the commands of others. */
  readonly user: string | null;
  /** Whether the cost of the command does not depend on the data. */
  readonly isFast: boolean;
  readonly startMs: number;
}

export interface SlowEntry extends StartedCommand {
  readonly id: number;
  readonly unixSeconds: number;
  readonly microseconds: number;
}

export class SlowCommands<Command extends StartedCommand = StartedCommand> {
  /** A command that takes this long is recorded; Infinity if the log is off. */
  thresholdMs = Infinity;
  /** The entries by their ids, which are consecutive. */
  readonly entries = new Map<number, Command & SlowEntry>();
  /** The number of entries that were added since the statistics were reset. */
  total = 0;
  private nextId = 0;

  constructor(
    private readonly node: {
      readonly settings: Settings<Record<'slowlog-log-slower-than' | 'slowlog-max-len', Setting<number>>>;
      readonly world: World;
    },
  ) {
    const configure = (microseconds: number): number =>
      (this.thresholdMs = microseconds < 0 ? Infinity : microseconds / 1000);
    configure(node.settings.values['slowlog-log-slower-than']);
    node.settings.onChange('slowlog-log-slower-than', configure);
    node.settings.onChange('slowlog-max-len', () => this.trim());
  }

  /** The newest entries, from the newest on. */
  last(count: number): (Command & SlowEntry)[] {
    return Array.from({ length: Math.min(count, this.entries.size) }, (_, i) => this.entries.get(this.nextId - 1 - i)!);
  }

  protected describe(session: CallSession, spec: CommandSpec, args: CommandArguments, startMs: number): StartedCommand {
    const words = shownWords(spec, args, LIMITS, this.node.settings);
    const { connection, name: clientName, user } = session;
    const isFast = (spec.flags & FLAG_FAST) !== 0;
    return { words, address: connection.remoteAddress, clientName, user: user?.name ?? null, isFast, startMs };
  }

  protected add(command: Command, endMs: number): void {
    const id = this.nextId++;
    this.total++;
    const unixSeconds = Math.floor(this.node.world.clock.wallMs() / 1000);
    this.entries.set(id, { ...command, id, unixSeconds, microseconds: Math.round((endMs - command.startMs) * 1000) });
    this.trim();
  }

  private trim(): void {
    const most = Math.min(ENTRIES_MAX, this.node.settings.values['slowlog-max-len']);
    while (this.entries.size > most) this.entries.delete(this.nextId - this.entries.size);
  }
}

/** How many entries SLOWLOG GET asks for; NaN after the error reply. */
export function slowEntryCount(call: CommandCall): number {
  if (call.argc > 3) return call.failWith(NaN, unknownSubcommandOrArity(call.args, call.spec.name.split(' ')[0]));
  const count = call.argc === 3 ? call.clampedInteger(2, BAD_COUNT) : ENTRIES_DEFAULT;
  if (count < -1) call.reply.error(BAD_COUNT);
  return count < -1 ? NaN : count === -1 ? ENTRIES_MAX : count;
}

export function replySlowEntries(reply: ReplyWriter, entries: readonly SlowEntry[]): void {
  reply.array(entries.length);
  for (const { id, unixSeconds, microseconds, words, address, clientName } of entries) {
    reply.array(6);
    for (const number of [id, unixSeconds, microseconds]) reply.integer(number);
    replyBulks(reply, words);
    reply.text(address);
    reply.text(clientName);
  }
}
