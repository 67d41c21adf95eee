/**
 * StreamDecoder: reads streams from untrusted RDB bytes. It accepts all forms that encode-stream.ts describes.
 *
 * Values that an older format lacks are estimated as Redis does it. Inconsistent data is refused: invalid
 * nodes (see stream-check.ts), counts that do not match, and entries that are pending for two consumers or
 * for none, unless they are released.
 */
import { IDMP_DURATION_SECONDS, IDMP_MAXSIZE, Bytes } from '../../base';
import type { Address } from '../../storage/memory/arena';
import { Int64 } from '../../storage/int64';
import type { Stream } from './stream';
import { UNKNOWN } from './stream-groups';
import { STREAM_ID_BYTES, StreamId } from './stream-id';
import type { ValueDecoder } from '../../storage/rdb/decode';
import * as rdb from '../../storage/rdb/format';
import type { RdbReader } from '../../storage/rdb/reader';
import type { Steps } from '../../storage/value-type';
import { narrowDeliveries, PLAIN_DELIVERIES_MAX } from './deliveries';
import { ADDED, DUPLICATES } from './stream-producers';
import { StreamCheck } from './stream-check';

const HALF = 2 ** 32;

export class StreamDecoder {
  private readonly check = new StreamCheck();
  private readonly id = new StreamId();
  private readonly wide = new Int64();
  private readonly text = new Bytes();
  private readonly bytes = new Bytes();

  constructor(private readonly into: ValueDecoder) {}

  /**
   * Reads a stream of the given RDB type into `stream`, which must point at a missing key. If the data is
   * invalid, the reader fails.
   */
  *decode(stream: Stream, type: number, reader: RdbReader): Steps {
    stream.create();
    yield* this.readNodes(stream, reader);
    if (reader.length() !== this.check.entries) return reader.fail();
    if (this.readId(reader).compare(this.check.lastId) < 0) return reader.fail();
    stream.setLastId(this.id);
    if (type === rdb.RDB_STREAM_LISTPACKS) {
      stream.entriesAdded = stream.length;
    } else {
      // The first id is already known from the nodes.
      this.readId(reader);
      stream.setMaxDeletedId(this.readId(reader));
      stream.entriesAdded = this.readNumber(reader);
    }
    for (let left = reader.length(); left > 0 && !reader.isFailed; left--) yield* this.readGroup(stream, type, reader);
    if (type >= rdb.RDB_STREAM_LISTPACKS_4) yield* this.readProducers(stream, reader);
  }

  /** A stream that has never had producers, and has the limits of a new stream, gets no ledger. */
  private *readProducers(stream: Stream, reader: RdbReader): Steps {
    const seconds = this.readNumber(reader);
    const receiptsMax = this.readNumber(reader);
    if (seconds < 1 || seconds > IDMP_DURATION_SECONDS.max) return reader.fail();
    if (receiptsMax < 1 || receiptsMax > IDMP_MAXSIZE.max) return reader.fail();
    stream.setReceiptLimits(seconds, receiptsMax);
    for (let left = reader.length(); left > 0 && !reader.isFailed; left--) {
      const producer = stream.openProducer(reader.string(this.text));
      for (let receipts = reader.length(); receipts > 0; receipts--) {
        const name = reader.string(this.text);
        this.readId(reader);
        if (reader.isFailed) return;
        stream.addReceipt(producer, name, this.id);
      }
      if (this.into.mustPause(reader)) yield;
    }
    for (const counter of [ADDED, DUPLICATES] as const) {
      const count = this.readNumber(reader);
      if (count > 0) stream.producers.count(stream.changeLedger(), counter, count);
    }
  }

  private *readNodes(stream: Stream, reader: RdbReader): Steps {
    const { check, id } = this;
    check.start();
    for (let left = reader.length(); left > 0; left--) {
      const name = reader.string(this.text);
      const bytes = reader.string(this.bytes);
      if (reader.isFailed || name.length !== STREAM_ID_BYTES) return reader.fail();
      id.readName(name.buffer, name.start);
      const { entries } = check;
      if (!check.accepts(id, bytes)) return reader.fail();
      stream.appendNode(id, bytes, check.entries - entries);
      if (this.into.mustPause(reader)) yield;
    }
  }

