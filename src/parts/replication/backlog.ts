/**
 * Backlog: the last bytes of the replication stream, for replicas that are online and for those that reconnect.
 *
 * All replicas of a node read the same memory, each from its own position, so nothing is copied per replica. The
 * memory is a list of blocks. Bytes are appended to the last block and never moved. The first block is removed, and
 * reused, when none of its bytes must be kept. Kept are the last `bytesMax` bytes, and all bytes that some replica
 * still needs. The backlog does not limit how much a replica may need; its owner disconnects replicas that fall too
 * far behind.
 */
import Denque from 'denque';
import { assert, copyBytes, discardPart, widen, type ByteSink } from '../../base';

/** The block size is this part of `bytesMax`. Up to one block more than `bytesMax` may be kept. */
const BLOCKS_PER_SIZE = 16;
const BLOCK_BYTES_MIN = 16 * 1024;
const BLOCK_BYTES_MAX = 1024 * 1024;
/** Removed blocks that are kept for reuse. */
const SPARE_BLOCKS_MAX = 4;

interface Block {
  readonly bytes: Uint8Array;
  /** Offset of its first byte. */
  start: number;
  /** Offset after its last byte. */
  end: number;
}

export class Backlog {
  private readonly blocks = new Denque<Block>();
  private readonly spare: Block[] = [];
  private endOffset: number;

  /**
   * @param start offset of the first byte that will be written
   * @param bytesMax number of bytes to keep for replicas that reconnect
   * @param needed returns the lowest offset that a replica still needs; Infinity for none
   */
  constructor(
    start: number,
    public bytesMax: number,
    private readonly needed: () => number,
  ) {
    this.endOffset = start;
  }

  /** Offset of the first byte in the backlog. */
  get start(): number {
    return this.blocks.peekFront()?.start ?? this.endOffset;
  }

  /** Offset after the last byte. */
  get end(): number {
    return this.endOffset;
  }

  /** Bytes of memory in use. */
  get memoryBytes(): number {
    let bytes = 0;
    for (let i = 0; i < this.blocks.length; i++) bytes += this.blocks.peekAt(i)!.bytes.length;
    return this.spare.reduce((sum, block) => sum + block.bytes.length, bytes);
  }

  /** Whether the backlog has the whole stream from `offset` on. */
  reaches(offset: number): boolean {
    return offset >= this.start && offset <= this.endOffset;
  }

  /** Appends `buffer[start, end)`. */
  write(buffer: Uint8Array, start: number, end: number): void {
    let block = this.blocks.peekBack();
    while (start < end) {
      if (block === undefined || block.end - block.start === block.bytes.length) block = this.addBlock();
      const used = block.end - block.start;
      const count = Math.min(end - start, block.bytes.length - used);
      copyBytes(buffer, start, start + count, block.bytes, used);
      start += count;
      block.end += count;
      this.endOffset += count;
    }
  }

  /**
   * Writes the bytes from `offset` on to `sink`, at most `bytesMax`; returns the offset after them. The sink may use
   * the memory until `needed` returns a higher offset.
   */
  send(offset: number, bytesMax: number, sink: ByteSink): number {
    const endsAt = Math.min(this.endOffset, offset + bytesMax);
    for (let i = this.blockAt(offset); offset < endsAt; i++) {
      const block = this.blocks.peekAt(i)!;
      const to = Math.min(block.end, endsAt);
      sink.write(block.bytes.subarray(offset - block.start, to - block.start));
      offset = to;
    }
    return offset;
  }

  /** Copies as many bytes from `offset` on as fit into `buffer`. Returns the part of it that has them. */
  copy(offset: number, buffer: Uint8Array): Uint8Array {
    assert(this.reaches(offset), 'the backlog has kept what is read from it');
    let length = 0;
    const write = (bytes: Uint8Array): boolean => {
      length = copyBytes(bytes, 0, bytes.length, buffer, length);
      return true;
    };
    this.send(offset, buffer.length, { write });
    return buffer.subarray(0, length);
  }

  /** Returns the index of the block with this offset: nearly always the last one. */
  private blockAt(offset: number): number {
    let i = this.blocks.length - 1;
    while (i > 0 && this.blocks.peekAt(i)!.start > offset) i--;
    return i;
  }

  private addBlock(): Block {
    this.trim();
    const bytes = Math.min(BLOCK_BYTES_MAX, Math.max(BLOCK_BYTES_MIN, this.bytesMax / BLOCKS_PER_SIZE));
    const block = this.spare.pop() ?? { bytes: widen(Buffer.allocUnsafeSlow(bytes)), start: 0, end: 0 };
    block.start = block.end = this.endOffset;
    this.blocks.push(block);
    return block;
  }

  /** Removes blocks that need not be kept. */
  trim(): void {
    const keptFrom = Math.min(this.endOffset - this.bytesMax, this.needed());
    for (let first = this.blocks.peekFront(); first !== undefined && first.end <= keptFrom;) {
      this.blocks.shift();
      if (this.spare.length < SPARE_BLOCKS_MAX) this.spare.push(first);
      // Otherwise all that a slow replica once needed would stay until a collection of garbage.
      else discardPart(first.bytes);
      first = this.blocks.peekFront();
    }
  }
}
