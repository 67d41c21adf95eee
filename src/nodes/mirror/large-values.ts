/**
 * LargeValues: keys that are too expensive to copy for each change.
 *
 * Such a key is copied together with the master's offset. The commands after that offset are then *replayed* at the
 * secondary. If one cannot be replayed, or its outcome is in doubt, the key is copied again, so no command runs twice.
 * Copies of one key are paced, because they burden the primary.
 */
import { NameMap, NameSet, sum } from '../../base';
import { changeOf, type Change } from './changes';
import type { StreamChange } from './feeds/change-feed';
import type { KeyName } from './key-name';
import { withReceiptApart } from './pieces/receipts';
import type { MirroredServer } from './servers/mirrored-server';

export const LARGE_BYTES_MIN = 8 * 1024;
const KEYS_MAX = 100_000;
const COPIED_BYTES_PER_MS = 5000;
/** What a word costs besides its bytes. */
const WORD_BYTES = 128;

/** The commands for one key since its value was requested. */
export interface Recording {
  /** The secondary has the value at this offset; null while a copy or a replay is in flight, or has failed. */
  offset: number | null;
  /** The master whose stream the offsets count. If it is null, the first command decides. */
  server: MirroredServer | null;
  readonly commands: { readonly offset: number; readonly change: Change; readonly bytes: number }[];
}

export class LargeValues {
  /** The keys that go in pieces, and of which the secondary has a whole value, though perhaps an old one. */
  readonly based = new NameSet();
  /** It grows whenever the secondary may have lost writes. */
  epoch = 0;
  /** When each key may be copied again, monotonic ms. */
  private readonly nextCopyMs = new NameMap<KeyName, number>();
  private readonly recordings = new NameMap<KeyName, Recording>();
  private bytes = 0;

  constructor(private readonly bytesMax: number) {}

  /** The collections in which a key may be. */
  get lists(): (NameSet | NameMap<KeyName, unknown>)[] {
    return [this.nextCopyMs, this.recordings, this.based];
  }

  has(name: KeyName): boolean {
    return this.nextCopyMs.size > 0 && this.nextCopyMs.has(name);
  }

  recordingOf(name: KeyName): Recording | undefined {
    return this.recordings.size > 0 ? this.recordings.get(name) : undefined;
  }

  isReplayable(name: KeyName): boolean {
    return (this.recordingOf(name)?.offset ?? null) !== null;
  }

  /** When the key may be brought up to date. */
  dueMs(name: KeyName): number {
    return this.has(name) && !this.isReplayable(name) ? this.nextCopyMs.get(name)! : -Infinity;
  }

  /** A value of this size was read in one piece. */
  measured(name: KeyName, bytes: number, nowMs: number): void {
    if (this.based.size > 0) this.based.delete(name);
    if (bytes >= LARGE_BYTES_MIN && (this.has(name) || this.nextCopyMs.size < KEYS_MAX)) {
      this.pace(name, nowMs + bytes / COPIED_BYTES_PER_MS);
    } else {
      if (this.has(name)) this.nextCopyMs.delete(name);
      this.forgetCopy(name);
    }
  }

  pace(name: KeyName, nextCopyMs: number): void {
    this.nextCopyMs.set(name, nextCopyMs);
  }

  /** Must be called before the value is requested. */
  record(name: KeyName, server: MirroredServer | null): Recording {
    const recording = { offset: null, server, commands: [] };
    this.forgetCopy(name);
    this.recordings.set(name, recording);
    return recording;
  }

  /** The key is equal on both sides, and the feeds have caught up. So all further commands can be replayed. */
  settle(name: KeyName): void {
    this.based.add(name);
    this.record(name, null).offset = 0;
  }

  commanded(name: KeyName, server: MirroredServer, command: StreamChange): void {
    const recording = this.recordingOf(name);
    if (recording === undefined && !(this.based.size > 0 && this.based.has(name))) return;
    const change = changeOf(command);
    if (change === null && command.spec !== null) this.based.delete(name);
    if (recording === undefined) return;
    recording.server ??= server;
    if (change === null || recording.server !== server) return this.forgetCopy(name);
    for (const part of withReceiptApart(change)) {
      const bytes = WORD_BYTES + sum(part.rest, ({ length }) => length + WORD_BYTES);
      recording.commands.push({ offset: command.offset, change: part, bytes });
      this.bytes += bytes;
    }
    if (this.bytes > this.bytesMax) this.forgetCopy(name);
  }

  /** Removes the commands up to the offset `to`, and returns those after `from`. */
  take(name: KeyName, from: number, to = Infinity): Change[] {
    const commands = this.recordingOf(name)?.commands ?? [];
    const later = commands.findIndex(({ offset }) => offset > to);
    const taken = commands.splice(0, later < 0 ? commands.length : later);
    this.bytes -= sum(taken, ({ bytes }) => bytes);
    return taken.filter(({ offset }) => offset > from).map(({ change }) => change);
  }

  /** The value at the secondary is not known any more. */
  forgetCopy(name: KeyName): void {
    if (this.recordingOf(name) === undefined) return;
    this.take(name, Infinity);
    this.recordings.delete(name);
  }

  forgetCopies(): void {
    this.recordings.clear();
    this.based.clear();
    this.bytes = 0;
    this.epoch++;
  }
}