  private *readGroup(stream: Stream, type: number, reader: RdbReader): Steps {
    const { groups } = stream;
    const name = reader.string(this.text);
    this.readId(reader);
    const hasEntriesRead = type !== rdb.RDB_STREAM_LISTPACKS;
    const entriesRead = hasEntriesRead ? this.readNumber(reader) : stream.countUpTo(this.id);
    if (reader.isFailed || stream.findGroup(name) !== 0) return reader.fail();
    const group = stream.createGroup(name, this.id, entriesRead);
    const pending = reader.length();
    for (let left = pending; left > 0; left--) {
      this.readRawId(reader);
      const deliveredMs = this.readTime(reader);
      const deliveries = this.readDeliveries(reader);
      if (reader.isFailed || !groups.addUnassigned(group, this.id, deliveredMs, deliveries)) return reader.fail();
      if (this.into.mustPause(reader)) yield;
    }
    let assigned = 0;
    for (let left = reader.length(); left > 0 && !reader.isFailed; left--) {
      assigned += yield* this.readConsumer(stream, group, type, reader);
      if (this.into.mustPause(reader)) yield;
    }
    const released = type >= rdb.RDB_STREAM_LISTPACKS_5 ? reader.length() : 0;
    if (assigned + released !== pending) return reader.fail();
    for (let left = released; left > 0; left--) {
      this.readRawId(reader);
      const entry = reader.isFailed ? 0 : groups.findPending(group, this.id);
      if (entry === 0 || groups.pending.consumer(entry) !== 0) return reader.fail();
      groups.release(group, entry, this.id);
      if (this.into.mustPause(reader)) yield;
    }
    if (groups.pending.order.releasedCount(group) !== released) reader.fail();
  }

  /** Reads a consumer. Returns the number of its pending entries. */
  private *readConsumer(stream: Stream, group: Address, type: number, reader: RdbReader): Steps<number> {
    const { groups } = stream;
    const name = reader.string(this.text);
    const seenMs = this.readTime(reader);
    const activeMs = type >= rdb.RDB_STREAM_LISTPACKS_3 ? this.readTime(reader) : seenMs;
    if (reader.isFailed || groups.findConsumer(group, name) !== 0) {
      reader.fail();
      return 0;
    }
    const consumer = groups.createConsumer(group, name, seenMs);
    groups.setActive(consumer, activeMs);
    const pending = reader.length();
    for (let left = pending; left > 0; left--) {
      this.readRawId(reader);
      if (reader.isFailed || !groups.assignPending(group, consumer, this.id)) {
        reader.fail();
        return 0;
      }
      if (this.into.mustPause(reader)) yield;
    }
    return pending;
  }

  /** Reads an id that is written as two lengths into `id`. */
  private readId(reader: RdbReader): StreamId {
    const { id, wide } = this;
    reader.wideLength(wide);
    id.msHigh = wide.high | 0;
    id.msLow = wide.low;
    reader.wideLength(wide);
    id.seqHigh = wide.high | 0;
    id.seqLow = wide.low;
    return id;
  }

  /** Reads an id of 16 bytes into `id`. */
  private readRawId(reader: RdbReader): void {
    const { buffer, start, end } = reader.raw(STREAM_ID_BYTES, this.text);
    if (end - start === STREAM_ID_BYTES) this.id.readName(buffer, start);
  }

  /**
   * Reads a number that is written as a length; 2^64 − 1 means UNKNOWN. Values above 2^53 − 1 become 2^53 −
   * 1, as in commands.
   */
  private readNumber(reader: RdbReader): number {
    const { wide } = this;
    reader.wideLength(wide);
    if ((wide.high & wide.low) === -1) return UNKNOWN;
    return Math.min(Number.MAX_SAFE_INTEGER, (wide.high >>> 0) * HALF + (wide.low >>> 0));
  }

  private readDeliveries(reader: RdbReader): number {
    const count = this.readNumber(reader);
    if (count <= PLAIN_DELIVERIES_MAX) return count;
    return narrowDeliveries((BigInt(this.wide.high >>> 0) << 32n) + BigInt(this.wide.low >>> 0));
  }

  /** Reads 64 bits of milliseconds, limited to the safe integers. */
  private readTime(reader: RdbReader): number {
    const { wide } = this;
    reader.int64(wide);
    const timeMs = wide.high * HALF + (wide.low >>> 0);
    return Math.max(Number.MIN_SAFE_INTEGER, Math.min(Number.MAX_SAFE_INTEGER, timeMs));
  }
}
