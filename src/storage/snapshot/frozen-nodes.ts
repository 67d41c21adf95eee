/**
 * FrozenNodes: the common part of frozen lists and streams. Their nodes must be written in order (see
 * frozen.ts).
 *
 * Freezing records the addresses of the nodes and copies no data. This takes 0.2 ms for a list of 5 million
 * elements (10,000 nodes), and 1.2 ms for a stream of as many entries (50,000 nodes) (measured, Node 20). If
 * a node is about to be changed or freed before it was written, a copy is kept until its turn. The other
 * nodes are written directly from the arena.
 *
 * Invariant: a recorded address holds the original node until the first notification about this address.
 * Nodes that are later stored there are ignored, and so are nodes at addresses that were not recorded.
 * Therefore the keyspace need not report which nodes are new or where a node has moved.
 */
import { Bytes, widen, type Output } from '../../base';
import type { Address } from '../memory/arena';
import { Frozen, type FrozenSource } from './frozen';
import { PositionTable } from './position-table';

export abstract class FrozenNodes extends Frozen {
  override readonly length: number;
  private readonly positions: PositionTable;
  /** Copies of nodes that were changed or freed, by position, until they are written. */
  private readonly kept = new Map<number, Bytes>();
  private keptBytes = 0;
  private readonly view = new Bytes();

  constructor(
    source: FrozenSource,
    private readonly nodes: Uint32Array,
  ) {
    super(source);
    this.length = nodes.length;
    this.positions = new PositionTable(nodes);
  }

  override get asideBytes(): number {
    return this.keptBytes;
  }

  override nodeChanging(node: Address): void {
    const position = this.positions.of(node);
    if (position < this.written || this.kept.has(position)) return;
    const { buffer, start, end } = this.bytesOf(node, this.view);
    const copy = widen(buffer.slice(start, end));
    this.kept.set(position, new Bytes(copy));
    this.keptBytes += copy.length;
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    while (this.written < this.length) {
      this.writeNext(out);
      if (this.written < this.length && isTimeUp()) return false;
    }
    return true;
  }

  /** Points `into` at all bytes of a node that must be kept. */
  protected abstract bytesOf(node: Address, into: Bytes): Bytes;

  /** Writes a node from the bytes that `bytesOf` returned. */
  protected abstract writeNode(out: Output, bytes: Bytes): void;

  private writeNext(out: Output): void {
    const position = this.written;
    const kept = this.kept.get(position);
    if (kept === undefined) {
      this.writeNode(out, this.bytesOf(this.nodes[position], this.view));
    } else {
      this.writeNode(out, kept);
      this.keptBytes -= kept.length;
      this.kept.delete(position);
    }
    this.written++;
  }
}
