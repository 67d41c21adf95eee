/**
 * SnapshotStream: sends a snapshot as an RDB to a sink, without a file. It runs a walk (walk.ts) and passes
 * the output to the sink, with the CRC-64 at the end.
 *
 * When the sink is behind, the walk pauses. Pre-images of keys that clients change cannot wait. They are
 * still written and passed to the sink, so the owner must slow the clients down if too many bytes wait.
 */
import { Output, type ByteSink } from '../../base';
import { writeInt32 } from '../int64';
import type { Keyspace } from '../keyspace';
import { crc64 } from '../rdb/crc64';
import { RdbFormat, type RdbFormatOptions } from './rdb-format';
import { SnapshotWalk } from './walk';

const CRC_BYTES = 8;

/** The common interface of SnapshotFile and SnapshotStream for the scheduler that runs their slices. */
export interface Snapshot {
  /** Whether the walk is still running. */
  readonly isWalking: boolean;
  readonly keysDone: number;
  readonly keysTotal: number;
  /** The maximum memory that pre-images and marks have used. */
  readonly preImageBytes: number;
  /** @internal The bytes that wait in memory, and those that the receiver has taken. */
  readonly backlog?: { readonly bytes: number; readonly progress: number };
  /** Continues until `isTimeUp` returns true. Pauses the walk while the receiver of the output is behind. */
  run(isTimeUp: () => boolean): void;
  /** Cancels the snapshot. */
  abandon(): void;
}

export interface SnapshotSink extends ByteSink {
  /** Whether so much data is waiting that the walk should pause. */
  readonly isBehind: boolean;
  /** @internal */
  readonly waitingBytes?: number;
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

  /** Null if the snapshot contains no keys. */
  private readonly walk: SnapshotWalk | null;
  private readonly out: Output;
  private readonly crc = new Uint32Array(2);
  private writtenBytes = 0;
  /** Passes bytes to the sink and includes them in the CRC. */
  private readonly counted: ByteSink = {
    write: (bytes) => {
      if (this.options.checksum) crc64(bytes, 0, bytes.length, this.crc);
      this.writtenBytes += bytes.length;
      return this.sink.write(bytes);
    },
  };

  /**
   * Begins the walk, in O(1). `done` is called once: with null when the sink has received everything, or with
   * the error. Not called after `abandon`.
   */
  constructor(
    keyspace: Keyspace,
    private readonly options: SnapshotStreamOptions,
    private readonly sink: SnapshotSink,
    private readonly done: (error: Error | null) => void,
  ) {
    const format = new RdbFormat(keyspace, options);
    this.walk = options.isWithoutKeys ? null : new SnapshotWalk(keyspace, format);
    this.out = this.walk?.out ?? new Output();
    if (this.walk !== null) return;
    format.begin(this.out);
    format.end(this.out);
  }

  get keysDone(): number {
    return this.walk?.keysDone ?? 0;
  }

  get keysTotal(): number {
    return this.walk?.keysTotal ?? 0;
  }

  /** @internal */
  get backlog(): { bytes: number; progress: number } {
    const { waitingBytes = 0 } = this.sink;
    return { bytes: waitingBytes + (this.walk?.waitingBytes ?? 0), progress: this.writtenBytes - waitingBytes };
  }

  run(isTimeUp: () => boolean): void {
    if (!this.isWalking) return;
    try {
      this.advance(isTimeUp);
    } catch (error) {
      this.abandon();
      this.done(error as Error);
      return;
    }
    if (!this.isWalking) this.done(null);
  }

  private advance(isTimeUp: () => boolean): void {
    const { sink, walk } = this;
    let isThrough = walk === null;
    if (walk !== null) {
      this.preImageBytes = Math.max(this.preImageBytes, walk.earlyBytes);
      if (!sink.isBehind) isThrough = walk.run(isTimeUp);
    }
    this.out.flush(this.counted);
    if (!isThrough) return;
    const footer = new Uint8Array(CRC_BYTES);
    writeInt32(footer, 0, this.crc[0]);
    writeInt32(footer, 4, this.crc[1]);
    sink.write(footer);
    this.isWalking = false;
  }

  abandon(): void {
    if (!this.isWalking) return;
    this.isWalking = false;
    this.walk?.abandon();
  }
}
