/**
 * StreamNode: a cursor over the entries of one node of a stream.
 *
 * A node is a listpack in exactly Redis' format, so that DUMP and RDB can copy memory. It begins with the *master
 * entry*: the number of live entries, the number of deleted ones, and the field names of the first entry; a 0 ends
 * it. Then come the entries, including the deleted ones:
 *
 *   count | deleted | n | name … name | 0
 *   flags | ms | seq | value … value | elements                          an entry with the master's names
 *   flags | ms | seq | n | name | value | … name | value | elements      any other
 *
 * IDs are stored as differences from the ID of the node, which is the ID of its first entry. The last element of
 * an entry is the number of elements before it. With it, a walk backwards finds the beginning of the entry. The 0
 * at the end of the master entry ends such a walk.
 *
 * Names and values can be read only once, in order. The step to the next entry continues from the last one that
 * was read. The cursor is valid until the node changes.
 */
import { Bytes, type Output } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { Int64 } from '../../storage/int64';
import { Listpack, LISTPACK_HEADER_BYTES } from '../../storage/structures/listpack';
import { writeElementBulk } from '../../storage/structures/listpack-bulks';
import { elementBytes, END, integerAt, SHORT_STRING } from '../../storage/structures/listpack-elements';
import { StreamId } from './stream-id';

/** Flags of entries. */
export const ENTRY_DELETED = 1;
export const ENTRY_HAS_MASTER_NAMES = 2;

/** Positions in the block of a node (stream-nodes.ts). */
export const NODE_PREFIX_BYTES = 8;
export const NODE_ID_AT = NODE_PREFIX_BYTES + 1;
export const NODE_LISTPACK_AT = NODE_ID_AT + 16;

/** The position of the first count of the master entry. */
export const COUNT_AT = LISTPACK_HEADER_BYTES;

const HALF = 0x1_0000_0000;

/** The difference between IDs that was read last. */
const difference = new Int64();

const view = new Bytes();

/** The length of what a node stores if it is compressed, and else 0. */
export function compressedLength(arena: Arena, node: Address): number {
  return arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + 1];
}

/** Points `pack` at the listpack of a node. The ID precedes it, also in the copy of a compressed node. */
export function openListpack(arena: Arena, node: Address, pack: Listpack): Listpack {
  const length = compressedLength(arena, node);
  pack.u8 = arena.u8s[node >>> SEGMENT_SHIFT];
  pack.base = ((node & SEGMENT_MASK) << 3) + NODE_LISTPACK_AT;
  if (length === 0) return pack;
  const { buffer, start } = arena.compressed.read(node, view.set(pack.u8, pack.base, pack.base + length));
  pack.u8 = buffer;
  pack.base = start + NODE_LISTPACK_AT - NODE_ID_AT;
  return pack;
}

export class StreamNode {
  node: Address = 0;
  /** The ID of the node, which is the ID of its first entry. */
  readonly master = new StreamId();
  /** The listpack of the node. */
  readonly listpack = new Listpack();

  /** The current entry: its position, its flags, its ID, and the number of its fields. */
  at = 0;
  flags = 0;
  readonly id = new StreamId();
  fieldCount = 0;

  /**
   * The master entry: the number of its fields, the position of their names, and the position of the first entry
   * after it.
   */
  private masterFieldCount = 0;
  private masterNamesAt = 0;
  private firstAt = 0;
  /**
   * The position of the next name in the master entry; the position of the next element of the current entry, and
   * how many elements are left.
   */
  private nameAt = 0;
  private elementAt = 0;
  private elementsLeft = 0;

  constructor(private readonly arena: Arena) {}

  /** Opens a node. The cursor is before its first entry. */
  open(node: Address): void {
    const { u8, base } = openListpack(this.arena, node, this.listpack);
    this.node = node;
    this.master.readName(u8, base - NODE_LISTPACK_AT + NODE_ID_AT);
    this.over(u8, base);
  }

  /** Like `open`, for a node outside the arena, given by its ID and its listpack. */
  openBytes(id: StreamId, { buffer, start }: Bytes): void {
    this.node = 0;
    this.master.set(id);
    this.over(buffer, start);
  }

  private over(u8: Uint8Array, base: number): void {
    const { listpack } = this;
    listpack.u8 = u8;
    listpack.base = base;
    const deletedAt = COUNT_AT + listpack.sizeAt(COUNT_AT);
    const numberAt = deletedAt + listpack.sizeAt(deletedAt);
    const count = this.integer(numberAt);
    const namesAt = numberAt + listpack.sizeAt(numberAt);
    this.masterFieldCount = count;
    this.masterNamesAt = namesAt;
    this.firstAt = this.skip(namesAt, count + 1);
    this.toStart();
  }

  /** Number of live entries. */
  get count(): number {
    return this.integer(COUNT_AT);
  }

  /** Number of deleted entries that are still in the node. */
  get deletedCount(): number {
    return this.integer(COUNT_AT + this.listpack.sizeAt(COUNT_AT));
  }

  get isDeleted(): boolean {
    return (this.flags & ENTRY_DELETED) !== 0;
  }

  /** Moves to the position before the first entry. */
  toStart(): void {
    this.elementAt = this.firstAt;
    this.elementsLeft = 0;
  }

  /** Moves to the position after the last entry. */
  toEnd(): void {
    this.at = this.listpack.length - 1;
  }

