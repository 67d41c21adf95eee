/**
 * SnapshotFile: writes a snapshot to a file. It puts the output of a walk (packing.ts) into blocks (block-file.ts). The
 * constructor only begins the walk: it does not access the disk and does not block.
 *
 * At the end the file is complete and durable under the given name. The caller renames it to its final name.
 */
import type { Files } from '../../base';
import type { Keyspace } from '../keyspace';
import { BlockFile } from './block-file';
import { Packing, type SnapshotOptions } from './packing';
import type { Snapshot } from './snapshot-stream';
import type { SnapshotWalk } from './walk';

/** Maximum output of one slice when the snapshot is written synchronously. */
const SLICE_BYTES = 256 * 1024;

/**
 * Writes the keyspace to a file as it is at the call of the constructor. The keyspace may change between the calls of
 * `run`. Write to a temporary name, and rename the file when it is complete.
 */
export class SnapshotFile implements Snapshot {
  /** Whether the walk is still running. After it, the rest of the file is still to be written. */
  isWalking = true;
  /** The maximum memory that it has used: for pre-images, marks, output that waits, and its thread. */
  preImageBytes = 0;

  private readonly packing: Packing;
  private readonly walk: SnapshotWalk;
  private readonly file: BlockFile;
  private isOver = false;

  /** Begins the walk, in O(1). `done` is called once, unless the snapshot is abandoned or written synchronously. */
  constructor(
    keyspace: Keyspace,
    files: Files,
    path: string,
    options: SnapshotOptions,
    private readonly done: (error: Error | null) => void,
  ) {
    this.file = new BlockFile(files, path, (error) => this.end(error));
    this.packing = new Packing(keyspace, options, this.file);
    this.walk = this.packing.walk!;
  }

  get keysDone(): number {
    return this.walk.keysDone;
  }

  get keysTotal(): number {
    return this.walk.keysTotal;
  }

  /** @internal */
  get memoryBytes(): number {
    return this.packing.memoryBytes;
  }

  /** @internal */
  freeCore(): void {
    this.packing.freeCore();
  }

  /** @internal */
  get backlog(): { bytes: number; progress: number } {
    const { takenBytes, waitingBytes } = this.file;
    return { bytes: waitingBytes + this.walk.waitingBytes, progress: takenBytes - waitingBytes };
  }

  /** @internal */
  get isGivenUp(): boolean {
    return this.file.hasOverflowed || this.packing.hasLostThread;
  }

  /** Continues the walk until `isTimeUp` returns true. Pauses the walk while the disk is behind. */
  run(isTimeUp: () => boolean): void {
    if (this.isOver) return;
    this.preImageBytes = Math.max(this.preImageBytes, this.memoryBytes);
    try {
      if (this.isWalking) this.advance(isTimeUp);
    } catch (error) {
      this.endWalk();
      this.file.fail(error as Error);
      return;
    }
    this.file.advance();
  }

  /** Writes the whole snapshot synchronously and syncs it. Throws FILE_FAILED. Does not call `done`. */
  runToEnd(): void {
    this.packing.dropThread();
    try {
      while (this.isWalking) {
        this.advance(() => this.file.waitingBytes > SLICE_BYTES);
        this.file.writeNow();
      }
      this.isOver = true;
    } catch (error) {
      this.abandon();
      throw error;
    }
  }

  /** Cancels the snapshot and removes the file. Does not call `done`. */
  abandon(): void {
    if (this.isOver) return;
    this.isOver = true;
    this.endWalk();
    this.file.abandon();
  }

  private end(error: Error | null): void {
    this.isOver = true;
    this.endWalk();
    this.done(error);
  }

  private endWalk(): void {
    this.packing.abandon();
    this.isWalking = false;
  }

  private advance(isTimeUp: () => boolean): void {
    this.packing.run(isTimeUp);
    this.isWalking = !this.packing.isDone;
    if (!this.isWalking) this.file.complete();
  }
}
