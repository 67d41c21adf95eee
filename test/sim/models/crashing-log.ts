/**
 * CrashingLog: a Raft log in memory that loses unsynced writes in a crash.
 *
 * The real DiskLog on a SimulatedDisk proves more, but it is twenty times slower. Most seeds therefore use this
 * class. A save takes effect on the "disk" when its simulated fsync returns. If the process crashes before that, a
 * random part of the save survives: nothing, the hard state, a prefix of the entries, or everything. `LogStorage`
 * allows exactly these outcomes.
 */
import type { Random } from '../../../src/base';
import type { Entry, HardState, LogStorage, SavedLog, Snapshot } from '../../../src/raft';

interface PendingSave {
  readonly hardState: HardState | null;
  readonly entries: readonly Entry[];
  readonly snapshot: Snapshot | null;
}

/** The contents of the disk. They survive a crash of the process. */
export class CrashingLog {
  private hardState: HardState = { term: 0, vote: 0, commit: 0 };
  private snapshot: Snapshot | null = null;
  private entries: Entry[] = [];
  private pending: PendingSave | null = null;

  /** @param sync starts an fsync and calls back when it returns, unless the process has died by then */
  constructor(
    private readonly random: Random,
    private readonly sync: (done: () => void) => void,
  ) {}

  /** Opens the log for a process that starts now. */
  open(): LogStorage {
    this.crash();
    return {
      load: (): SavedLog => ({
        hardState: this.hardState,
        snapshot: this.snapshot,
        entries: [...this.entries],
      }),
      append: (hardState, entries, done) => this.begin({ hardState, entries, snapshot: null }, done),
      saveSnapshot: (snapshot, hardState, done) => this.begin({ hardState, entries: [], snapshot }, done),
      close: () => {},
    };
  }

  private begin(save: PendingSave, done: (error: Error | null) => void): void {
    this.pending = save;
    this.sync(() => {
      this.pending = null;
      this.apply(save);
      done(null);
    });
  }

  /** The process died: a pending save has taken effect in part. */
  private crash(): void {
    const { pending } = this;
    this.pending = null;
    if (pending === null || this.random.below(3) === 0) return;
    const { hardState, entries, snapshot } = pending;
    // A snapshot is saved completely or not at all. Entries are saved only together with the hard state that precedes
    // them.
    this.apply({ hardState, snapshot, entries: entries.slice(0, this.random.below(entries.length + 1)) });
  }

  private apply({ hardState, entries, snapshot }: PendingSave): void {
    if (hardState !== null) this.hardState = hardState;
    if (snapshot !== null) this.rebase(snapshot);
    if (entries.length === 0) return;
    const position = this.entries.findIndex(({ index }) => index === entries[0].index);
    if (position >= 0) this.entries.length = position;
    for (const entry of entries) this.entries.push(entry);
  }

  private rebase(snapshot: Snapshot): void {
    const { index, term } = snapshot;
    const same = this.entries.find((entry) => entry.index === index);
    this.entries = same?.term === term ? this.entries.filter((entry) => entry.index > index) : [];
    this.snapshot = snapshot;
  }
}
