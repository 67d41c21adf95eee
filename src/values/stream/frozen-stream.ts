/**
 * FrozenStream: a large stream as it was when a walk began (see frozen-nodes.ts). Each node has the id of its
 * first entry and a listpack. After the nodes comes the rest: the ids and counts of the stream, and its
 * groups.
 *
 * The rest is encoded completely at freezing and kept until the nodes are written, so later changes of groups
 * need not be observed. For most streams this is little data. But it grows with the number of pending
 * entries, by about 0.25 µs and 41 bytes for each: with 100,000 pending entries, freezing takes 25 ms
 * (measured, Node 20).
 */
import { Bytes, Output } from '../../base';
import type { Address } from '../../storage/memory/arena';
import type { FrozenSource } from '../../storage/snapshot/frozen';
import { FrozenNodes } from '../../storage/snapshot/frozen-nodes';
import type { Stream } from './stream';
import { STREAM_ID_BYTES, StreamId } from './stream-id';
import { StreamNodes } from './stream-nodes';

export class FrozenStream extends FrozenNodes {
  private readonly streamNodes: StreamNodes;
  private readonly rest = new Output();
  private readonly id = new StreamId();
  private readonly listpack = new Bytes();

  /** `stream` must point at the record. */
  constructor(source: FrozenSource, stream: Stream) {
    super(source, stream.nodeAddresses());
    this.streamNodes = new StreamNodes(this.keyspace.arena);
    this.format.streamRest(this.rest, this, stream);
  }

  override get asideBytes(): number {
    return super.asideBytes + this.rest.length;
  }

  protected override writeRest(out: Output, isTimeUp: () => boolean): boolean {
    if (!super.writeRest(out, isTimeUp)) return false;
    out.append(this.rest);
    return true;
  }

  /** Returns the listpack together with the id, which is stored directly before it. */
  protected override bytesOf(node: Address, into: Bytes): Bytes {
    const { buffer, start, end } = this.streamNodes.bytes(node, into);
    return into.set(buffer, start - STREAM_ID_BYTES, end);
  }

  protected override writeNode(out: Output, { buffer, start, end }: Bytes): void {
    const id = this.id.readName(buffer, start);
    this.format.streamNode(out, this, id, this.listpack.set(buffer, start + STREAM_ID_BYTES, end));
  }
}
