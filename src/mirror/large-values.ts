/**
 * LargeValues: keys that are too expensive to copy for each change.
 *
 * Such a key is copied together with the master's offset. The commands after that offset are then *replayed* at the
 * secondary. If one cannot be replayed, or its outcome is in doubt, the key is copied again, so no command runs twice.
 * Copies of one key are paced, because DUMP stops the primary.
 */
import type { KeyName } from './key-name';
import type { CommandWords } from './servers/server-client';

const LARGE_BYTES_MIN = 8 * 1024;
const KEYS_MAX = 100_000;
const COPIED_BYTES_PER_MS = 5000;
/** What a word costs besides its bytes. */
const WORD_BYTES = 128;

/** The commands for one key since its value was requested. */
export interface Recording {
  /** The secondary has the value at this offset; null while a copy or a replay is in flight, or has failed. */
  offset: number | null;
  commands: { readonly offset: number; readonly words: CommandWords }[];
  bytes: number;
}

export class LargeValues {
  /** When each key may be copied again, monotonic ms. */
  private readonly nextCopyMs = new Map<KeyName, number>();
  private readonly recordings = new Map<KeyName, Recording>();
  private bytes = 0;

  constructor(private readonly bytesMax: number) {}

  has(name: KeyName): boolean {
    return this.nextCopyMs.has(name);
  }

  isReplayable(name: KeyName): boolean {
    return (this.recordings.get(name)?.offset ?? null) !== null;
  }

  /** When the key may be brought up to date. */
  dueMs(name: KeyName): number {
    return this.isReplayable(name) ? -Infinity : (this.nextCopyMs.get(name) ?? -Infinity);
  }

  /** A value of this size was read. */
  measured(name: KeyName, bytes: number, nowMs: number): void {
    if (bytes >= LARGE_BYTES_MIN && (this.has(name) || this.nextCopyMs.size < KEYS_MAX))
      this.nextCopyMs.set(name, nowMs + bytes / COPIED_BYTES_PER_MS);
    else if (this.nextCopyMs.delete(name)) this.forgetCopy(name);
  }

  /** Must be called before the value is requested. */
  record(name: KeyName): Recording {
    const recording = { offset: null, commands: [], bytes: 0 };
    this.forgetCopy(name);
    this.recordings.set(name, recording);
    return recording;
  }

  /** @param words null if the change cannot be replayed */
  changed(name: KeyName, words: readonly Uint8Array[] | null, offset: number): void {
    const recording = this.recordings.get(name);
    if (recording === undefined || words === null) return this.forgetCopy(name);
    const bytes = words.reduce((sum, { length }) => sum + length + WORD_BYTES, 0);
    recording.commands.push({ offset, words });
    recording.bytes += bytes;
    this.bytes += bytes;
    if (this.bytes > this.bytesMax) this.forgetCopy(name);
  }

  /** Removes the commands to replay. The key is replayable again after `succeeded`. */
  take(name: KeyName): { commands: CommandWords[]; succeeded: () => void } {
    const recording = this.recordings.get(name)!;
    const { bytes, commands, offset } = recording;
    Object.assign(recording, { offset: null, commands: [], bytes: 0 });
    this.bytes -= bytes;
    return {
      commands: commands.filter((each) => each.offset > offset!).map(({ words }) => words),
      succeeded: () => (recording.offset = offset),
    };
  }

  /** The value at the secondary is not known any more. */
  forgetCopy(name: KeyName): void {
    this.bytes -= this.recordings.get(name)?.bytes ?? 0;
    this.recordings.delete(name);
  }

  forgetCopies(): void {
    this.recordings.clear();
    this.bytes = 0;
  }
}
