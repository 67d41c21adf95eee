/**
 * StreamWalk: a walk over the entries of a stream between two IDs, forwards or backwards. It skips deleted entries.
 *
 * It searches for the node where the range begins, and then visits one entry after the other. Entries are read in
 * place. A walk is valid until the stream's entries change. Changes of its groups do not matter.
 */
import type { Bytes } from '../../base';
import type { Arena } from '../../storage/memory/arena';
import { StreamId } from './stream-id';
import { StreamNode } from './stream-node';
import type { StreamNodes } from './stream-nodes';
import { TreeCursor } from '../../storage/structures/tree-cursor';

export class StreamWalk {
  /** The current node and entry. */
  readonly node: StreamNode;
  private readonly cursor: TreeCursor;
  private readonly first = new StreamId();
  private readonly last = new StreamId();
  private isBackwards = false;
  private isOver = true;

  constructor(
    arena: Arena,
    private readonly nodes: StreamNodes,
  ) {
    this.node = new StreamNode(arena);
    this.cursor = new TreeCursor(nodes.tree);
  }

  /** The ID of the current entry. */
  get id(): StreamId {
    return this.node.id;
  }

  get fieldCount(): number {
    return this.node.fieldCount;
  }

  /** Points `into` at the name of the next field of the entry. Names and values must be read alternately. */
  name(into: Bytes): Bytes {
    return this.node.name(into);
  }

  /** Points `into` at the value of the field whose name was read last. */
  value(into: Bytes): Bytes {
    return this.node.value(into);
  }

  /**
   * Begins a walk over `first … last`, both included, from one end to the other. The header of the stream's tree
   * of nodes is at `words[at]`.
   */
  start(words: Uint32Array, at: number, first: StreamId, last: StreamId, isBackwards: boolean): void {
    const { cursor } = this;
    const begin = isBackwards ? last : first;
    this.first.set(first);
    this.last.set(last);
    this.isBackwards = isBackwards;
    this.nodes.tree.seek(words, at, begin.score, begin.name(), true, cursor);
    // The entry is in the previous node. If there is none, the first node has only greater IDs, which matters only
    // to a walk forwards.
    this.isOver = !cursor.previous() && (isBackwards || !cursor.next());
    if (this.isOver) return;
    this.enter();
    if (!isBackwards) this.node.passBelow(first);
  }

  /** Moves to the next entry. Returns false after the last one. */
  next(): boolean {
    if (this.isOver) return false;
    const { cursor, node } = this;
    do {
      while (this.isBackwards ? node.previous() : node.next()) {
        if (node.isDeleted) continue;
        if (node.id.compare(this.isBackwards ? this.last : this.first) * this.direction < 0) continue;
        if (node.id.compare(this.isBackwards ? this.first : this.last) * this.direction <= 0) return true;
        this.isOver = true;
        return false;
      }
    } while ((this.isBackwards ? cursor.previous() : cursor.next()) && this.enter());
    this.isOver = true;
    return false;
  }

  private get direction(): number {
    return this.isBackwards ? -1 : 1;
  }

  private enter(): boolean {
    this.node.open(this.cursor.member);
    if (this.isBackwards) this.node.toEnd();
    return true;
  }
}
