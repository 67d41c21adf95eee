/**
 * Arena: all data of a keyspace, as bytes outside the V8 heap.
 *
 * Memory comes in segments of 4 MiB. An *address* is a 32-bit number in units of 8 bytes, with the segment in its
 * upper bits. Therefore the arena reaches 32 GiB, an index entry needs only 4 bytes for a pointer, and the garbage
 * collector sees a few hundred buffers instead of millions of objects. Address 0 means "none".
 *
 * A block is cut from the current segment (bump allocation) or taken from the free list of its size class. Classes
 * are exact to 8 bytes up to 1 KiB; above that there are eight per doubling (≤ 12.5 % lost). A block does not
 * store its size: the caller passes it to `free`, because every structure here can compute its own size, and this
 * saves four bytes per key. A block of more than 2 MiB gets its own segment, of the size of its class.
 *
 * A segment is released when its large block is freed, at a reset, or by `trim` after all its blocks were freed.
 * While a segment is *evacuated* (compactor.ts), its free blocks are in a second set of lists and are not allocated.
 * Blocks that can never move have *fixed* segments and a third set of lists, so that they keep no other segment alive.
 *
 * Small blocks (the records of most keys) are cut from a region. When the region is used up, a larger free block
 * becomes the next one. This way, pages that growing tables have freed are reused for new keys at once, not only
 * when the segment ends. It saves 4 bytes per key at 10 million keys (measured).
 *
 * Pages and directories of tables have a region too. Between long values, each would lie in another page of virtual
 * memory, and a lookup would also wait for the page table. It saves about 4 % of a pipelined GET (measured).
 *
 * Invariants: a block is in at most one free list; the first word of a freed block is the next free address;
 * `usedBytes` is the sum of the class sizes of all allocated blocks.
 */
import { AddressesExhausted, BufferPool, CacheError, copyBytes, MemoryLimitReached, widen } from '../../base';
import { CompressedValues } from '../compression/compressed-values';
import type { ReclaimJob } from './reclaimer';

/** Low bits of an address that count units inside a segment: 2^19 units of 8 bytes = 4 MiB. */
export const SEGMENT_SHIFT = 19;
export const SEGMENT_MASK = (1 << SEGMENT_SHIFT) - 1;
const SEGMENT_UNITS = 1 << SEGMENT_SHIFT;
export const SEGMENT_BYTES = SEGMENT_UNITS * 8;
/** The number of segments that 32-bit addresses can reach: 8,192. */
const SEGMENTS_MAX = 2 ** (32 - SEGMENT_SHIFT);

/** Classes are exact up to this many units (1 KiB). */
const EXACT_UNITS_MAX = 128;
/** The largest class is half a segment (2 MiB). A larger block gets its own segment. */
const CLASS_UNITS_MAX = SEGMENT_UNITS / 2;
const CLASS_COUNT = classOf(CLASS_UNITS_MAX) + 1;
/** The first free lists of evacuated and of fixed segments. */
const EVACUATED = CLASS_COUNT;
const FIXED = 2 * CLASS_COUNT;
const LIST_COUNT = 3 * CLASS_COUNT;
/** Blocks of up to this many units (128 bytes: most records) are cut from the region for small blocks. */
const SMALL_UNITS_MAX = 16;
/** Longer blocks could leave much of an ordinary segment empty. */
const SHORT_UNITS_MAX = SEGMENT_UNITS / 16;
/** Size of a new region for small blocks: 4 KiB. */
const SMALL_REGION_UNITS = 512;
/** Size of a region for pages and directories: 32 KiB. */
const INDEX_REGION_UNITS = 4096;
/** If this share of the arena is free, using it again matters more than a new region for pages. */
const NO_INDEX_REGION_FROM_FREE_SHARE = 1 / 16;
/** Larger free blocks are cut up only if more than this share of the arena is free. */
const RECYCLE_WHEN_FREE_SHARE = 1 / 256;
/** Empty segments are released if they have at least so many bytes and this share of the arena. */
const TRIMMED_BYTES_MIN = 4 * SEGMENT_BYTES;
const TRIM_WHEN_EMPTY_SHARE = 1 / 8;
const BLOCKS_PER_TIME_CHECK = 100;

