/**
 * ChainDeque: the nodes of a chain in order, with their element counts.
 *
 *   root block:  word 0 address of the deque block, 1 its capacity in entries, 2 first entry in use, 3 number of nodes,
 *                4 number of elements in all nodes, 5 the origin
 *   deque block: entries of two words: address of a node, number of its elements
 *
 * The deque has free entries at both ends, so that adding or removing a node at either end is O(1), amortised. In
 * the middle, the shorter side is moved. The entries are contiguous, and 8 bytes represent about 8 KiB of list.
 * Therefore a search by index reads memory sequentially: it finds the middle of 5 million elements of 14 bytes
 * (10,000 nodes) in 7 µs (measured, Node 20).
 *
 * Invariants: word 4 is the sum of the counts; no count is 0; at least a quarter of the entries are in use, or the
 * deque has its minimum capacity.
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../memory/arena';

export const CHAIN_ROOT_BYTES = 24;
const ENTRY_BYTES = 8;
const CAPACITY_MIN = 4;

const DEQUE = 0;
const CAPACITY = 1;
const FIRST = 2;
const NODES = 3;
const ELEMENTS = 4;
const ORIGIN = 5;

const NO_WORDS = new Uint32Array(0);

export class ChainDeque {
  /** The root of the current chain, and the position of its words. */
  root: Address = 0;
  private rootWords: Uint32Array = NO_WORDS;
  private rootAt = 0;
  /** The position of the entries: the segment of the deque block, and the first word of the first entry in use. */
  private words: Uint32Array = NO_WORDS;
  private firstAt = 0;
  /** The result of `locate`: the index of the node, and the index of the element within the node. */
  foundNode = 0;
  foundRest = 0;

  constructor(private readonly arena: Arena) {}

  /** Points at the deque of a root. */
  over(root: Address): void {
    this.root = root;
    const words = this.arena.u32s[root >>> SEGMENT_SHIFT];
    if (this.rootWords !== words) this.rootWords = words;
    this.rootAt = (root & SEGMENT_MASK) << 1;
    this.point();
  }

  /** Updates the position of the entries. Must be called whenever it has changed. */
  private point(): void {
    const deque = this.get(DEQUE);
    const words = this.arena.u32s[deque >>> SEGMENT_SHIFT];
    if (this.words !== words) this.words = words;
    this.firstAt = ((deque & SEGMENT_MASK) + this.get(FIRST)) << 1;
  }

  /** Creates a root without nodes. */
  create(): Address {
    const deque = this.arena.allocate(CAPACITY_MIN * ENTRY_BYTES);
    const root = this.arena.allocate(CHAIN_ROOT_BYTES);
    const words = this.arena.u32s[root >>> SEGMENT_SHIFT];
    const at = (root & SEGMENT_MASK) << 1;
    words[at + DEQUE] = deque;
    words[at + CAPACITY] = CAPACITY_MIN;
    words[at + FIRST] = 0;
    words[at + NODES] = 0;
    words[at + ELEMENTS] = 0;
    words[at + ORIGIN] = 0;
    return root;
  }

  /** Frees the deque block and the root. The nodes must already be freed. */
  free(): void {
    this.arena.free(this.get(DEQUE), this.get(CAPACITY) * ENTRY_BYTES);
    this.arena.free(this.root, CHAIN_ROOT_BYTES);
  }

  /** Moves the deque block and one node, which has so many bytes, out of evacuated segments. */
  relocate(index: number, nodeBytes: number): void {
    this.put(DEQUE, this.arena.relocate(this.get(DEQUE), this.get(CAPACITY) * ENTRY_BYTES));
    this.point();
    this.set(index, this.arena.relocate(this.node(index), nodeBytes), this.count(index));
  }

  /** Size of the deque block and the root in bytes. */
  get bytes(): number {
    return CHAIN_ROOT_BYTES + this.get(CAPACITY) * ENTRY_BYTES;
  }

  /** Number of nodes. */
  get length(): number {
    return this.get(NODES);
  }

  /** Number of elements in all nodes. */
  get elements(): number {
    return this.get(ELEMENTS);
  }

  /** The origin plus the index of a node is a number of 32 bits that stays the same while nodes come and go at the ends. */
  get origin(): number {
    return this.get(ORIGIN) | 0;
  }

  /** The address of a node, 0 … length − 1. */
  node(index: number): Address {
    return this.words[this.firstAt + (index << 1)];
  }

  /** The addresses of all nodes, in order; allocates. */
  nodes(): Uint32Array {
    const nodes = new Uint32Array(this.length);
    for (let i = 0; i < nodes.length; i++) nodes[i] = this.node(i);
    return nodes;
  }

  /** Number of elements in a node. */
  count(index: number): number {
    return this.words[this.firstAt + (index << 1) + 1];
  }

  /** Sets the address and the element count of a node. */
  set(index: number, node: Address, count: number): void {
    const { words } = this;
    const at = this.firstAt + (index << 1);
    this.put(ELEMENTS, this.get(ELEMENTS) + count - words[at + 1]);
    words[at] = node;
    words[at + 1] = count;
  }

  /** Inserts a node before the one at `index`, 0 … length. */
  insert(index: number, node: Address, count: number): void {
    const length = this.get(NODES);
    const isNearHead = index * 2 < length;
    const gap = isNearHead ? this.get(FIRST) : this.get(CAPACITY) - this.get(FIRST) - length;
    if (gap === 0) this.makeRoom(isNearHead);
    const first = this.get(FIRST);
    if (isNearHead) {
      this.move(first, first + index, first - 1);
      this.begin(first - 1);
    } else {
      this.move(first + index, first + length, first + index + 1);
    }
    if (index === 0) this.put(ORIGIN, this.origin - 1);
    this.put(NODES, length + 1);
    this.put(ELEMENTS, this.get(ELEMENTS) + count);
    const { words } = this;
    const at = this.firstAt + (index << 1);
    words[at] = node;
    words[at + 1] = count;
  }

  /** Removes `count` nodes, beginning with `index`. The caller must free their blocks. */
  remove(index: number, count: number): void {
    const length = this.get(NODES);
    const first = this.get(FIRST);
    let elements = this.get(ELEMENTS);
    for (let i = index; i < index + count; i++) elements -= this.count(i);
    this.put(ELEMENTS, elements);
    if (index * 2 + count < length) {
      this.move(first, first + index, first + count);
      this.begin(first + count);
    } else {
      this.move(first + index + count, first + length, first + index);
    }
    if (index === 0) this.put(ORIGIN, this.origin + count);
    this.put(NODES, length - count);
    const capacity = this.get(CAPACITY);
    if (capacity > CAPACITY_MIN && (length - count) * 4 < capacity) this.resize(capacity >>> 1, (capacity >>> 1) >>> 2);
  }

  /** Finds the node that contains element `index`, 0 … elements − 1. The result is in `foundNode` and `foundRest`. */
  locate(index: number): void {
    const { words } = this;
    const start = this.firstAt + 1;
    const elements = this.get(ELEMENTS);
    let at: number;
    if (index * 2 < elements) {
      for (at = start; index >= words[at]; at += 2) index -= words[at];
    } else {
      let before = elements;
      for (at = start + (this.get(NODES) << 1); before > index;) before -= words[(at -= 2)];
      index -= before;
    }
    this.foundNode = (at - start) >> 1;
    this.foundRest = index;
  }

  /** Makes space at one end: moves the entries if the deque is at most half full, else enlarges it. */
  private makeRoom(atHead: boolean): void {
    const length = this.get(NODES);
    const capacity = this.get(CAPACITY) < length * 2 ? this.get(CAPACITY) * 2 : this.get(CAPACITY);
    const free = capacity - length;
    // A quarter of the space goes to the other end, because some clients push at one end and pop at the other.
    this.resize(capacity, atHead ? free - (free >> 2) : free >> 2);
  }

  /** Sets the capacity, and moves the entries so that `first` is the first one in use. */
  private resize(capacity: number, first: number): void {
    const oldFirst = this.get(FIRST);
    const length = this.get(NODES);
    if (capacity === this.get(CAPACITY)) {
      this.move(oldFirst, oldFirst + length, first);
    } else {
      const old = this.get(DEQUE);
      const deque = this.arena.allocate(capacity * ENTRY_BYTES);
      const from = ((old & SEGMENT_MASK) << 1) + (oldFirst << 1);
      const words = this.arena.u32s[old >>> SEGMENT_SHIFT].subarray(from, from + (length << 1));
      this.arena.u32s[deque >>> SEGMENT_SHIFT].set(words, ((deque & SEGMENT_MASK) << 1) + (first << 1));
      this.arena.free(old, this.get(CAPACITY) * ENTRY_BYTES);
      this.put(DEQUE, deque);
      this.put(CAPACITY, capacity);
    }
    this.begin(first);
  }

  /** Makes `first` the first entry in use. */
  private begin(first: number): void {
    this.put(FIRST, first);
    this.point();
  }

  /** Copies entries [start, end) to position `to`. */
  private move(start: number, end: number, to: number): void {
    if (start === end) return;
    const base = (this.get(DEQUE) & SEGMENT_MASK) << 1;
    this.words.copyWithin(base + (to << 1), base + (start << 1), base + (end << 1));
  }

  private get(word: number): number {
    return this.rootWords[this.rootAt + word];
  }

  private put(word: number, value: number): void {
    this.rootWords[this.rootAt + word] = value;
  }
}
