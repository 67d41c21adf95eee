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
import { itemHash } from './item-hash';
import type { LayerShape } from './shape';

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

/** Reads a bit of the layer whose block begins at `words[at]`. */
function bitOf(u8s: readonly Uint8Array[], words: Uint32Array, at: number, byte: number, shift: number): number {
  const address = words[(at + READ_AT + ((byte >>> PAGE_SHIFT) << 1)) | 0] | 0;
  if (address === BLANK) return 0;
  return (u8s[address >>> SEGMENT_SHIFT][((address & SEGMENT_MASK) << 3) + (byte & (PAGE_BYTES - 1))] >>> shift) & 1;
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
    const { u8s, u32s, f64s } = this.arena;
    const words = u32s[layer >>> SEGMENT_SHIFT];
    const at = (layer & SEGMENT_MASK) << 1;
    const used = words[at + USED_BYTES] | 0;
    const inverse = f64s[layer >>> SEGMENT_SHIFT][(layer & SEGMENT_MASK) + INVERSE_OF_USED];
    const hashes = words[at + HASHES] | 0;
    let i = 0;
    if (hashes >= 3) {
      // Half of the bits are set, so a branch on each would often be mispredicted. Few layers pass these together.
      itemHash.prepare(3);
      let found = bitOf(u8s, words, at, itemHash.byte(0, used, inverse), itemHash.shift(0));
      found &= bitOf(u8s, words, at, itemHash.byte(1, used, inverse), itemHash.shift(1));
      found &= bitOf(u8s, words, at, itemHash.byte(2, used, inverse), itemHash.shift(2));
      if (found === 0) return false;
      i = 3;
    }
    for (; i < hashes; i++) {
      itemHash.prepare(i + 1);
      if (bitOf(u8s, words, at, itemHash.byte(i, used, inverse), itemHash.shift(i)) === 0) return false;
    }
    return true;
  }

  /** Adds that item to a layer of the filter with this root. */
  add(root: Address, layer: Address): void {
    const { u8s, u32s, f64s } = this.arena;
    const { walks } = this.keyspace;
    const words = u32s[layer >>> SEGMENT_SHIFT];
    const at = (layer & SEGMENT_MASK) << 1;
    const doubles = f64s[layer >>> SEGMENT_SHIFT];
    const used = words[at + USED_BYTES] | 0;
    const inverse = doubles[(layer & SEGMENT_MASK) + INVERSE_OF_USED];
    const hashes = words[at + HASHES] | 0;
    itemHash.prepare(hashes);
    for (let i = 0; i < hashes; i++) {
      const byte = itemHash.byte(i, used, inverse);
      const page = byte >>> PAGE_SHIFT;
      if (words[at + READ_AT + 2 * page] === BLANK) this.clear(layer, page);
      const address = words[at + READ_AT + 2 * page];
      const bytes = u8s[address >>> SEGMENT_SHIFT];
      const position = ((address & SEGMENT_MASK) << 3) + (byte & (PAGE_BYTES - 1));
      const mask = 1 << itemHash.shift(i);
      if (walks.isAny && (bytes[position] & mask) === 0)
        walks.memberChanging(root, words[at + FIRST_PAGE] * PAGE_BITS + byte * 8 + itemHash.shift(i));
      bytes[position] |= mask;
    }
    doubles[(layer & SEGMENT_MASK) + ITEMS]++;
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

  /** Fills a blank page with zeros, so that it can be changed. */
  private clear(layer: Address, page: number): void {
    const { u8s, u32s } = this.arena;
    const address = this.word(layer, ALLOCATED_AT + 2 * page);
    const start = (address & SEGMENT_MASK) << 3;
    u8s[address >>> SEGMENT_SHIFT].fill(0, start, start + pageLength(this.word(layer, BYTES), page));
    u32s[layer >>> SEGMENT_SHIFT][((layer & SEGMENT_MASK) << 1) + READ_AT + 2 * page] = address;
  }

  private word(layer: Address, index: number): number {
    return this.arena.u32s[layer >>> SEGMENT_SHIFT][((layer & SEGMENT_MASK) << 1) + index];
  }

  private double(layer: Address, index: number): number {
    return this.arena.f64s[layer >>> SEGMENT_SHIFT][(layer & SEGMENT_MASK) + index];
  }
}
