/**
 * TreeNodes: the nodes of ordered trees (see OrderedTree). Each node is a block of the arena.
 *
 *   word 0 = count | capacity << 16, words 1–2 = previous and next leaf (0 = none), word 3 = level (0 = leaf),
 *   then `capacity` scores (doubles), `capacity` members (words); above the leaves also `capacity` children and
 *   `capacity` sizes (words)
 *
 * An entry of a leaf is an element: a score and a member. An entry of an inner node is a child, its size (the
 * number of elements below it) and its smallest element, which is stored where a leaf has its own elements. So the
 * same search works for both. It reads contiguous doubles, and names only if scores are equal.
 *
 * Nodes grow in steps as they fill (12 bytes per element in a leaf). So a collection of five has a node of eight,
 * and leaves have little free space after a split. A leaf of 64 has 784 bytes, an inner node of 48 has 976.
 *
 * Invariants: entries are in ascending order; leaves are linked in both directions. This class does not check how
 * full nodes are, nor whether inner nodes describe their children correctly. The tree is responsible for that.
 */
import type { Bytes } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';
import type { Members } from './members';

const LEAF_CAPACITY_MAX = 64;
const INNER_CAPACITY_MAX = 48;
const CAPACITY_MIN = 4;
const CAPACITY_STEP = 16;

const HEADER_WORDS = 4;
const HEADER_DOUBLES = 2;
const LEAF_ENTRY_BYTES = 12;
const INNER_ENTRY_BYTES = 20;
/** The arrays of words, in the order in which they follow the scores. */
const MEMBERS = 0;
const CHILDREN = 1;
const SIZES = 2;

export class TreeNodes {
  /** The number of elements before the child that `childOfRank` has found. */
  rankOfChild = 0;

  constructor(
    readonly arena: Arena,
    private readonly members: Members,
  ) {}

  /** Creates an empty node without neighbours. */
  create(level: number, capacity: number): Address {
    const node = this.members.allocate(bytesOf(level, capacity));
    const words = this.arena.u32s[node >>> SEGMENT_SHIFT];
    const base = (node & SEGMENT_MASK) << 1;
    words[base] = capacity << 16;
    words[base + 1] = 0;
    words[base + 2] = 0;
    words[base + 3] = level;
    return node;
  }

  free(node: Address): void {
    this.arena.free(node, bytesOf(this.level(node), this.capacity(node)));
  }

  /**
   * Replaces a node by one with another capacity, which must be enough for its entries. Updates its neighbours,
   * but not its parent.
   */
  resize(node: Address, capacity: number): Address {
    const resized = this.create(this.level(node), capacity);
    this.copyEntries(node, 0, resized, 0, this.count(node));
    this.setCount(resized, this.count(node));
    this.link(this.previous(node), resized);
    this.link(resized, this.next(node));
    this.free(node);
    return resized;
  }

