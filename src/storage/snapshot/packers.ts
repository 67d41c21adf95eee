/**
 * A packer turns the output of a walk into the bytes of a file. It needs nothing but bytes, so it can run on another thread.
 *
 * An RDB gets its strings compressed, and ends with the CRC-64 of its whole content. Commands are put into batches, like
 * those of other append-only files (aof/format.ts). So every byte can be verified in both formats.
 */
import { assert, Output, type ByteSink } from '../../base';
import { beginCrc, OWN_LINE_BYTES_MAX, writeCrcLine, writeSyncLine } from '../aof/format';
import { writeInt32 } from '../int64';
import { copyShared } from '../jobs/block-queue';
import { crc64 } from '../rdb/crc64';
import { COMPRESSED_FROM_BYTES } from '../rdb/format';
import { PIECE_BYTES_MAX, StringScanner } from '../rdb/string-scanner';
import { RdbWriter } from '../rdb/writer';

const CRC_BYTES = 8;

export interface PackPlan {
  readonly kind: 'rdb' | 'commands';
  /** The layouts of the version of the RDB, or null if its strings stay as they are. */
  readonly layouts: readonly string[] | null;
  readonly checksum: boolean;
}

/** What a packer needs to continue the work of another one. */
export interface PackerState {
  readonly crc: readonly number[];
  readonly writtenBytes?: number;
  readonly batchStart?: number | null;
}

export interface Packer extends ByteSink {
  /** The bytes so far end with a whole command. With `isLast`, no more will come. */
  pause(isLast: boolean): void;
  /** Ends its work at any byte. The packer that continues must have no layouts. */
  handOver(): PackerState;
}

export function packerOf(plan: PackPlan, sink: ByteSink, state: PackerState = { crc: [0, 0] }): Packer {
  const crc = Uint32Array.from(state.crc);
  return plan.kind === 'rdb'
    ? new RdbPacker(plan.layouts, plan.checksum, sink, crc)
    : new BatchPacker(sink, crc, state.writtenBytes, state.batchStart);
}

class RdbPacker implements Packer {
  private readonly scanner: StringScanner | null;
  private readonly writer = new RdbWriter(new Output());
  private readonly summed: ByteSink = {
    write: (bytes) => {
      if (this.checksum) crc64(bytes, 0, bytes.length, this.crc);
      return this.sink.write(bytes);
    },
  };

  constructor(
    layouts: readonly string[] | null,
    private readonly checksum: boolean,
    private readonly sink: ByteSink,
    private readonly crc: Uint32Array,
  ) {
    this.scanner = layouts === null ? null : new StringScanner(layouts);
    this.writer.isExact = false;
  }

  write(bytes: Uint8Array): boolean {
    if (this.scanner === null) return this.summed.write(bytes);
    for (let at = 0; at < bytes.length; at += PIECE_BYTES_MAX)
      this.compress(this.scanner, bytes.subarray(at, at + PIECE_BYTES_MAX));
    return true;
  }

  pause(isLast: boolean): void {
    if (!isLast) return;
    const { scanner } = this;
    // If a layout did not match what was written, other bytes than strings might have been compressed.
    assert(
      scanner === null || (scanner.isEnded && scanner.filled === 0),
      'a snapshot follows the layouts of its types',
    );
    const footer = new Uint8Array(CRC_BYTES);
    writeInt32(footer, 0, this.crc[0]);
    writeInt32(footer, 4, this.crc[1]);
    this.sink.write(footer);
  }

  handOver(): PackerState {
    const { scanner } = this;
    // The scanner may hold the beginning of a string, which then stays as it is.
    if (scanner !== null && scanner.filled > 0) this.summed.write(scanner.window.subarray(0, scanner.filled));
    return { crc: [...this.crc] };
  }

  private compress(scanner: StringScanner, piece: Uint8Array): void {
    const { writer } = this;
    const { window } = scanner;
    scanner.filled = copyShared(piece, window, scanner.filled);
    let copiedTo = 0;
    while (scanner.next()) {
      const { at, dataAt } = scanner;
      if (at - dataAt < COMPRESSED_FROM_BYTES || scanner.expandedBytes > 0) continue;
      writer.out.bytes(window, copiedTo, scanner.headAt);
      writer.stringAt(window, dataAt, at);
      copiedTo = at;
    }
    assert(!scanner.isInvalid, 'a snapshot follows the layouts of its types');
    writer.out.bytes(window, copiedTo, scanner.scanned);
    scanner.compact();
    writer.out.flush(this.summed);
  }
}

class BatchPacker implements Packer {
  constructor(
    private readonly sink: ByteSink,
    private readonly crc: Uint32Array,
    private writtenBytes = 0,
    /** Null between two batches. */
    private batchStart: number | null = null,
  ) {}

  write(bytes: Uint8Array): boolean {
    if (this.batchStart === null) {
      this.batchStart = this.writtenBytes;
      beginCrc(this.crc, this.batchStart);
      const line = new Uint8Array(OWN_LINE_BYTES_MAX);
      this.write(line.subarray(0, writeSyncLine(line, 0, 0)));
    }
    crc64(bytes, 0, bytes.length, this.crc);
    return this.put(bytes);
  }

  pause(): void {
    if (this.batchStart === null) return;
    const line = new Uint8Array(OWN_LINE_BYTES_MAX);
    this.put(line.subarray(0, writeCrcLine(line, 0, this.crc, this.writtenBytes - this.batchStart)));
    this.batchStart = null;
  }

  handOver(): PackerState {
    return { crc: [...this.crc], writtenBytes: this.writtenBytes, batchStart: this.batchStart };
  }

  private put(bytes: Uint8Array): boolean {
    this.writtenBytes += bytes.length;
    return this.sink.write(bytes);
  }
}