  /** Moves to the next entry, deleted or not. Returns false after the last one. */
  next(): boolean {
    const at = this.skip(this.elementAt, this.elementsLeft);
    if (at >= this.listpack.length - 1) return false;
    this.enter(at);
    return true;
  }

  /**
   * Passes over entries whose IDs are below `id`, faster than `next`. It may stop early. The cursor must be before the
   * first entry.
   */
  passBelow(id: StreamId): void {
    const { master, masterFieldCount } = this;
    const { u8, base } = this.listpack;
    // These numbers are rounded only if they are far from every difference of 32 bits.
    const ms = distance(master.msHigh, master.msLow, id.msHigh, id.msLow);
    const sequence = distance(master.seqHigh, master.seqLow, id.seqHigh, id.seqLow);
    const sequenceMin = distance(master.seqHigh, master.seqLow, 0, 0);
    let place = base + this.firstAt;
    while (u8[place] !== END) {
      const msAt = place + elementBytes(u8, place);
      const sequenceAt = msAt + elementBytes(u8, msAt);
      const entryMs = integerAt(u8, msAt);
      if (!(entryMs >= 0 && entryMs <= ms && entryMs < HALF)) break;
      if (entryMs === ms) {
        const entrySequence = integerAt(u8, sequenceAt);
        if (!(entrySequence >= sequenceMin && entrySequence < sequence && Math.abs(entrySequence) < HALF)) break;
      }
      const hasMasterNames = (integerAt(u8, place) & ENTRY_HAS_MASTER_NAMES) !== 0;
      place = sequenceAt + elementBytes(u8, sequenceAt);
      let elements = hasMasterNames ? masterFieldCount + 1 : integerAt(u8, place) * 2 + 2;
      for (; elements > 0; elements--) place += elementBytes(u8, place);
    }
    this.elementAt = place - base;
  }

  /** Moves to the previous entry, deleted or not. Returns false before the first one. */
  previous(): boolean {
    const { listpack } = this;
    let at = listpack.previous(this.at);
    const elements = this.integer(at);
    if (elements === 0) return false;
    for (let i = 0; i < elements; i++) at = listpack.previous(at);
    this.enter(at);
    return true;
  }

  /** Points `into` at the name of the next field. */
  name(into: Bytes): Bytes {
    const { listpack } = this;
    if ((this.flags & ENTRY_HAS_MASTER_NAMES) === 0) return this.element(into);
    listpack.read(this.nameAt, into);
    this.nameAt += listpack.sizeAt(this.nameAt);
    return into;
  }

  /** Points `into` at the value of the field whose name was read last. */
  value(into: Bytes): Bytes {
    return this.element(into);
  }

  /** Appends the names and values of the entry to `out` as bulk strings. None of them may have been read. */
  writeFields(out: Output): void {
    const { u8, base } = this.listpack;
    const hasMasterNames = (this.flags & ENTRY_HAS_MASTER_NAMES) !== 0;
    let name = base + this.masterNamesAt;
    let place = base + this.elementAt;
    for (let left = this.fieldCount; left > 0; left--) {
      if (hasMasterNames) name = writeElementBulk(out, u8, name);
      else place = writeElementBulk(out, u8, place);
      place = writeElementBulk(out, u8, place);
    }
    this.elementAt = place - base;
    this.elementsLeft = 1;
  }

  private element(into: Bytes): Bytes {
    const { elementAt } = this;
    this.listpack.read(elementAt, into);
    this.elementAt = elementAt + this.listpack.sizeAt(elementAt);
    this.elementsLeft--;
    return into;
  }

  private enter(start: number): void {
    const { listpack, id } = this;
    this.at = start;
    this.flags = this.integer(start);
    const msAt = start + listpack.sizeAt(start);
    const sequenceAt = msAt + listpack.sizeAt(msAt);
    let at = sequenceAt + listpack.sizeAt(sequenceAt);
    id.set(this.master);
    id.addMs(this.readDifference(msAt));
    id.addSequence(this.readDifference(sequenceAt));
    if ((this.flags & ENTRY_HAS_MASTER_NAMES) !== 0) {
      this.fieldCount = this.masterFieldCount;
      this.elementsLeft = this.masterFieldCount + 1;
      this.nameAt = this.masterNamesAt;
    } else {
      this.fieldCount = this.integer(at);
      this.elementsLeft = this.fieldCount * 2 + 1;
      at += listpack.sizeAt(at);
    }
    this.elementAt = at;
  }

  /** Reads a number that is usually small: a count or flags. */
  private integer(at: number): number {
    const { u8, base } = this.listpack;
    const first = u8[base + at];
    return first < SHORT_STRING ? first : integerAt(u8, base + at);
  }

  private readDifference(at: number): Int64 {
    const { u8, base } = this.listpack;
    const value = this.integer(at);
    const low = value | 0;
    if (low === value) {
      // Nearly all differences are small. They need no conversion from a double.
      difference.low = low;
      difference.high = low >> 31;
    } else if (Number.isNaN(value)) {
      difference.read(u8, base + at + 1);
    } else {
      difference.set(value);
    }
    return difference;
  }

  private skip(at: number, elements: number): number {
    const { listpack } = this;
    for (; elements > 0; elements--) at += listpack.sizeAt(at);
    return at;
  }
}

/** The second minus the first of two unsigned 64-bit integers, which are given as halves. */
function distance(fromHigh: number, fromLow: number, toHigh: number, toLow: number): number {
  return ((toHigh >>> 0) - (fromHigh >>> 0)) * HALF + ((toLow >>> 0) - (fromLow >>> 0));
}
