/**
 * DiskLog: the Raft log on a disk that may lose or damage data. It consists of segments of checksummed records
 * (disk-log-format.ts) and a snapshot.
 *
 * An `append` is one write and one sync, and is acknowledged only after the sync has returned. A full segment is
 * followed by a new one. A snapshot is written to a new file, synced, and renamed over the old one. Then a new segment
 * begins whose header refers to the snapshot, and segments without needed entries are removed. The machine may stop
 * between any two of these operations: the log is then in the state before or after the operation.
 *
 * After a failed operation all later ones fail with the same error, and the node must end (promise C6). After a failed
 * sync the next one may succeed without writing the data (Rebello et al., USENIX ATC 2020). This even happens in the
 * next process, because the operating system still has the bytes in memory, marked as clean. A start therefore relies
 * on no sync of the previous process: it copies the valid part of the last segment to a new file and syncs that.
 * Earlier segments were synced before the next one began.
 *
 * disk-log-replay.ts says which damage is refused and what is cut off.
 */
import { dirname, join } from 'node:path';
import { assert, CacheError, isFailpointOn, type Files, type Random, type WritableFile } from '../base';
import { loadDirectory, namesOf, segmentName } from './disk-log-directory';
import {
  encodeHeader,
  encodeRecord,
  encodeSave,
  encodeSavedSnapshot,
  readSum,
  type RecordKind,
} from './disk-log-format';
import type { Segment } from './disk-log-replay';
import { LogContents } from './log-contents';
import type { LogStorage, SavedLog } from './ports';
import type { Entry, HardState, NodeId, Snapshot } from './types';

export interface DiskLogOptions {
  /** The node that owns the log. A directory that another node has used is refused. */
  readonly id: NodeId;
  /** Gives a new directory its random identity. Pass `realWorld().random`. */
  readonly random: Random;
  /** When a file of the log has this size, the next one begins; default 16 MiB. One `append` is never split. */
  readonly segmentBytesMax?: number;
}

type Done = (error: Error | null) => void;
type Operation = (done: Done) => void;

const SEGMENT_BYTES_MAX = 16 * 1024 * 1024;
const EMPTY = new Uint8Array(0);

/**
 * A `LogStorage` in a directory, with checksums. Each write is synced before it is acknowledged. Every node needs a
 * directory of its own, and calls the methods itself.
 */
export class DiskLog implements LogStorage {
  private readonly segmentBytesMax: number;
  private contents = new LogContents();
  /** In order; the last one is being written. */
  private segments: Segment[] = [];
  private file: WritableFile | null = null;
  /** Sum of the last record that was written; `syncedSum`: of the last one that was synced. */
  private sum = 0;
  private syncedSum = 0;
  private syncedBytes = 0;
  private name = '';
  private release: () => void = () => {};
  private failure: Error | null = null;
  private isBusy = false;
  private isClosed = false;

  /** Pass `realWorld().files`. `load` creates and locks the directory when the node starts. Its parent must exist. */
  constructor(
    private readonly files: Files,
    private readonly directory: string,
    private readonly options: DiskLogOptions,
  ) {
    this.segmentBytesMax = options.segmentBytesMax ?? SEGMENT_BYTES_MAX;
  }

  /** Identifies the incarnation of the directory: 40 hexadecimal digits, drawn when it was empty; '' before `load`. */
  get incarnation(): string {
    return this.name;
  }

  /**
   * Returns what is on the disk, and locks the directory until `close`.
   * @throws CacheError BAD_LOG: damaged, or of another node; FILE_FAILED: cannot be read or made durable, or is in use
   */
  load(): SavedLog {
    assert(this.file === null && !this.isClosed, 'a log is loaded once');
    this.files.makeDirectory(this.directory);
    this.files.syncDirectory(dirname(this.directory));
    this.release = this.files.lock(this.directory);
    try {
      return this.loadClaimed();
    } catch (error) {
      this.close();
      throw error;
    }
  }

  append(hardState: HardState | null, entries: readonly Entry[], done: Done): void {
    const splits = isFailpointOn('hard-state-after-entries');
    const operations: Operation[] = [
      ...(this.open.size >= this.segmentBytesMax ? this.rollSegment() : []),
      immediate(() => {
        this.contents.append(entries);
        if (hardState !== null) this.contents.hardState = hardState;
        this.write('save', encodeSave(splits ? null : hardState, entries));
        const segment = this.segments[this.segments.length - 1];
        for (const { index } of entries) segment.lastIndexMax = Math.max(segment.lastIndexMax, index);
      }),
      (next) => this.sync(next),
      immediate(() => this.seal()),
    ];
    if (splits) operations.push(immediate(() => this.write('save', encodeSave(hardState, []))));
    this.run(operations, done);
  }

  saveSnapshot(snapshot: Snapshot, hardState: HardState | null, done: Done): void {
    const { snapshot: path, snapshotDraft: draft } = namesOf(this.directory);
    const state = hardState ?? this.contents.hardState;
    let file: WritableFile;
    this.run(
      [
        immediate(() => (file = this.files.create(draft))),
        (next) => file.writeLater(this.snapshotRecord(snapshot, state), next),
        (next) => (isFailpointOn('snapshot-before-fsync') ? next(null) : file.syncLater(next)),
        immediate(() => file.close()),
        (next) => this.files.renameLater(draft, path, next),
        (next) => this.files.syncDirectoryLater(this.directory, next),
        immediate(() => {
          this.contents.rebase({ index: snapshot.index, term: snapshot.term });
          this.contents.hardState = state;
        }),
        ...this.rollSegment(),
        (next) => this.removeObsoleteSegments(next),
      ],
      done,
    );
  }