/** A block's position in the arena, in units of 8 bytes; 0 means none. */
export type Address = number;

export class Arena {
  /** Segments as bytes: byte b of the block at a is `u8s[a >>> SEGMENT_SHIFT][((a & SEGMENT_MASK) << 3) + b]`. */
  readonly u8s: Uint8Array[] = [];
  /** The same memory as 32-bit words: word w is `u32s[a >>> SEGMENT_SHIFT][((a & SEGMENT_MASK) << 1) + w]`. */
  readonly u32s: Uint32Array[] = [];
  /** The same memory as doubles: double d is `f64s[a >>> SEGMENT_SHIFT][(a & SEGMENT_MASK) + d]`. */
  readonly f64s: Float64Array[] = [];

  /** Bytes in allocated blocks. */
  usedBytes = 0;
  /** Bytes of all segments. */
  committedBytes = 0;
  /** Is asked before the arena takes more memory. If it returns false, the allocation throws OUT_OF_MEMORY. */
  mayGrow: (bytes: number) => boolean = () => true;

  /** @internal Tests lower this, because they cannot fill 32 GiB. */
  segmentsMax = SEGMENTS_MAX;

  /** @internal What is compressed in the blocks. */
  readonly compressed = new CompressedValues();

  /** Where segments come from. Data live long, so they have slabs of their own. */
  readonly pool = new BufferPool();
  /** By segment: units in allocated blocks. */
  private readonly usedUnits = new Int32Array(SEGMENTS_MAX);
  /** By segment: the first of its free lists, which is 0, EVACUATED or FIXED. */
  private readonly firstList = new Uint16Array(SEGMENTS_MAX);
  private readonly freeHeads = new Uint32Array(LIST_COUNT);
  private freeBytes = 0;
  /** The free rest of the current segment. */
  private bump = 0;
  private bumpEnd = 0;
  /** The free rest of the region for small blocks. */
  private small = 0;
  private smallEnd = 0;
  /** The free rest of the region for pages and directories. */
  private index = 0;
  private indexEnd = 0;
  /** The free rest of the region for blocks that never move. */
  private fixed = 0;
  private fixedEnd = 0;
  private readonly vacantSegments: number[] = [];

  /** Allocates a block of at least `bytes` bytes. Its contents are undefined. Throws OUT_OF_MEMORY. */
  allocate(bytes: number): Address {
    const units = (bytes + 7) >>> 3;
    const sizeClass = classOf(units);
    if (units > CLASS_UNITS_MAX) return this.allocateHuge(unitsOf(sizeClass));
    const head = this.freeHeads[sizeClass];
    const size = units <= EXACT_UNITS_MAX ? units : unitsOf(sizeClass);
    let address: Address;
    if (head !== 0) {
      this.freeHeads[sizeClass] = this.u32s[head >>> SEGMENT_SHIFT][(head & SEGMENT_MASK) << 1];
      this.freeBytes -= size << 3;
      address = head;
    } else if (units <= SMALL_UNITS_MAX) {
      if (this.small + size > this.smallEnd) this.refillSmall();
      address = this.small;
      this.small += size;
    } else {
      address = this.allocateFresh(sizeClass, size);
    }
    this.usedUnits[address >>> SEGMENT_SHIFT] += size;
    this.usedBytes += size << 3;
    return address;
  }

  /** The same for a page or a directory of a table. New ones are cut from a region of their own. */
  allocateForIndex(bytes: number): Address {
    const units = (bytes + 7) >>> 3;
    if (units > EXACT_UNITS_MAX || this.freeHeads[units] !== 0) return this.allocate(bytes);
    if (this.index + units > this.indexEnd) {
      if (this.freeBytes > this.committedBytes * NO_INDEX_REGION_FROM_FREE_SHARE) return this.allocate(bytes);
      this.freeRange(this.index, this.indexEnd - this.index);
      this.index = this.indexEnd = 0;
      this.index = this.allocateFresh(classOf(INDEX_REGION_UNITS), INDEX_REGION_UNITS);
      this.indexEnd = this.index + INDEX_REGION_UNITS;
    }
    this.usedUnits[this.index >>> SEGMENT_SHIFT] += units;
    this.usedBytes += units << 3;
    this.index += units;
    return this.index - units;
  }

