/**
 * TreePath: a path from the root of an ordered tree (see OrderedTree) to a position in a leaf. Changes of the tree
 * follow this path: they update the inner nodes on it, and split and merge its nodes.
 *
 * A path is reused for every operation on every tree. For each level (0 = leaf), it contains a
 * node and a position in it: the position of the child on the path, or of the element in the leaf.
 *
 * Changes consist of steps. Each step allocates its memory before it changes anything, and leaves a valid tree. So
 * running out of memory does no harm. Before an insertion, the leaf gets space, with as many steps and new
 * searches as necessary. After a removal, the leaf is merged with a neighbour or gets entries from it. Inner nodes
 * below the root have their full capacity from the start, so that these two operations need no memory for them.
 */
import { assert, type Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { Members } from './members';
import { capacityFor, capacityMax, type TreeNodes } from './tree-nodes';

/** Number of words in the header of a tree. */
export const TREE_WORDS = 4;
export const ROOT = 0;
export const HEIGHT = 1;
export const COUNT = 2;

/** More levels than 2^32 elements can need. */
const HEIGHT_MAX = 16;
/**
 * How many children a split at the end of a level moves to the new node. One would not be enough, because every
 * child needs a neighbour.
 */
const CHILDREN_MIN = 2;

export class TreePath {
  /** The header of the tree. */
  private words: Uint32Array = new Uint32Array(TREE_WORDS);
  private at = 0;
  private readonly path = new Uint32Array(HEIGHT_MAX);
  private readonly places = new Int32Array(HEIGHT_MAX);

  constructor(
    private readonly nodes: TreeNodes,
    private readonly members: Members,
  ) {}

  get leaf(): Address {
    return this.path[0];
  }

  /** The position in the leaf. */
  get place(): number {
    return this.places[0];
  }

  /** The member at the position in the leaf. */
  get member(): Address {
    return this.nodes.member(this.path[0], this.places[0]);
  }

  // ── searching ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Finds the position in a leaf after all elements that come before a bound (see TreeNodes.countBefore). */
  toBound(words: Uint32Array, at: number, score: number, name: Bytes | null, isAfter: boolean): void {
    this.toLeaf(words, at, score, name, isAfter);
    this.places[0] = this.nodes.countBefore(this.path[0], score, name, isAfter);
  }

  private toLeaf(words: Uint32Array, at: number, score: number, name: Bytes | null, isAfter: boolean): void {
    this.enter(words, at);
    let node = words[at + ROOT];
    for (let level = words[at + HEIGHT] - 1; level > 0; level--) {
      const before = this.nodes.countBefore(node, score, name, isAfter);
      const place = before === 0 ? 0 : before - 1;
      this.path[level] = node;
      this.places[level] = place;
      node = this.nodes.child(node, place);
    }
    this.path[0] = node;
  }

  /** Finds the position after the last element of a tree that has a root. */
  toEnd(words: Uint32Array, at: number): void {
    this.enter(words, at);
    let node = words[at + ROOT];
    for (let level = words[at + HEIGHT] - 1; level > 0; level--) {
      this.path[level] = node;
      this.places[level] = this.nodes.count(node) - 1;
      node = this.nodes.child(node, this.places[level]);
    }
    this.path[0] = node;
    this.places[0] = this.nodes.count(node);
  }

  /** Finds an element. Returns whether it exists. A caller that knows its member saves comparisons of names. */
  toElement(words: Uint32Array, at: number, score: number, name: Bytes, known: Address = 0): boolean {
    if (words[at + ROOT] === 0) return false;
    if (known !== 0) {
      this.toLeaf(words, at, score, name, true);
      this.places[0] = this.nodes.indexOf(this.path[0], known);
      return this.places[0] >= 0;
    }
    this.toBound(words, at, score, name, true);
    const place = --this.places[0];
    if (place < 0 || this.nodes.score(this.path[0], place) !== score) return false;
    return this.members.hasKey(this.member, name);
  }

  /** Finds the element with this rank, which must exist. */
  toRank(words: Uint32Array, at: number, rank: number): void {
    this.enter(words, at);
    let size = words[at + COUNT];
    assert(rank >= 0 && rank < size, 'there is no element of this rank');
    let node = words[at + ROOT];
    for (let level = words[at + HEIGHT] - 1; level > 0; level--) {
      const place = this.nodes.childOfRank(node, rank, size);
      this.path[level] = node;
      this.places[level] = place;
      rank -= this.nodes.rankOfChild;
      size = this.nodes.size(node, place);
      node = this.nodes.child(node, place);
    }
    this.path[0] = node;
    this.places[0] = rank;
  }

  /** The number of elements before this position. */
  rank(): number {
    let rank = this.places[0];
    for (let level = this.height - 1; level > 0; level--) {
      rank += this.nodes.sizeBefore(this.path[level], this.places[level]);
    }
    return rank;
  }

  // ── changing the leaf ────────────────────────────────────────────────────────────────────────────────────────

  /** Inserts an element at the position in the leaf, which must not be full. */
  insert(score: number, member: Address): void {
    this.nodes.insertElement(this.path[0], this.places[0], score, member);
    this.words[this.at + COUNT]++;
    this.updateAncestors(1);
  }

  /** Removes the element at the position in the leaf. Afterwards the path is invalid. */
  remove(): void {
    this.nodes.removeAt(this.path[0], this.places[0]);
    this.words[this.at + COUNT]--;
    this.updateAncestors(-1);
    this.rebalance(0);
  }

  /** Updates the nodes above the leaf: their sizes, and the smallest element of the leaf. */
  updateAncestors(sizeDifference: number): void {
    const { nodes, path, places, height } = this;
    let isSmallest = nodes.count(path[0]) > 0;
    for (let level = 1; level < height; level++) {
      nodes.addSize(path[level], places[level], sizeDifference);
      if (isSmallest) nodes.setElement(path[level], places[level], nodes.score(path[0], 0), nodes.member(path[0], 0));
      isSmallest = isSmallest && places[level] === 0;
    }
  }

  /** Moves the nodes of the path out of evacuated segments. Afterwards the path is invalid. */
  relocate(): void {
    const { nodes, path } = this;
    for (let level = 0; level < this.height; level++)
      if (nodes.arena.isEvacuated(path[level]))
        this.replace(level, nodes.resize(path[level], nodes.capacity(path[level])));
  }

  // ── growing ──────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Does one step to make space in the full leaf: enlarges a node, splits one, or adds a level. Afterwards the
   * caller must search the path again, and the leaf may still be full. Throws OUT_OF_MEMORY.
   */
  makeRoom(): void {
    const { nodes, path } = this;
    const isAtEnd = nodes.next(path[0]) === 0 && this.places[0] === nodes.count(path[0]);
    for (let level = 0; ; level++) {
      const capacity = nodes.capacity(path[level]);
      if (capacity < capacityMax(level))
        return this.replace(level, nodes.resize(path[level], capacityFor(capacity + 1)));
      if (level === this.height - 1) return this.addLevel();
      if (!nodes.isFull(path[level + 1])) return this.split(level, isAtEnd);
    }
  }

  /** Adds a new root above the old one. The old root is its only child and will be split next. */
  private addLevel(): void {
    const root = this.nodes.create(this.height, capacityFor(CHILDREN_MIN));
    this.nodes.insertChild(root, 0, this.words[this.at + ROOT]);
    this.words[this.at + ROOT] = root;
    this.words[this.at + HEIGHT]++;
  }

  /** Splits a full node. Its parent must not be full. */
  private split(level: number, isAtEnd: boolean): void {
    const { nodes } = this;
    const left = this.path[level];
    const moved = !isAtEnd ? nodes.count(left) >>> 1 : level === 0 ? 1 : CHILDREN_MIN;
    const right = nodes.create(level, level === 0 ? capacityFor(moved + 1) : capacityMax(level));
    if (level === 0) {
      nodes.link(right, nodes.next(left));
      nodes.link(left, right);
    }
    nodes.moveRight(left, right, moved);
    const parent = this.path[level + 1];
    const place = this.places[level + 1];
    nodes.insertChild(parent, place + 1, right);
    nodes.addSize(parent, place, -nodes.size(parent, place + 1));
    if (level === 0) this.shrink(level);
  }

  // ── shrinking ────────────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called after the node of this level has lost an entry. Shrinks the node, fills it up, or removes it. */
  private rebalance(level: number): void {
    const { nodes } = this;
    const node = this.path[level];
    const count = nodes.count(node);
    if (level < this.height - 1) {
      if (count * 3 < capacityMax(level)) this.refill(level);
      else if (level === 0) this.shrink(level);
    } else if (count === 0) {
      nodes.free(node);
      this.words.fill(0, this.at, this.at + TREE_WORDS);
    } else if (count === 1 && level > 0) {
      this.dropLevel();
    } else {
      this.shrink(level);
    }
  }

  /** Makes the only child of the root the new root. */
  private dropLevel(): void {
    const root = this.words[this.at + ROOT];
    this.words[this.at + ROOT] = this.nodes.child(root, 0);
    this.words[this.at + HEIGHT]--;
    this.nodes.free(root);
  }

  /** Reduces the capacity of a node that is at most half full. */
  private shrink(level: number): void {
    const node = this.path[level];
    const capacity = this.nodes.capacity(node);
    const count = this.nodes.count(node);
    if (count * 2 > capacity) return;
    const smaller = capacityFor(count + (count >>> 2));
    if (smaller < capacity) this.replace(level, this.nodes.resize(node, smaller));
  }

  /** Merges a node that has too few entries with its neighbour, or moves entries between them. */
  private refill(level: number): void {
    const { nodes } = this;
    const parent = this.path[level + 1];
    if (nodes.count(parent) === 1) {
      // An earlier insertion ran out of memory after it had added the root and before it had split this node.
      this.dropLevel();
      this.rebalance(level);
      return;
    }
    if (nodes.count(this.path[level]) === 0) {
      this.dropLeaf();
      return;
    }
    const place = Math.max(0, this.places[level + 1] - 1);
    const leftCount = nodes.count(nodes.child(parent, place));
    const total = leftCount + nodes.count(nodes.child(parent, place + 1));
    // Merges only if the result has space to grow.
    if (total * 4 <= capacityMax(level) * 3) {
      this.merge(parent, place, total);
      this.rebalance(level + 1);
    } else {
      this.redistribute(parent, place, leftCount, total >>> 1);
    }
  }

  /**
   * Removes the empty leaf from the tree. This needs no memory. A leaf becomes empty only if `redistribute` has
   * run out of memory before. It is never the first child of its parent: that one has a capacity of at least half
   * a leaf, which is enough for its share once a single element is left.
   */
  private dropLeaf(): void {
    const { nodes, path, places } = this;
    assert(places[1] > 0, 'the first leaf of a node is never empty');
    const leaf = path[0];
    nodes.link(nodes.previous(leaf), nodes.next(leaf));
    nodes.removeAt(path[1], places[1]);
    nodes.free(leaf);
    this.rebalance(1);
  }

  /** Merges the child at `place` and the next one into the first of them; they have `total` entries. */
  private merge(parent: Address, place: number, total: number): void {
    const { nodes } = this;
    const left = this.reserve(parent, place, total);
    const right = nodes.child(parent, place + 1);
    nodes.moveLeft(left, right, nodes.count(right));
    if (nodes.level(right) === 0) nodes.link(left, nodes.next(right));
    nodes.free(right);
    nodes.addSize(parent, place, nodes.size(parent, place + 1));
    nodes.removeAt(parent, place + 1);
  }

  /** Moves entries between the child at `place` and the next one until the first has `leftAfter` entries. */
  private redistribute(parent: Address, place: number, leftBefore: number, leftAfter: number): void {
    const { nodes } = this;
    let left = nodes.child(parent, place);
    let right = nodes.child(parent, place + 1);
    const size = nodes.size(parent, place) + nodes.size(parent, place + 1);
    if (leftBefore < leftAfter) {
      left = this.reserve(parent, place, leftAfter);
      nodes.moveLeft(left, right, leftAfter - leftBefore);
    } else {
      right = this.reserve(parent, place + 1, nodes.count(right) + leftBefore - leftAfter);
      nodes.moveRight(left, right, leftBefore - leftAfter);
    }
    const leftSize = nodes.sizeBefore(left, leftAfter);
    nodes.setSize(parent, place, leftSize);
    nodes.setSize(parent, place + 1, size - leftSize);
    nodes.setElement(parent, place + 1, nodes.score(right, 0), nodes.member(right, 0));
  }

  /** Makes sure that a child has a capacity of at least `count` entries; returns the child. */
  private reserve(parent: Address, place: number, count: number): Address {
    const child = this.nodes.child(parent, place);
    if (this.nodes.capacity(child) >= count) return child;
    const larger = this.nodes.resize(child, capacityFor(count));
    this.nodes.setChild(parent, place, larger);
    return larger;
  }

  private enter(words: Uint32Array, at: number): void {
    if (this.words !== words) this.words = words;
    this.at = at;
  }

  private get height(): number {
    return this.words[this.at + HEIGHT];
  }

  /** Replaces the node of this level. */
  private replace(level: number, node: Address): void {
    this.path[level] = node;
    if (level === this.height - 1) this.words[this.at + ROOT] = node;
    else this.nodes.setChild(this.path[level + 1], this.places[level + 1], node);
  }
}
