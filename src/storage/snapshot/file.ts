/**
 * SnapshotFile: writes a snapshot to a file. It runs a walk (walk.ts) and puts the output into blocks
 * (block-file.ts). The constructor only begins the walk: it does not access the disk and does not block.
 *
 * An RDB file ends with the CRC-64 of its whole content. A file of commands consists of batches, one for each
 * slice, like other append-only files (aof/format.ts). So every byte can be verified in both formats.
 *
 * At the end the file is complete and durable under the given name. The caller renames it to its final name.
 */
import type { Files } from '../../base';
import { beginCrc, OWN_LINE_BYTES_MAX, writeCrcLine, writeSyncLine } from '../aof/format';
import { writeInt32 } from '../int64';
import type { Keyspace } from '../keyspace';
import { BlockFile } from './block-file';
import { CommandFormat } from './command-format';
import { RdbFormat, type RdbFormatOptions } from './rdb-format';
import type { Snapshot } from './snapshot-stream';
import { SnapshotWalk } from './walk';

const CRC_BYTES = 8;
/** Maximum output of one slice when the snapshot is written synchronously. */
const SLICE_BYTES = 256 * 1024;

export interface SnapshotOptions extends RdbFormatOptions {
  /** The format of the file. */
  readonly kind: 'rdb' | 'commands';
  /** Whether an RDB file ends with its CRC (`rdbchecksum`) or with zeros. */
  readonly checksum: boolean;
}

/**
 * Writes the keyspace to a file as it is at the call of the constructor. The keyspace may change between the calls of
 * `run`. Write to a temporary name, and rename the file when it is complete.
 */
export class SnapshotFile implements Snapshot {
  /** Whether the walk is still running. After it, the rest of the file is still to be written. */
  isWalking = true;
  /** The maximum memory that pre-images and marks have used. */
  preImageBytes = 0;

  private readonly walk: SnapshotWalk;
  private readonly file: BlockFile;
  private isOver = false;

  /** Begins the walk, in O(1). `done` is called once, unless the snapshot is abandoned or written synchronously. */
  constructor(
    keyspace: Keyspace,
    files: Files,
    path: string,
    private readonly options: SnapshotOptions,
    private readonly done: (error: Error | null) => void,
  ) {
    this.file = new BlockFile(files, path, (error) => this.end(error));
    const format =
      options.kind === 'rdb'
        ? new RdbFormat(keyspace, options)
        : new CommandFormat(keyspace, options.functions, options.aux);
    this.walk = new SnapshotWalk(keyspace, format);
  }

  get keysDone(): number {
    return this.walk.keysDone;
  }

  get keysTotal(): number {
    return this.walk.keysTotal;
  }

  /** @internal */
  get backlog(): { bytes: number; progress: number } {
    const { takenBytes, waitingBytes } = this.file;
    return { bytes: waitingBytes + this.walk.waitingBytes, progress: takenBytes - waitingBytes };
  }

  /** Continues the walk until `isTimeUp` returns true. Pauses the walk while the disk is behind. */
  run(isTimeUp: () => boolean): void {
    if (this.isOver) return;
    this.preImageBytes = Math.max(this.preImageBytes, this.walk.earlyBytes);
    try {
      if (this.isWalking && !this.file.isBehind) this.isWalking = !this.walk.run(isTimeUp);
      this.take();
    } catch (error) {
      this.abandon();
      this.done(error as Error);
      return;
    }
    this.file.advance();
  }

  /** Writes the whole snapshot synchronously and syncs it. Throws FILE_FAILED. Does not call `done`. */
  runToEnd(): void {
    try {
      while (this.isWalking) {
        this.isWalking = !this.walk.run(() => this.walk.out.length > SLICE_BYTES);
        this.take();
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
    if (this.isWalking) this.walk.abandon();
    this.isWalking = false;
  }

  /** Moves the output of the walk into the file, with the checksum or batch lines. */
  private take(): void {
    if (this.options.kind === 'commands') this.takeBatch();
    else this.takeRdb();
    if (!this.isWalking) this.file.complete();
  }

  private takeRdb(): void {
    const { file } = this;
    this.walk.out.flush(file);
    if (this.isWalking) return;
    const footer = new Uint8Array(CRC_BYTES);
    if (this.options.checksum) {
      writeInt32(footer, 0, file.crc[0]);
      writeInt32(footer, 4, file.crc[1]);
    }
    file.put(footer);
  }

  private takeBatch(): void {
    const { file, walk } = this;
    if (walk.out.length === 0) return;
    const line = new Uint8Array(OWN_LINE_BYTES_MAX);
    const start = file.takenBytes;
    beginCrc(file.crc, start);
    file.write(line.subarray(0, writeSyncLine(line, 0, 0)));
    walk.out.flush(file);
    file.put(line.subarray(0, writeCrcLine(line, 0, file.crc, file.takenBytes - start)));
  }
}