  /** The same for a block that the compactor cannot move, because too many others point at it. */
  allocateFixed(bytes: number): Address {
    const units = (bytes + 7) >>> 3;
    if (units > EXACT_UNITS_MAX) return this.allocate(bytes);
    let address: Address;
    if (this.freeHeads[FIXED + units] !== 0) {
      address = this.popFree(units, FIXED);
    } else {
      if (this.fixed + units > this.fixedEnd) this.refillFixed();
      address = this.fixed;
      this.fixed += units;
    }
    this.usedUnits[address >>> SEGMENT_SHIFT] += units;
    this.usedBytes += units << 3;
    return address;
  }

  /** Frees a block. `bytes` must be the size that it was allocated with. */
  free(address: Address, bytes: number): void {
    const units = (bytes + 7) >>> 3;
    const sizeClass = classOf(units);
    if (units > CLASS_UNITS_MAX) {
      this.freeHuge(address, unitsOf(sizeClass));
      return;
    }
    const size = units <= EXACT_UNITS_MAX ? units : unitsOf(sizeClass);
    this.usedUnits[address >>> SEGMENT_SHIFT] -= size;
    this.usedBytes -= size << 3;
    this.pushFree(address, sizeClass, size);
  }

  /** Throws OUT_OF_MEMORY if the process may not take so many more bytes. */
  requireRoom(bytes: number): void {
    if (!this.mayGrow(bytes)) throw new MemoryLimitReached(bytes);
  }

  /** @internal How many more segments can be added. A block of over 2 MiB takes one, so they may run out at half of 32 GiB. */
  get segmentsLeft(): number {
    return this.segmentsMax - this.u8s.length + this.vacantSegments.length;
  }

  /** Frees everything at once. All addresses become invalid. */
  reset(): void {
    for (const segment of this.u8s) this.pool.release(segment);
    this.usedUnits.fill(0, 0, this.u8s.length);
    this.firstList.fill(0, 0, this.u8s.length);
    this.u8s.length = 0;
    this.u32s.length = 0;
    this.f64s.length = 0;
    this.usedBytes = 0;
    this.committedBytes = 0;
    this.freeHeads.fill(0);
    this.freeBytes = 0;
    this.bump = this.bumpEnd = 0;
    this.small = this.smallEnd = this.index = this.indexEnd = this.fixed = this.fixedEnd = 0;
    this.vacantSegments.length = 0;
  }

  // ── returning memory ─────────────────────────────────────────────────────────────────────────────────────────

  /** Creates a job that releases the segments without allocated blocks; null if there are few of them. */
  trimJob(): ReclaimJob | null {
    const empty = this.sparseSegments(0, 0);
    const emptyBytes = empty.length * SEGMENT_BYTES;
    if (emptyBytes < TRIMMED_BYTES_MIN || emptyBytes < this.committedBytes * TRIM_WHEN_EMPTY_SHARE) return null;
    return this.relistJob(empty);
  }

  /** Bytes that the process holds for the arena and that no block uses. */
  get wastedBytes(): number {
    return this.committedBytes - this.usedBytes + this.pool.gapBytes;
  }

  /** The emptiest segments of which at most `shareMax` is in use, with at most `bytesMax` in use together. */
  sparseSegments(shareMax: number, bytesMax: number): number[] {
    const { u8s, usedUnits } = this;
    const sparse: number[] = [];
    // Segment 0 stays, because a block with its own segment must not get address 0.
    for (let segment = 1; segment < u8s.length; segment++) {
      if (this.firstList[segment] === FIXED && usedUnits[segment] > 0) continue;
      if (u8s[segment] !== NO_BYTES && usedUnits[segment] * 8 <= u8s[segment].length * shareMax) sparse.push(segment);
    }
    let bytes = 0;
    return sparse
      .sort((a, b) => usedUnits[a] / u8s[a].length - usedUnits[b] / u8s[b].length)
      .filter((each) => (bytes += usedUnits[each] * 8) <= bytesMax);
  }

