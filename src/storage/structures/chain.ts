/**
 * Chain: a large list outside the V8 heap; Redis calls it a quicklist. It is a deque of nodes (chain-deque.ts). Each
 * node contains a listpack in Redis' own format (chain-nodes.ts), so that DUMP and RDB can copy it unchanged.
 *
 * The size of a node is limited by Redis' `list-max-listpack-size`: 4 to 64 KiB for −1 to −5 (8 KiB for −2, the
 * default), or a number of elements, and then at most 8 KiB. The position of a new element and the rules for splitting
 * and joining nodes follow quicklist.c of 7.2. An element above the limit gets its own node. An operation affects only
 * a few nodes, whatever the length of the list. Finding an index adds up the element counts of the nodes.
 *
 * A `Chain` is a reusable cursor. Its methods `seek`, `first`, `last`, `next` and `previous` select an element; `read`,
 * `isAt`, `insert`, `replace` and `remove` apply to this element. Texts that are passed to a chain must not point into
 * it. Nothing allocates V8 memory.
 *
 * Invariants: no node is empty. A chain may be empty while its list is being filled or removed. Snapshot walks are
 * notified before a node is changed or freed (`changing`). A compressed node becomes plain before it is changed (`editing`).
 */
import { type PackingLimits } from '../../base';
import type { Bytes, Output } from '../../base';
import { compressAtOnce, FRAME_BYTES } from '../compression/frames';
import { LONG_QUEUE_NODES, type PartListener, type Recoder } from '../compression/parts';
import { ChainNodes } from './chain-nodes';
import { ChainDeque } from './chain-deque';
import type { Address, Arena } from '../memory/arena';
import { writeBulks } from './listpack-bulks';
import { elementSize, Listpack, LISTPACK_EMPTY_BYTES, LISTPACK_HEADER_BYTES, NO_POSITION } from './listpack';
import type { Walks } from '../snapshot/walks';

/** Maximum node size in bytes for −1 to −5. */
const NODE_BYTES = [4096, 8192, 16384, 32768, 65536];
/** Maximum node size in bytes if the limit is a number of elements. */
const COUNTED_NODE_BYTES_MAX = 8192;
/** The largest number of elements that a limit can allow. */
const NODE_ELEMENTS_MAX = 32767;
/** Redis adds this to the length of a string when it checks whether a node has space for it. */
const ELEMENT_OVERHEAD_BYTES = 8;
/** From this length on, a new node at an end gets its full size at once. That saves twenty copies while it grows. */
const LONG_CHAIN_NODES = 8;
/** How many nodes are freed between two time checks. */
const FREE_NODES = 64;

/** Whether a listpack of this size exceeds `limit` (`list-max-listpack-size`). */
export function exceedsNode(limit: number, bytes: number, elements: number): boolean {
  if (limit < 0) return bytes > nodeBytes(limit);
  return bytes > COUNTED_NODE_BYTES_MAX || elements > Math.min(Math.max(limit, 1), NODE_ELEMENTS_MAX);
}

/**
 * Whether the only node of a chain is too large to become a packed list again. The maximum is the limit, or half
 * of it if `shrinks`.
 */
export function exceedsPacked(limit: number, bytes: number, elements: number, shrinks: boolean): boolean {
  const shift = shrinks ? 1 : 0;
  if (limit < 0) return bytes > nodeBytes(limit) >>> shift;
  return elements > Math.min(Math.max(limit, 1), NODE_ELEMENTS_MAX) >>> shift;
}

function nodeBytes(limit: number): number {
  return NODE_BYTES[Math.min(-limit, NODE_BYTES.length) - 1];
}

/** The limit for nodes. It may change at any time; the new value applies to later additions. */
type NodeLimit = Readonly<Pick<PackingLimits, 'list-max-listpack-size'>>;

export class Chain {
  /** The listpack of the current node. */
  private readonly pack = new Listpack();
  /** The position of the current element in `pack`; NO_POSITION if there is no current element. */
  private at = NO_POSITION;
  /** The index of the current node. */
  private index = 0;
  /** The index of the node that `remove` has last made plain, or −1. */
  private expanded = -1;

  private readonly deque: ChainDeque;
  private readonly nodes: ChainNodes;

