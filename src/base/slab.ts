/**
 * Slab: which parts of one large piece of memory are in use (a buddy allocator).
 *
 * The memory is divided into blocks of 16 KiB, and a buffer takes as many consecutive blocks as it needs. Free blocks are
 * found by a binary tree over them. Each node stores the largest free range below it that is a node itself: 0 for none,
 * else 1 + log2 of its blocks. The first buffer that fits is taken, from the start of the memory, so that the end of it
 * becomes free first.
 *
 * What always holds: if a node is free as a whole, so are all nodes below it. The nodes below a used one are not changed,
 * and are therefore right again as soon as it is free.
 */
import { assert } from './errors';

export const BLOCK_BYTES = 16 * 1024;

export class Slab {
  /** Number of blocks in use. */
  used = 0;
  private readonly free: Uint8Array;
  /** By its first block: how many blocks a buffer has. 0 for all other blocks. */
  private readonly lengths: Uint16Array;

  /** @param count number of blocks: a power of two, at most 32,768 */
  constructor(readonly count: number) {
    this.lengths = new Uint16Array(count);
    this.free = new Uint8Array(2 * count);
    for (let node = 1; node < 2 * count; node++) this.free[node] = Math.clz32(node) - Math.clz32(2 * count);
  }

  /** Takes consecutive blocks. Returns the first one, or −1 if there are not so many. */
  take(blocks: number): number {
    const { count, free } = this;
    const wanted = rank(blocks * 2 - 1);
    if (free[1] < wanted) return -1;
    let node = 1;
    let width = count;
    for (let size = rank(count); size > wanted; size--) {
      node *= 2;
      width /= 2;
      if (free[node] < wanted) node++;
    }
    const first = node * width - count;
    this.mark(first, blocks, false);
    this.lengths[first] = blocks;
    this.used += blocks;
    return first;
  }

  /** Ends the use of the buffer that contains this block. */
  release(block: number): void {
    const { lengths } = this;
    let first = block;
    while (first > 0 && lengths[first] === 0) first--;
    const blocks = lengths[first];
    assert(first + blocks > block, 'a buffer was released twice');
    lengths[first] = 0;
    this.used -= blocks;
    this.mark(first, blocks, true);
  }

  /** Yields the first block and the end of each free range. */
  *gaps(): Generator<[first: number, end: number]> {
    for (let block = 0; block < this.count; block += this.lengths[block] ?? 0) {
      const first = block;
      while (block < this.count && this.lengths[block] === 0) block++;
      if (block > first) yield [first, block];
    }
  }

  /** Marks a range that begins where a node does which is at least as long. */
  private mark(first: number, blocks: number, isFree: boolean): void {
    const { count, free } = this;
    while (blocks > 0) {
      const size = rank(blocks);
      let node = (count + first) >>> (size - 1);
      free[node] = isFree ? size : 0;
      for (let whole = size; node > 1; whole++) {
        node >>>= 1;
        const left = free[2 * node];
        const right = free[2 * node + 1];
        free[node] = left === whole && right === whole ? whole + 1 : Math.max(left, right);
      }
      first += 1 << (size - 1);
      blocks -= 1 << (size - 1);
    }
  }
}

/** 1 + log2 of a number, rounded down. */
function rank(value: number): number {
  return 32 - Math.clz32(value);
}
