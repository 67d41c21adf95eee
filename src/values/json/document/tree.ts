/**
 * Tree: changes a large document (nodes.ts) at the piece on which its finger stands.
 *
 * A change that fits into the block of its piece is made there. Otherwise the new text of the piece goes through the
 * builder, and the resulting pieces take the place of the old one. This one way splits leaves, shrinks them, and makes
 * values large. Neighbours are not merged: a node shrinks with its contents, and disappears with the last of them.
 *
 * Invariants: all new nodes exist before an old one is changed, so a lack of memory leaves a valid document. Snapshot
 * walks are notified before a node is changed or freed, except for its parent and its table, which they do not read.
 */
import type { Bytes } from '../../../base';
import type { PartListener, Recoder } from '../../../storage/compression/parts';
import type { Keyspace } from '../../../storage/keyspace';
import type { Address } from '../../../storage/memory/arena';
import type { ReclaimJob } from '../../../storage/memory/reclaimer';
import { NO_TEXT } from '../../../storage/snapshot/format';
import { unescapedLength } from '../text/strings';
import { COMMA, OPEN_ARRAY } from '../text/syntax';
import { TextBuffer } from '../text/text-buffer';
import { Builder } from './builder';
import { Finger } from './finger';
import { Names } from './names';
import {
  BRANCH,
  BYTES,
  CHILDREN,
  COUNT,
  HEAD_BYTES,
  LARGE,
  LEAF,
  Nodes,
  PARENT,
  START_BYTES,
  START_MAX,
  TEXT_AT,
  TOP,
  writeStart,
  type Shape,
} from './nodes';

const NODES_PER_TIME_CHECK = 100;
/** A step of the compactor covers so many bytes of the text. */
const RELOCATED_BYTES = 32 * 1024;
const RECODED_BYTES = 4 * 1024;

/** Returns the node that takes the place of another, which may be the same. @param start the offset of its text in the step */
type Mover = (node: Address, start: number) => Address;

export class Tree {
  readonly nodes: Nodes;
  readonly finger: Finger;
  readonly names: Names;
  readonly builder: Builder;
  private readonly scratch = new TextBuffer();

  constructor(
    private readonly keyspace: Keyspace,
    private readonly type: number,
    private readonly shape: Shape,
    private readonly listener: PartListener,
  ) {
    this.nodes = new Nodes(keyspace.arena);
    this.finger = new Finger(this.nodes);
    this.names = new Names(keyspace, this.nodes);
    this.builder = new Builder(this.nodes, this.names, shape);
  }

  /** Replaces a range of the leaf that lies in the value of one item. */
  splice(from: number, to: number, text: Bytes): void {
    const { nodes } = this;
    const { piece } = this.finger;
    const growth = text.length - (to - from);
    if (growth === 0 ? nodes.isCompressed(piece) : !this.fits(piece, growth)) return this.rewrite(from, to, text);
    this.changing(piece);
    nodes.spliceText(piece, from, to, text);
    if (growth === 0) return;
    nodes.moveItems(piece, nodes.itemAt(piece, from) + 1, 0, growth);
    this.updateAbove(piece, piece);
  }

  /** Replaces the large value, which must not be the root. */
  replaceLarge(text: Bytes): void {
    const item = this.scratch.clear();
    this.nodes.writeName(this.finger.piece, item);
    item.add(text);
    item.byte(COMMA);
    this.exchange(this.finger.piece, item.view(), 'instead');
  }

  /** Inserts items before the one with this index in the piece. A member can only be added at the end. */
  insert(index: number, items: Bytes, isSingle: boolean): void {
    const { names, nodes } = this;
    const { owner, piece } = this.finger;
    const at = nodes.itemStart(piece, index);
    if (nodes.kind(piece) === LARGE) {
      this.exchange(piece, items, index === 0 ? 'before' : 'after');
    } else if (isSingle && this.fits(piece, items.length + START_BYTES)) {
      this.changing(piece);
      nodes.spliceText(piece, at, at, items);
      nodes.moveItems(piece, index, 1, items.length);
      writeStart(nodes.u8(piece), nodes.startsAt(piece), index, at);
      names.add(owner, piece, index);
      this.updateAbove(piece, piece);
    } else {
      this.rewrite(at, at, items);
    }
    names.indexIfLong(owner, this.shape.searchedMax);
  }