  constructor(
    private readonly arena: Arena,
    private readonly limits: NodeLimit,
    private readonly walks: Walks,
    private readonly listener: PartListener | null = null,
  ) {
    this.deque = new ChainDeque(arena);
    this.nodes = new ChainNodes(arena);
  }

  /** Creates an empty chain and points the cursor at it; returns its root. */
  create(): Address {
    const root = this.deque.create();
    this.over(root);
    return root;
  }

  /** Points the cursor at a chain, without a current element; returns this. */
  over(root: Address): this {
    this.deque.over(root);
    this.at = NO_POSITION;
    this.expanded = -1;
    return this;
  }

  /** Number of elements. */
  get count(): number {
    return this.deque.elements;
  }

  get nodeCount(): number {
    return this.deque.length;
  }

  /** Size of all blocks in bytes. O(nodes). */
  get bytes(): number {
    let { bytes } = this.deque;
    for (let i = 0; i < this.deque.length; i++) bytes += this.nodes.sizeOf(this.deque.node(i));
    return bytes;
  }

  /** See `Collection.relocate`. A step is one node. */
  relocate(index: number): number {
    if (index >= this.deque.length) return Infinity;
    this.deque.relocate(index, this.nodes.sizeOf(this.deque.node(index)));
    return index + 1;
  }

  /** See `Collection.recode`. A step is one node. */
  recode(index: number, recoder: Recoder): number {
    const { deque, nodes } = this;
    if (index >= deque.length) return Infinity;
    const node = deque.node(index);
    const isCompressed = nodes.isCompressed(node);
    if (isCompressed || !this.staysPlain(index)) {
      const recoded = recoder.recode((deque.origin + index) | 0, node, nodes.stored(node), isCompressed, true);
      if (recoded !== null) this.replaceNode(index, nodes.createRecoded(recoded, deque.count(index)));
    }
    return index + 1;
  }

  recodePart(part: number, recoder: Recoder): void {
    this.recode((part - this.deque.origin) >>> 0, recoder);
  }

  /** The addresses of the nodes, in order; allocates. */
  nodeAddresses(): Uint32Array {
    return this.deque.nodes();
  }

  /** Points `pack` at the listpack of a node, 0 … nodeCount − 1, and returns it. */
  openNode(index: number): Listpack {
    this.index = index;
    return this.nodes.open(this.deque.node(index), this.pack);
  }

  /** Appends a node with the `count` elements of the listpack `bytes`, which must not be empty. */
  appendNode(bytes: Bytes, count: number): void {
    const { buffer, start, end } = bytes;
    const node = this.nodes.createOf(buffer, start + LISTPACK_HEADER_BYTES, end - 1, count);
    this.addNode(this.deque.length, node, count);
  }

  pushHead(text: Bytes): void {
    this.addBefore(0, text, elementSize(text));
  }

  pushTail(text: Bytes): void {
    this.addBehind(this.deque.length - 1, text, elementSize(text));
  }

  /** Moves to the first element. Returns whether there is one. */
  first(): boolean {
    return this.enter(0, true);
  }

  last(): boolean {
    return this.enter(this.deque.length - 1, false);
  }

  /** Moves to element `index`. A negative index counts from the end. Returns whether the element exists. */
  seek(index: number): boolean {
    const { elements } = this.deque;
    if (index < 0) index += elements;
    if (index < 0 || index >= elements) {
      this.at = NO_POSITION;
      return false;
    }
    this.deque.locate(index);
    const { foundNode, foundRest } = this.deque;
    const count = this.deque.count(foundNode);
    this.openNode(foundNode);
    this.at = this.pack.seek(foundRest * 2 < count ? foundRest : foundRest - count);
    return true;
  }

  /** Moves to the next element. Returns whether there is one. */
  next(): boolean {
    this.at = this.pack.next(this.at);
    return this.at !== NO_POSITION || this.enter(this.index + 1, true);
  }

  previous(): boolean {
    this.at = this.pack.previous(this.at);
    return this.at !== NO_POSITION || this.enter(this.index - 1, false);
  }

  /** Points `into` at the text of the current element, which is borrowed as in `Listpack.read`. */
  read(into: Bytes): Bytes {
    return this.pack.read(this.at, into);
  }

  /** Whether the current element equals `text`. */
  isAt(text: Bytes): boolean {
    return this.pack.isAt(this.at, text);
  }

