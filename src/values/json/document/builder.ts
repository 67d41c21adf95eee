/**
 * Builder: cuts canonical text into new nodes (nodes.ts), in a time that is linear in its length.
 *
 * It remembers the nodes that it has made until `commit`. If memory runs out before then, `rollBack` frees them.
 */
import { copyBytes, EMPTY_BUFFER, type Bytes } from '../../../base';
import type { Address } from '../../../storage/memory/arena';
import { NumberList } from '../../../storage/number-list';
import { TABLE_WORDS } from '../../../storage/tables/tables';
import { afterUnit, isContinuation } from '../text/strings';
import { COMMA, DEPTH_MAX, isCloser, isOpener, OPEN_OBJECT, QUOTE, stringEnd, valueEnd } from '../text/syntax';
import type { Names } from './names';
import {
  BRANCH,
  byteAt,
  CHILDREN,
  CHUNK,
  ENTRIES,
  ENTRY_WORDS,
  HEAD_AT,
  HEAD_BYTES,
  LARGE,
  LEAF,
  START_BYTES,
  TABLE,
  TEXT_AT,
  wordAt,
  writeStart,
  type Nodes,
  type Shape,
} from './nodes';

const TOO_LONG = -1;
/** A chunk is never searched, so it may be as long as so many leaves. */
const LEAVES_PER_CHUNK = 4;
/** A chunk ends so much before its block does, which leaves room for the header and the rest of a character. */
const CHUNK_MARGIN_BYTES = TEXT_AT + 8;
/** A piece that is made again because of a change gets this share of free room, for the next changes. */
const ROOM_SHARE = 1 / 4;

export class Builder {
  private buffer = EMPTY_BUFFER;
  private limit = 0;
  /** The position after the last large value that was made. */
  private largeEnd = 0;
  /** The length of the text if it replaces a piece, and else 0. */
  private changedBytes = 0;
  private readonly made = new NumberList();
  /** The offsets of the items of the next leaf. */
  private readonly starts: number[] = [];
  private readonly openers = new Int32Array(DEPTH_MAX + 1);
  /** The positions of values ahead that are known to be large. The nearest is the last. */
  private readonly largeAhead: number[] = [];

  constructor(
    private readonly nodes: Nodes,
    private readonly names: Names,
    private readonly shape: Shape,
  ) {}

  /** Makes the root for the text of a long array, object or string. */
  root(text: Bytes): Address {
    this.begin(text, 0);
    return this.large(text.start, text.start);
  }

  /** Makes pieces for a value with this first byte. The text is whole items, or characters of a string. */
  pieces(opener: number, text: Bytes): Address[] {
    this.begin(text, text.length);
    return this.contents(opener, text.start);
  }

  /** Divides nodes evenly among as few branches as possible. The branches have not adopted them yet. */
  branches(children: readonly Address[]): Address[] {
    const { nodes } = this;
    const branches = [];
    let next = 0;
    for (let left = Math.ceil(children.length / this.shape.childrenMax); left > 0; left--) {
      const count = Math.ceil((children.length - next) / left);
      const words = ENTRIES + count * ENTRY_WORDS;
      const branch = this.create(BRANCH, 4 * words, 0, 0);
      nodes.set(branch, CHILDREN, count);
      nodes.u32(branch).fill(0, wordAt(branch) + ENTRIES, wordAt(branch) + words);
      for (let entry = ENTRIES; entry < words; entry += ENTRY_WORDS) nodes.setEntry(branch, entry, children[next++]);
      branches.push(branch);
    }
    return branches;
  }

  /** Makes a tree over one or more nodes, and returns its top. */
  top(children: readonly Address[]): Address {
    if (children.length === 1) return children[0];
    const branches = this.branches(children);
    const top = this.top(branches);
    this.nodes.adopt(branches);
    return top;
  }

  commit(): void {
    this.made.truncate(0);
    this.buffer = EMPTY_BUFFER;
  }

  rollBack(): void {
    for (const node of this.made.all) {
      if (this.nodes.kind(node) === LARGE) this.names.drop(node);
      this.nodes.free(node);
    }
    this.largeAhead.length = 0;
    this.commit();
  }

  private begin({ buffer, end }: Bytes, changedBytes: number): void {
    this.buffer = buffer;
    this.limit = end;
    this.changedBytes = changedBytes;
  }

