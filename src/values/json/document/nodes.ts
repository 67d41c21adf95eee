/**
 * Nodes: the blocks of a large document in the arena.
 *
 * An *item* is an element, or a member with its name, always followed by a comma. The comma of the last item stands for
 * the closing bracket. A long array, object or string is a *large value*. Its contents are a sequence of *pieces*, under
 * a counted B+ tree of branches. All other values are plain text inside a piece.
 *
 *   every node    kind and size of the block | parent | bytes of its text | count
 *   leaf          … | whole items | free room | where each item starts, in 2 bytes, from the end of the block backwards
 *   chunk         … | whole characters of a string | free room
 *   large value   … | top of its tree | length of its head | table of names (names.ts) | head
 *   branch        … | number of children | for each child its address, bytes and count
 *
 * A leaf or chunk may be compressed. It then has the stored length and the bytes of its text and starts, and is only read.
 *
 * A large value is one item, and so a piece of its *owner*. Its *head* is its name, if any, and its first byte. The count
 * of a node is the number of its items, or in a string that of its bytes without escapes. The root of a document is a large
 * value without a parent.
 *
 * Invariants: no node is empty, and all pieces of a value are equally far from its top. The top may be the only piece.
 */
import { Bytes, copyBytes } from '../../../base';
import { countPart, type Recoder } from '../../../storage/compression/parts';
import { blockBytes, SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../../storage/memory/arena';
import { TABLE_ENTRY_BYTES } from '../../../storage/memory-usage';
import { TABLE_WORDS } from '../../../storage/tables/tables';
import { closerOf, COMMA, QUOTE } from '../text/syntax';
import { TextBuffer, type TextSink } from '../text/text-buffer';

export const LEAF = 0;
export const CHUNK = 1;
export const LARGE = 2;
export const BRANCH = 3;
export const KIND_MASK = 3;
const COMPRESSED = 4;

/** The words of every node. */
export const HEADER = 0;
export const PARENT = 1;
export const BYTES = 2;
export const COUNT = 3;
/** The further word of a compressed piece. */
const STORED_BYTES = 4;
/** The further words of a large value. */
export const TOP = 4;
export const HEAD_BYTES = 5;
export const TABLE = 6;
export const TABLE_COUNT = TABLE + 2;
/** The further words of a branch, and those of an entry after the address. */
export const CHILDREN = 4;
export const ENTRIES = 5;
export const ENTRY_BYTES = 1;
export const ENTRY_COUNT = 2;
export const ENTRY_WORDS = 3;

/** The byte at which the text of a leaf or chunk begins, and that of a head. */
export const TEXT_AT = 16;
export const HEAD_AT = 4 * (TABLE + TABLE_WORDS);
const STORED_AT = 4 * (STORED_BYTES + 1);
export const START_BYTES = 2;
export const START_MAX = 0xffff;

/** Tests choose small numbers, so that short documents have deep trees. */
export interface Shape {
  /** The usual length of a leaf. A longer value becomes large, and plain again when it has half of this length. */
  readonly pieceBytes: number;
  readonly childrenMax: number;
  /** An object with more members has a table of their names. */
  readonly searchedMax: number;
  /** A snapshot in commands divides a longer value among several commands. */
  readonly commandBytes: number;
}

export const SHAPE: Shape = { pieceBytes: 1024, childrenMax: 32, searchedMax: 64, commandBytes: 128 * 1024 };

export function wordAt(node: Address): number {
  return (node & SEGMENT_MASK) << 1;
}

export function byteAt(node: Address): number {
  return (node & SEGMENT_MASK) << 3;
}

export class Nodes {
  private readonly view = new Bytes();
  private readonly contents = new TextBuffer();

  constructor(private readonly arena: Arena) {}

  create(kind: number, sizeMin: number, bytes: number, count: number): Address {
    const size = blockBytes(sizeMin);
    const node = this.arena.allocate(size);
    this.set(node, HEADER, size | kind);
    this.set(node, PARENT, 0);
    this.set(node, BYTES, bytes);
    this.set(node, COUNT, count);
    return node;
  }

  free(node: Address): void {
    if (this.isCompressed(node)) countPart(this.arena, node, this.stored(node), STORED_AT, -1);
    this.arena.free(node, this.blockSize(node));
  }

  /** For a compressed piece, it is the buffer of a copy. Its positions hold only until another piece is read. */
  u8(node: Address): Uint8Array {
    if (this.isCompressed(node)) return this.copyOf(node).buffer;
    return this.arena.u8s[node >>> SEGMENT_SHIFT];
  }

  u32(node: Address): Uint32Array {
    return this.arena.u32s[node >>> SEGMENT_SHIFT];
  }

  get(node: Address, word: number): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + word];
  }

  set(node: Address, word: number, value: number): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + word] = value;
  }

  kind(node: Address): number {
    return this.get(node, HEADER) & KIND_MASK;
  }

  blockSize(node: Address): number {
    return this.get(node, HEADER) & ~(KIND_MASK | COMPRESSED);
  }

  /** Returns where the text or the head of a piece begins in `u8(piece)`. */
  textAt(piece: Address): number {
    if (this.isCompressed(piece)) return this.copyOf(piece).start;
    return byteAt(piece) + (this.kind(piece) === LARGE ? HEAD_AT : TEXT_AT);
  }

  // ── compressed pieces ────────────────────────────────────────────────────────────────────────────────────────

  isCompressed(node: Address): boolean {
    return (this.get(node, HEADER) & COMPRESSED) !== 0;
  }

  /** Returns a new leaf or chunk in the form that the recoder wants, or 0. The caller must free the old one. */
  recode(piece: Address, part: number, recoder: Recoder): Address {
    const wasCompressed = this.isCompressed(piece);
    const stored = wasCompressed ? this.stored(piece) : this.contentsOf(piece);
    const recoded = recoder.recode(part, piece, stored, wasCompressed, false);
    if (recoded === null) return 0;
    const { buffer, start, end, length } = recoded.bytes;
    const textBytes = this.get(piece, BYTES);
    const at = recoded.isCompressed ? STORED_AT : TEXT_AT;
    const made = this.create(this.kind(piece), at + length, textBytes, this.get(piece, COUNT));
    const u8 = this.u8(made);
    this.set(made, PARENT, this.get(piece, PARENT));
    if (recoded.isCompressed) {
      this.set(made, HEADER, this.get(made, HEADER) | COMPRESSED);
      this.set(made, STORED_BYTES, length);
      copyBytes(buffer, start, end, u8, byteAt(made) + at);
      countPart(this.arena, made, this.stored(made), at, 1);
    } else {
      copyBytes(buffer, start, start + textBytes, u8, byteAt(made) + at);
      copyBytes(buffer, start + textBytes, end, u8, byteAt(made) + this.blockSize(made) - (length - textBytes));
    }
    return made;
  }

  /** Copies a node as it would be plain. Of a compressed piece, only the words and the text are copied. */
  plainCopy(node: Address): Uint8Array {
    const u8 = this.arena.u8s[node >>> SEGMENT_SHIFT];
    if (!this.isCompressed(node)) return new Bytes(u8, byteAt(node), byteAt(node) + this.blockSize(node)).copy();
    this.contents.clear().bytes(u8, byteAt(node), byteAt(node) + TEXT_AT);
    this.contents.add(this.copyOf(node));
    return this.contents.view().copy();
  }

  private plainSize(node: Address): number {
    if (!this.isCompressed(node)) return this.blockSize(node);
    return blockBytes(STORED_AT + this.arena.compressed.plainLength(this.stored(node)));
  }

  /** The text and the starts of a plain piece, without the free room between them. */
  private contentsOf(piece: Address): Bytes {
    const { contents } = this;
    const end = byteAt(piece) + this.blockSize(piece);
    const startsBytes = this.kind(piece) === LEAF ? this.get(piece, COUNT) * START_BYTES : 0;
    contents.clear().bytes(this.u8(piece), this.textAt(piece), this.textAt(piece) + this.get(piece, BYTES));
    contents.bytes(this.u8(piece), end - startsBytes, end);
    return contents.view();
  }

  private stored(piece: Address): Bytes {
    const start = byteAt(piece) + STORED_AT;
    return this.view.set(this.arena.u8s[piece >>> SEGMENT_SHIFT], start, start + this.get(piece, STORED_BYTES));
  }

  private copyOf(piece: Address): Bytes {
    return this.arena.compressed.read(piece, this.stored(piece));
  }

  // ── large values ─────────────────────────────────────────────────────────────────────────────────────────────

  opener(value: Address): number {
    return this.u8(value)[byteAt(value) + HEAD_AT + this.get(value, HEAD_BYTES) - 1];
  }

  /** Returns the length of the text, without the name and the comma. */
  valueBytes(value: Address): number {
    return this.get(value, BYTES) - this.get(value, HEAD_BYTES);
  }

  length(value: Address): number {
    return this.get(this.get(value, TOP), COUNT);
  }

  writeValue(value: Address, out: TextSink): void {
    const opener = this.opener(value);
    out.byte(opener);
    this.write(this.get(value, TOP), out, opener !== QUOTE);
    out.byte(closerOf(opener));
  }

  writeName(value: Address, out: TextSink): void {
    const start = byteAt(value) + HEAD_AT;
    out.bytes(this.u8(value), start, start + this.get(value, HEAD_BYTES) - 1);
  }

  private write(node: Address, out: TextSink, omitsComma: boolean): void {
    const kind = this.kind(node);
    if (kind === BRANCH) {
      const last = this.get(node, CHILDREN) - 1;
      for (let i = 0; i <= last; i++) this.write(this.child(node, i), out, omitsComma && i === last);
    } else if (kind === LARGE) {
      this.writeName(node, out);
      this.writeValue(node, out);
      if (!omitsComma) out.byte(COMMA);
    } else {
      const start = this.textAt(node);
      out.bytes(this.u8(node), start, start + this.get(node, BYTES) - (omitsComma ? 1 : 0));
    }
  }

  /** Estimates the memory under a node from the nodes around every `step`-th byte. It is exact for a step of 1. */
  memoryBytes(node: Address, step: number, start = 0): number {
    const bytes = this.get(node, BYTES);
    const weight = ((Math.floor((start + bytes) / step) - Math.floor(start / step)) * step) / bytes;
    if (weight === 0) return 0;
    let sum = weight * this.plainSize(node);
    if (this.kind(node) === LARGE) {
      sum += weight * this.get(node, TABLE_COUNT) * TABLE_ENTRY_BYTES;
      sum += this.memoryBytes(this.get(node, TOP), step, start + this.get(node, HEAD_BYTES));
    } else if (this.kind(node) === BRANCH) {
      for (let i = 0; i < this.get(node, CHILDREN); i++) {
        sum += this.memoryBytes(this.child(node, i), step, start);
        start += this.get(this.child(node, i), BYTES);
      }
    }
    return sum;
  }

  // ── branches ─────────────────────────────────────────────────────────────────────────────────────────────────

  child(branch: Address, index: number): Address {
    return this.get(branch, ENTRIES + index * ENTRY_WORDS);
  }

  children(branch: Address): Address[] {
    const children = [];
    for (let i = 0; i < this.get(branch, CHILDREN); i++) children.push(this.child(branch, i));
    return children;
  }

  /** Returns the first word of the entry for a child. */
  entryOf(branch: Address, child: Address): number {
    const words = this.u32(branch);
    const base = wordAt(branch);
    let entry = ENTRIES;
    while (words[base + entry] !== child) entry += ENTRY_WORDS;
    return entry;
  }

  /** Makes an entry describe a child, and corrects the sums of the branch. */
  setEntry(branch: Address, entry: number, child: Address): void {
    const words = this.u32(branch);
    const base = wordAt(branch);
    const bytes = this.get(child, BYTES);
    const count = this.get(child, COUNT);
    words[base + BYTES] += bytes - words[base + entry + ENTRY_BYTES];
    words[base + COUNT] += count - words[base + entry + ENTRY_COUNT];
    words[base + entry] = child;
    words[base + entry + ENTRY_BYTES] = bytes;
    words[base + entry + ENTRY_COUNT] = count;
  }

  /** Gives a large value its top, and corrects its bytes. */
  setTop(value: Address, top: Address): void {
    this.set(value, TOP, top);
    this.set(top, PARENT, value);
    this.set(value, BYTES, this.get(value, HEAD_BYTES) + this.get(top, BYTES) + (this.opener(value) === QUOTE ? 2 : 1));
  }

  /** Makes branches the parents of their children. */
  adopt(branches: readonly Address[]): void {
    for (const branch of branches) {
      for (let i = 0; i < this.get(branch, CHILDREN); i++) this.set(this.child(branch, i), PARENT, branch);
    }
  }

  // ── leaves ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns where the start of the first item is stored in `u8(leaf)`. */
  startsAt(leaf: Address): number {
    return (this.isCompressed(leaf) ? this.copyOf(leaf).end : byteAt(leaf) + this.blockSize(leaf)) - START_BYTES;
  }

  /** Returns the offset of an item in a leaf or large value. The index after the last item gives the end. */
  itemStart(piece: Address, index: number): number {
    if (index === 0) return 0;
    if (index === this.get(piece, COUNT)) return this.get(piece, BYTES);
    return readStart(this.u8(piece), this.startsAt(piece), index);
  }

  /** Returns the index of the item that contains an offset. */
  itemAt(piece: Address, offset: number): number {
    const u8 = this.u8(piece);
    const starts = this.startsAt(piece);
    let low = 0;
    for (let high = this.get(piece, COUNT) - 1; low < high;) {
      const middle = (low + high + 1) >> 1;
      if (readStart(u8, starts, middle) <= offset) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  /** Replaces a range of the text of a leaf or chunk, which must have the room. */
  spliceText(piece: Address, from: number, to: number, text: Bytes): void {
    const u8 = this.u8(piece);
    const base = byteAt(piece) + TEXT_AT;
    const bytes = this.get(piece, BYTES);
    const growth = text.length - (to - from);
    if (growth !== 0 && to < bytes) u8.copyWithin(base + to + growth, base + to, base + bytes);
    copyBytes(text.buffer, text.start, text.end, u8, base + from);
    this.set(piece, BYTES, bytes + growth);
  }

  /** Records that the items from `first` on have moved by so many `places` and `bytes`. */
  moveItems(leaf: Address, first: number, places: number, bytes: number): void {
    const u8 = this.u8(leaf);
    const starts = this.startsAt(leaf);
    const count = this.get(leaf, COUNT);
    if (places > 0) {
      for (let i = count - 1; i >= first; i--) writeStart(u8, starts, i + places, readStart(u8, starts, i) + bytes);
    } else {
      for (let i = first; i < count; i++) writeStart(u8, starts, i + places, readStart(u8, starts, i) + bytes);
    }
    this.set(leaf, COUNT, count + places);
  }
}

export function readStart(u8: Uint8Array, starts: number, index: number): number {
  const at = starts - index * START_BYTES;
  return u8[at] | (u8[at + 1] << 8);
}

export function writeStart(u8: Uint8Array, starts: number, index: number, offset: number): void {
  const at = starts - index * START_BYTES;
  u8[at] = offset;
  u8[at + 1] = offset >> 8;
}
