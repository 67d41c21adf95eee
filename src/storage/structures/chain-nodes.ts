/**
 * Nodes of a chain: blocks of the arena that contain one listpack each (see chain.ts).
 *
 *   word 0   bits 0–15 where the listpack begins, in bytes from the beginning of the block; bits 16–30 capacity of the
 *            block in units of 8 bytes; if bit 31 is set: bits 0–29 capacity, the listpack begins after this word
 *   listpack, with free space before and after it
 *
 * If bit 30 is set too, the listpack is compressed. Word 1 is then its stored length, and its bytes follow. Such a node
 * can only be opened, copied, joined to another and freed.
 *
 * The free space before the listpack makes queues fast. Removing or adding an element at the head moves only the
 * beginning of the listpack and rewrites its header of six bytes. Without this space, the whole listpack would
 * have to be moved. An insertion or removal in the middle moves the shorter side.
 *
 * A block grows by a quarter, as with realloc's size classes, but not beyond the power of two that limits the
 * node. It shrinks if less than half of it is in use. So an operation copies a node at most once, and rarely at
 * all. Large blocks usually contain one large element and have no free space before the listpack.
 */
import { Bytes, copyBytes } from '../../base';
import { countPart, type Recoded } from '../compression/parts';
import { blockBytes, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import { Listpack, LISTPACK_EMPTY_BYTES, LISTPACK_HEADER_BYTES } from './listpack';

const WORD_BYTES = 4;
const START_MASK = 0xffff;
const CAPACITY_SHIFT = 16;
const LARGE_FLAG = 0x80000000;
const COMPRESSED_FLAGS = 0xc0000000;
const LARGE_CAPACITY_MASK = 0x3fffffff;
const COMPRESSED_AT = 2 * WORD_BYTES;
/**
 * Larger blocks use the format with bit 31. Smaller ones have at most 64 KiB or are half in use, so that the listpack begins
 * within 2^16 bytes.
 */
const SMALL_BYTES_MAX = 96 * 1024;
/** Blocks up to this size never shrink. */
const SHRINK_FROM_BYTES = 128;
/** Minimum growth of a block. */
const GROWTH_BYTES_MIN = 32;
/** From this size on, the limits for nodes are powers of two. Growth stops at them. */
const NODE_LIMIT_BYTES_MIN = 4096;

export class ChainNodes {
  private readonly pack = new Listpack();
  private readonly other = new Listpack();
  private readonly view = new Bytes();

  constructor(private readonly arena: Arena) {}

  /** Points `pack` at the listpack of a node and returns it. */
  open(node: Address, pack: Listpack): Listpack {
    const header = this.header(node);
    if (header >= COMPRESSED_FLAGS) return pack.over(this.arena.compressed.read(node, this.stored(node)));
    const u8 = this.arena.u8s[node >>> SEGMENT_SHIFT];
    if (pack.u8 !== u8) pack.u8 = u8;
    pack.base = ((node & SEGMENT_MASK) << 3) + startOf(header);
    return pack;
  }

  isCompressed(node: Address): boolean {
    return this.header(node) >= COMPRESSED_FLAGS;
  }

  /** The listpack as it is in the arena. The view is valid until the next call. */
  stored(node: Address): Bytes {
    if (!this.isCompressed(node)) {
      const { u8, base, length } = this.open(node, this.other);
      return this.view.set(u8, base, base + length);
    }
    const start = ((node & SEGMENT_MASK) << 3) + COMPRESSED_AT;
    const length = this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + 1];
    return this.view.set(this.arena.u8s[node >>> SEGMENT_SHIFT], start, start + length);
  }

  /** Creates a node with a listpack of `count` elements in this form. */
  createRecoded({ bytes, isCompressed }: Recoded, count: number): Address {
    const { buffer, start, end, length } = bytes;
    if (!isCompressed) return this.createOf(buffer, start + LISTPACK_HEADER_BYTES, end - 1, count);
    const capacity = blockBytes(COMPRESSED_AT + length);
    const node = this.arena.allocate(capacity);
    this.setHeader(node, COMPRESSED_FLAGS + (capacity >>> 3));
    this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + 1] = length;
    copyBytes(buffer, start, end, this.arena.u8s[node >>> SEGMENT_SHIFT], ((node & SEGMENT_MASK) << 3) + COMPRESSED_AT);
    countPart(this.arena, node, bytes, COMPRESSED_AT, 1);
    return node;
  }

  /** Creates an empty node in a block of `capacity` bytes, to be filled at one end. With `atHead`, at most 64 KiB. */
  reserve(capacity: number, atHead: boolean): Address {
    const node = this.allocate(capacity, atHead ? capacity - LISTPACK_EMPTY_BYTES : WORD_BYTES);
    this.open(node, this.pack).writeFrame(LISTPACK_EMPTY_BYTES, 0);
    return node;
  }

  /** Creates an empty node with space for a listpack of `bytes` bytes. */
  create(bytes: number): Address {
    return this.reserve(blockBytes(WORD_BYTES + bytes), false);
  }

  /** Creates a node with the `count` elements in `buffer[start, end)`. */
  createOf(buffer: Uint8Array, start: number, end: number, count: number): Address {
    const bytes = LISTPACK_EMPTY_BYTES + end - start;
    const node = this.allocate(blockBytes(WORD_BYTES + bytes), WORD_BYTES);
    const pack = this.open(node, this.pack);
    copyBytes(buffer, start, end, pack.u8, pack.base + LISTPACK_HEADER_BYTES);
    pack.writeFrame(bytes, count);
    return node;
  }

  free(node: Address): void {
    if (this.isCompressed(node)) countPart(this.arena, node, this.stored(node), COMPRESSED_AT, -1);
    this.arena.free(node, capacityOf(this.header(node)));
  }

  /** Size of the node's block in bytes. */
  sizeOf(node: Address): number {
    return capacityOf(this.header(node));
  }

  /**
   * Inserts an element of `size` bytes before position `at`; `count` is the new count. `pack` is open at the node,
   * before and afterwards. Returns the node, which may have moved.
   */
  insert(node: Address, pack: Listpack, at: number, text: Bytes, size: number, count: number): Address {
    const bytes = pack.length + size;
    const placed = this.widen(node, pack, at, size);
    pack.writeFrame(bytes, count);
    pack.write(at, text);
    return placed;
  }

  /** Removes `size` bytes of elements, beginning at position `at`. Otherwise like `insert`. */
  remove(node: Address, pack: Listpack, at: number, size: number, count: number): Address {
    const bytes = pack.length - size;
    const placed = this.narrow(node, pack, at, size);
    pack.writeFrame(bytes, count);
    return placed;
  }

  /** Appends the elements of `from` to `node` and frees `from`. Returns the node, which may have moved. */
  join(node: Address, from: Address, count: number): Address {
    const source = this.open(from, this.other);
    const start = source.base + LISTPACK_HEADER_BYTES;
    const added = source.length - LISTPACK_EMPTY_BYTES;
    const pack = this.open(node, this.pack);
    const bytes = pack.length;
    const placed = this.widen(node, pack, bytes - 1, added);
    copyBytes(source.u8, start, start + added, pack.u8, pack.base + bytes - 1);
    pack.writeFrame(bytes + added, count);
    this.free(from);
    return placed;
  }

  /** Copies a node without its free space. */
  copyOf(node: Address): Address {
    const pack = this.open(node, this.other);
    const start = pack.base + LISTPACK_HEADER_BYTES;
    const count = pack.u8[pack.base + 4] | (pack.u8[pack.base + 5] << 8);
    return this.createOf(pack.u8, start, pack.base + pack.length - 1, count);
  }

  /** Makes a gap of `size` bytes at `at`. The caller must write the header and the end byte. `pack` stays open. */
  private widen(node: Address, pack: Listpack, at: number, size: number): Address {
    const header = this.header(node);
    const { u8, base, length } = pack;
    const start = startOf(header);
    const back = capacityOf(header) - start - length;
    if (start - WORD_BYTES >= size && (at * 2 < length || back < size)) {
      if (at > LISTPACK_HEADER_BYTES) u8.copyWithin(base - size, base, base + at);
      this.setHeader(node, header - size);
      pack.base = base - size;
      return node;
    }
    if (back >= size) {
      if (at < length - 1) u8.copyWithin(base + at + size, base + at, base + length);
      return node;
    }
    return this.moveApart(node, pack, at, size);
  }

  /** Like `widen`, but moves the listpack to a new block, with the free space on the side of the gap. */
  private moveApart(node: Address, pack: Listpack, at: number, size: number): Address {
    const { u8, base, length } = pack;
    const needed = WORD_BYTES + length + size;
    const capacity = needed <= this.sizeOf(node) ? this.sizeOf(node) : grownBytes(needed);
    const isRoomBefore = capacity <= SMALL_BYTES_MAX && at * 2 < length;
    const fresh = this.allocate(capacity, isRoomBefore ? capacity - length - size : WORD_BYTES);
    this.open(fresh, pack);
    copyBytes(u8, base, base + at, pack.u8, pack.base);
    copyBytes(u8, base + at, base + length, pack.u8, pack.base + at + size);
    this.free(node);
    return fresh;
  }

  /** Removes `size` bytes at `at`. The caller must write the header and the end byte. `pack` stays open. */
  private narrow(node: Address, pack: Listpack, at: number, size: number): Address {
    const header = this.header(node);
    const { u8, base, length } = pack;
    const needed = WORD_BYTES + length - size;
    const capacity = capacityOf(header);
    if (capacity > SHRINK_FROM_BYTES && needed * 2 < capacity) {
      const fresh = this.allocate(blockBytes(needed + (needed >>> 2)), WORD_BYTES);
      this.open(fresh, pack);
      copyBytes(u8, base, base + at, pack.u8, pack.base);
      copyBytes(u8, base + at + size, base + length, pack.u8, pack.base + at);
      this.free(node);
      return fresh;
    }
    if (at * 2 < length && capacity <= SMALL_BYTES_MAX) {
      if (at > LISTPACK_HEADER_BYTES) u8.copyWithin(base + size, base, base + at);
      this.setHeader(node, header + size);
      pack.base = base + size;
    } else if (at + size < length - 1) {
      u8.copyWithin(base + at, base + at + size, base + length);
    }
    return node;
  }

  private allocate(capacity: number, start: number): Address {
    const node = this.arena.allocate(capacity);
    const units = capacity >>> 3;
    this.setHeader(node, capacity > SMALL_BYTES_MAX ? LARGE_FLAG + units : (units << CAPACITY_SHIFT) | start);
    return node;
  }

  private header(node: Address): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1];
  }

  private setHeader(node: Address, header: number): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1] = header;
  }
}

function startOf(header: number): number {
  return header < LARGE_FLAG ? header & START_MASK : WORD_BYTES;
}

/** Size of the block in bytes. */
function capacityOf(header: number): number {
  return (header < LARGE_FLAG ? header >>> CAPACITY_SHIFT : header & LARGE_CAPACITY_MASK) * 8;
}

/** The new block size for a node that must grow to `needed` bytes. */
function grownBytes(needed: number): number {
  if (needed > SMALL_BYTES_MAX) return blockBytes(needed);
  const limit = Math.max(NODE_LIMIT_BYTES_MIN, 1 << (32 - Math.clz32(needed - 1)));
  return blockBytes(Math.min(limit, needed + Math.max(GROWTH_BYTES_MIN, needed >>> 2)));
}
