/**
 * PlainCopies: the memory into which compressed blocks are read, and a cache of it by their addresses.
 *
 * A command may hold views of any number of copies. So a buffer that is full is left to the garbage collector, and only
 * `rewind` uses one again. The cache lets a hot part of a large collection be read as if it were plain.
 */
import { KIB, widen, type Bytes } from '../../base';
import type { Address } from '../memory/arena';
import { SPARE_BYTES } from './vocabulary';

const BUFFER_BYTES = 1024 * KIB;
/** A copy of this length always fits after `rewind`. */
export const SHORT_COPY_BYTES_MAX = BUFFER_BYTES / 2 - SPARE_BYTES;
const ENTRY_BITS = 10;
const NO_BUFFER: Uint8Array = widen(new Uint8Array(0));

const entryOf = (block: Address): number => Math.imul(block, 0x9e3779b1) >>> (32 - ENTRY_BITS);

export class PlainCopies {
  /** The buffer of the copies that `reserve` has placed. */
  buffer = NO_BUFFER;
  private used = 0;
  private readonly blocks = new Uint32Array(1 << ENTRY_BITS);
  private readonly starts = new Int32Array(1 << ENTRY_BITS);
  /** Only the last long copy is kept. It has a buffer of its own, which begins with the byte `longFrom` of its value. */
  private long = NO_BUFFER;
  private longBlock: Address = 0;
  private longFrom = 0;

  /** Returns where the copy of a short block begins in `buffer`, or −1. */
  find(block: Address): number {
    const entry = entryOf(block);
    return this.blocks[entry] === block ? this.starts[entry] : -1;
  }

  /** Returns where the caller must write the copy. It may write SPARE_BYTES too many. */
  reserve(block: Address, length: number): number {
    if (this.used + length + SPARE_BYTES > this.buffer.length) {
      this.buffer = widen(new Uint8Array(BUFFER_BYTES));
      this.empty();
    }
    const entry = entryOf(block);
    this.blocks[entry] = block;
    this.starts[entry] = this.used;
    this.used += length;
    return this.starts[entry];
  }

  /** Points `into` at a range of a long value, if the kept copy has it. */
  findLong(block: Address, from: number, to: number, into: Bytes): boolean {
    const { long, longFrom } = this;
    if (block !== this.longBlock || from < longFrom || to > longFrom + long.length) return false;
    into.set(long, from - longFrom, to - longFrom);
    return true;
  }

  keepLong(block: Address, from: number, plain: Uint8Array): void {
    this.longBlock = block;
    this.longFrom = from;
    this.long = plain;
  }

  dropLong(): void {
    this.keepLong(0, 0, NO_BUFFER);
  }

  forget(block: Address): void {
    if (this.find(block) >= 0) this.blocks[entryOf(block)] = 0;
    if (block === this.longBlock) this.dropLong();
  }

  /** May be called only while nobody holds a view of a copy. */
  rewind(): void {
    if (this.used > BUFFER_BYTES / 2) this.empty();
  }

  private empty(): void {
    this.used = 0;
    this.blocks.fill(0);
  }
}
