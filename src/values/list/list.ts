/**
 * List: a sequence of elements with fast access to both ends. A small list is one listpack; a large one is a chain
 * of listpacks (OBJECT ENCODING: "quicklist").
 *
 * As in Redis 7.2, a list is packed as long as one listpack is enough within `list-max-listpack-size`. A command
 * that pushes elements announces them first (`expect`), and the estimate at this moment decides. A large list is
 * packed again if only one node is left and its size is at most half the limit (`repack`, after a command that
 * removes elements). Otherwise a list near the limit would be converted again and again.
 *
 * A List has a current element, which `seek`, `first`, `last`, `next` and `previous` select. `read`, `isAt`,
 * `insert`, `replace` and `remove` apply to it. Texts that are passed to a list must not point into it.
 */
import { Bytes, copyBytes, type Output } from '../../base';
import type { ReceivedCommand } from '../../resp';
import type { Address } from '../../storage/memory/arena';
import { Chain, exceedsNode, exceedsPacked } from '../../storage/structures/chain';
import { LONG_QUEUE_NODES, type Recoder } from '../../storage/compression/parts';
import { Collection } from '../../storage/collection';
import type { Database } from '../../storage/database';
import type { Keyspace } from '../../storage/keyspace';
import { CHAIN_ROOT_BYTES } from '../../storage/structures/chain-deque';
import { writeBulks } from '../../storage/structures/listpack-bulks';
import {
  elementSize,
  LISTPACK_EMPTY_BYTES,
  LISTPACK_HEADER_BYTES,
  NO_POSITION,
  type Listpack,
} from '../../storage/structures/listpack';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { ENCODING_LISTPACK, ENCODING_QUICKLIST, TYPE_LIST } from '../../storage/memory/record-kinds';

export class List extends Collection {
  private readonly chain: Chain;
  /** The position of the current element in a packed list. */
  private position = NO_POSITION;
  private readonly word = new Bytes();

  constructor(keyspace: Keyspace) {
    super(keyspace, TYPE_LIST);
    this.chain = new Chain(keyspace.arena, keyspace.limits, keyspace.walks, this);
  }

  override open(database: Database, key: Bytes, record: Address): void {
    super.open(database, key, record);
    this.position = NO_POSITION;
    if (this.root !== 0) this.chain.over(this.root);
  }

  get length(): number {
    if (this.root !== 0) return this.chain.count;
    return this.record === 0 ? 0 : this.unpack().count;
  }

  // ── selecting an element ────────────────────────────────────────────────────────────────────────────────────

  /** Moves to element `index`. A negative index counts from the end. Returns whether the element exists. */
  seek(index: number): boolean {
    if (this.root !== 0) return this.chain.seek(index);
    return this.setPosition(this.record === 0 ? NO_POSITION : this.unpack().seek(index));
  }

  first(): boolean {
    return this.root !== 0 ? this.chain.first() : this.seek(0);
  }

  last(): boolean {
    return this.root !== 0 ? this.chain.last() : this.seek(-1);
  }

  /** Moves to the next element. Returns whether there is one. */
  next(): boolean {
    return this.root !== 0 ? this.chain.next() : this.setPosition(this.listpack.next(this.position));
  }

  previous(): boolean {
    return this.root !== 0 ? this.chain.previous() : this.setPosition(this.listpack.previous(this.position));
  }

  /**
   * Points `into` at the text of the current element. The text of an integer is valid until the second call after
   * this one.
   */
  read(into: Bytes): Bytes {
    return this.root !== 0 ? this.chain.read(into) : this.listpack.read(this.position, into);
  }

  isAt(text: Bytes): boolean {
    return this.root !== 0 ? this.chain.isAt(text) : this.listpack.isAt(this.position, text);
  }

  /**
   * Appends the current element and the following ones to `out` as bulk strings, `count` in total; they must all
   * exist. Afterwards there is no current element.
   */
  writeBulks(out: Output, count: number): void {
    if (this.root !== 0) {
      this.chain.writeBulks(out, count);
    } else {
      writeBulks(out, this.listpack.u8, this.listpack.base, this.position, count);
      this.position = NO_POSITION;
    }
  }

