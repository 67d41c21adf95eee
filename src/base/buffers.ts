/**
 * Buffers: where large buffers come from, and what happens to one that is no longer needed.
 *
 * The owner of a large buffer calls `release` when nothing uses it any more. Without that, its memory would stay with
 * the process, for two reasons. V8 frees an ArrayBuffer when it collects garbage, and a process whose data lie outside
 * the V8 heap may not do so for hours. And malloc keeps freed memory for later, unless it is at the end of its heap.
 *
 * Therefore buffers are cut from slabs of 32 MiB (slab.ts). malloc gets every piece of that size directly from the
 * operating system and returns it as a whole; a page of it takes memory only after it was written to. Released buffers
 * are used again. A slab that has been unused for one to two seconds is returned (discard.ts): one at a time, because
 * that takes 3 ms (measured, Linux). Larger buffers have memory of their own, and are returned when they are released.
 *
 * A pool refers to a slab that is in use only weakly. So if an owner forgets a buffer instead of releasing it, its slab is
 * collected as garbage after the last of its buffers. Buffers that live long should have another pool than short-lived
 * ones: one of them is enough to keep a slab.
 */
import { widen, wordsOf } from './bytes';
import { discard, discardPart, discardGradually } from './discard';
import { assert } from './errors';
import { BLOCK_BYTES, Slab } from './slab';
import { MIB } from './units';
import { realClock, realTimers } from './world';

/** The least size for which malloc always asks the operating system (DEFAULT_MMAP_THRESHOLD_MAX of glibc). */
const SLAB_BYTES = 32 * 1024 * 1024;
/** A buffer of at least this size is new memory, and so contains only zeros. */
export const ZEROED_BYTES_MIN = SLAB_BYTES + 1;
/** The first slab is smaller and stays, because most processes need no other. */
const FIRST_SLAB_BYTES = 4 * 1024 * 1024;
/** Smaller buffers are not taken from slabs, and `release` leaves them to the garbage collector. */
const POOLED_BYTES_MIN = BLOCK_BYTES / 2;
/** Number of buffers of 16 KiB that are kept outside of their slabs, so that they are found at once: 4 MiB. */
const SPARE_MAX = 256;
/** Of each larger size up to so many blocks, the last released buffer is kept in the same way: 2 MiB in all. */
const RECENT_BLOCKS_MAX = 16;
const UNUSED_MS = 1000;
/** Pause between two slabs that are returned. */
const BETWEEN_SLABS_MS = 10;

/** A slab and its memory. */
class PooledSlab extends Slab {
  readonly memory: WeakRef<ArrayBuffer>;
  readonly bytes: number;
  /** The memory while no buffer is in use; else null. */
  unused: ArrayBuffer | null;
  unusedSinceMs = 0;
  /** Whether a buffer was released since the last purge. */
  isDirty = false;

  constructor(memory: ArrayBuffer) {
    super(memory.byteLength / BLOCK_BYTES);
    this.memory = new WeakRef(memory);
    this.bytes = memory.byteLength;
    this.unused = memory;
  }
}

/** For a command that has changed nothing yet, and is about to allocate. Throws if `memory-limit` has no room for that. */
export function requireScratch(bytes: number): void {
  if (bytes >= MIB) BufferPool.onLargeTake?.(bytes, true);
}

export class BufferPool {
  /** @internal Is told before this thread takes megabytes at once, from a pool or as scratch. It may throw. */
  static onLargeTake: ((bytes: number, isScratch: boolean) => void) | null = null;

  /** @internal Lets another thread take the page faults of these bytes. It needs an addon. */
  static populateLater: ((bytes: Uint8Array, done: () => void) => void) | undefined;

  /** @internal */ onNewSlab: ((bytes: number) => void) | null = null;

  /** From the oldest to the newest. The first one with room is used, so that the newest ones become free. */
  private readonly slabs: PooledSlab[] = [];
  private readonly slabOf = new WeakMap<ArrayBufferLike, PooledSlab>();
  private readonly spare: Buffer[] = [];
  /** The index is the number of blocks. */
  private readonly recent = Array.from({ length: RECENT_BLOCKS_MAX + 1 }, (): Buffer | null => null);
  private isTrimPlanned = false;
  private isFilling = false;
  private readonly trim = (): void => this.returnUnused();