  private large(itemStart: number, start: number): Address {
    const { buffer, nodes } = this;
    const top = this.top(this.contents(buffer[start], start + 1));
    const headBytes = start + 1 - itemStart;
    const value = this.create(LARGE, HEAD_AT + headBytes, 0, 1);
    nodes.set(value, HEAD_BYTES, headBytes);
    for (let i = 0; i < TABLE_WORDS; i++) nodes.set(value, TABLE + i, 0);
    copyBytes(buffer, itemStart, start + 1, nodes.u8(value), byteAt(value) + HEAD_AT);
    nodes.setTop(value, top);
    this.names.indexIfLong(value, this.shape.searchedMax);
    return value;
  }

  private contents(opener: number, at: number): Address[] {
    return opener === QUOTE ? this.chunks(at) : this.items(at, opener === OPEN_OBJECT);
  }

  private items(at: number, hasNames: boolean): Address[] {
    const { buffer, limit, starts } = this;
    const { pieceBytes } = this.shape;
    const pieces = [];
    let leafStart = at;
    let count = 0;
    do {
      const start = hasNames ? stringEnd(buffer, at, limit) + 1 : at;
      const end = this.plainEnd(start);
      if (end === TOO_LONG) {
        if (count > 0) pieces.push(this.leaf(leafStart, at, count));
        pieces.push(this.large(at, start));
        at = this.largeEnd + 1;
      } else {
        starts[count++] = at - leafStart;
        at = end + 1;
        // A short rest stays in the leaf. Otherwise each insertion into a full leaf would split off a tiny one.
        const fullBytes = 2 * (limit - at) < pieceBytes ? 2 * pieceBytes : pieceBytes;
        if (at - leafStart + count * START_BYTES < fullBytes) continue;
        pieces.push(this.leaf(leafStart, at, count));
      }
      leafStart = at;
      count = 0;
    } while (at < limit && buffer[at - 1] === COMMA);
    if (count > 0) pieces.push(this.leaf(leafStart, at, count));
    this.largeEnd = at;
    return pieces;
  }

  private chunks(at: number): Address[] {
    const { buffer, limit } = this;
    const chunks = [];
    while (at < limit && buffer[at] !== QUOTE) {
      const start = at;
      const full = Math.min(limit, start + LEAVES_PER_CHUNK * this.shape.pieceBytes - CHUNK_MARGIN_BYTES);
      let count = 0;
      for (; at < full && buffer[at] !== QUOTE; count++) at = afterUnit(buffer, at);
      for (; at < limit && isContinuation(buffer[at]); count++) at++;
      chunks.push(this.piece(CHUNK, start, at, count));
    }
    this.largeEnd = at + 1;
    return chunks;
  }

  /** Returns the end of a value, or TOO_LONG if it is to be a large one. */
  private plainEnd(start: number): number {
    const { buffer, largeAhead, openers } = this;
    if (buffer[start] !== QUOTE && !isOpener(buffer[start])) return valueEnd(buffer, start, this.limit);
    if (largeAhead.length > 0 && largeAhead[largeAhead.length - 1] === start) {
      largeAhead.pop();
      return TOO_LONG;
    }
    const limit = start + this.shape.pieceBytes;
    let depth = 0;
    let at = start;
    do {
      const byte = buffer[at];
      if (isOpener(byte)) openers[depth++] = at;
      else if (isCloser(byte)) depth--;
      at = byte === QUOTE ? stringEnd(buffer, at, limit) : at + 1;
    } while (depth > 0 && at < limit);
    if (depth === 0 && at <= limit) return at;
    // What has been open for half of the way is large too. Otherwise each level of nesting would read the same bytes.
    while (--depth > 0) if (2 * openers[depth] < start + limit) largeAhead.push(openers[depth]);
    return TOO_LONG;
  }

  private leaf(start: number, end: number, count: number): Address {
    const leaf = this.piece(LEAF, start, end, count);
    const u8 = this.nodes.u8(leaf);
    const startsAt = this.nodes.startsAt(leaf);
    u8[byteAt(leaf) + TEXT_AT + end - start - 1] = COMMA;
    for (let i = 0; i < count; i++) writeStart(u8, startsAt, i, this.starts[i]);
    return leaf;
  }

  private piece(kind: number, start: number, end: number, count: number): Address {
    const size = TEXT_AT + end - start + (kind === LEAF ? count * START_BYTES : 0);
    const room = end - start === this.changedBytes ? Math.floor(size * ROOM_SHARE) : 0;
    const piece = this.create(kind, size + room, end - start, count);
    copyBytes(this.buffer, start, end, this.nodes.u8(piece), byteAt(piece) + TEXT_AT);
    return piece;
  }

  private create(kind: number, size: number, bytes: number, count: number): Address {
    const node = this.nodes.create(kind, size, bytes, count);
    this.made.push(node);
    return node;
  }
}