  // ── adding ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Call this before pushing `elements` elements with `bytes` bytes of text in total. It chooses the encoding. */
  expect(bytes: number, elements: number): void {
    if (this.root !== 0) return;
    let listpackBytes = LISTPACK_EMPTY_BYTES;
    let count = 0;
    if (this.record !== 0) {
      const listpack = this.unpack();
      listpackBytes = listpack.length;
      count = listpack.count;
    }
    if (exceedsNode(this.sizeLimit, listpackBytes + bytes, count + elements)) this.enlarge(count);
  }

  pushHead(text: Bytes): void {
    if (this.root !== 0) {
      this.touch();
      this.chain.pushHead(text);
    } else {
      this.insertPacked(LISTPACK_HEADER_BYTES, text);
    }
  }

  pushTail(text: Bytes): void {
    if (this.root !== 0) {
      this.touch();
      this.chain.pushTail(text);
    } else {
      this.insertPacked(this.tailPosition, text);
    }
  }

  /** Pushes the arguments from `first` on, one after the other. A packed list is resized only once. */
  pushAll({ argc, buffer, starts, ends }: ReceivedCommand, first: number, atHead: boolean): void {
    const { word } = this;
    if (this.root !== 0) {
      for (let i = first; i < argc; i++) {
        if (atHead) this.pushHead(word.set(buffer, starts[i], ends[i]));
        else this.pushTail(word.set(buffer, starts[i], ends[i]));
      }
      return;
    }
    let bytes = 0;
    for (let i = first; i < argc; i++) bytes += elementSize(word.set(buffer, starts[i], ends[i]));
    let at = atHead ? LISTPACK_HEADER_BYTES : this.tailPosition;
    const listpack = this.splice(at, 0, bytes, argc - first);
    for (let done = 0; done < argc - first; done++) {
      const i = atHead ? argc - 1 - done : first + done;
      at = listpack.write(at, word.set(buffer, starts[i], ends[i]));
    }
    this.position = NO_POSITION;
  }

  /**
   * Inserts an element before or after the current one, without an announcement. Afterwards there is no current
   * element.
   */
  insert(text: Bytes, after: boolean): void {
    this.enlargeFor(text);
    if (this.root !== 0) {
      this.touch();
      this.chain.insert(text, after);
    } else {
      const { position } = this;
      this.insertPacked(after ? position + this.listpack.sizeAt(position) : position, text);
    }
  }

  /** Replaces the current element, without an announcement. Afterwards there is no current element. */
  replace(text: Bytes): void {
    this.enlargeFor(text);
    if (this.root !== 0) {
      this.touch();
      this.chain.replace(text);
    } else {
      const { position } = this;
      this.splice(position, this.listpack.sizeAt(position), elementSize(text), 0).write(position, text);
      this.position = NO_POSITION;
    }
  }

  // ── removing ────────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Removes the current element and moves to the next one, or to the previous one if not `forward`. Returns
   * whether there is one. Removing the last element of a list removes the key.
   */
  remove(forward: boolean): boolean {
    if (this.length === 1) {
      this.removeKey();
      return false;
    }
    if (this.root !== 0) {
      this.touch();
      return this.chain.remove(forward);
    }
    const { position, listpack } = this;
    const before = forward ? NO_POSITION : listpack.previous(position);
    this.splice(position, listpack.sizeAt(position), 0, -1);
    return this.setPosition(!forward ? before : position < listpack.length - 1 ? position : NO_POSITION);
  }

  /** Removes `count` elements, beginning with `index`. They must all exist. Afterwards there is no current element. */
  removeRange(index: number, count: number): void {
    if (count === 0) return;
    if (count === this.length) {
      this.removeKey();
    } else if (this.root !== 0) {
      this.touch();
      this.chain.removeRange(index, count);
    } else {
      const listpack = this.unpack();
      const start = listpack.seek(index);
      let end = start;
      for (let i = 0; i < count; i++) end += listpack.sizeAt(end);
      this.splice(start, end - start, 0, -count);
      this.position = NO_POSITION;
    }
  }

  /** Removes elements from both ends, but not all elements. Counts as a change even if both numbers are 0. */
  trim(fromHead: number, fromTail: number): void {
    if (fromHead === 0 && fromTail === 0) this.touch();
    this.removeRange(this.length - fromTail, fromTail);
    this.removeRange(0, fromHead);
  }

