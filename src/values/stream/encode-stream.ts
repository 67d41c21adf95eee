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
 *     released ids: number, 16 bytes each
 *   seconds for which receipts are kept | receipts of a producer
 *   producers: number, then for each its name and its receipts: number, then for each its name and its id
 *   receipts ever added | duplicates
 *
 * The time when a consumer was last active was added in RDB version 11, and the first id, the largest deleted id and the
 * numbers of entries added and read in version 10. What follows the groups came with 13, and the released ids with 14.
 * None of these is written in older versions.
 */
import { assert, Bytes, Output } from '../../base';
import { Int64 } from '../../storage/int64';
import type { Address } from '../../storage/memory/arena';
import * as rdb from '../../storage/rdb/format';
import { RdbWriter } from '../../storage/rdb/writer';
import { PLAIN_DELIVERIES_MAX, widenDeliveries } from './deliveries';
import { listOfConsumer, listOfGroup, writePendingList, type FrozenPending, type PendingList } from './frozen-pending';
import type { Stream } from './stream';
import type { StreamGroups } from './stream-groups';
import { StreamId } from './stream-id';
import type { PendingEntries } from './stream-pending';
import { ADDED, DUPLICATES } from './stream-producers';

/** The RDB type of streams in a version. */
export function streamForm(version: number): number {
  if (version >= rdb.RDB_VERSION_VALKEY) return rdb.RDB_STREAM_LISTPACKS_3;
  if (version >= rdb.RDB_VERSION_RELEASED) return rdb.RDB_STREAM_LISTPACKS_5;
  if (version >= rdb.RDB_VERSION_PRODUCERS) return rdb.RDB_STREAM_LISTPACKS_4;
  if (version >= rdb.RDB_VERSION_PACKED_SETS) return rdb.RDB_STREAM_LISTPACKS_3;
  return version >= rdb.RDB_VERSION ? rdb.RDB_STREAM_LISTPACKS_2 : rdb.RDB_STREAM_LISTPACKS;
}

/** The version for a payload. Producers are left out if they need more than `max`; released entries cannot be. */
export function streamVersion(stream: Stream, wanted: number, max = rdb.RDB_VERSION_MAX): number {
  for (const group of stream.groupAddresses())
    if (stream.groups.pending.order.releasedCount(group) > 0) return rdb.RDB_VERSION_RELEASED;
  return stream.ledger !== 0 && streamForm(max) >= rdb.RDB_STREAM_LISTPACKS_4 ? rdb.RDB_VERSION_PRODUCERS : wanted;
}

/** Writes a list of this group or of one of its consumers, with its length. */
type WriteList = (list: PendingList, group: Address) => void;

export class StreamEncoder {
  private readonly id = new StreamId();
  private readonly view = new Bytes();
  private readonly wide = new Int64();
  /** It writes pending entries, which are the same in all versions, to the output of their list. */
  private readonly entryWriter = new RdbWriter(new Output());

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
  writeRest(stream: Stream, writer: RdbWriter, frozen: FrozenPending | null = null): void {
    const { id } = this;
    writer.length(stream.length);
    this.writeId(stream.lastId(id), writer);
    if (writer.version >= rdb.RDB_VERSION) {
      this.writeId(stream.firstId(id), writer);
      this.writeId(stream.maxDeletedId(id), writer);
      this.writeNumber(stream.entriesAdded, writer);
    }
    this.writeGroups(stream, writer, (list) => {
      writer.length(list.count);
      writePendingList(writer.out, list, frozen);
    });
    this.writeProducers(stream, writer);
  }