  /**
   * Appends the current element and the following ones to `out` as bulk strings, `count` in total; they must all
   * exist. Afterwards there is no current element.
   */
  writeBulks(out: Output, count: number): void {
    const { pack } = this;
    let left = count;
    do left -= writeBulks(out, pack.u8, pack.base, this.at, left);
    while (left > 0 && this.enter(this.index + 1, true));
    this.at = NO_POSITION;
  }

  /** Inserts an element before or after the current one. Afterwards there is no current element. */
  insert(text: Bytes, after: boolean): void {
    const { pack, index } = this;
    const size = elementSize(text);
    const next = after ? this.at + pack.sizeAt(this.at) : this.at;
    const isAtEdge = after ? next === pack.length - 1 : next === LISTPACK_HEADER_BYTES;
    this.at = NO_POSITION;
    if (this.takes(index, text)) {
      this.insertInto(index, next, text, size);
    } else if (isAtEdge) {
      if (after) this.addBefore(index + 1, text, size);
      else this.addBehind(index - 1, text, size);
    } else {
      this.split(index, next);
      const half = after ? index + 1 : index;
      if (!this.takes(half, text)) this.insertNode(index + 1, text, size);
      else this.insertInto(half, after ? LISTPACK_HEADER_BYTES : pack.length - 1, text, size);
      this.joinAround(after ? index : index + 1);
    }
  }

  /** Replaces the current element. Afterwards there is no current element. */
  replace(text: Bytes): void {
    const { deque, pack, index, at } = this;
    const oldSize = pack.sizeAt(at);
    const size = elementSize(text);
    const count = deque.count(index);
    this.at = NO_POSITION;
    this.editing(index);
    if (size === oldSize) {
      pack.write(at, text);
    } else if (
      size < oldSize ||
      count === 1 ||
      !exceedsNode(this.limits['list-max-listpack-size'], pack.length - oldSize + size, count)
    ) {
      const node = this.nodes.remove(deque.node(index), pack, at, oldSize, count - 1);
      deque.set(index, this.nodes.insert(node, pack, at, text, size, count), count);
    } else {
      this.replaceByNode(at, oldSize, text, size);
    }
  }

  /**
   * Removes the current element and moves to the next one, or to the previous one if not `forward`. Returns
   * whether there is one.
   */
  remove(forward: boolean): boolean {
    const { deque, pack, index, at } = this;
    const count = deque.count(index) - 1;
    if (count === 0) {
      this.dropNodes(index, 1);
      return forward ? this.enter(index, true) : this.enter(index - 1, false);
    }
    if (this.nodes.isCompressed(deque.node(index))) this.compressExpanded(index);
    this.editing(index);
    const size = pack.sizeAt(at);
    const before = forward ? NO_POSITION : pack.previous(at);
    deque.set(index, this.nodes.remove(deque.node(index), pack, at, size, count), count);
    if (!forward) {
      this.at = before;
      return before !== NO_POSITION || this.enter(index - 1, false);
    }
    this.at = at;
    return at < pack.length - 1 || this.enter(index + 1, true);
  }

  /** Removes `count` elements, beginning with `index`. They must all exist. */
  removeRange(index: number, count: number): void {
    const { deque } = this;
    this.at = NO_POSITION;
    if (count === 0) return;
    deque.locate(index);
    let node = deque.foundNode;
    if (deque.foundRest > 0) count -= this.removeWithin(node++, deque.foundRest, count);
    let whole = 0;
    while (count > 0 && deque.count(node + whole) <= count) count -= deque.count(node + whole++);
    if (whole > 0) this.dropNodes(node, whole);
    if (count > 0) this.removeWithin(node, 0, count);
  }

  /** Copies this chain; returns the root of the copy. O(N). */
  copy(): Address {
    const { root, length } = this.deque;
    const fresh = this.deque.create();
    for (let i = 0; i < length; i++) {
      this.deque.over(root);
      const count = this.deque.count(i);
      const old = this.deque.node(i);
      const node = this.nodes.createRecoded(
        { bytes: this.nodes.stored(old), isCompressed: this.nodes.isCompressed(old) },
        count,
      );
      this.deque.over(fresh);
      this.deque.insert(i, node, count);
    }
    this.over(root);
    return fresh;
  }

