/**
 * LogFile: an incremental file that the node appends to, and the age of its bytes that are *at risk*.
 *
 * Bytes at risk are written and not synced, so a power failure would lose them. A sync on another thread covers only
 * what was written before it began. So during a sync there are two ages: that of the oldest byte that the sync may
 * cover, and that of the oldest one that it does not.
 */
import { EMPTY_BUFFER } from '../../../base';
import type { AofWriter, StreamPosition } from '../../../storage';

/** No byte is at risk. */
const NONE = Infinity;

export class LogFile {
  /**
   * When the oldest byte at risk was written (monotonic ms), and the oldest one that the current sync does not cover.
   */
  private atRiskSinceMs = NONE;
  private uncoveredSinceMs = NONE;
  private isSyncing = false;
  private syncsAgain = false;
  private failure: Error | null = null;
  private readonly onSynced: ((error: Error | null) => void)[] = [];
  /** Journal offset after the last write. Set by the caller of `write`. */
  writtenOffset: number;
  /** Journal offset up to which the file is synced. */
  syncedOffset: number;
  /** How long the last sync has taken. */
  lastSyncMs = 0;

  constructor(
    private readonly writer: AofWriter,
    private readonly nowMs: () => number,
    /** Called when a sync on another thread has failed. Any part of the file may be missing on the disk. */
    private readonly syncFailed: (error: Error) => void,
    /** Called after a successful sync. */
    private readonly synced: () => void,
    /** Journal offset at the beginning of this file. Everything before it is synced. */
    offset: number,
  ) {
    this.writtenOffset = this.syncedOffset = offset;
  }

  get bytes(): number {
    return this.writer.writtenBytes;
  }

  get isSyncUnderWay(): boolean {
    return this.isSyncing;
  }

  /** Age of the oldest byte at risk in ms; negative if there is none. */
  get riskMs(): number {
    return this.nowMs() - this.atRiskSinceMs;
  }

  /** Writes one batch. @throws CacheError FILE_FAILED, and the file is as it was */
  write(
    buffer: Uint8Array,
    start: number,
    end: number,
    unixSeconds: number | null,
    position: StreamPosition | null = null,
  ): void {
    this.writer.write(buffer, start, end, unixSeconds, position);
    const nowMs = this.nowMs();
    if (this.atRiskSinceMs === NONE) this.atRiskSinceMs = nowMs;
    if (this.isSyncing && this.uncoveredSinceMs === NONE) this.uncoveredSinceMs = nowMs;
  }

  /** Syncs, and blocks until nothing is at risk. @throws CacheError FILE_FAILED */
  sync(): void {
    if (this.atRiskSinceMs === NONE) return;
    const beganMs = this.nowMs();
    this.writer.sync();
    this.lastSyncMs = this.nowMs() - beganMs;
    this.atRiskSinceMs = NONE;
    this.uncoveredSinceMs = NONE;
    this.syncedOffset = this.writtenOffset;
    this.synced();
  }

  /** Begins a sync on another thread, unless one is under way or nothing is at risk. */
  syncLater(): void {
    if (this.isSyncing || this.atRiskSinceMs === NONE) return;
    this.isSyncing = true;
    this.syncsAgain = false;
    const beganMs = this.nowMs();
    this.uncoveredSinceMs = NONE;
    const { writtenOffset } = this;
    this.writer.syncLater((error) => {
      this.isSyncing = false;
      this.lastSyncMs = this.nowMs() - beganMs;
      this.failure = error;
      if (error === null) this.syncSucceeded(writtenOffset);
      else this.syncFailed(error);
      for (const synced of this.onSynced.splice(0)) synced(error);
      if (this.syncsAgain && error === null) this.syncLater();
    });
  }

  /** Makes sure that a sync covers all that is written now. If one is under way, the next begins right after it. */
  syncAfresh(): void {
    if (this.isSyncing) this.syncsAgain = true;
    else this.syncLater();
  }

  /** A sync has succeeded that began at this journal offset. */
  private syncSucceeded(offset: number): void {
    this.atRiskSinceMs = this.uncoveredSinceMs;
    this.syncedOffset = offset;
    this.synced();
  }

  /**
   * Begins a sync if none is under way, and calls `synced` when it has ended, with or without success. Calls it at
   * once if nothing is at risk.
   */
  syncThen(synced: (error: Error | null) => void): void {
    this.syncLater();
    if (this.isSyncing) this.onSynced.push(synced);
    else synced(this.failure);
  }

  /** Calls `synced` when nothing is at risk any more, or when a sync has failed. Nothing may be written meanwhile. */
  syncAllThen(synced: (error: Error | null) => void): void {
    if (this.atRiskSinceMs === NONE || this.failure !== null) return synced(this.failure);
    this.syncThen((error) => (error === null ? this.syncAllThen(synced) : synced(error)));
  }

  /**
   * Syncs, and records that in the file by an empty batch, together with the position in the replication stream.
   * Everything before this seal must be complete, so a later start refuses any damage there.
   * @throws CacheError FILE_FAILED
   */
  seal(position: StreamPosition | null = null): void {
    this.writer.sync();
    try {
      this.write(EMPTY_BUFFER, 0, 0, null, position);
    } catch {
      // The data are durable without the seal too.
    }
  }

  close(): void {
    this.syncsAgain = false;
    this.writer.close();
  }
}
