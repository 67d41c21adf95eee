/**
 * TreeCursor: a position in an ordered tree: at an element, before the first or after the last one.
 *
 * The position is a leaf and an index in it. So a step needs no search, and the position of the leaf's arrays is
 * computed only once per leaf. A cursor can move in both directions at any time, also back from the position after
 * the last element. Several cursors can be in use at the same time. A cursor works with all trees of an arena and
 * is reusable. It is valid until its tree changes; then a `seek…` method of the tree must set it again.
 */
import { SEGMENT_SHIFT, type Address } from '../memory/arena';
import type { OrderedTree } from './ordered-tree';
import { loadBlocks } from '../memory/prefetch';
import type { TreeNodes } from './tree-nodes';

export class TreeCursor {
  private readonly nodes: TreeNodes;
  /** 0 if the tree is empty. */
  private leaf: Address = 0;
  /** −1 before the first element, `count` after the last one. */
  private index = 0;
  /** Number of elements in the leaf. */
  private count = 0;
  /** The memory of the leaf's segment, and the positions of its scores and members there. */
  private doubles: Float64Array = new Float64Array(0);
  private words: Uint32Array = new Uint32Array(0);
  private scoresAt = 0;
  private membersAt = 0;
  /** Whether the cursor has moved to another leaf since it was set. */
  private hasLeftLeaf = false;

  constructor(tree: OrderedTree) {
    this.nodes = tree.nodes;
  }

  /** Whether the cursor is at an element. */
  get isAtElement(): boolean {
    return this.index >= 0 && this.index < this.count;
  }

  /** The score of the current element, which must exist. */
  get score(): number {
    return this.doubles[this.scoresAt + this.index];
  }

  /** The member of the current element; 0 if there is none. */
  get member(): Address {
    return this.isAtElement ? this.words[this.membersAt + this.index] : 0;
  }

  /** Moves to the next element. Returns whether there is one. */
  next(): boolean {
    if (this.index >= this.count) return false;
    if (++this.index === this.count) this.enterNext();
    return this.index < this.count;
  }

  /** Moves to the previous element. Returns whether there is one. */
  previous(): boolean {
    if (this.index < 0) return false;
    if (--this.index < 0 && this.leaf !== 0) {
      const leaf = this.nodes.previous(this.leaf);
      if (leaf !== 0) {
        this.walkTo(leaf);
        this.index = this.count - 1;
      }
    }
    return this.index >= 0;
  }

  /** For the tree: moves to an index of a leaf, 0 … its count. */
  set(leaf: Address, index: number): void {
    this.enter(leaf);
    this.hasLeftLeaf = false;
    this.index = index;
    if (index === this.count) this.enterNext();
  }

  /** For the tree: moves to the only position of an empty tree. */
  setEmpty(): void {
    this.leaf = 0;
    this.index = 0;
    this.count = 0;
  }

  /** Moves from the end of a leaf to the first element of the next leaf, if there is one. */
  private enterNext(): void {
    const leaf = this.leaf === 0 ? 0 : this.nodes.next(this.leaf);
    if (leaf === 0) return;
    this.walkTo(leaf);
    this.index = 0;
  }

  /** A walk that has passed a whole leaf probably continues, so the members of the next one are prefetched. */
  private walkTo(leaf: Address): void {
    this.enter(leaf);
    if (this.hasLeftLeaf) loadBlocks(this.nodes.arena, this.words, this.membersAt, this.membersAt + this.count);
    this.hasLeftLeaf = true;
  }

  private enter(leaf: Address): void {
    const { nodes } = this;
    const { f64s, u32s } = nodes.arena;
    this.leaf = leaf;
    this.count = nodes.count(leaf);
    this.doubles = f64s[leaf >>> SEGMENT_SHIFT];
    this.words = u32s[leaf >>> SEGMENT_SHIFT];
    this.scoresAt = nodes.scoresAt(leaf);
    this.membersAt = nodes.membersAt(leaf);
  }
}
