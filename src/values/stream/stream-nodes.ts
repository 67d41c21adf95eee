/**
 * StreamNodes: creates and changes the nodes of streams, which are blocks of the arena. The format of a node is
 * described in stream-node.ts. The bytes written here are the same as those of Redis' streamAppendItem.
 *
 *   word 0    bytes of the block               25 …   the listpack, then free space
 *   word 1    0, or the length of the compressed ID and listpack, which then take the place of the listpack
 *   8 … 24    the ID of the first entry, as a member's name: 16 as its length, then its bytes
 *
 * A new node is as large as its first entry. Its space doubles up to the limit for nodes, and the unused part is
 * freed when the next node is begun. So a stream of one entry is small, and a long stream wastes nothing. The
 * nodes of a stream are in a tree, ordered by ID; the caller passes the position of the tree's header (`words`,
 * `at`). Every write may move the node and returns its new address.
 */
import { Bytes, copyBytes } from '../../base';
import { blockBytes, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { countPart, type Recoded } from '../../storage/compression/parts';
import { Int64 } from '../../storage/int64';
import { Listpack, LISTPACK_HEADER_BYTES } from '../../storage/structures/listpack';
import {
  backlenBytes,
  integerAt,
  integerBytes,
  SHORT_STRING,
  writeBacklen,
  writeIntegerElement,
} from '../../storage/structures/listpack-elements';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import { StreamId } from './stream-id';
import {
  compressedLength,
  COUNT_AT,
  ENTRY_DELETED,
  ENTRY_HAS_MASTER_NAMES,
  NODE_ID_AT,
  NODE_LISTPACK_AT,
  NODE_PREFIX_BYTES,
  openListpack,
} from './stream-node';

/** Alternating names and values, as in the arguments of a command: range i is `buffer[starts[i], ends[i])`. */
export interface EntryFields {
  readonly buffer: Uint8Array;
  readonly starts: ArrayLike<number>;
  readonly ends: ArrayLike<number>;
}

/** Redis' limit for a node if its size is not limited, and for the texts of an entry. */
export const STREAM_NODE_BYTES_MAX = 2 ** 30;

/** Upper bound for the size of an element without its text. */
const ELEMENT_OVERHEAD_BYTES = 10;
/**
 * Upper bound for the size of an entry without names and values. Includes the header and the end of the listpack,
 * and the growth of the counts.
 */
const ENTRY_OVERHEAD_BYTES = 80;
/** Upper bound for the growth of two counts. */
const COUNTS_GROWTH_BYTES = 8;
/** Number of elements of an entry without names, values and the two counts: flags and two differences. */
const ELEMENTS_FIXED = 3;
/** Number of elements of the master entry besides names: two counts, the number of names, the 0. */
const MASTER_ELEMENTS_FIXED = 4;
const COUNT_UNKNOWN = 0xffff;

const number = new Int64();

export class StreamNodes {
  readonly tree: OrderedTree;
  private readonly members: Members;
  private readonly listpack = new Listpack();
  private readonly text = new Bytes();
  private readonly master = new StreamId();

  constructor(private readonly arena: Arena) {
    this.members = new Members(arena, NODE_PREFIX_BYTES, 'none');
    this.tree = new OrderedTree(arena, this.members);
  }

  free(node: Address): void {
    if (this.isCompressed(node)) countPart(this.arena, node, this.stored(node), NODE_LISTPACK_AT, -1);
    else this.arena.compressed.changing(node);
    this.arena.free(node, this.size(node));
  }

  /** A compressed node can only be read, duplicated and freed. */
  isCompressed(node: Address): boolean {
    return compressedLength(this.arena, node) !== 0;
  }

  /** The ID and the listpack as they are in the arena. The view is valid until the next call. */
  stored(node: Address): Bytes {
    const u8 = this.arena.u8s[node >>> SEGMENT_SHIFT];
    const start = ((node & SEGMENT_MASK) << 3) + NODE_LISTPACK_AT;
    if (this.isCompressed(node)) return this.text.set(u8, start, start + compressedLength(this.arena, node));
    return this.text.set(u8, start - NODE_LISTPACK_AT + NODE_ID_AT, start + this.over(node).length);
  }

  /** Creates a node that has the ID and the listpack of another in this form. */
  createRecoded(node: Address, { bytes, isCompressed }: Recoded): Address {
    const { buffer, start, end, length } = bytes;
    const at = isCompressed ? NODE_LISTPACK_AT : NODE_ID_AT;
    const made = this.create(this.id(node, this.master), at + length);
    const first = ((made & SEGMENT_MASK) << 3) + at;
    copyBytes(buffer, start, end, this.arena.u8s[made >>> SEGMENT_SHIFT], first);
    if (!isCompressed) return made;
    this.arena.u32s[made >>> SEGMENT_SHIFT][((made & SEGMENT_MASK) << 1) + 1] = length;
    countPart(this.arena, made, this.stored(made), NODE_LISTPACK_AT, 1);
    return made;
  }

  /** Puts another block in the place of a node, and frees that. */
  substitute(words: Uint32Array, at: number, node: Address, made: Address): Address {
    const id = this.id(node, this.master);
    this.tree.replaceMember(words, at, id.score, id.name(), made);
    this.free(node);
    return made;
  }

  /** The size that the block of a node has if it is plain. */
  plainSize(node: Address): number {
    if (!this.isCompressed(node)) return this.size(node);
    return blockBytes(NODE_LISTPACK_AT + this.arena.compressed.plainLength(this.stored(node)));
  }

  /** See `Arena.relocate`. */
  relocate(node: Address): Address {
    return this.arena.relocate(node, this.size(node));
  }

  /** Copies a node to a new, plain block. */
  duplicate(node: Address): Address {
    return this.copy(node, NODE_LISTPACK_AT + this.over(node).length);
  }

  /** Adds a node with this listpack. */
  put(words: Uint32Array, at: number, id: StreamId, { buffer, start, end }: Bytes): Address {
    const node = this.create(id, NODE_LISTPACK_AT + end - start);
    const { u8, base } = this.over(node);
    copyBytes(buffer, start, end, u8, base);
    this.tree.insert(words, at, id.score, node);
    return node;
  }

  /** Points `into` at a node's listpack. */
  bytes(node: Address, into: Bytes): Bytes {
    const { u8, base, length } = this.over(node);
    return into.set(u8, base, base + length);
  }

  /** Reads a node's id. */
  id(node: Address, into: StreamId): StreamId {
    const name = this.members.key(node, this.text);
    return into.readName(name.buffer, name.start);
  }

  /** Removes a node from the tree and frees it. */
  remove(words: Uint32Array, at: number, node: Address): void {
    const id = this.id(node, this.master);
    this.tree.remove(words, at, id.score, id.name());
    this.free(node);
  }

  /**
   * Whether an entry with `textBytes` bytes of text must go into a new node. The limits are those of
   * stream-node-max-…; 0 means no limit.
   */
  isFull(node: Address, textBytes: number, bytesMax: number, entriesMax: number): boolean {
    const listpack = this.over(node);
    if (bytesMax === 0 || bytesMax > STREAM_NODE_BYTES_MAX) bytesMax = STREAM_NODE_BYTES_MAX;
    if (listpack.length + textBytes >= bytesMax) return true;
    if (entriesMax === 0) return false;
    const deletedAt = COUNT_AT + listpack.sizeAt(COUNT_AT);
    return this.integer(COUNT_AT) + this.integer(deletedAt) >= entriesMax;
  }

  /**
   * Begins a node with an entry. Its `pairs` names and values are the ranges of `fields` from `from` on and have
   * `bytes` bytes.
   */
  begin(
    words: Uint32Array,
    at: number,
    id: StreamId,
    fields: EntryFields,
    from: number,
    pairs: number,
    bytes: number,
  ): Address {
    let room = bytes + 2 * ENTRY_OVERHEAD_BYTES + 3 * pairs * ELEMENT_OVERHEAD_BYTES;
    for (let i = from; i < from + 2 * pairs; i += 2) room += fields.ends[i] - fields.starts[i];
    const node = this.create(id, NODE_LISTPACK_AT + room);
    const listpack = this.over(node);
    let position = this.write(LISTPACK_HEADER_BYTES, 1);
    position = this.write(position, 0);
    position = this.write(position, pairs);
    for (let i = 0; i < pairs; i++) position = listpack.write(position, this.range(fields, from + 2 * i));
    position = this.write(position, 0);
    position = this.writeEntry(position, id, fields, from, pairs, true);
    listpack.writeFrame(position + 1, MASTER_ELEMENTS_FIXED + pairs + ELEMENTS_FIXED + pairs + 1);
    this.tree.insert(words, at, id.score, node);
    return node;
  }

  /** Appends an entry to a node. `bytesMax` limits the space that is reserved for further entries. */
  append(
    words: Uint32Array,
    at: number,
    node: Address,
    id: StreamId,
    fields: EntryFields,
    from: number,
    pairs: number,
    bytes: number,
    bytesMax: number,
  ): Address {
    const added = bytes + 2 * pairs * ELEMENT_OVERHEAD_BYTES + ENTRY_OVERHEAD_BYTES;
    node = this.makeRoom(words, at, node, added, bytesMax);
    const listpack = this.over(node);
    const elements = this.shownElements();
    const end = listpack.length - 1;
    const hasMasterNames = this.hasMasterNames(fields, from, pairs);
    const position = end + this.replace(COUNT_AT, this.integer(COUNT_AT) + 1, end);
    const entryEnd = this.writeEntry(position, id, fields, from, pairs, hasMasterNames);
    const elementsAdded = ELEMENTS_FIXED + 1 + (hasMasterNames ? pairs : 2 * pairs + 1);
    listpack.writeFrame(entryEnd + 1, elements === COUNT_UNKNOWN ? COUNT_UNKNOWN : elements + elementsAdded);
    return node;
  }

  /** Frees the unused space of a node. */
  shrink(words: Uint32Array, at: number, node: Address): Address {
    const size = NODE_LISTPACK_AT + this.over(node).length;
    return blockBytes(size) < this.size(node) ? this.substitute(words, at, node, this.copy(node, size)) : node;
  }

  /** Marks the entry at `position` as deleted. The caller must update the counts. */
  markDeleted(node: Address, position: number): void {
    const { u8, base } = this.over(node);
    u8[base + position] |= ENTRY_DELETED;
  }

  /** Sets the number of live entries and of deleted ones. */
  setCounts(words: Uint32Array, at: number, node: Address, count: number, deleted: number): Address {
    node = this.makeRoom(words, at, node, COUNTS_GROWTH_BYTES, 0);
    const listpack = this.over(node);
    const elements = this.shownElements();
    let end = listpack.length - 1;
    end += this.replace(COUNT_AT + listpack.sizeAt(COUNT_AT), deleted, end);
    end += this.replace(COUNT_AT, count, end);
    listpack.writeFrame(end + 1, elements);
    return node;
  }

  // ── entries ──────────────────────────────────────────────────────────────────────────────────────────────────

  private writeEntry(
    at: number,
    id: StreamId,
    fields: EntryFields,
    from: number,
    pairs: number,
    hasMasterNames: boolean,
  ): number {
    const { listpack, master } = this;
    at = this.write(at, hasMasterNames ? ENTRY_HAS_MASTER_NAMES : 0);
    master.readName(listpack.u8, listpack.base - NODE_LISTPACK_AT + NODE_PREFIX_BYTES + 1);
    at = this.writeInt64(at, id.msSince(master, number));
    at = this.writeInt64(at, id.sequenceSince(master, number));
    if (hasMasterNames) {
      for (let i = 0; i < pairs; i++) at = listpack.write(at, this.range(fields, from + 2 * i + 1));
      return this.write(at, ELEMENTS_FIXED + pairs);
    }
    at = this.write(at, pairs);
    for (let i = 0; i < 2 * pairs; i++) at = listpack.write(at, this.range(fields, from + i));
    return this.write(at, ELEMENTS_FIXED + 2 * pairs + 1);
  }

  private hasMasterNames(fields: EntryFields, from: number, pairs: number): boolean {
    const { listpack } = this;
    let at = COUNT_AT + listpack.sizeAt(COUNT_AT);
    at += listpack.sizeAt(at);
    if (this.integer(at) !== pairs) return false;
    for (let i = 0; i < pairs; i++) {
      at += listpack.sizeAt(at);
      if (!listpack.isAt(at, this.range(fields, from + 2 * i))) return false;
    }
    return true;
  }

  private range(fields: EntryFields, i: number): Bytes {
    return this.text.set(fields.buffer, fields.starts[i], fields.ends[i]);
  }

  private integer(at: number): number {
    const { u8, base } = this.listpack;
    const first = u8[base + at];
    return first < SHORT_STRING ? first : integerAt(u8, base + at);
  }

  private write(at: number, value: number): number {
    const { u8, base } = this.listpack;
    if (value < SHORT_STRING) {
      u8[base + at] = value;
      u8[base + at + 1] = 1;
      return at + 2;
    }
    number.set(value);
    return this.writeInt64(at, number);
  }

  private writeInt64(at: number, value: Int64): number {
    const { u8, base } = this.listpack;
    const start = base + at;
    const end = writeIntegerElement(u8, start, value);
    return writeBacklen(u8, end, end - start) - base;
  }

  /** Replaces a number and moves the bytes after it, up to `end`. Returns by how many bytes they moved. */
  private replace(at: number, value: number, end: number): number {
    const { listpack } = this;
    const { u8, base } = listpack;
    const oldSize = listpack.sizeAt(at);
    number.set(value);
    const bare = integerBytes(number);
    const difference = bare + backlenBytes(bare) - oldSize;
    if (difference !== 0) u8.copyWithin(base + at + oldSize + difference, base + at + oldSize, base + end);
    this.writeInt64(at, number);
    return difference;
  }

  /** The number of elements in the header, or COUNT_UNKNOWN. */
  private shownElements(): number {
    const { u8, base } = this.listpack;
    return u8[base + 4] | (u8[base + 5] << 8);
  }

  // ── blocks ───────────────────────────────────────────────────────────────────────────────────────────────────

  private create(id: StreamId, bytes: number): Address {
    const size = blockBytes(bytes);
    const node = this.arena.allocate(size);
    this.setSize(node, size);
    const start = (node & SEGMENT_MASK) << 3;
    const u8 = this.arena.u8s[node >>> SEGMENT_SHIFT];
    const name = id.name();
    u8[start + NODE_PREFIX_BYTES] = name.length;
    u8.set(name.buffer, start + NODE_PREFIX_BYTES + 1);
    return node;
  }

  private over(node: Address): Listpack {
    return openListpack(this.arena, node, this.listpack);
  }

  size(node: Address): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1];
  }

  private setSize(node: Address, size: number): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1] = size;
    this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + 1] = 0;
  }

  /**
   * Makes sure that the listpack of a node can grow by `added` bytes. If the node must move, its new block is
   * twice as large, up to `bytesMax`.
   */
  private makeRoom(words: Uint32Array, at: number, node: Address, added: number, bytesMax: number): Address {
    const size = this.size(node);
    const needed = NODE_LISTPACK_AT + this.over(node).length + added;
    if (needed <= size) return node;
    return this.substitute(words, at, node, this.copy(node, Math.max(needed, Math.min(2 * size, bytesMax))));
  }

  private copy(node: Address, bytes: number): Address {
    const copy = this.create(this.id(node, this.master), bytes);
    const { u8, base, length } = this.over(node);
    const to = ((copy & SEGMENT_MASK) << 3) + NODE_LISTPACK_AT;
    copyBytes(u8, base, base + length, this.arena.u8s[copy >>> SEGMENT_SHIFT], to);
    return copy;
  }
}

/** The total length of `pairs` names and values in bytes. */
export function textBytes({ starts, ends }: EntryFields, from: number, pairs: number): number {
  let bytes = 0;
  for (let i = from; i < from + 2 * pairs; i++) bytes += ends[i] - starts[i];
  return bytes;
}
