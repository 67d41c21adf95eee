/**
 * SlowLog: the last commands that took at least `slowlog-log-slower-than`.
 */
import type { World } from '../../base';
import { FLAG_SKIP_SLOWLOG, type CommandArguments, type CommandSpec } from '../../commands';
import type { Session } from '../session';
import type { ServerSettings } from '../settings';
import { shownWords } from './shown-words';

const LIMITS = { words: 32, bytesPerWord: 128 };
/** Entries are on the V8 heap, so their number is limited whatever `slowlog-max-len` says. */
const ENTRIES_MAX = 50_000;

interface StartedCommand {
  readonly words: readonly string[];
  readonly address: string;
  readonly clientName: string;
  readonly startMs: number;
}

export interface SlowEntry extends StartedCommand {
  readonly id: number;
  readonly unixSeconds: number;
  readonly microseconds: number;
}

export class SlowLog {
  /** Infinity if the log is off. */
  thresholdMs = Infinity;
  /** By id. The ids are consecutive. */
  readonly entries = new Map<number, SlowEntry>();
  private nextId = 0;
  private suspended: StartedCommand | null = null;

  constructor(private readonly node: { readonly settings: ServerSettings; readonly world: World }) {
    const configure = (microseconds: number): number =>
      (this.thresholdMs = microseconds < 0 ? Infinity : microseconds / 1000);
    configure(node.settings.values['slowlog-log-slower-than']);
    node.settings.onChange('slowlog-log-slower-than', configure);
    node.settings.onChange('slowlog-max-len', () => this.trim());
  }

  /** The newest entries, from the newest on. */
  last(count: number): SlowEntry[] {
    return Array.from({ length: Math.min(count, this.entries.size) }, (_, i) => this.entries.get(this.nextId - 1 - i)!);
  }

  /** For a command that has reached the threshold, or is suspended. A blocked one is recorded when it runs again. */
  record(session: Session, spec: CommandSpec, args: CommandArguments, startMs: number, endMs: number): void {
    if ((spec.flags & FLAG_SKIP_SLOWLOG) !== 0 || session.parked !== null) return;
    const words = shownWords(spec, args, LIMITS, this.node.settings);
    const command = { words, address: session.connection.remoteAddress, clientName: session.name, startMs };
    if (session.isSuspended) this.suspended = command;
    else this.add(command, endMs);
  }

  suspendedScriptEnded(endMs: number): void {
    if (this.suspended !== null && endMs - this.suspended.startMs >= this.thresholdMs) this.add(this.suspended, endMs);
    this.suspended = null;
  }

  private add(command: StartedCommand, endMs: number): void {
    const id = this.nextId++;
    const unixSeconds = Math.floor(this.node.world.clock.wallMs() / 1000);
    this.entries.set(id, { ...command, id, unixSeconds, microseconds: Math.round((endMs - command.startMs) * 1000) });
    this.trim();
  }

  private trim(): void {
    const most = Math.min(ENTRIES_MAX, this.node.settings.values['slowlog-max-len']);
    while (this.entries.size > most) this.entries.delete(this.nextId - this.entries.size);
  }
}