  /**
   * A buffer of at least `bytes` bytes, with undefined content. Its owner must call `release` once.
   * @throws RangeError if there is not enough memory
   */
  take(bytes: number): Buffer {
    if (bytes <= BLOCK_BYTES) {
      if (bytes < POOLED_BYTES_MIN) return widen(Buffer.allocUnsafeSlow(bytes));
      const spare = this.spare.pop();
      if (spare !== undefined) return spare;
    }
    if (bytes > FIRST_SLAB_BYTES) BufferPool.onLargeTake?.(bytes, false);
    if (bytes >= ZEROED_BYTES_MIN) return widen(Buffer.from(new ArrayBuffer(bytes)));
    const blocks = Math.ceil(bytes / BLOCK_BYTES);
    const recent = blocks <= RECENT_BLOCKS_MAX ? this.recent[blocks] : null;
    if (recent !== null) {
      this.recent[blocks] = null;
      return recent;
    }
    for (let i = 0; i < this.slabs.length; i++) {
      const buffer = cut(this.slabs[i], blocks);
      if (buffer !== null) return buffer;
    }
    if (this.slabs.length === 0) this.addSlab(FIRST_SLAB_BYTES);
    return cut(this.slabs[0], blocks) ?? cut(this.addSlab(SLAB_BYTES), blocks)!;
  }

  /**
   * Ends the use of a buffer; any part of it may be passed. The memory is used again or returned to the operating
   * system, so no view of it may be used afterwards, and no write from it may be in progress.
   */
  release(buffer: Uint8Array): void {
    if (this.keep(buffer as Buffer)) {
      if (this.slabs.length > 1) this.trimLater(UNUSED_MS);
    } else if (buffer.length > 0) {
      this.putBack(buffer);
    }
  }

  /** Keeps a whole buffer for the next `take` of its size, because new views of a slab are slow to make. */
  private keep(buffer: Buffer): boolean {
    // A part of a larger buffer can have such a length too, but then it has no DataView.
    if (buffer.length % BLOCK_BYTES !== 0 || wordsOf(buffer) === undefined) return false;
    const blocks = buffer.length / BLOCK_BYTES;
    if (blocks === 1 && this.spare.length < SPARE_MAX) {
      this.spare.push(buffer);
      return true;
    }
    if (blocks < 2 || blocks > RECENT_BLOCKS_MAX) return false;
    assert(this.recent[blocks] !== buffer, 'a buffer was released twice');
    if (this.recent[blocks] !== null || !this.slabOf.has(buffer.buffer)) return false;
    this.recent[blocks] = buffer;
    return true;
  }

  /** Free bytes in the slabs before the last one that is in use. */
  get gapBytes(): number {
    const earlier = this.slabsInUse().slice(0, -1);
    return earlier.reduce((sum, { bytes, used }) => sum + bytes - used * BLOCK_BYTES, 0);
  }

  /**
   * Copies one of these buffers from the last slab that is in use to an earlier one, and releases it. Returns its index
   * and the copy; null if it does not fit.
   */
  moveIntoGap(candidates: readonly Uint8Array[]): { index: number; buffer: Buffer } | null {
    const earlier = this.slabsInUse();
    const last = earlier.pop()?.memory.deref();
    const index = candidates.findIndex(({ buffer }) => buffer === last);
    if (index < 0) return null;
    for (const slab of earlier) {
      const buffer = cut(slab, Math.ceil(candidates[index].length / BLOCK_BYTES));
      if (buffer === null) continue;
      buffer.set(candidates[index]);
      this.putBack(candidates[index]);
      return { index, buffer };
    }
    return null;
  }

