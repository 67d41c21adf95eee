/**
 * Finger: a place in a document. It turns offsets in the document's text into bytes in memory.
 *
 * Its *window* is contiguous text: a small document as a whole, a leaf, or the head of a large value. A value that is not
 * large lies inside one window. The finger remembers the large values around the window, so a step to a neighbour or a
 * child does not begin at the root. It must be pointed at the document again after each change.
 */
import { EMPTY_BUFFER, type Bytes } from '../../../base';
import type { Address } from '../../../storage/memory/arena';
import { DEPTH_MAX } from '../text/syntax';
import {
  BRANCH,
  BYTES,
  ENTRIES,
  ENTRY_BYTES,
  ENTRY_COUNT,
  ENTRY_WORDS,
  HEAD_BYTES,
  LARGE,
  PARENT,
  TOP,
  wordAt,
  type Nodes,
} from './nodes';

export class Finger {
  /** The window has the offsets from `from` to before `to`. The byte at offset p is `buffer[p + shift]`. */
  buffer = EMPTY_BUFFER;
  shift = 0;
  from = 0;
  to = 0;
  /** The root, and the piece of the window. Both are 0 for plain text. */
  root: Address = 0;
  piece: Address = 0;
  /** The large values around the piece, from the root inwards, and the offsets of their first bytes. */
  depth = 0;
  readonly owners = new Uint32Array(DEPTH_MAX + 1);
  readonly starts = new Int32Array(DEPTH_MAX + 1);
  /** The offset of the large value whose head is the window, or −1. */
  private largeStart = -1;

  constructor(private readonly nodes: Nodes) {}

  overText({ buffer, start, end }: Bytes): void {
    this.buffer = buffer;
    this.shift = start;
    this.to = end - start;
    this.from = this.root = this.piece = this.depth = 0;
    this.largeStart = -1;
  }

  overTree(root: Address): void {
    this.root = root;
    this.from = this.to = this.depth = 0;
  }

  get owner(): Address {
    return this.owners[this.depth - 1];
  }

  /** The offset after the closing bracket of the owner. */
  get ownerEnd(): number {
    return this.starts[this.depth - 1] + this.nodes.valueBytes(this.owner);
  }

  /** The end of the window in `buffer`. */
  get limit(): number {
    return this.to + this.shift;
  }

  /** Moves to a value or a name. Returns its position in `buffer`. */
  seek(offset: number): number {
    if (offset < this.from || offset >= this.to) this.descend(offset);
    return offset + this.shift;
  }

  /** Moves to a value. Returns its node if it is large, and else 0. */
  seekLarge(offset: number): Address {
    this.seek(offset);
    return offset === this.largeStart ? this.piece : 0;
  }

  /** Moves from a large value to the piece that has an item. Returns the index of the item in that piece. */
  enterItem(index: number): number {
    const { nodes } = this;
    let start = this.to;
    let node = nodes.get(this.enter(), TOP);
    while (nodes.kind(node) === BRANCH) {
      const words = nodes.u32(node);
      let entry = wordAt(node) + ENTRIES;
      for (; index >= words[entry + ENTRY_COUNT]; entry += ENTRY_WORDS) {
        index -= words[entry + ENTRY_COUNT];
        start += words[entry + ENTRY_BYTES];
      }
      node = words[entry];
    }
    this.show(node, start);
    return index;
  }

  /** Moves from a large value to one of its pieces. */
  enterPiece(piece: Address): void {
    const { nodes } = this;
    let start = this.to;
    const owner = this.enter();
    let node = piece;
    for (let parent = nodes.get(node, PARENT); parent !== owner; parent = nodes.get(node, PARENT)) {
      const words = nodes.u32(parent);
      for (let entry = wordAt(parent) + ENTRIES; words[entry] !== node; entry += ENTRY_WORDS) {
        start += words[entry + ENTRY_BYTES];
      }
      node = parent;
    }
    this.show(piece, start);
  }

  /** Moves to the head of the owner. This is also possible after a change of its contents. */
  leave(): void {
    const { owner } = this;
    this.depth--;
    this.show(owner, this.starts[this.depth] + 1 - this.nodes.get(owner, HEAD_BYTES));
  }

  private enter(): Address {
    this.owners[this.depth] = this.piece;
    this.starts[this.depth++] = this.largeStart;
    return this.piece;
  }

  private descend(offset: number): void {
    const { nodes } = this;
    while (this.depth > 0 && (offset <= this.starts[this.depth - 1] || offset >= this.ownerEnd)) this.depth--;
    if (this.depth === 0) this.show(this.root, 0);
    else this.leave();
    while (offset >= this.to) {
      let start = this.to;
      let node = nodes.get(this.enter(), TOP);
      while (nodes.kind(node) === BRANCH) {
        const words = nodes.u32(node);
        let entry = wordAt(node) + ENTRIES;
        for (; offset >= start + words[entry + ENTRY_BYTES]; entry += ENTRY_WORDS) start += words[entry + ENTRY_BYTES];
        node = words[entry];
      }
      this.show(node, start);
    }
  }

  private show(piece: Address, start: number): void {
    const { nodes } = this;
    const isLarge = nodes.kind(piece) === LARGE;
    this.piece = piece;
    this.buffer = nodes.u8(piece);
    this.shift = nodes.textAt(piece) - start;
    this.from = start;
    this.to = start + nodes.get(piece, isLarge ? HEAD_BYTES : BYTES);
    this.largeStart = isLarge ? this.to - 1 : -1;
  }
}
