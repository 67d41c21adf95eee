/**
 * BlockQueue: a queue of blocks in shared memory, from one thread to another. Each side has its own object over the memory.
 *
 * It needs no event loop, so a thread can ask it in the middle of a slice. The memory is shared and not transferred,
 * because V8 makes all typed arrays of a process slower once one buffer has been detached.
 */
import { KIB } from '../../base';

export const BLOCK_BYTES = 128 * KIB;
const BLOCKS = 16;

/** The indexes of the two counters. */
const PUBLISHED = 0;
const RELEASED = 1;
const HEADS_AT = 8;
/** A block has two numbers in front: its length and its tag. */
const BLOCKS_AT = HEADS_AT + BLOCKS * 2 * Float64Array.BYTES_PER_ELEMENT;

export class BlockQueue {
  /** For the producer: how many bytes the block has that is not published yet. */
  filled = 0;
  private readonly counts: Int32Array;
  private readonly heads: Float64Array;
  private readonly blocks: readonly Buffer[];

  constructor(readonly memory = new SharedArrayBuffer(BLOCKS_AT + BLOCKS * BLOCK_BYTES)) {
    this.counts = new Int32Array(memory, 0, 2);
    this.heads = new Float64Array(memory, HEADS_AT, 2 * BLOCKS);
    this.blocks = Array.from({ length: BLOCKS }, (_, i) =>
      Buffer.from(memory, BLOCKS_AT + i * BLOCK_BYTES, BLOCK_BYTES),
    );
  }

  // ── the producer ─────────────────────────────────────────────────────────────────────────────────────────────

  /** How many blocks the consumer has not released yet. */
  get length(): number {
    return this.counts[PUBLISHED] - Atomics.load(this.counts, RELEASED);
  }

  /** How many bytes `append` takes now. It is 0 while the queue is full. */
  get room(): number {
    return this.length < BLOCKS ? BLOCK_BYTES - this.filled : 0;
  }

  waitForRoom(): void {
    while (this.room === 0) Atomics.wait(this.counts, RELEASED, this.counts[PUBLISHED] - BLOCKS);
  }

  append(bytes: Uint8Array): void {
    this.filled = copyShared(bytes, this.blocks[this.counts[PUBLISHED] % BLOCKS], this.filled);
  }

  /** Hands the block over, with a number for the consumer. The queue must not be full. */
  publish(tag: number): void {
    const head = 2 * (this.counts[PUBLISHED] % BLOCKS);
    this.heads[head] = this.filled;
    this.heads[head + 1] = tag;
    this.filled = 0;
    Atomics.add(this.counts, PUBLISHED, 1);
    Atomics.notify(this.counts, PUBLISHED);
  }

  /** Publishes these bytes as a block of their own, and waits for room first. */
  send(bytes: Uint8Array, tag: number): void {
    this.waitForRoom();
    this.append(bytes);
    this.publish(tag);
  }

  // ── the consumer ─────────────────────────────────────────────────────────────────────────────────────────────

  get hasBlock(): boolean {
    return Atomics.load(this.counts, PUBLISHED) > this.counts[RELEASED];
  }

  waitForBlock(timeoutMs: number): boolean {
    Atomics.wait(this.counts, PUBLISHED, this.counts[RELEASED], timeoutMs);
    return this.hasBlock;
  }

  /** The bytes of the first block. They are valid until `release`. */
  get block(): Buffer {
    const index = this.counts[RELEASED] % BLOCKS;
    return this.blocks[index].subarray(0, this.heads[2 * index]);
  }

  get tag(): number {
    return this.heads[2 * (this.counts[RELEASED] % BLOCKS) + 1];
  }

  release(): void {
    Atomics.add(this.counts, RELEASED, 1);
    Atomics.notify(this.counts, RELEASED);
  }
}

/**
 * Copies to or from shared memory, and returns the end in the target. `set` would copy byte by byte there, unless both
 * sides are aligned. `fill` uses memcpy in every version of Node.
 */
export function copyShared(source: Uint8Array, target: Uint8Array, at: number): number {
  if (source.length > 0) Buffer.prototype.fill.call(target, source, at, at + source.length);
  return at + source.length;
}