  /** Removes up to `wanted` items from this index in the piece on, and returns how many. The owner must keep an item. */
  remove(index: number, wanted: number): number {
    const { nodes } = this;
    const { owner, piece } = this.finger;
    const count = Math.min(wanted, nodes.get(piece, COUNT) - index);
    if (count === nodes.get(piece, COUNT)) return this.removeWhole(piece, wanted);
    const from = nodes.itemStart(piece, index);
    const to = nodes.itemStart(piece, index + count);
    if (this.fits(piece, from - to - count * START_BYTES)) {
      this.changing(piece);
      this.names.remove(owner, piece, index, count);
      nodes.spliceText(piece, from, to, NO_TEXT);
      nodes.moveItems(piece, index + count, -count, from - to);
      this.updateAbove(piece, piece);
    } else {
      this.rewrite(from, to, NO_TEXT);
    }
    return count;
  }

  /** Adds escaped characters to the chunk. */
  append(text: Bytes): void {
    const { nodes } = this;
    const { piece } = this.finger;
    const end = nodes.get(piece, BYTES);
    if (!this.fits(piece, text.length)) return this.rewrite(end, end, text);
    this.changing(piece);
    nodes.spliceText(piece, end, end, text);
    nodes.set(piece, COUNT, nodes.get(piece, COUNT) + unescapedLength(text.buffer, text.start, text.end));
    this.updateAbove(piece, piece);
  }

  /** Creates a job that frees a root, or a node that `discard` has taken out of its document. */
  reclaimJob(first: Address): ReclaimJob {
    const { names, nodes } = this;
    const { walks } = this.keyspace;
    const root = nodes.get(first, PARENT);
    const pending = [first];
    let tablePosition = 0;
    return (isTimeUp) => {
      for (let freed = 1; pending.length > 0; freed++) {
        if (freed % NODES_PER_TIME_CHECK === 0 && isTimeUp()) return false;
        const node = pending[pending.length - 1];
        const kind = nodes.kind(node);
        if (kind === LARGE) tablePosition = names.dismantle(node, tablePosition, isTimeUp);
        if (tablePosition !== 0) return false;
        pending.pop();
        if (kind === LARGE) pending.push(nodes.get(node, TOP));
        else if (kind === BRANCH) pending.push(...nodes.children(node));
        if (walks.isAny) walks.formerNodeChanging(this.type, root, node);
        nodes.free(node);
      }
      return true;
    };
  }

  /** See `Collection.relocate`. A position is an offset in the text. The root may just have moved. */
  relocate(root: Address, position: number): number {
    const { keyspace, names, nodes } = this;
    if (position === 0) names.relocate(root);
    return this.step(root, position, RELOCATED_BYTES, (old, start) => {
      const node = keyspace.arena.relocate(old, nodes.blockSize(old));
      if (nodes.kind(node) === LARGE && start >= 0) names.relocate(node);
      return node;
    });
  }

  /** See `Collection.recode`. A position is an offset in the text, and so is the number of a part. */
  recode(root: Address, position: number, recoder: Recoder): number {
    const { nodes } = this;
    return this.step(root, position, RECODED_BYTES, (old, start) => {
      const kind = nodes.kind(old);
      const made = kind === LARGE || kind === BRANCH ? 0 : nodes.recode(old, position + start, recoder);
      if (made !== 0) nodes.free(old);
      return made || old;
    });
  }

  private step(root: Address, position: number, bytes: number, move: Mover): number {
    this.moveBelow(root, root, -position, bytes, move);
    return position + bytes < this.nodes.get(root, BYTES) ? position + bytes : Infinity;
  }

  /** @param start where the text of the branch or large value begins, counted from the beginning of the step */
  private moveBelow(parent: Address, owner: Address, start: number, bytes: number, move: Mover): void {
    const { names, nodes } = this;
    const children = parent === owner ? [nodes.get(parent, TOP)] : nodes.children(parent);
    for (const child of children) nodes.set(child, PARENT, parent);
    if (parent === owner) start += nodes.get(parent, HEAD_BYTES);
    for (const old of children) {
      const end = start + nodes.get(old, BYTES);
      if (end > 0 && start < bytes) {
        const node = move(old, start);
        const kind = nodes.kind(node);
        nodes.set(parent, parent === owner ? TOP : nodes.entryOf(parent, old), node);
        if (node !== old && kind !== BRANCH) names.moved(owner, old, node);
        if (kind === BRANCH || kind === LARGE) this.moveBelow(node, kind === LARGE ? node : owner, start, bytes, move);
      }
      start = end;
    }
  }

  /** Whether a leaf or chunk that grows by so many bytes fits into its block, and fills at least half of it. */
  private fits(piece: Address, growth: number): boolean {
    const { nodes } = this;
    const startsBytes = nodes.kind(piece) === LEAF ? nodes.get(piece, COUNT) * START_BYTES : 0;
    const needed = TEXT_AT + nodes.get(piece, BYTES) + startsBytes + growth;
    const size = nodes.blockSize(piece);
    return !nodes.isCompressed(piece) && needed <= size && 2 * needed >= size && needed <= START_MAX;
  }

