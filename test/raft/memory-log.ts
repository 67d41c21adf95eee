/**
 * MemoryLog: a log storage in memory, which is lost when the process ends. For tests, and for a
 * single node that keeps no data.
 *
 * Every operation is finished before it returns. A voter of a real cluster must not use it: after a restart it could
 * vote twice in one term (§5.2).
 */
import { LogContents } from '../../src/raft/log-contents';
import type { LogStorage, SavedLog } from '../../src/raft/ports';
import type { Entry, HardState, Snapshot } from '../../src/raft/types';

export class MemoryLog implements LogStorage {
  private readonly contents = new LogContents();
  private snapshot: Snapshot | null = null;

  load(): SavedLog {
    return { hardState: this.contents.hardState, snapshot: this.snapshot, entries: [...this.contents.entries] };
  }

  append(hardState: HardState | null, entries: readonly Entry[], done: (error: Error | null) => void): void {
    this.contents.append(entries);
    if (hardState !== null) this.contents.hardState = hardState;
    done(null);
  }

  saveSnapshot(snapshot: Snapshot, hardState: HardState | null, done: (error: Error | null) => void): void {
    this.contents.rebase(snapshot);
    this.snapshot = snapshot;
    if (hardState !== null) this.contents.hardState = hardState;
    done(null);
  }

  close(): void {}
}