  /** Number of entries. */
  count(node: Address): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1] & 0xffff;
  }

  capacity(node: Address): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][(node & SEGMENT_MASK) << 1] >>> 16;
  }

  isFull(node: Address): boolean {
    return this.count(node) === this.capacity(node);
  }

  previous(leaf: Address): Address {
    return this.arena.u32s[leaf >>> SEGMENT_SHIFT][((leaf & SEGMENT_MASK) << 1) + 1];
  }

  next(leaf: Address): Address {
    return this.arena.u32s[leaf >>> SEGMENT_SHIFT][((leaf & SEGMENT_MASK) << 1) + 2];
  }

  /** 0 for a leaf; for an inner node, the level of its children plus one. */
  level(node: Address): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][((node & SEGMENT_MASK) << 1) + 3];
  }

  /** Makes two leaves neighbours. Either may be 0. */
  link(left: Address, right: Address): void {
    if (left !== 0) this.arena.u32s[left >>> SEGMENT_SHIFT][((left & SEGMENT_MASK) << 1) + 2] = right;
    if (right !== 0) this.arena.u32s[right >>> SEGMENT_SHIFT][((right & SEGMENT_MASK) << 1) + 1] = left;
  }

  /** Position of the node's scores in the doubles of its segment. */
  scoresAt(node: Address): number {
    return (node & SEGMENT_MASK) + HEADER_DOUBLES;
  }

  /** Position of the node's members in the words of its segment. */
  membersAt(node: Address): number {
    return this.wordsAt(node, MEMBERS);
  }

  score(node: Address, index: number): number {
    return this.arena.f64s[node >>> SEGMENT_SHIFT][this.scoresAt(node) + index];
  }

  member(node: Address, index: number): Address {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][this.membersAt(node) + index];
  }

  child(node: Address, index: number): Address {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][this.wordsAt(node, CHILDREN) + index];
  }

  /** Number of elements below a child. */
  size(node: Address, index: number): number {
    return this.arena.u32s[node >>> SEGMENT_SHIFT][this.wordsAt(node, SIZES) + index];
  }

  setElement(node: Address, index: number, score: number, member: Address): void {
    this.arena.f64s[node >>> SEGMENT_SHIFT][this.scoresAt(node) + index] = score;
    this.arena.u32s[node >>> SEGMENT_SHIFT][this.membersAt(node) + index] = member;
  }

  setChild(node: Address, index: number, child: Address): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][this.wordsAt(node, CHILDREN) + index] = child;
  }

  setSize(node: Address, index: number, size: number): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][this.wordsAt(node, SIZES) + index] = size;
  }

  addSize(node: Address, index: number, difference: number): void {
    this.arena.u32s[node >>> SEGMENT_SHIFT][this.wordsAt(node, SIZES) + index] += difference;
  }

  /**
   * Number of elements in the first `count` entries of a leaf, or below the first `count` children of an inner node.
   */
  sizeBefore(node: Address, count: number): number {
    if (this.level(node) === 0) return count;
    const words = this.arena.u32s[node >>> SEGMENT_SHIFT];
    const sizes = this.wordsAt(node, SIZES);
    let size = 0;
    for (let at = sizes; at < sizes + count; at++) size += words[at];
    return size;
  }

  /**
   * The index of the child that contains the element with this rank. The inner node has `size` elements below it.
   * Also sets `rankOfChild`.
   */
  childOfRank(node: Address, rank: number, size: number): number {
    const words = this.arena.u32s[node >>> SEGMENT_SHIFT];
    const sizes = this.wordsAt(node, SIZES);
    let place: number;
    let before: number;
    // Start from the nearer end: the first and the last element are requested most often.
    if (rank * 2 < size) {
      place = 0;
      before = 0;
      while (before + words[sizes + place] <= rank) before += words[sizes + place++];
    } else {
      place = this.count(node) - 1;
      before = size - words[sizes + place];
      while (before > rank) before -= words[sizes + --place];
    }
    this.rankOfChild = before;
    return place;
  }

  /**
   * The number of entries before the bound (score, name), including an equal one if `isAfter`. If `name` is null,
   * the bound is before all elements with this score, or after them if `isAfter`.
   */
  countBefore(node: Address, score: number, name: Bytes | null, isAfter: boolean): number {
    const doubles = this.arena.f64s[node >>> SEGMENT_SHIFT];
    const scores = this.scoresAt(node);
    let low = 0;
    let high = this.count(node);
    while (low < high) {
      const middle = (low + high) >>> 1;
      const other = doubles[scores + middle];
      if (other < score || (other === score && this.isNameBefore(node, middle, name, isAfter))) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The index of a member in a leaf, or −1. It reads no names. */
  indexOf(leaf: Address, member: Address): number {
    const words = this.arena.u32s[leaf >>> SEGMENT_SHIFT];
    const first = this.membersAt(leaf);
    let at = first + this.count(leaf) - 1;
    while (at >= first && words[at] !== member) at--;
    return at - first;
  }

  /**
   * Inserts an element into a leaf, or the smallest element of a child into an inner node. The node must not be full.
   */
  insertElement(node: Address, index: number, score: number, member: Address): void {
    const count = this.count(node);
    this.copyEntries(node, index, node, index + 1, count - index);
    this.setElement(node, index, score, member);
    this.setCount(node, count + 1);
  }

  /** Inserts a child, which must not be empty, into an inner node, which must not be full. */
  insertChild(node: Address, index: number, child: Address): void {
    this.insertElement(node, index, this.score(child, 0), this.member(child, 0));
    this.setChild(node, index, child);
    this.setSize(node, index, this.sizeBefore(child, this.count(child)));
  }

  removeAt(node: Address, index: number): void {
    const count = this.count(node) - 1;
    this.copyEntries(node, index + 1, node, index, count - index);
    this.setCount(node, count);
  }

  /** Moves an entry within a leaf and gives it a new score. */
  moveWithin(leaf: Address, from: number, to: number, score: number): void {
    const member = this.member(leaf, from);
    if (from < to) this.copyEntries(leaf, from + 1, leaf, from, to - from);
    else this.copyEntries(leaf, to, leaf, to + 1, from - to);
    this.setElement(leaf, to, score, member);
  }

  /** Moves the first `count` entries of `right` to the end of `left`, its neighbour, which must have enough space. */
  moveLeft(left: Address, right: Address, count: number): void {
    const remaining = this.count(right) - count;
    this.copyEntries(right, 0, left, this.count(left), count);
    this.copyEntries(right, count, right, 0, remaining);
    this.setCount(left, this.count(left) + count);
    this.setCount(right, remaining);
  }

  /**
   * Moves the last `count` entries of `left` to the beginning of `right`, its neighbour, which must have enough space.
   */
  moveRight(left: Address, right: Address, count: number): void {
    const remaining = this.count(left) - count;
    this.copyEntries(right, 0, right, count, this.count(right));
    this.copyEntries(left, remaining, right, 0, count);
    this.setCount(right, this.count(right) + count);
    this.setCount(left, remaining);
  }

  /** Removes the last entry. */
  dropLast(node: Address): void {
    this.setCount(node, this.count(node) - 1);
  }

  private setCount(node: Address, count: number): void {
    const words = this.arena.u32s[node >>> SEGMENT_SHIFT];
    const base = (node & SEGMENT_MASK) << 1;
    words[base] = (words[base] & 0xffff0000) | count;
  }

  /** Position of one of the node's word arrays in the words of its segment. */
  private wordsAt(node: Address, array: number): number {
    return ((node & SEGMENT_MASK) << 1) + HEADER_WORDS + (2 + array) * this.capacity(node);
  }

  private isNameBefore(node: Address, index: number, name: Bytes | null, isAfter: boolean): boolean {
    if (name === null) return isAfter;
    const order = this.members.compareKey(this.member(node, index), name);
    return order < 0 || (isAfter && order === 0);
  }

  /**
   * Copies entries between two nodes of the same level, or within one node; the ranges may overlap. Does not
   * change the counts.
   */
  private copyEntries(from: Address, start: number, to: Address, at: number, count: number): void {
    if (count === 0) return;
    copyDoubles(
      this.arena.f64s[from >>> SEGMENT_SHIFT],
      this.scoresAt(from) + start,
      this.arena.f64s[to >>> SEGMENT_SHIFT],
      this.scoresAt(to) + at,
      count,
    );
    const source = this.arena.u32s[from >>> SEGMENT_SHIFT];
    const target = this.arena.u32s[to >>> SEGMENT_SHIFT];
    const last = this.level(from) === 0 ? MEMBERS : SIZES;
    for (let array = MEMBERS; array <= last; array++) {
      copyWords(source, this.wordsAt(from, array) + start, target, this.wordsAt(to, array) + at, count);
    }
  }
}

/** Maximum number of entries of a node at this level. */
export function capacityMax(level: number): number {
  return level === 0 ? LEAF_CAPACITY_MAX : INNER_CAPACITY_MAX;
}

/** The smallest capacity for at least `count` entries: 4, 8, 16, then steps of 16. */
export function capacityFor(count: number): number {
  if (count <= CAPACITY_MIN) return CAPACITY_MIN;
  if (count <= CAPACITY_STEP / 2) return CAPACITY_STEP / 2;
  return Math.ceil(count / CAPACITY_STEP) * CAPACITY_STEP;
}

function bytesOf(level: number, capacity: number): number {
  return HEADER_WORDS * 4 + capacity * (level === 0 ? LEAF_ENTRY_BYTES : INNER_ENTRY_BYTES);
}

/** Up to so many values, a loop is faster than `copyWithin`. */
const LOOP_COPY_MAX = 16;

function copyDoubles(from: Float64Array, start: number, to: Float64Array, at: number, count: number): void {
  if (from === to && count > LOOP_COPY_MAX) to.copyWithin(at, start, start + count);
  else if (from === to && at > start) for (let i = count - 1; i >= 0; i--) to[at + i] = from[start + i];
  else for (let i = 0; i < count; i++) to[at + i] = from[start + i];
}

function copyWords(from: Uint32Array, start: number, to: Uint32Array, at: number, count: number): void {
  if (from === to && count > LOOP_COPY_MAX) to.copyWithin(at, start, start + count);
  else if (from === to && at > start) for (let i = count - 1; i >= 0; i--) to[at + i] = from[start + i];
  else for (let i = 0; i < count; i++) to[at + i] = from[start + i];
}