  /** Makes the leaf or chunk anew, with a range replaced. */
  private rewrite(from: number, to: number, text: Bytes): void {
    const { buffer, limit, piece } = this.finger;
    const base = this.finger.from + this.finger.shift;
    const changed = this.scratch.clear();
    changed.bytes(buffer, base, base + from);
    changed.add(text);
    changed.bytes(buffer, base + to, limit);
    this.exchange(piece, changed.view(), 'instead');
  }

  /** Removes a piece, or in an array the highest branch that begins with it and has at most `wanted` items. */
  private removeWhole(node: Address, wanted: number): number {
    const { nodes } = this;
    const parent = nodes.get(node, PARENT);
    const isCovered = nodes.child(parent, 0) === node && nodes.get(parent, COUNT) <= wanted;
    if (isCovered && nodes.opener(this.finger.owner) === OPEN_ARRAY) return this.removeWhole(parent, wanted);
    const count = nodes.get(node, COUNT);
    this.exchange(node, NO_TEXT, 'instead');
    return count;
  }

  /** Makes pieces of a text, and puts them beside a node or in its place. */
  private exchange(old: Address, text: Bytes, where: 'before' | 'instead' | 'after'): void {
    const { builder, names, nodes } = this;
    const { owner } = this.finger;
    const bytes = text.length;
    let pieces: Address[];
    try {
      pieces = text.length === 0 ? [] : builder.pieces(nodes.opener(owner), text);
      if (where === 'instead') this.relink(old, pieces);
      else this.relink(old, where === 'before' ? [...pieces, old] : [old, ...pieces]);
      builder.commit();
    } finally {
      builder.rollBack();
      this.scratch.clear();
    }
    for (const piece of pieces) names.add(owner, piece, 0);
    this.reportPlain(bytes);
    if (where !== 'instead') return;
    names.remove(owner, old, 0, nodes.get(old, COUNT));
    this.discard(old);
    this.lowerTop(owner);
  }

  /** Later changes may shift the new text away from these offsets. */
  private reportPlain(bytes: number): void {
    const { finger, listener } = this;
    for (let at = 0; at < bytes; at += RECODED_BYTES)
      listener.partWritten(finger.from + at, Math.min(bytes - at, RECODED_BYTES));
    listener.partMissed(bytes);
  }

  /** Puts any number of nodes in the place of one. A branch whose number of children changes is made anew. */
  private relink(old: Address, fresh: readonly Address[]): void {
    const { builder, nodes } = this;
    const parent = nodes.get(old, PARENT);
    if (fresh.length === 1 || nodes.kind(parent) === LARGE) {
      const top = builder.top(fresh);
      nodes.set(top, PARENT, parent);
      return this.updateAbove(old, top);
    }
    const siblings = nodes.children(parent);
    const index = siblings.indexOf(old);
    const branches = builder.branches(siblings.slice(0, index).concat(fresh, siblings.slice(index + 1)));
    this.relink(parent, branches);
    nodes.adopt(branches);
    this.free(parent);
  }

  /** Corrects all nodes above one that has changed, or that has taken the place of `old`. */
  private updateAbove(old: Address, node: Address): void {
    const { nodes } = this;
    for (let parent = nodes.get(node, PARENT); parent !== 0; parent = nodes.get(node, PARENT)) {
      this.changing(parent);
      if (nodes.kind(parent) === LARGE) nodes.setTop(parent, node);
      else nodes.setEntry(parent, nodes.entryOf(parent, old), node);
      old = node = parent;
    }
  }

  /** Removes the branches with one child from the top of a value that has just changed. */
  private lowerTop(value: Address): void {
    const { nodes } = this;
    const top = nodes.get(value, TOP);
    if (nodes.kind(top) !== BRANCH || nodes.get(top, CHILDREN) > 1) return;
    nodes.setTop(value, nodes.child(top, 0));
    this.free(top);
    this.lowerTop(value);
  }

  /** Frees a node and all below it, in slices if that is much. Its parent tells the job which document a walk may need. */
  private discard(node: Address): void {
    const kind = this.nodes.kind(node);
    if (kind !== LARGE && kind !== BRANCH) return this.free(node);
    this.nodes.set(node, PARENT, this.finger.root);
    this.keyspace.discardRoot(this.type, node);
  }

  private free(node: Address): void {
    this.changing(node);
    this.nodes.free(node);
  }

  private changing(node: Address): void {
    const { walks } = this.keyspace;
    if (walks.isAny) walks.nodeChanging(this.finger.root, node);
  }
}