  close(): void {
    this.isClosed = true;
    this.file?.close();
    this.release();
  }

  private loadClaimed(): SavedLog {
    const loaded = loadDirectory(this.files, this.directory, this.options.id, this.options.random);
    const { replay, saved } = loaded;
    this.name = loaded.incarnation;
    this.contents = replay.contents;
    this.segments = replay.segments;
    if (this.segments.length === 0) {
      this.startSegment();
    } else {
      this.file = this.files.append(this.pathOf(this.segments[this.segments.length - 1]));
      this.sum = replay.sum;
      this.markSynced(this.file.size, replay.sum);
      if (saved !== null && saved.snapshot.index > this.contents.base.index) {
        this.contents.rebase({ index: saved.snapshot.index, term: saved.snapshot.term });
        this.contents.hardState = saved.hardState;
        this.startSegment();
      } else this.seal();
    }
    loaded.removeLeftovers();
    return {
      hardState: this.contents.hardState,
      snapshot: saved?.snapshot ?? null,
      entries: [...this.contents.entries],
    };
  }

  private get open(): WritableFile {
    assert(this.file !== null, 'a log is loaded before it is used');
    return this.file;
  }

  /** Begins a new segment, which is durable when this returns. */
  private startSegment(): void {
    this.createSegment();
    this.open.sync();
    this.files.syncDirectory(this.directory);
    this.markSynced(this.open.size, this.sum);
    this.seal();
  }

  /** The same as asynchronous operations. */
  private rollSegment(): Operation[] {
    return [
      immediate(() => this.createSegment()),
      (next) => this.sync(next),
      (next) => this.files.syncDirectoryLater(this.directory, next),
      immediate(() => this.seal()),
    ];
  }

  /** Closes the current segment, whose needed records are all synced, and begins the next one. */
  private createSegment(): void {
    const number = (this.segments[this.segments.length - 1]?.number ?? 0) + 1;
    const segment = { number, lastIndexMax: 0 };
    const file = this.files.create(this.pathOf(segment));
    this.file?.close();
    this.file = file;
    this.segments.push(segment);
    const { hardState, base, lastIndex } = this.contents;
    const header = encodeHeader({
      incarnation: this.name,
      previousSegmentBytes: this.syncedBytes,
      hardState,
      base,
      lastIndex,
    });
    this.sum = this.syncedSum;
    this.syncedBytes = 0;
    this.write('header', header);
  }

  /** Removes segments without needed entries, the oldest first. */
  private removeObsoleteSegments(done: Done): void {
    const [oldest] = this.segments;
    if (this.segments.length === 1 || oldest.lastIndexMax > this.contents.base.index) return done(null);
    this.segments.shift();
    this.files.removeLater(this.pathOf(oldest), (error) => {
      if (error === null) this.removeObsoleteSegments(done);
      else done(error);
    });
  }

  private write(kind: RecordKind, body: Uint8Array): void {
    const file = this.open;
    const { number: segment } = this.segments[this.segments.length - 1];
    const incarnation = kind === 'header' ? '' : this.name;
    const record = encodeRecord({ incarnation, segment, offset: file.size }, kind, this.sum, this.syncedBytes, body);
    file.write(record, 0, record.length);
    this.sum = readSum(record);
  }

  private sync(done: Done): void {
    const { size } = this.open;
    const { sum } = this;
    if (isFailpointOn('ack-before-fsync')) {
      this.open.syncLater(() => {});
      return done(null);
    }
    this.open.syncLater((error) => {
      if (error !== null && !isFailpointOn('fsync-error-swallowed')) return done(error);
      this.markSynced(size, sum);
      done(null);
    });
  }

  private markSynced(bytes: number, sum: number): void {
    this.syncedBytes = bytes;
    this.syncedSum = sum;
  }

  private seal(): void {
    this.write('seal', EMPTY);
  }

  private snapshotRecord(snapshot: Snapshot, hardState: HardState): Buffer {
    const position = { incarnation: this.name, segment: 0, offset: 0 };
    return encodeRecord(position, 'snapshot', 0, 0, encodeSavedSnapshot(snapshot, hardState));
  }

  private pathOf({ number }: Segment): string {
    return join(this.directory, segmentName(number));
  }

  /**
   * Runs operations one after the other. After a failure the log accepts no more. A log that is
   * closed does not call `done`.
   */
  private run(operations: readonly Operation[], done: Done): void {
    if (this.failure !== null) return done(this.failure);
    assert(!this.isBusy && !this.isClosed, 'a log runs one operation at a time, and none after close()');
    this.isBusy = true;
    const goOn = (next: number, error: Error | null): void => {
      if (this.isClosed) return;
      if (error === null && next < operations.length) return operations[next]((outcome) => goOn(next + 1, outcome));
      this.isBusy = false;
      this.failure = error;
      done(error);
    };
    goOn(0, null);
  }
}

/** Turns a synchronous function into an operation. Errors that are not failures of the disk are thrown. */
function immediate(act: () => void): Operation {
  return (done) => {
    let failure: Error | null = null;
    try {
      act();
    } catch (error) {
      if (!(error instanceof CacheError)) throw error;
      failure = error;
    }
    done(failure);
  };
}
