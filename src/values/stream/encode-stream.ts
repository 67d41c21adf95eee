/**
 * StreamEncoder: writes streams as RDB bytes:
 *
 *   nodes: number, then for each its id (a string of 16 bytes, big-endian) and its listpack (a string)
 *   entries | last id | first id | largest deleted id | entries ever added                       ids: two lengths each
 *   groups: number, then for each
 *     name | last id | entries read (2^64 − 1: unknown)
 *     pending: number, then for each its id (16 bytes), delivery time (int64, ms), number of deliveries (a length)
 *     consumers: number, then for each
 *       name | last seen (int64, ms) | last active (the same; −1: never) | its pending ids: number, 16 bytes each
 *
 * The time when a consumer was last active was added in RDB version 11, and the first id, the largest deleted id and the
 * numbers of entries added and read in version 10. They are not written in older versions.
 */
import { Bytes } from '../../base';
import { Int64 } from '../../storage/int64';
import type { Address } from '../../storage/memory/arena';
import { RDB_VERSION, RDB_VERSION_PACKED_SETS } from '../../storage/rdb/format';
import type { RdbWriter } from '../../storage/rdb/writer';
import type { Stream } from './stream';
import type { StreamGroups } from './stream-groups';
import { StreamId } from './stream-id';

export class StreamEncoder {
  private readonly id = new StreamId();
  private readonly view = new Bytes();
  private readonly wide = new Int64();

  /** Writes the stream that the cursor points at, without its type. */
  encode(stream: Stream, writer: RdbWriter): void {
    writer.length(stream.nodeCount);
    stream.eachNode((nodeId, listpack) => {
      this.writeNode(nodeId.name(), listpack, writer);
    });
    this.writeRest(stream, writer);
  }

  writeNode(id: Bytes, listpack: Bytes, writer: RdbWriter): void {
    writer.string(id);
    writer.string(listpack);
  }

  /** Writes everything that follows the nodes. */
  writeRest(stream: Stream, writer: RdbWriter): void {
    const { id } = this;
    writer.length(stream.length);
    this.writeId(stream.lastId(id), writer);
    if (writer.version >= RDB_VERSION) {
      this.writeId(stream.firstId(id), writer);
      this.writeId(stream.maxDeletedId(id), writer);
      this.writeNumber(stream.entriesAdded, writer);
    }
    this.writeGroups(stream, writer);
  }

  /** Writes a stream that has these groups, and to which all entries can still be added. Needs version 10 or later. */
  encodeWithoutEntries(stream: Stream, writer: RdbWriter): void {
    // There are no nodes and no entries. The last, the first and the largest deleted id follow.
    writer.length(0);
    writer.length(0);
    for (let i = 0; i < 3; i++) this.writeId(SMALLEST, writer);
    this.writeNumber(stream.entriesAdded, writer);
    this.writeGroups(stream, writer);
  }

  private writeGroups(stream: Stream, writer: RdbWriter): void {
    const groups = stream.groupAddresses();
    writer.length(groups.length);
    for (const group of groups) this.writeGroup(stream.groups, group, writer);
  }

  private writeGroup(groups: StreamGroups, group: Address, writer: RdbWriter): void {
    const { pending } = groups;
    writer.string(groups.name(group, this.view));
    this.writeId(groups.lastId(group, this.id), writer);
    if (writer.version >= RDB_VERSION) this.writeNumber(groups.entriesRead(group), writer);
    writer.length(groups.pendingOfGroup(group));
    for (const walk = groups.pendingFrom(group, SMALLEST); walk.next();) {
      writer.raw(walk.id.name());
      writer.int64(this.wide.setClamped(pending.delivered(walk.entry)));
      this.writeNumber(pending.deliveries(walk.entry), writer);
    }
    const consumers = groups.consumerAddresses(group);
    writer.length(consumers.length);
    for (const consumer of consumers) {
      writer.string(groups.consumerName(consumer, this.view));
      writer.int64(this.wide.setClamped(groups.seen(consumer)));
      if (writer.version >= RDB_VERSION_PACKED_SETS) writer.int64(this.wide.setClamped(groups.active(consumer)));
      writer.length(groups.pendingOfConsumer(consumer));
      for (const walk = groups.pendingOfConsumerFrom(consumer, SMALLEST); walk.next();) writer.raw(walk.id.name());
    }
  }

  private writeId(id: StreamId, writer: RdbWriter): void {
    writer.wideLength(id.msLow, id.msHigh);
    writer.wideLength(id.seqLow, id.seqHigh);
  }

  /** Writes an integer as a length; −1 becomes 2^64 − 1. */
  private writeNumber(value: number, writer: RdbWriter): void {
    const { low, high } = this.wide.setClamped(value);
    writer.wideLength(low, high);
  }
}

const SMALLEST = new StreamId();