  /**
   * Frees nodes from the end until `isTimeUp()` returns true, and finally the chain itself. Returns whether
   * everything is freed.
   */
  free(isTimeUp: () => boolean): boolean {
    while (this.deque.length > 0) {
      const count = Math.min(FREE_NODES, this.deque.length);
      this.dropNodes(this.deque.length - count, count);
      if (this.deque.length > 0 && isTimeUp()) return false;
    }
    this.deque.free();
    return true;
  }

  /** Moves to the first or last element of a node. Returns whether the node exists. */
  private enter(index: number, atFirst: boolean): boolean {
    if (index < 0 || index >= this.deque.length) {
      this.at = NO_POSITION;
      return false;
    }
    const pack = this.openNode(index);
    this.at = atFirst ? LISTPACK_HEADER_BYTES : pack.last();
    return true;
  }

  /** Whether a node exists and has space for one more element. Opens the node. */
  private takes(index: number, text: Bytes): boolean {
    if (index < 0 || index >= this.deque.length) return false;
    const bytes = this.openNode(index).length + (text.end - text.start) + ELEMENT_OVERHEAD_BYTES;
    return !exceedsNode(this.limits['list-max-listpack-size'], bytes, this.deque.count(index) + 1);
  }

  /**
   * Inserts an element at the beginning of a node. If the node is full or does not exist, inserts a new node before it.
   */
  private addBefore(index: number, text: Bytes, size: number): void {
    if (this.takes(index, text)) this.insertInto(index, LISTPACK_HEADER_BYTES, text, size);
    else this.insertNode(index, text, size);
  }

  /** Inserts an element at the end of a node. If the node is full or does not exist, inserts a new node after it. */
  private addBehind(index: number, text: Bytes, size: number): void {
    if (this.takes(index, text)) this.insertInto(index, this.pack.length - 1, text, size);
    else this.insertNode(index + 1, text, size);
  }

  /** Inserts an element into the node that is open. */
  private insertInto(index: number, at: number, text: Bytes, size: number): void {
    const { deque } = this;
    this.editing(index);
    const count = deque.count(index) + 1;
    deque.set(index, this.nodes.insert(deque.node(index), this.pack, at, text, size, count), count);
  }

  /** Inserts a node with one element before the node at `index`. */
  private insertNode(index: number, text: Bytes, size: number): void {
    const { length } = this.deque;
    const limit = this.limits['list-max-listpack-size'];
    const isGrowing = length >= LONG_CHAIN_NODES && (index === 0 || index === length);
    const node =
      isGrowing && limit < 0 && size < nodeBytes(limit) / 2
        ? this.nodes.reserve(nodeBytes(limit), index === 0)
        : this.nodes.create(LISTPACK_EMPTY_BYTES + size);
    this.nodes.open(node, this.pack);
    this.addNode(index, this.nodes.insert(node, this.pack, LISTPACK_HEADER_BYTES, text, size, 1), 1);
  }

  /**
   * Replaces an element by a new node, because its own node would become too large. (Redis does not do this:
   * there, LSET can enlarge a node of 8 KiB to megabytes.)
   */
  private replaceByNode(at: number, oldSize: number, text: Bytes, size: number): void {
    const { deque, index } = this;
    if (at + oldSize < this.pack.length - 1) this.split(index, at + oldSize);
    this.insertNode(index + 1, text, size);
    const kept = deque.count(index) - 1;
    if (kept === 0) this.dropNodes(index, 1);
    else deque.set(index, this.nodes.remove(deque.node(index), this.openNode(index), at, oldSize, kept), kept);
    this.joinAround(kept === 0 ? index : index + 1);
  }

  /**
   * Moves the elements from position `at` on into a new node after this one. Both nodes must get at least one element.
   */
  private split(index: number, at: number): void {
    this.editing(index);
    const pack = this.openNode(index);
    const count = this.deque.count(index);
    let kept = 0;
    for (let i = LISTPACK_HEADER_BYTES; i < at; i = pack.next(i)) kept++;
    const end = pack.length - 1;
    const tail = this.nodes.createOf(pack.u8, pack.base + at, pack.base + end, count - kept);
    this.deque.set(index, this.nodes.remove(this.deque.node(index), pack, at, end - at, kept), kept);
    this.addNode(index + 1, tail, count - kept);
  }