  /**
   * Packs the list again if it is small. Must be called after elements were removed or replaced; with `shrinks` =
   * false, after all nodes were appended. Afterwards there is no current element.
   */
  repack(shrinks = true): void {
    if (this.root === 0 || this.chain.nodeCount !== 1) return;
    const { chain, root } = this;
    const pack = chain.openNode(0);
    const { u8, base, length } = pack;
    if (exceedsPacked(this.sizeLimit, length, chain.count, shrinks)) return;
    // The node must exist until its bytes are copied. So the record gives up the root before its value is replaced.
    this.records.forgetRoot(this.record);
    this.root = 0;
    const to = this.place(ENCODING_LISTPACK, length, false);
    copyBytes(u8, base, base + length, to.buffer, to.start);
    this.keyspace.discardRoot(this.type, root);
    this.position = NO_POSITION;
  }

  // ── roots ───────────────────────────────────────────────────────────────────────────────────────────────────

  override reclaimJob(root: Address): ReclaimJob {
    return (isTimeUp) => this.chain.over(root).free(isTimeUp);
  }

  /** @internal */
  override relocate(position: number): number {
    return this.isFrozen ? Infinity : this.chain.over(this.relocateRoot(CHAIN_ROOT_BYTES)).relocate(position);
  }

  /** @internal A snapshot would keep a copy of each node that is replaced. */
  override recode(position: number, recoder: Recoder): number {
    return this.isFrozen ? recoder.postpone() : this.chain.recode(position, recoder);
  }

  /** @internal */
  override recodePart(part: number, recoder: Recoder): void {
    this.chain.recodePart(part, recoder);
  }

  /** @internal */
  override get hasFewParts(): boolean {
    return this.chain.nodeCount < LONG_QUEUE_NODES;
  }

  override duplicate(root: Address): Address {
    return this.chain.over(root).copy();
  }

  /** The number of listpacks of the list: 1 if it is packed. */
  get nodeCount(): number {
    return this.root !== 0 ? this.chain.nodeCount : 1;
  }

  /** The addresses of the nodes of a large list, in order, for snapshots. Allocates. */
  nodeAddresses(): Uint32Array {
    return this.chain.nodeAddresses();
  }

  /** The listpack of a node, 0 … nodeCount − 1, of an existing list. It is borrowed until the next call. */
  node(index: number): Listpack {
    return this.root !== 0 ? this.chain.openNode(index) : this.unpack();
  }

  /** Appends a node with the `count` elements of a listpack, which must not be empty. The list becomes a large one. */
  appendNode(bytes: Bytes, count: number): void {
    if (this.root === 0) this.enlarge(this.length);
    this.touch();
    this.chain.appendNode(bytes, count);
  }

  // ── packed ──────────────────────────────────────────────────────────────────────────────────────────────────

  private setPosition(position: number): boolean {
    this.position = position;
    return position !== NO_POSITION;
  }

  /** The position after the last element. */
  private get tailPosition(): number {
    return this.record === 0 ? LISTPACK_HEADER_BYTES : this.unpack().length - 1;
  }

  private insertPacked(at: number, text: Bytes): void {
    this.splice(at, 0, elementSize(text), 1).write(at, text);
    this.position = NO_POSITION;
  }

  /** Converts a packed list of `count` elements, or a missing one, to a large one. */
  private enlarge(count: number): void {
    const root = this.chain.create();
    if (count > 0) this.chain.appendNode(this.bytes(), count);
    this.placeRoot(ENCODING_QUICKLIST, root);
  }

  /**
   * Converts a packed list to a large one if one more element with this text would exceed the limit. Keeps the
   * current element.
   */
  private enlargeFor(text: Bytes): void {
    if (this.root !== 0) return;
    const { listpack, position } = this;
    const { count } = listpack;
    if (!exceedsNode(this.sizeLimit, listpack.length + text.length, count + 1)) return;
    let index = 0;
    for (let at = LISTPACK_HEADER_BYTES; at < position; at = listpack.next(at)) index++;
    this.enlarge(count);
    this.chain.seek(index);
  }

  private get sizeLimit(): number {
    return this.keyspace.limits['list-max-listpack-size'];
  }
}