  /**
   * Writes a stream that has these groups and producers, and takes all entries. Needs version 10 or later.
   * @param pending which of the pending entries it has
   */
  encodeWithoutEntries(stream: Stream, writer: RdbWriter, pending: 'all' | 'released'): void {
    // There are no nodes and no entries. The last, the first and the largest deleted id follow.
    writer.length(0);
    writer.length(0);
    for (let i = 0; i < 3; i++) this.writeId(SMALLEST, writer);
    this.writeNumber(stream.entriesAdded, writer);
    this.writeGroups(stream, writer, (list, group) => {
      const { groups } = stream;
      if (pending === 'all') {
        writer.length(list.count);
        writePendingList(writer.out, list, null);
      } else if (list.owner === group) {
        writer.length(groups.pending.order.releasedCount(group));
        for (const entry of groups.released(group)) list.write(writer.out, entry, groups.pending.id(entry, this.id));
      } else {
        writer.length(0);
      }
    });
    this.writeProducers(stream, writer);
  }

  private writeGroups(stream: Stream, writer: RdbWriter, writeList: WriteList): void {
    const groups = stream.groupAddresses();
    writer.length(groups.length);
    for (const group of groups) this.writeGroup(stream.groups, group, writer, writeList);
  }

  private writeGroup(groups: StreamGroups, group: Address, writer: RdbWriter, writeList: WriteList): void {
    const { pending } = groups;
    writer.string(groups.name(group, this.view));
    this.writeId(groups.lastId(group, this.id), writer);
    if (writer.version >= rdb.RDB_VERSION) this.writeNumber(groups.entriesRead(group), writer);
    writeList(
      listOfGroup(groups, group, (out, entry, id) => this.writeEntry(out, pending, entry, id)),
      group,
    );
    const consumers = groups.consumerAddresses(group);
    writer.length(consumers.length);
    for (const consumer of consumers) {
      writer.string(groups.consumerName(consumer, this.view));
      writer.int64(this.wide.setClamped(groups.seen(consumer)));
      if (writer.version >= rdb.RDB_VERSION_PACKED_SETS) writer.int64(this.wide.setClamped(groups.active(consumer)));
      writeList(listOfConsumer(groups, consumer, writeRawId), group);
    }
    const released = pending.order.releasedCount(group);
    if (streamForm(writer.version) === rdb.RDB_STREAM_LISTPACKS_5) writer.length(released);
    else assert(released === 0, 'entries that XNACK has released need RDB version 14');
    for (const entry of groups.released(group)) writer.raw(pending.id(entry, this.id).name());
  }

  private writeEntry(out: Output, pending: PendingEntries, entry: Address, id: StreamId): void {
    const { entryWriter } = this;
    entryWriter.out = out;
    entryWriter.raw(id.name());
    entryWriter.int64(this.wide.setClamped(pending.delivered(entry)));
    this.writeDeliveries(pending.deliveries(entry), entryWriter);
  }

  private writeProducers(stream: Stream, writer: RdbWriter): void {
    if (streamForm(writer.version) < rdb.RDB_STREAM_LISTPACKS_4) return;
    const { ledger, producers } = stream;
    writer.length(stream.receiptSeconds);
    writer.length(stream.receiptsMax);
    writer.length(producers.size(ledger));
    for (const producer of producers.all(ledger)) {
      writer.string(producers.name(producer, this.view));
      writer.length(producers.size(producer));
      for (const receipt of producers.receiptsOf(producer)) {
        writer.string(producers.name(receipt, this.view));
        this.writeId(producers.id(receipt, this.id), writer);
      }
    }
    this.writeNumber(producers.counter(ledger, ADDED), writer);
    this.writeNumber(producers.counter(ledger, DUPLICATES), writer);
  }

  private writeDeliveries(deliveries: number, writer: RdbWriter): void {
    if (deliveries <= PLAIN_DELIVERIES_MAX) return this.writeNumber(deliveries, writer);
    const exact = widenDeliveries(deliveries);
    writer.wideLength(Number(BigInt.asIntN(32, exact)), Number(exact >> 32n));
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

function writeRawId(out: Output, _entry: Address, id: StreamId): void {
  const { buffer, start, end } = id.name();
  out.bytes(buffer, start, end);
}

const SMALLEST = new StreamId();