  /** From now on no block is allocated in these segments. The job must run to its end. */
  beginEvacuation(segments: readonly number[]): ReclaimJob {
    for (const segment of segments) this.firstList[segment] = EVACUATED;
    return this.relistJob([]);
  }

  /** The job releases the segments that have become empty. The others are used again. */
  endEvacuation(): ReclaimJob {
    const evacuated = [...this.u8s.keys()].filter((segment) => this.firstList[segment] === EVACUATED);
    const empty = evacuated.filter((segment) => this.isEmpty(segment));
    for (const segment of evacuated) this.firstList[segment] = 0;
    return this.relistJob(empty, EVACUATED, FIXED);
  }

  isEmpty(segment: number): boolean {
    return this.usedUnits[segment] === 0;
  }

  /** It is false for the address 0, because the first segment is never evacuated. */
  isEvacuated(address: Address): boolean {
    return this.firstList[address >>> SEGMENT_SHIFT] === EVACUATED;
  }

  /** Moves a block if its segment is evacuated. Returns its address afterwards. Throws OUT_OF_MEMORY. */
  relocate(address: Address, bytes: number): Address {
    if (!this.isEvacuated(address)) return address;
    const moved = this.allocate(bytes);
    const start = (address & SEGMENT_MASK) << 3;
    copyBytes(
      this.u8s[address >>> SEGMENT_SHIFT],
      start,
      start + bytes,
      this.u8s[moved >>> SEGMENT_SHIFT],
      (moved & SEGMENT_MASK) << 3,
    );
    this.free(address, bytes);
    this.compressed.moved(address, moved);
    return moved;
  }

  /**
   * Moves one segment into a gap between others, so that the pool can return its last slab. Returns false if there is no
   * such gap. Addresses stay valid, but views of the segment do not.
   */
  closeGap(): boolean {
    const moved = this.pool.moveIntoGap(this.u8s);
    if (moved !== null) this.setViews(moved.index, moved.buffer, this.u8s[moved.index].length);
    return moved !== null;
  }

  /**
   * Creates a job that builds a range of the free lists anew, without the blocks of the `empty` segments, and then releases these.
   * Until it ends, the free blocks that it has not examined are not allocated. Only one such job may exist at a time, and
   * it must not run after a reset.
   */
  private relistJob(empty: readonly number[], firstList = 0, endList = LIST_COUNT): ReclaimJob {
    this.freeRange(this.small, this.smallEnd - this.small);
    this.freeRange(this.bump, this.bumpEnd - this.bump);
    this.freeRange(this.index, this.indexEnd - this.index);
    this.freeRange(this.fixed, this.fixedEnd - this.fixed);
    this.small = this.smallEnd = this.bump = this.bumpEnd = this.index = this.indexEnd = this.fixed = this.fixedEnd = 0;
    const heads = this.freeHeads.slice();
    this.freeHeads.fill(0, firstList, endList);
    const isEmpty = new Set(empty);
    let list = endList - 1;
    let blocks = 0;
    return (isTimeUp) => {
      for (; list > firstList; list--) {
        const sizeClass = list % CLASS_COUNT;
        for (let block = heads[list]; block !== 0; block = heads[list]) {
          if (++blocks % BLOCKS_PER_TIME_CHECK === 0 && isTimeUp()) return false;
          heads[list] = this.u32s[block >>> SEGMENT_SHIFT][(block & SEGMENT_MASK) << 1];
          this.freeBytes -= unitsOf(sizeClass) << 3;
          if (!isEmpty.has(block >>> SEGMENT_SHIFT)) this.pushFree(block, sizeClass, unitsOf(sizeClass));
        }
      }
      for (const segment of empty) this.removeSegment(segment);
      return true;
    };
  }

  // ── free lists and segments ──────────────────────────────────────────────────────────────────────────────────

  private pushFree(address: Address, sizeClass: number, units: number): void {
    const list = this.firstList[address >>> SEGMENT_SHIFT] + sizeClass;
    this.u32s[address >>> SEGMENT_SHIFT][(address & SEGMENT_MASK) << 1] = this.freeHeads[list];
    this.freeHeads[list] = address;
    this.freeBytes += units << 3;
  }