  /** Joins the neighbours around a split that have become small enough. */
  private joinAround(index: number): void {
    if (index > 1 && this.join(index - 2)) index--;
    this.join(index + 1);
    if (this.join(index - 1)) index--;
    this.join(index);
  }

  /** Joins a node with the next one, if both exist and the limit allows it. */
  private join(index: number): boolean {
    const { deque, nodes } = this;
    if (index < 0 || index + 1 >= deque.length) return false;
    const count = deque.count(index) + deque.count(index + 1);
    const bytes = this.openNode(index).length + this.openNode(index + 1).length - LISTPACK_EMPTY_BYTES;
    if (exceedsNode(this.limits['list-max-listpack-size'], bytes, count)) return false;
    this.editing(index);
    this.changing(index + 1);
    const joined = nodes.join(deque.node(index), deque.node(index + 1), count);
    deque.remove(index + 1, 1);
    deque.set(index, joined, count);
    this.listener?.partMissed(bytes);
    return true;
  }

  /**
   * Removes up to `count` elements of a node, beginning with its element `from`, but never all elements of the
   * node. Returns how many.
   */
  private removeWithin(index: number, from: number, count: number): number {
    const { deque, nodes } = this;
    this.editing(index);
    const pack = this.openNode(index);
    const all = deque.count(index);
    const removed = Math.min(count, all - from);
    const start = pack.seek(from);
    let end = start;
    if (from + removed === all) end = pack.length - 1;
    else for (let i = 0; i < removed; i++) end += pack.sizeAt(end);
    deque.set(index, nodes.remove(deque.node(index), pack, start, end - start, all - removed), all - removed);
    return removed;
  }

  private dropNodes(index: number, count: number): void {
    for (let i = index; i < index + count; i++) {
      this.changing(i);
      this.nodes.free(this.deque.node(i));
    }
    if (index > 0 && index + count < this.deque.length) this.listener?.partMissed(COUNTED_NODE_BYTES_MAX);
    if (this.expanded > index) this.expanded -= count;
    this.deque.remove(index, count);
  }

  private addNode(index: number, node: Address, count: number): void {
    const { deque } = this;
    deque.insert(index, node, count);
    if (index > 0 && index < deque.length - 1) this.listener?.partMissed(this.nodes.sizeOf(node));
    // A new end has made the former one an inner node.
    this.reportPlain(!this.staysPlain(index) ? index : index === 0 ? 1 : index - 1);
  }

  private staysPlain(index: number): boolean {
    const { length } = this.deque;
    return length >= LONG_QUEUE_NODES && (index === 0 || index === length - 1);
  }

  private reportPlain(index: number): void {
    this.listener?.partWritten((this.deque.origin + index) | 0, this.nodes.sizeOf(this.deque.node(index)));
  }

  private replaceNode(index: number, made: Address): void {
    this.changing(index);
    this.nodes.free(this.deque.node(index));
    this.deque.set(index, made, this.deque.count(index));
  }

  /** Must be called before a node is changed in place. If it was compressed, its plain successor is open afterwards. */
  private editing(index: number): void {
    const node = this.deque.node(index);
    if (!this.nodes.isCompressed(node)) return this.changing(index);
    this.replaceNode(index, this.nodes.copyOf(node));
    this.openNode(index);
    if (!this.staysPlain(index)) this.reportPlain(index);
  }

  /** One LREM may change all nodes, which might not fit if they were plain together. */
  private compressExpanded(next: number): void {
    const { deque, expanded, nodes } = this;
    this.expanded = next;
    if (expanded < 0 || expanded >= deque.length || nodes.isCompressed(deque.node(expanded))) return;
    const plain = nodes.stored(deque.node(expanded));
    if (plain.length > FRAME_BYTES) return;
    const bytes = compressAtOnce(plain);
    if (bytes.length < plain.length)
      this.replaceNode(expanded, nodes.createRecoded({ bytes, isCompressed: true }, deque.count(expanded)));
  }

  /** Notifies snapshot walks that a node is about to be changed or freed. */
  private changing(index: number): void {
    const node = this.deque.node(index);
    this.arena.compressed.changing(node);
    if (this.walks.isAny) this.walks.nodeChanging(this.deque.root, node);
  }
}
