/**
 * RdbFormat: writes a snapshot as an RDB file (see rdb/format.ts for its parts):
 *
 *   header | auxiliary fields | function libraries
 *   for each database: its number and sizes; for each key: expiry, usage, type, key, value
 *   end marker | CRC-64 of everything before it (added by the writer of the file: see file.ts)
 *
 * Strings above 64 KiB are not compressed, because this would take longer than a slice of a walk may. A
 * database may be selected more than once, because keys that change are written early.
 */
import { Bytes, Output } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { Int64 } from '../int64';
import { ValueEncoder, writeListNode } from '../rdb/encode';
import { StreamEncoder } from '../../values/stream/encode-stream';
import {
  OPCODE_AUX,
  OPCODE_DATABASE,
  OPCODE_END,
  OPCODE_EXPIRY_MS,
  OPCODE_FREQUENCY,
  OPCODE_FUNCTION,
  OPCODE_IDLE,
  OPCODE_RESIZE,
  RDB_HASH,
  RDB_LIST_QUICKLIST_2,
  RDB_SET,
  RDB_SORTED_SET_2,
  RDB_STREAM_LISTPACKS_2,
  RDB_STREAM_LISTPACKS_3,
  RDB_VERSION,
  RDB_VERSION_PACKED_SETS,
} from '../rdb/format';
import { expiringHashType, writeExpiringField, writeSoonestExpiry } from '../../values/hash/field-expiries';
import { olderTypeOf } from '../rdb/older-forms';
import { headerOf, versionWithFieldExpiries } from '../rdb/versions';
import { RdbWriter } from '../rdb/writer';
import { NO_EXPIRY, TYPE_HASH, TYPE_LIST, TYPE_SET, TYPE_SORTED_SET } from '../memory/records';
import type { Stream } from '../../values/stream/stream';
import type { StreamId } from '../../values/stream/stream-id';
import type { LargeValue, SnapshotFormat } from './format';

export interface RdbFormatOptions {
  /** Whether strings are compressed (`rdbcompression`). */
  readonly compresses: boolean;
  /** The RDB version to write. If fields of hashes have expiries, the file gets the version that has them. */
  readonly version: number;
  /** Auxiliary fields, which describe the file: names and values. */
  readonly aux: readonly (readonly [name: string, value: string])[];
  /** The code of the function libraries. */
  readonly functions: readonly Uint8Array[];
}

export class RdbFormat implements SnapshotFormat {
  /** Created with the first key, because the start of a snapshot must be fast. */
  private madeEncoder: ValueEncoder | null = null;
  private readonly streams = new StreamEncoder();
  private readonly writer: RdbWriter;
  private readonly expiry = new Int64();
  private readonly key = new Bytes();

  constructor(
    private readonly keyspace: Keyspace,
    private readonly options: RdbFormatOptions,
  ) {
    this.writer = new RdbWriter(new Output());
    this.writer.compresses = options.compresses;
    this.writer.isExact = false;
    this.writer.version = options.version;
  }

  begin(out: Output): void {
    const writer = this.over(out);
    const { aux, functions } = this.options;
    const version = this.keyspace.hasFieldExpiries ? versionWithFieldExpiries(writer.version) : writer.version;
    writer.raw(Bytes.of(headerOf(version)));
    for (const [name, value] of aux) {
      writer.byte(OPCODE_AUX);
      writer.string(Bytes.of(name));
      writer.string(Bytes.of(value));
    }
    // Older versions refuse a file with function libraries.
    for (const library of version < RDB_VERSION ? [] : functions) {
      writer.byte(OPCODE_FUNCTION);
      writer.stringAt(library, 0, library.length);
    }
  }

  database(out: Output, index: number, sizes: { readonly keys: number; readonly expiring: number } | null): void {
    const writer = this.over(out);
    writer.byte(OPCODE_DATABASE);
    writer.length(index);
    if (sizes === null) return;
    writer.byte(OPCODE_RESIZE);
    writer.length(sizes.keys);
    writer.length(sizes.expiring);
  }

  whole(out: Output, database: Database, record: Address): void {
    const writer = this.over(out);
    const { records } = this.keyspace;
    const key = records.key(record, this.key);
    const type = this.encoder.typeOf(record, writer.version);
    this.head(type, key, records.expiry(record), records.access(record));
    this.encoder.encode(database, record, writer);
  }

  open(out: Output, value: LargeValue): void {
    const writer = this.over(out);
    const soonest = value.soonestFieldExpiry ?? Infinity;
    const type = soonest === Infinity ? largeTypeOf(value.type, writer.version) : expiringHashType(writer.version);
    this.head(type, value.key, value.expiryAtMs, value.access);
    if (soonest !== Infinity) writeSoonestExpiry(writer, soonest);
    writer.length(value.length);
  }

  field(out: Output, value: LargeValue, name: Bytes, text: Bytes, expiryAtMs = NO_EXPIRY): void {
    const writer = this.over(out);
    const soonest = value.soonestFieldExpiry ?? Infinity;
    if (soonest !== Infinity) return writeExpiringField(writer, name, text, expiryAtMs, soonest);
    writer.string(name);
    writer.string(text);
  }

  member(out: Output, _value: LargeValue, name: Bytes): void {
    this.over(out).string(name);
  }

  scored(out: Output, _value: LargeValue, name: Bytes, score: number): void {
    const writer = this.over(out);
    writer.string(name);
    writer.double(score);
  }

  listNode(out: Output, _value: LargeValue, listpack: Bytes): void {
    writeListNode(listpack.buffer, listpack.start, listpack.end, this.over(out));
  }

  streamNode(out: Output, _value: LargeValue, id: StreamId, listpack: Bytes): void {
    this.streams.writeNode(id, listpack, this.over(out));
  }

  streamRest(out: Output, _value: LargeValue, stream: Stream): void {
    this.streams.writeRest(stream, this.over(out));
  }

  close(_out: Output, _value: LargeValue): void {}

  end(out: Output): void {
    this.over(out).byte(OPCODE_END);
  }

  private get encoder(): ValueEncoder {
    return (this.madeEncoder ??= new ValueEncoder(this.keyspace));
  }

  private over(out: Output): RdbWriter {
    this.writer.out = out;
    return this.writer;
  }

  /** Writes everything that precedes a value. */
  private head(type: number, key: Bytes, expiryAtMs: number, access: number): void {
    const { writer, expiry } = this;
    const { eviction } = this.keyspace;
    if (expiryAtMs !== NO_EXPIRY) {
      writer.byte(OPCODE_EXPIRY_MS);
      writer.int64(expiry.setClamped(expiryAtMs));
    }
    if (eviction.countsUses) {
      writer.byte(OPCODE_FREQUENCY);
      writer.byte(eviction.frequency(access));
    } else if (eviction.timesUses) {
      writer.byte(OPCODE_IDLE);
      writer.length(this.keyspace.secondsSince(access));
    }
    writer.byte(type);
    writer.string(key);
  }
}

function largeTypeOf(type: number, version: number): number {
  if (version < RDB_VERSION) return olderTypeOf(type);
  switch (type) {
    case TYPE_HASH:
      return RDB_HASH;
    case TYPE_SET:
      return RDB_SET;
    case TYPE_LIST:
      return RDB_LIST_QUICKLIST_2;
    case TYPE_SORTED_SET:
      return RDB_SORTED_SET_2;
    default:
      return version >= RDB_VERSION_PACKED_SETS ? RDB_STREAM_LISTPACKS_3 : RDB_STREAM_LISTPACKS_2;
  }
}
