/**
 * Decides whether an unreadable batch was damaged, or was never completely written.
 *
 * After a power failure, any part of the data that was not yet durable may be missing or replaced by other
 * bytes. Three findings rule this out. Each of them alone proves that bytes changed which should not have
 * changed:
 *
 * 1. A later batch has a correct CRC, and the offset in its #SYNC line is greater than the offset of the
 *    unreadable batch. So the bytes of the unreadable batch were durable.
 * 2. The batch differs in exactly one bit from what its CRC requires. An interrupted write does not leave
 *    such data. A CRC is linear: the difference of two CRCs depends only on which bits differ. Therefore all
 *    single bits can be tried at the cost of one shift each.
 * 3. The batch is correct, and its own #CRC line differs in exactly one bit from the correct line.
 *
 * The unreadable batch does not tell where the next one begins. Later batches are therefore found by
 * searching for "#CRC:". Such a line counts if its batch begins at the unreadable batch or directly after
 * another #CRC line. Values may contain such text, but they do not match a CRC by chance, because the CRC
 * also depends on the offset. A client that stores such text on purpose causes many CRC computations. Their
 * number is limited. When the limit is reached, the file is refused, which is always safe.
 */
import { LF, type ReadableFile } from '../../base';
import { crc64 } from '../rdb/crc64';
import { beginCrc, CRC_LINE_START, CrcLine, OWN_LINE_BYTES_MAX, readSyncLine, writeCrcLine } from './format';

const CHUNK_BYTES = 256 * 1024;
/** Limit of the computation: this many times the number of bytes from the unreadable batch to the end of the file. */
const EFFORT_MAX = 32;
/** Cost of trying all single bits, relative to one CRC over the same bytes. */
const BIT_SEARCH_EFFORT = 8;

const TANGLED = 'it has too many misleading #CRC lines to tell whether it was damaged';
const FLIPPED = 'exactly one bit is wrong, so the data was damaged, not incompletely written';

/**
 * Returns why the batch that begins at `batchStart` must have been damaged; null if it may just as well be
 * incomplete. `faultAt` is the start of the item (not the byte) that could not be read. Runs synchronously
 * and takes up to about 20 ns per byte of the rest of the file.
 */
export function findProofOfDamage(file: ReadableFile, batchStart: number, faultAt: number): string | null {
  return new Search(file, batchStart).run(faultAt);
}

class Search {
  private readonly chunk: Buffer;
  private readonly line = Buffer.allocUnsafeSlow(OWN_LINE_BYTES_MAX);
  private readonly remainder = new Uint32Array(2);
  private readonly crcLine = new CrcLine();
  /** Number of bytes that may still be processed. */
  private effort: number;

  constructor(
    private readonly file: ReadableFile,
    private readonly batchStart: number,
  ) {
    const rest = file.size - batchStart;
    this.chunk = Buffer.allocUnsafeSlow(Math.min(CHUNK_BYTES, rest));
    this.effort = EFFORT_MAX * rest;
  }

  run(faultAt: number): string | null {
    if (this.hasFlippedCrcLine(faultAt)) return FLIPPED;
    let lastLineEnd = this.batchStart;
    let lastValidEnd = this.batchStart;
    for (let at = this.nextLine(this.batchStart); at >= 0; at = this.nextLine(at + 1)) {
      const length = this.readLine(at);
      if (!this.crcLine.read(this.line, 0, length)) continue;
      const start = at - this.crcLine.bytes;
      const isSuspect = start === this.batchStart;
      if (isSuspect || start === lastLineEnd || start === lastValidEnd) {
        this.takeCrc(start, at);
        if (this.isCrcRight()) {
          if (isSuspect) return 'the CRC of the batch is correct, so it was written like this';
          if (this.syncedOffsetAt(start) > this.batchStart) return 'a later batch records that this data was on disk';
          lastValidEnd = at + length;
        } else if (isSuspect && this.isBitFlipped(at - start)) {
          return FLIPPED;
        }
      }
      if (this.effort < 0) return TANGLED;
      lastLineEnd = at + length;
    }
    return null;
  }

  /** Whether the bytes at `at` differ in exactly one bit from the #CRC line of a batch that ends there. */
  private hasFlippedCrcLine(at: number): boolean {
    if (at === this.batchStart) return false;
    this.takeCrc(this.batchStart, at);
    const expected = Buffer.allocUnsafe(OWN_LINE_BYTES_MAX);
    const length = writeCrcLine(expected, 0, this.remainder, at - this.batchStart);
    if (this.read(this.line, length, at) < length) return false;
    let differences = 0;
    for (let i = 0; i < length; i++) {
      const difference = this.line[i] ^ expected[i];
      if (difference !== 0) differences += (difference & (difference - 1)) === 0 ? 1 : 2;
    }
    return differences === 1;
  }

  /**
   * Whether one wrong bit in a batch of `bytes` bytes explains the difference between the computed CRC and the
   * one in the line.
   */
  private isBitFlipped(bytes: number): boolean {
    const { crc } = this.crcLine;
    const wantedLow = (this.remainder[0] ^ crc[0]) | 0;
    const wantedHigh = (this.remainder[1] ^ crc[1]) | 0;
    // The last bit of a message changes its CRC by the polynomial. Each earlier bit adds one shift.
    const polynomial = new Uint32Array(2);
    crc64(Uint8Array.of(0x80), 0, 1, polynomial);
    const polynomialLow = polynomial[0] | 0;
    const polynomialHigh = polynomial[1] | 0;
    let low = polynomialLow;
    let high = polynomialHigh;
    this.effort -= BIT_SEARCH_EFFORT * bytes;
    for (let bits = 8 * bytes; bits > 0; bits--) {
      if (low === wantedLow && high === wantedHigh) return true;
      const isOdd = (low & 1) === 1;
      low = (low >>> 1) | (high << 31);
      high >>>= 1;
      if (isOdd) {
        low ^= polynomialLow;
        high ^= polynomialHigh;
      }
    }
    return false;
  }

  /** The offset in the #SYNC line of the batch that begins at `start`; NaN if there is no such line. */
  private syncedOffsetAt(start: number): number {
    return readSyncLine(this.line, 0, this.readLine(start));
  }

  /** Offset of the next "#CRC:" from `at` on; -1 if there is none. */
  private nextLine(at: number): number {
    for (;;) {
      const count = this.read(this.chunk, this.chunk.length, at);
      if (count < CRC_LINE_START.length) return -1;
      const found = this.chunk.subarray(0, count).indexOf(CRC_LINE_START);
      if (found >= 0) return at + found;
      at += count - CRC_LINE_START.length + 1;
    }
  }

  /**
   * Reads from `at` to the end of the line, at most OWN_LINE_BYTES_MAX bytes, into `line`. Returns the number
   * of bytes.
   */
  private readLine(at: number): number {
    const count = this.read(this.line, OWN_LINE_BYTES_MAX, at);
    const end = this.line.subarray(0, count).indexOf(LF);
    return end < 0 ? count : end + 1;
  }

  private takeCrc(start: number, end: number): void {
    this.effort -= end - start;
    beginCrc(this.remainder, start);
    for (let at = start; at < end;) {
      const count = this.read(this.chunk, Math.min(this.chunk.length, end - at), at);
      if (count === 0) return;
      crc64(this.chunk, 0, count, this.remainder);
      at += count;
    }
  }

  private isCrcRight(): boolean {
    const { crc } = this.crcLine;
    return this.remainder[0] === crc[0] && this.remainder[1] === crc[1];
  }

  private read(into: Uint8Array, count: number, at: number): number {
    return this.file.read(into, 0, count, at);
  }
}
