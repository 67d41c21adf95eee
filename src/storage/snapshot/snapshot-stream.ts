/**
 * SnapshotStream: sends a snapshot as an RDB to a sink, without a file. It passes the output of a walk
 * (packing.ts) to the sink.
 *
 * When the sink is behind, the walk pauses. Pre-images of keys that clients change cannot wait. They are
 * still written and passed to the sink, so the owner must slow the clients down if too many bytes wait.
 */
import type { Keyspace } from '../keyspace';
import { Packing, type SnapshotSink } from './packing';
import type { RdbFormatOptions } from './rdb-format';

/** The common interface of SnapshotFile and SnapshotStream for the scheduler that runs their slices. */
export interface Snapshot {
  /** Whether the walk is still running. */
  readonly isWalking: boolean;
  readonly keysDone: number;
  readonly keysTotal: number;
  /** The maximum memory that it has used: for pre-images, marks, output that waits, and its thread. */
  readonly preImageBytes: number;
  /** @internal The same memory now. */
  readonly memoryBytes?: number;
  /** @internal Gives up its second thread if the machine has no other core for clients. */
  freeCore?(): void;
  /** @internal The bytes that wait in memory, and those that the receiver has taken. */
  readonly backlog?: { readonly bytes: number; readonly progress: number };
  /** @internal Whether it has failed for a reason within the process, and not of the disk or the data. A new attempt may succeed. */
  readonly isGivenUp?: boolean;
  /** Continues until `isTimeUp` returns true. Pauses the walk while the receiver of the output is behind. */
  run(isTimeUp: () => boolean): void;
  /** Cancels the snapshot. */
  abandon(): void;
}

export interface SnapshotStreamOptions extends RdbFormatOptions {
  /** Whether the RDB ends with its CRC (`rdbchecksum`) or with zeros. */
  readonly checksum: boolean;
  /** Whether the snapshot contains no keys. */
  readonly isWithoutKeys: boolean;
}

export class SnapshotStream implements Snapshot {
  isWalking = true;
  preImageBytes = 0;

  private readonly packing: Packing;
  private writtenBytes = 0;

  /**
   * Begins the walk, in O(1). `done` is called once: with null when the sink has received everything, or with
   * the error. Not called after `abandon`.
   */
  constructor(
    keyspace: Keyspace,
    options: SnapshotStreamOptions,
    private readonly sink: SnapshotSink,
    private readonly done: (error: Error | null) => void,
  ) {
    const counted: SnapshotSink = {
      get isBehind() {
        return sink.isBehind;
      },
      get waitingBytes() {
        return sink.waitingBytes ?? 0;
      },
      write: (bytes) => {
        this.writtenBytes += bytes.length;
        return sink.write(bytes);
      },
    };
    this.packing = new Packing(keyspace, { ...options, kind: 'rdb' }, counted);
  }

  get keysDone(): number {
    return this.packing.walk?.keysDone ?? 0;
  }

  get keysTotal(): number {
    return this.packing.walk?.keysTotal ?? 0;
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
    const { waitingBytes = 0 } = this.sink;
    return { bytes: waitingBytes + (this.packing.walk?.waitingBytes ?? 0), progress: this.writtenBytes - waitingBytes };
  }

  run(isTimeUp: () => boolean): void {
    if (!this.isWalking) return;
    this.preImageBytes = Math.max(this.preImageBytes, this.memoryBytes);
    try {
      this.packing.run(isTimeUp);
    } catch (error) {
      this.abandon();
      this.done(error as Error);
      return;
    }
    this.isWalking = !this.packing.isDone;
    if (!this.isWalking) this.done(null);
  }

  abandon(): void {
    this.isWalking = false;
    this.packing.abandon();
  }
}
