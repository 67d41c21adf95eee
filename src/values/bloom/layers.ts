/**
 * Layers: the layers of Bloom filters in the arena.
 *
 * A layer is one block with its shape, the address of the layer before it, and a directory of the *pages* that hold its
 * bits. Pages fit into the gaps of a full cache, waste no memory on size classes, and can be saved and freed in slices.
 *
 * All pages are allocated with their layer, so that they count against the memory limit from the start. But a page is
 * *blank* until its first change: it stands for zeros, and its memory is not touched. Therefore a command that makes a
 * layer of a gigabyte does not wait for it to be cleared. The directory has two words for each page: its address, and
 * the address at which it is read, which is BLANK at first.
 *
 * The pages of a filter are numbered through all its layers. Snapshots are told of changes by these numbers.
 */
import { Bytes, copyBytes, widen } from '../../base';
import type { Keyspace } from '../../storage/keyspace';
import { blockBytes, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { byteOf, itemHash } from './item-hash';
import { HASHES_MAX, type LayerShape } from './shape';

const PAGE_SHIFT = 14;
export const PAGE_BYTES = 1 << PAGE_SHIFT;
export const PAGE_BITS = PAGE_BYTES * 8;
export const BLANK = 0;
/** The contents of every blank page. They must not be changed. */
export const ZEROS = widen(new Uint8Array(PAGE_BYTES));

/** The words of a layer. */
const PREVIOUS = 0;
const FIRST_PAGE = 1;
const BYTES = 2;
const HASHES = 3;
const POWER = 4;
const USED_BYTES = 5;
/** Its doubles, which follow these words. */
const ERROR_RATE = 3;
const BITS_PER_ITEM = 4;
const CAPACITY = 5;
const ITEMS = 6;
const INVERSE_OF_USED = 7;
/** The words of its first page. */
const READ_AT = 16;
const ALLOCATED_AT = 17;

/** Freeing a blank page touches its memory for the first time, which is slow. */
const PAGES_PER_TIME_CHECK = 16;

/**
 * For each bit of an item: its byte in the layer, where that is in the arena, and its position in the byte. The bits are
 * located first and then used in a short loop, so that the waits for their memory overlap.
 */
const OFFSETS = new Int32Array(HASHES_MAX);
const SEGMENTS = new Int32Array(HASHES_MAX);
const POSITIONS = new Int32Array(HASHES_MAX);
const SHIFTS = new Uint8Array(HASHES_MAX);
/** A lookup tests so many bits as soon as they are located. Seven of eight missing items end there. */
const EARLY_BITS = 3;

export function pageCount(layerBytes: number): number {
  return Math.ceil(layerBytes / PAGE_BYTES);
}

export function pageLength(layerBytes: number, page: number): number {
  return Math.min(PAGE_BYTES, layerBytes - page * PAGE_BYTES);
}

function headBytes(layerBytes: number): number {
  return (READ_AT + 2 * pageCount(layerBytes)) * 4;
}

/** Returns the bytes of all blocks of a layer. */
export function layerMemory(layerBytes: number): number {
  const rest = layerBytes % PAGE_BYTES;
  return blockBytes(headBytes(layerBytes)) + layerBytes - rest + blockBytes(rest);
}

/** Returns a view of the page that is read at this address. */
export function pageAt(arena: Arena, address: Address, length: number): Bytes {
  const start = (address & SEGMENT_MASK) << 3;
  return new Bytes(address === BLANK ? ZEROS : arena.u8s[address >>> SEGMENT_SHIFT], start, start + length);
}

export class Layers {
  private readonly arena: Arena;

  constructor(private readonly keyspace: Keyspace) {
    this.arena = keyspace.arena;
  }

  /** Makes a blank layer that follows `previous`, which may be 0. If it throws OUT_OF_MEMORY, nothing stays allocated. */
  create(shape: LayerShape, previous: Address): Address {
    const { arena } = this;
    const { bytes, power } = shape;
    const layer = arena.allocate(headBytes(bytes));
    const words = arena.u32s[layer >>> SEGMENT_SHIFT];
    const at = (layer & SEGMENT_MASK) << 1;
    for (let i = headBytes(bytes) / 4 - 1; i >= 0; i--) words[at + i] = 0;
    words[at + BYTES] = bytes;
    try {
      for (let page = 0; page < pageCount(bytes); page++)
        words[at + ALLOCATED_AT + 2 * page] = arena.allocate(pageLength(bytes, page));
    } catch (error) {
      this.reclaimJob(layer)(() => false);
      throw error;
    }
    words[at + PREVIOUS] = previous;
    words[at + FIRST_PAGE] = previous === 0 ? 0 : this.pagesThrough(previous);
    words[at + HASHES] = shape.hashes;
    words[at + POWER] = power;
    words[at + USED_BYTES] = power === 0 ? bytes : 2 ** power / 8;
    const doubles = arena.f64s[layer >>> SEGMENT_SHIFT];
    const first = layer & SEGMENT_MASK;
    doubles[first + ERROR_RATE] = shape.errorRate;
    doubles[first + BITS_PER_ITEM] = shape.bitsPerItem;
    doubles[first + CAPACITY] = shape.capacity;
    doubles[first + ITEMS] = shape.items;
    doubles[first + INVERSE_OF_USED] = 1 / words[at + USED_BYTES];
    return layer;
  }

  /** Creates a job that frees a layer and all before it. */
  reclaimJob(last: Address): ReclaimJob {
    let layer = last;
    let page = 0;
    let freed = 0;
    return (isTimeUp) => {
      while (layer !== 0) {
        const bytes = this.word(layer, BYTES);
        for (; page < pageCount(bytes); page++) {
          if (++freed % PAGES_PER_TIME_CHECK === 0 && isTimeUp()) return false;
          const address = this.word(layer, ALLOCATED_AT + 2 * page);
          if (address !== 0) this.arena.free(address, pageLength(bytes, page));
        }
        const previous = this.previous(layer);
        this.arena.free(layer, headBytes(bytes));
        layer = previous;
        page = 0;
      }
      return true;
    };
  }

  /** Moves the blocks of this layer and of all before it, but not their pages, out of evacuated segments. */
  relocate(layer: Address): Address {
    if (layer === 0) return 0;
    this.setWord(layer, PREVIOUS, this.relocate(this.previous(layer)));
    return this.arena.relocate(layer, headBytes(this.word(layer, BYTES)));
  }

  /** Does the same for the page with this number. Returns false if the filter has no such page. */
  relocatePage(layer: Address, number: number): boolean {
    if (number >= this.pagesThrough(layer)) return false;
    while (this.word(layer, FIRST_PAGE) > number) layer = this.previous(layer);
    const page = number - this.word(layer, FIRST_PAGE);
    const moved = this.arena.relocate(
      this.word(layer, ALLOCATED_AT + 2 * page),
      pageLength(this.word(layer, BYTES), page),
    );
    this.setWord(layer, ALLOCATED_AT + 2 * page, moved);
    if (this.word(layer, READ_AT + 2 * page) !== BLANK) this.setWord(layer, READ_AT + 2 * page, moved);
    return true;
  }

  previous(layer: Address): Address {
    return this.word(layer, PREVIOUS);
  }

  /** Returns the layers from the first one to this one. */
  listThrough(last: Address): Address[] {
    const list: Address[] = [];
    for (let layer = last; layer !== 0; layer = this.previous(layer)) list.push(layer);
    return list.reverse();
  }

  shapeOf(layer: Address): LayerShape {
    return {
      capacity: this.double(layer, CAPACITY),
      items: this.double(layer, ITEMS),
      errorRate: this.double(layer, ERROR_RATE),
      bitsPerItem: this.double(layer, BITS_PER_ITEM),
      hashes: this.word(layer, HASHES),
      bytes: this.word(layer, BYTES),
      power: this.word(layer, POWER),
    };
  }

  isFull(layer: Address): boolean {
    return this.double(layer, ITEMS) >= this.double(layer, CAPACITY);
  }

  // ── items ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether the layer has all bits of the item that was hashed last. */
  has(layer: Address): boolean {
    const { u8s } = this.arena;
    const count = this.locate(layer, true);
    for (let i = EARLY_BITS; i < count; i++) {
      if (((u8s[SEGMENTS[i]][POSITIONS[i]] >>> SHIFTS[i]) & 1) === 0) return false;
    }
    return count > 0;
  }

  /** Adds that item to a layer of the filter with this root. */
  add(root: Address, layer: Address): void {
    const { u8s, f64s } = this.arena;
    const { walks } = this.keyspace;
    const count = this.locate(layer, false);
    for (let i = 0; walks.isAny && i < count; i++) {
      if (((u8s[SEGMENTS[i]][POSITIONS[i]] >>> SHIFTS[i]) & 1) === 0)
        walks.memberChanging(root, this.word(layer, FIRST_PAGE) * PAGE_BITS + OFFSETS[i] * 8 + SHIFTS[i]);
    }
    for (let i = 0; i < count; i++) u8s[SEGMENTS[i]][POSITIONS[i]] |= 1 << SHIFTS[i];
    f64s[layer >>> SEGMENT_SHIFT][(layer & SEGMENT_MASK) + ITEMS]++;
  }

  /**
   * Notes where the bits of that item are, and returns their number. A lookup returns 0 as soon as it knows that the item
   * is missing. Otherwise, blank pages are cleared.
   */
  private locate(layer: Address, isLookup: boolean): number {
    const { u8s, u32s, f64s } = this.arena;
    const words = u32s[layer >>> SEGMENT_SHIFT];
    const at = (layer & SEGMENT_MASK) << 1;
    const hashes = words[at + HASHES] | 0;
    const used = words[at + USED_BYTES] | 0;
    const inverse = f64s[layer >>> SEGMENT_SHIFT][(layer & SEGMENT_MASK) + INVERSE_OF_USED];
    const stepLow = itemHash.step.low | 0;
    const stepHigh = itemHash.step.high | 0;
    let low = itemHash.first.low | 0;
    let high = itemHash.first.high | 0;
    for (let i = 0; i < hashes; i++) {
      const byte = byteOf(low, high, used, inverse);
      let address = words[at + READ_AT + ((byte >>> PAGE_SHIFT) << 1)] | 0;
      if (address === BLANK) {
        if (isLookup) return 0;
        address = this.clear(layer, byte >>> PAGE_SHIFT) | 0;
      }
      const position = ((address & SEGMENT_MASK) << 3) + (byte & (PAGE_BYTES - 1));
      if (isLookup && i < EARLY_BITS) {
        if ((u8s[address >>> SEGMENT_SHIFT][position] & (1 << (low & 7))) === 0) return 0;
      } else {
        OFFSETS[i] = byte;
        SEGMENTS[i] = address >>> SEGMENT_SHIFT;
        POSITIONS[i] = position;
        SHIFTS[i] = low & 7;
      }
      const next = (low + stepLow) | 0;
      const carry = ((low & stepLow) | ((low | stepLow) & ~next)) >>> 31;
      high = (high + stepHigh + carry) | 0;
      low = next;
    }
    return hashes;
  }

  // ── bytes ────────────────────────────────────────────────────────────────────────────────────────────────────

  /** Yields views of the bytes of a layer from `start` to `end`, one for each page. */
  *read(layer: Address, start = 0, end = this.word(layer, BYTES)): Generator<Bytes> {
    for (let page = Math.floor(start / PAGE_BYTES); page * PAGE_BYTES < end; page++) {
      const view = pageAt(this.arena, this.word(layer, READ_AT + 2 * page), pageLength(end, page));
      yield view.set(view.buffer, view.start + Math.max(0, start - page * PAGE_BYTES), view.end);
    }
  }

  /** Overwrites bytes of a layer of the filter with this root, from `start` on. They must fit. */
  write(root: Address, layer: Address, start: number, { buffer, start: first, end }: Bytes): void {
    const { walks } = this.keyspace;
    for (let from = first, to = first; from < end; from = to) {
      const page = Math.floor((start + from - first) / PAGE_BYTES);
      const offset = (start + from - first) % PAGE_BYTES;
      to = Math.min(end, from + PAGE_BYTES - offset);
      if (this.word(layer, READ_AT + 2 * page) === BLANK) {
        if (Buffer.compare(buffer.subarray(from, to), ZEROS.subarray(0, to - from)) === 0) continue;
        this.clear(layer, page);
      }
      if (walks.isAny) walks.nodeChanging(root, this.word(layer, FIRST_PAGE) + page);
      const target = pageAt(this.arena, this.word(layer, READ_AT + 2 * page), 0);
      copyBytes(buffer, from, to, target.buffer, target.start + offset);
    }
  }

  /** Returns where the pages of this layer and of all before it are read, by their numbers. */
  pageAddresses(last: Address): Uint32Array {
    const addresses = new Uint32Array(this.pagesThrough(last));
    for (const layer of this.listThrough(last)) {
      const first = this.word(layer, FIRST_PAGE);
      const count = pageCount(this.word(layer, BYTES));
      for (let page = 0; page < count; page++) addresses[first + page] = this.word(layer, READ_AT + 2 * page);
    }
    return addresses;
  }

  private pagesThrough(layer: Address): number {
    return this.word(layer, FIRST_PAGE) + pageCount(this.word(layer, BYTES));
  }

  /** Fills a blank page with zeros, so that it can be changed. Returns its address. */
  private clear(layer: Address, page: number): Address {
    const { u8s } = this.arena;
    const address = this.word(layer, ALLOCATED_AT + 2 * page);
    const start = (address & SEGMENT_MASK) << 3;
    u8s[address >>> SEGMENT_SHIFT].fill(0, start, start + pageLength(this.word(layer, BYTES), page));
    this.setWord(layer, READ_AT + 2 * page, address);
    return address;
  }

  private word(layer: Address, index: number): number {
    return this.arena.u32s[layer >>> SEGMENT_SHIFT][((layer & SEGMENT_MASK) << 1) + index];
  }

  private setWord(layer: Address, index: number, value: number): void {
    this.arena.u32s[layer >>> SEGMENT_SHIFT][((layer & SEGMENT_MASK) << 1) + index] = value;
  }

  private double(layer: Address, index: number): number {
    return this.arena.f64s[layer >>> SEGMENT_SHIFT][(layer & SEGMENT_MASK) + index];
  }
}
