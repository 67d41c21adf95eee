/**
 * BootstrapLog: creates the first entry of a new Raft log: a snapshot that is the same on all founders of a cluster.
 *
 * Raft requires that all nodes begin with the same membership and the same state. If these were read from the settings
 * at each start, one changed setting could split the cluster. So they are read only once: a founder with an empty log
 * saves a snapshot at entry 1, term 1, with the initial membership and state, as if a leader had sent it. From then on
 * only the log counts. A node that joins an existing cluster saves nothing, and gets everything from the leader.
 */
import { NO_MEMBERS, NOBODY, type LogStorage, type Membership, type SavedLog, type Snapshot } from '../../../raft';

/** The initial membership and state. It must be the same on all founders. */
export interface Seed {
  readonly membership: Membership;
  /** The state, encoded as in a snapshot. */
  readonly data: Uint8Array;
}

const FIRST = { index: 1, term: 1 };

export function isEmptyLog({ snapshot, entries, hardState }: SavedLog): boolean {
  return snapshot === null && entries.length === 0 && hardState.term === 0;
}

/** Wraps the log storage that is passed to a Raft node. */
export class BootstrapLog implements LogStorage {
  readonly membership = NO_MEMBERS;
  private saved: SavedLog | null = null;

  constructor(private readonly storage: LogStorage) {}

  /**
   * Loads the log, and saves the seed if the log is empty.
   * @param seed null for a node that joins
   * @param done gets an error if the seed could not be saved
   * @throws CacheError BAD_LOG, FILE_FAILED
   */
  open(seed: Seed | null, done: (error: Error | null) => void): void {
    const saved = this.storage.load();
    this.saved = saved;
    if (!isEmptyLog(saved) || seed === null) return done(null);
    const snapshot: Snapshot = { ...FIRST, ...seed };
    const hardState = { term: FIRST.term, vote: NOBODY, commit: FIRST.index };
    this.saved = { hardState, snapshot, entries: [] };
    this.storage.saveSnapshot(snapshot, hardState, done);
  }

  load(): SavedLog {
    return this.saved ?? this.storage.load();
  }

  append(...args: Parameters<LogStorage['append']>): void {
    this.storage.append(...args);
  }

  saveSnapshot(...args: Parameters<LogStorage['saveSnapshot']>): void {
    this.storage.saveSnapshot(...args);
  }

  close(): void {
    this.storage.close();
  }
}