  /** @internal Returns all free memory at once, for a process that is near its limit. */
  purge(): void {
    for (const slab of this.slabs.filter(({ isDirty }) => isDirty)) {
      const memory = slab.memory.deref();
      slab.isDirty = false;
      if (slab.unused !== null && slab !== this.slabs[0]) {
        this.slabs.splice(this.slabs.indexOf(slab), 1);
        discard(slab.unused);
      } else if (memory !== undefined) {
        for (const [first, end] of slab.gaps())
          discardPart(new Uint8Array(memory, first * BLOCK_BYTES, (end - first) * BLOCK_BYTES));
      }
    }
  }

  /**
   * @internal Tells whether new slabs are going to be filled at once, as in a load. Another thread then takes their page
   * faults, which are otherwise half the time of a load. What is left over is returned at the end.
   */
  setFilling(isFilling: boolean): void {
    const wasFilling = this.isFilling;
    this.isFilling = isFilling;
    if (wasFilling && !isFilling) this.purge();
  }

  private slabsInUse(): PooledSlab[] {
    return this.slabs.filter(({ used }) => used > 0);
  }

  private addSlab(bytes: number): PooledSlab {
    const memory = new ArrayBuffer(bytes);
    this.onNewSlab?.(bytes);
    const slab = new PooledSlab(memory);
    this.slabs.push(slab);
    this.slabOf.set(memory, slab);
    if (this.isFilling) this.populate(slab, memory);
    return slab;
  }

  private populate(slab: PooledSlab, memory: ArrayBuffer): void {
    slab.isDirty = true;
    BufferPool.populateLater?.(new Uint8Array(memory), () => {
      slab.isDirty = true;
      if (!this.isFilling) this.purge();
    });
  }

  private putBack({ buffer, byteOffset }: Uint8Array): void {
    const slab = this.slabOf.get(buffer);
    if (slab === undefined) {
      if (buffer.byteLength > SLAB_BYTES) discard(buffer as ArrayBuffer);
      return;
    }
    slab.release(Math.floor(byteOffset / BLOCK_BYTES));
    slab.isDirty = true;
    if (slab.used > 0) return;
    slab.unused = buffer as ArrayBuffer;
    slab.unusedSinceMs = realClock.monotonicMs();
    if (this.slabs.length > 1) this.trimLater(UNUSED_MS);
  }

  private trimLater(delayMs: number): void {
    if (this.isTrimPlanned) return;
    this.isTrimPlanned = true;
    realTimers.after(delayMs, this.trim);
  }

  /** Returns the newest slab that has been unused for long enough, and plans the next call if others are unused. */
  private returnUnused(): void {
    for (const buffer of this.spare.splice(0)) this.putBack(buffer);
    for (const buffer of this.recent) if (buffer !== null) this.putBack(buffer);
    this.recent.fill(null);
    const { slabs } = this;
    const unusedBeforeMs = realClock.monotonicMs() - UNUSED_MS;
    let nextMs = 0;
    for (let i = slabs.length - 1; i > 0 && nextMs !== BETWEEN_SLABS_MS; i--) {
      const { memory, unused, unusedSinceMs } = slabs[i];
      if (unused === null) {
        if (memory.deref() === undefined) slabs.splice(i, 1);
      } else if (unusedSinceMs > unusedBeforeMs) {
        nextMs = UNUSED_MS;
      } else {
        slabs.splice(i, 1);
        discardGradually(unused);
        nextMs = BETWEEN_SLABS_MS;
      }
    }
    this.isTrimPlanned = false;
    if (nextMs > 0) this.trimLater(nextMs);
  }
}

/** For buffers that are soon released: replies, messages, parts of files. */
export const buffers = new BufferPool();
/** For buffers that are kept for the next use, or for as long as a program runs. */
export const lastingBuffers = new BufferPool();

function cut(slab: PooledSlab, blocks: number): Buffer | null {
  const first = slab.take(blocks);
  if (first < 0) return null;
  const memory = slab.memory.deref();
  // Undefined: the memory was collected, because the owners of all its buffers had forgotten them.
  if (memory === undefined) return null;
  slab.unused = null;
  return widen(Buffer.from(memory, first * BLOCK_BYTES, blocks * BLOCK_BYTES));
}
