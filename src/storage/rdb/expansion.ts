/**
 * While the main thread loads an RDB file, a job reads the same file ahead of it. It decompresses the strings, and computes
 * the CRC.
 *
 * The loader still reads and checks every item itself, and only asks for each compressed string whether it is ready. So
 * it never waits before the end, its errors are the same, and it can go on alone at any moment.
 *
 * A block has records: the offset of the compressed bytes in the file (a double), the length (32 bits), and the string.
 * Its tag is an offset after all of them.
 */
import { EMPTY_BUFFER, widen, wordsOf, type Bytes, type ReadableFile } from '../../base';
import { BLOCK_BYTES, copyShared, type BlockQueue } from '../jobs/block-queue';
import { LAST_BLOCK, resultIn, sendResult, type JobThread } from '../jobs/job';
import { crc64 } from './crc64';
import { decompressByKernel } from './lzf-kernel';
import { PIECE_BYTES_MAX, StringScanner } from './string-scanner';
import { QUICK_BYTES_MAX } from './writer';

const RECORD_HEAD_BYTES = 12;
const LEAD_BLOCKS = 4;

/** Where the opcode of the end ends, and the CRC up to there. The result is empty if the job has not found the end. */
interface Result {
  readonly end?: number;
  readonly crc?: number[];
}

/** The job. */
export function expandAhead(file: ReadableFile, from: number, layouts: readonly string[], output: BlockQueue): void {
  const scanner = new StringScanner(layouts);
  const { window } = scanner;
  const crc = new Uint32Array(2);
  const block = newBlock();
  const words = wordsOf(block)!;
  let filled = 0;
  const send = (end: number): void => {
    output.send(block.subarray(0, filled), end);
    filled = 0;
  };
  while (!scanner.isEnded) {
    scanner.compact();
    const base = from + scanner.base;
    const count = file.read(window, scanner.filled, scanner.filled + PIECE_BYTES_MAX, base + scanner.filled);
    scanner.filled += count;
    // The loader must not overtake the job, or both would decompress the same strings. So it is left a piece now and then.
    const isAhead = output.length >= LEAD_BLOCKS;
    while (scanner.next()) {
      const { at, dataAt, expandedBytes } = scanner;
      if (!isAhead || expandedBytes === 0 || expandedBytes > QUICK_BYTES_MAX) continue;
      if (filled + RECORD_HEAD_BYTES + expandedBytes > BLOCK_BYTES) send(base + dataAt);
      const start = filled + RECORD_HEAD_BYTES;
      if (!decompressByKernel(window, dataAt, at, block, start, start + expandedBytes)) continue;
      words.setFloat64(filled, base + dataAt, true);
      words.setUint32(filled + 8, expandedBytes, true);
      filled = start + expandedBytes;
    }
    if (count === 0 || scanner.isInvalid) return sendResult(output, {});
    crc64(window, 0, scanner.scanned, crc);
    send(base + scanner.scanned);
  }
  sendResult(output, { end: from + scanner.base + scanner.at, crc: [...crc] } satisfies Result);
}

/** The results of the job, for the main thread. */
export class Expansion {
  /** Two are used in turn, because a reader's string is valid until the second next one. */
  private readonly blocks = [newBlock(), newBlock()];
  private turn = 0;
  private block: Uint8Array = EMPTY_BUFFER;
  private at = 0;
  private end = 0;
  /** The tag of the current block. */
  private coveredTo = 0;

  constructor(private readonly thread: JobThread) {}

  /** Points `into` at the string whose compressed bytes begin at this offset. Returns false if it is not ready. */
  take(offset: number, length: number, into: Bytes): boolean {
    if (offset >= this.coveredTo && !this.takeBlock(offset)) return false;
    const words = wordsOf(this.block)!;
    while (this.at < this.end) {
      const found = words.getFloat64(this.at, true);
      if (found > offset) break;
      const start = this.at + RECORD_HEAD_BYTES;
      this.at = start + words.getUint32(this.at + 8, true);
      if (found === offset) return into.set(this.block, start, this.at).length === length;
    }
    return false;
  }

  /** Drops the blocks before this offset. The job would stand still behind a part of the file that has no compressed strings. */
  pass(offset: number): void {
    const { output } = this.thread;
    while (output.hasBlock && output.tag <= offset) output.release();
  }

  /** Waits for the CRC of the bytes before `end`. Returns null if the job does not know it. */
  crcBefore(end: number): Uint32Array | null {
    const { thread } = this;
    while (thread.output.hasBlock || thread.state !== 'failed') {
      if (!thread.wait()) continue;
      if (thread.output.tag === LAST_BLOCK) {
        const result = resultIn(thread.output) as Result;
        return result.end === end ? Uint32Array.from(result.crc!) : null;
      }
      thread.output.release();
    }
    return null;
  }

  stop(): void {
    this.thread.stop();
  }

  private takeBlock(offset: number): boolean {
    const { output } = this.thread;
    this.pass(offset);
    if (!output.hasBlock || output.tag === LAST_BLOCK) return false;
    this.turn = 1 - this.turn;
    this.block = this.blocks[this.turn];
    this.at = 0;
    this.end = copyShared(output.block, this.block, 0);
    this.coveredTo = output.tag;
    output.release();
    return true;
  }
}

function newBlock(): Buffer {
  return widen(Buffer.allocUnsafeSlow(BLOCK_BYTES));
}