  /**
   * Starts a new region for small blocks: a larger free block if much of the arena is free, else a piece of the
   * segment.
   */
  private refillSmall(): void {
    this.freeRange(this.small, this.smallEnd - this.small);
    this.small = this.smallEnd = 0;
    let region = 0;
    let units = SMALL_REGION_UNITS;
    if (this.freeBytes > this.committedBytes * RECYCLE_WHEN_FREE_SHARE) {
      const sizeClass = this.freeClassFrom(SMALL_UNITS_MAX * 2);
      if (sizeClass !== 0) {
        region = this.popFree(sizeClass);
        units = unitsOf(sizeClass);
      }
    }
    this.small = region === 0 ? this.allocateFresh(classOf(units), units) : region;
    this.smallEnd = this.small + units;
  }

  private refillFixed(): void {
    this.freeRange(this.fixed, this.fixedEnd - this.fixed);
    this.fixed = this.fixedEnd = 0;
    const sizeClass = this.freeClassFrom(EXACT_UNITS_MAX, FIXED);
    if (this.u8s.length === 0) this.startFirstSegment();
    this.fixed = sizeClass === 0 ? this.addSegment(SEGMENT_BYTES) * SEGMENT_UNITS : this.popFree(sizeClass, FIXED);
    this.fixedEnd = this.fixed + (sizeClass === 0 ? SEGMENT_UNITS : unitsOf(sizeClass));
    this.firstList[this.fixed >>> SEGMENT_SHIFT] = FIXED;
  }

  /** Allocates a block if its free list is empty: from the segment, from a larger free block, or from a new segment. */
  private allocateFresh(sizeClass: number, units: number): Address {
    if (this.bump + units > this.bumpEnd) {
      if (this.freeBytes > this.committedBytes * RECYCLE_WHEN_FREE_SHARE) {
        const larger = this.freeClassFrom(sizeClass + 1);
        if (larger !== 0) {
          const block = this.popFree(larger);
          this.freeRange(block + units, unitsOf(larger) - units);
          return block;
        }
      }
      if (units > SHORT_UNITS_MAX) return this.openFittedSegment(sizeClass, units);
      this.openSegment();
    }
    const address = this.bump;
    this.bump += units;
    return address;
  }

  /** The smallest class, starting with `sizeClass`, that has a free block; 0 if there is none. */
  private freeClassFrom(sizeClass: number, firstList = 0): number {
    for (; sizeClass < CLASS_COUNT; sizeClass++) if (this.freeHeads[firstList + sizeClass] !== 0) return sizeClass;
    return 0;
  }

  private popFree(sizeClass: number, firstList = 0): Address {
    const head = this.freeHeads[firstList + sizeClass];
    this.freeHeads[firstList + sizeClass] = this.u32s[head >>> SEGMENT_SHIFT][(head & SEGMENT_MASK) << 1];
    this.freeBytes -= unitsOf(sizeClass) << 3;
    return head;
  }

  private openSegment(): void {
    this.freeRange(this.bump, this.bumpEnd - this.bump);
    // The rest of the old segment is in the free lists now. It must not be allocated from here too if `addSegment`
    // throws.
    this.bump = this.bumpEnd;
    const segment = this.addSegment(SEGMENT_BYTES);
    this.bump = segment * SEGMENT_UNITS + (segment === 0 ? 1 : 0);
    this.bumpEnd = (segment + 1) * SEGMENT_UNITS;
  }

  /**
   * Cuts a new segment into long blocks of one class, and returns the first. The segment ends with the last one. It does not
   * become the current segment, because one short block would then take the place of a long one.
   */
  private openFittedSegment(sizeClass: number, units: number): Address {
    if (this.u8s.length === 0) {
      this.startFirstSegment();
      return this.allocateFresh(sizeClass, units);
    }
    const count = Math.floor(SEGMENT_UNITS / units);
    const first = this.addSegment(count * units * 8) * SEGMENT_UNITS;
    for (let i = count - 1; i > 0; i--) this.pushFree(first + i * units, sizeClass, units);
    return first;
  }

