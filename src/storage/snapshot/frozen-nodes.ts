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
import { SPREAD } from './marks';

export abstract class FrozenNodes extends Frozen {
  override readonly length: number;
  private readonly positions: PositionTable;
  /** Copies of nodes that were changed or freed, by position, until they are written. */
  private readonly kept = new Map<number, Bytes>();
  private keptBytes = 0;
  private readonly view = new Bytes();

  constructor(
    source: FrozenSource,
    protected readonly nodes: Uint32Array,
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

const NOWHERE = -1;

/**
 * Finds the position of a number in a fixed array of distinct numbers. Frozen lists and
 * streams use it to find the address of a node.
 *
 * This is an open-addressed hash table of positions that is at most half full. It takes 8 to 16 bytes per
 * number in addition to the array.
 */
export class PositionTable {
  /** Positions, counted from 1. 0 marks an empty slot. */
  private readonly table: Uint32Array;
  private readonly shift: number;

  constructor(private readonly values: Uint32Array) {
    const bits = 33 - Math.clz32(values.length);
    this.shift = 32 - bits;
    this.table = new Uint32Array(1 << bits);
    const mask = this.table.length - 1;
    for (let place = 0; place < values.length; place++) {
      let at = this.slotOf(values[place]);
      while (this.table[at] !== 0) at = (at + 1) & mask;
      this.table[at] = place + 1;
    }
  }

  /** The position of a number; −1 if the array does not contain it. */
  of(value: number): number {
    const { values, table } = this;
    const mask = table.length - 1;
    for (let at = this.slotOf(value); table[at] !== 0; at = (at + 1) & mask) {
      if (values[table[at] - 1] === value) return table[at] - 1;
    }
    return NOWHERE;
  }

  private slotOf(value: number): number {
    return Math.imul(value, SPREAD) >>> this.shift;
  }
}