  /** Puts a range of any length into the free lists, cut into pieces of class sizes. */
  private freeRange(address: Address, units: number): void {
    while (units > 0) {
      let sizeClass = classOf(Math.min(units, CLASS_UNITS_MAX));
      if (unitsOf(sizeClass) > units) sizeClass--;
      const size = unitsOf(sizeClass);
      this.pushFree(address, sizeClass, size);
      address += size;
      units -= size;
    }
  }

  private allocateHuge(units: number): Address {
    // Segment 0 contains address 0, which means "none". A block with its own segment must not start there.
    if (this.u8s.length === 0) this.startFirstSegment();
    const segment = this.addSegment(units * 8);
    this.usedUnits[segment] = units;
    this.usedBytes += units * 8;
    return segment * SEGMENT_UNITS;
  }

  private freeHuge(address: Address, units: number): void {
    this.removeSegment(address >>> SEGMENT_SHIFT);
    this.usedBytes -= units * 8;
  }

  private removeSegment(segment: number): void {
    const bytes = this.u8s[segment];
    this.u8s[segment] = NO_BYTES;
    this.u32s[segment] = NO_WORDS;
    this.f64s[segment] = NO_DOUBLES;
    this.usedUnits[segment] = this.firstList[segment] = 0;
    this.vacantSegments.push(segment);
    this.committedBytes -= bytes.length;
    this.pool.release(bytes);
  }

  private addSegment(bytes: number): number {
    this.requireRoom(bytes);
    if (this.segmentsLeft <= 0) throw new AddressesExhausted();
    const segment = this.vacantSegments.pop() ?? this.u8s.length;
    let memory: Buffer;
    try {
      memory = this.pool.take(bytes);
    } catch (cause) {
      if (segment < this.u8s.length) this.vacantSegments.push(segment);
      throw new CacheError('OUT_OF_MEMORY', `the machine has no ${bytes} bytes left for the keyspace`, { cause });
    }
    this.setViews(segment, memory, bytes);
    this.committedBytes += bytes;
    return segment;
  }

  private setViews(segment: number, { buffer, byteOffset }: Buffer, bytes: number): void {
    this.u8s[segment] = widen(new Uint8Array(buffer, byteOffset, bytes));
    this.u32s[segment] = new Uint32Array(buffer, byteOffset, bytes / 4);
    this.f64s[segment] = new Float64Array(buffer, byteOffset, bytes / 8);
  }

  private startFirstSegment(): void {
    this.addSegment(SEGMENT_BYTES);
    this.bump = 1;
    this.bumpEnd = SEGMENT_UNITS;
  }
}

/** Whether blocks of these two sizes have the same class. If so, a value can change its length in place. */
export function sameBlock(bytesA: number, bytesB: number): boolean {
  const a = (bytesA + 7) >>> 3;
  const b = (bytesB + 7) >>> 3;
  return a === b || classOf(a) === classOf(b);
}

/** The real size of a block that is allocated for this many bytes. */
export function blockBytes(bytes: number): number {
  return unitsOf(classOf((bytes + 7) >>> 3)) << 3;
}

/** The smallest class whose blocks have at least `units` units. */
function classOf(units: number): number {
  if (units <= EXACT_UNITS_MAX) return units;
  const log = 31 - Math.clz32(units - 1);
  const base = 1 << log;
  const step = base >>> 3;
  return EXACT_UNITS_MAX + ((log - 7) << 3) + Math.floor((units - base + step - 1) / step);
}

/** The block size of a class, in units. */
function unitsOf(sizeClass: number): number {
  if (sizeClass <= EXACT_UNITS_MAX) return sizeClass;
  const above = sizeClass - EXACT_UNITS_MAX - 1;
  const base = EXACT_UNITS_MAX << (above >>> 3);
  return base + (base >>> 3) * ((above & 7) + 1);
}

const NO_BYTES = new Uint8Array(0);
const NO_WORDS = new Uint32Array(0);
const NO_DOUBLES = new Float64Array(0);
