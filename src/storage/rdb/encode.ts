/**
 * ValueEncoder: writes the values of records as RDB bytes, for DUMP, RDB files, full synchronization and
 * migration.
 *
 * Packed collections have the same form in memory as in an RDB and are written as one string. Large
 * collections are written element by element. Sets in a listpack and the times when consumers of streams were
 * active were added in version 11. In version 10, which payloads use, such sets are written as plain sets,
 * and streams are written without these times. Version 9, for Redis 5 to 6.2, has the forms of older-forms.ts.
 *
 * Hashes have the types of version 12 only if one of their fields has an expiry.
 */
import { Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import { Hash } from '../../values/hash/hash';
import { Int64 } from '../int64';
import type { Keyspace } from '../keyspace';
import { List } from '../../values/list/list';
import {
  ENCODING_INTSET,
  ENCODING_LISTPACK,
  ENCODING_LISTPACK_EX,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STRING,
  type Records,
} from '../memory/records';
import { MemberSet } from '../../values/set/set';
import { SortedSet } from '../../values/sorted-set/sorted-set';
import { Stream } from '../../values/stream/stream';
import { StreamEncoder } from '../../values/stream/encode-stream';
import { expiringHashType, withoutExpiries, writeExpiringFields } from '../../values/hash/field-expiries';
import {
  NODE_PACKED,
  RDB_HASH,
  RDB_HASH_LISTPACK,
  RDB_HASH_LISTPACK_METADATA,
  RDB_HASH_METADATA,
  RDB_LIST_QUICKLIST,
  RDB_LIST_QUICKLIST_2,
  RDB_SET,
  RDB_SET_INTSET,
  RDB_SET_LISTPACK,
  RDB_SORTED_SET_2,
  RDB_SORTED_SET_LISTPACK,
  RDB_STREAM_LISTPACKS,
  RDB_STREAM_LISTPACKS_2,
  RDB_STREAM_LISTPACKS_3,
  RDB_STRING,
  RDB_VALKEY_HASH_2,
  RDB_VERSION,
  RDB_VERSION_PACKED_SETS,
  RDB_VERSION_VALKEY,
} from './format';
import { olderTypeOf, ziplistOfListpack } from './older-forms';
import type { RdbWriter } from './writer';

export class ValueEncoder {
  private readonly records: Records;
  private readonly hash: Hash;
  private readonly list: List;
  private readonly set: MemberSet;
  private readonly sortedSet: SortedSet;
  private readonly stream: Stream;
  private readonly streams = new StreamEncoder();
  private readonly key = new Bytes();
  private readonly view = new Bytes();
  private readonly wide = new Int64();

  constructor(private readonly keyspace: Keyspace) {
    this.records = keyspace.records;
    this.hash = new Hash(keyspace, 'all');
    this.list = new List(keyspace);
    this.set = new MemberSet(keyspace);
    this.sortedSet = new SortedSet(keyspace);
    this.stream = new Stream(keyspace);
  }

  /** The RDB type (RDB_…) of a record's value in the given version of the format. */
  typeOf(record: Address, version: number): number {
    const encoding = this.records.encoding(record);
    const type = this.records.type(record);
    if (version < RDB_VERSION && encoding !== ENCODING_INTSET && !this.hasExpiringFields(record))
      return olderTypeOf(type);
    switch (type) {
      case TYPE_STRING:
        return RDB_STRING;
      case TYPE_LIST:
        return RDB_LIST_QUICKLIST_2;
      case TYPE_SET:
        if (encoding === ENCODING_INTSET) return RDB_SET_INTSET;
        return encoding === ENCODING_LISTPACK && version >= RDB_VERSION_PACKED_SETS ? RDB_SET_LISTPACK : RDB_SET;
      case TYPE_SORTED_SET:
        return encoding === ENCODING_LISTPACK ? RDB_SORTED_SET_LISTPACK : RDB_SORTED_SET_2;
      case TYPE_HASH:
        if (this.hasExpiringFields(record)) {
          const isPacked = encoding === ENCODING_LISTPACK_EX && version !== RDB_VERSION_VALKEY;
          return isPacked ? RDB_HASH_LISTPACK_METADATA : expiringHashType(version);
        }
        return this.records.root(record) === 0 ? RDB_HASH_LISTPACK : RDB_HASH;
      default:
        return version >= RDB_VERSION_PACKED_SETS ? RDB_STREAM_LISTPACKS_3 : RDB_STREAM_LISTPACKS_2;
    }
  }

  private hasExpiringFields(record: Address): boolean {
    return this.records.hasFieldExpiries(record) && this.keyspace.soonestFieldExpiry(record) !== Infinity;
  }

  /** Writes the value of a record of `database`, without its type. The keyspace must not change during the call. */
  encode(database: Database, record: Address, writer: RdbWriter, type = this.typeOf(record, writer.version)): void {
    if (type === RDB_STRING) return writer.string(this.records.value(record, this.view));
    const key = this.records.key(record, this.key);
    switch (type) {
      case RDB_HASH:
        this.hash.open(database, key, record);
        return this.writeHash(writer);
      case RDB_HASH_METADATA:
      case RDB_VALKEY_HASH_2:
        this.hash.open(database, key, record);
        return writeExpiringFields(this.hash, writer);
      case RDB_HASH_LISTPACK_METADATA:
        writer.int64(this.wide.setClamped(this.keyspace.soonestFieldExpiry(record)));
        return writer.string(this.records.value(record, this.view));
      case RDB_HASH_LISTPACK: {
        const value = this.records.value(record, this.view);
        return writer.string(this.records.hasFieldExpiries(record) ? withoutExpiries(value) : value);
      }
      case RDB_LIST_QUICKLIST:
      case RDB_LIST_QUICKLIST_2:
        this.list.open(database, key, record);
        return this.writeList(writer);
      case RDB_SET:
        this.set.open(database, key, record);
        return this.writeSet(writer);
      case RDB_SORTED_SET_2:
        this.sortedSet.open(database, key, record);
        return this.writeSortedSet(writer);
      case RDB_STREAM_LISTPACKS:
      case RDB_STREAM_LISTPACKS_2:
      case RDB_STREAM_LISTPACKS_3:
        this.stream.open(database, key, record);
        return this.streams.encode(this.stream, writer);
      default:
        writer.string(this.records.value(record, this.view));
    }
  }

  private writeHash(writer: RdbWriter): void {
    const { hash, view } = this;
    writer.length(hash.length);
    for (hash.start(); hash.next();) {
      writer.string(hash.name(view));
      writer.string(hash.value(view));
    }
  }

  private writeList(writer: RdbWriter): void {
    const { list } = this;
    const { nodeCount } = list;
    writer.length(nodeCount);
    for (let i = 0; i < nodeCount; i++) {
      const { u8, base, length } = list.node(i);
      writeListNode(u8, base, base + length, writer);
    }
  }

  private writeSet(writer: RdbWriter): void {
    const { set, view } = this;
    writer.length(set.length);
    for (set.start(); set.next();) writer.string(set.name(view));
  }

  /** Writes the members in descending order, as Redis does, so that a reader always inserts at the beginning. */
  private writeSortedSet(writer: RdbWriter): void {
    const { sortedSet, view } = this;
    const { length } = sortedSet;
    writer.length(length);
    sortedSet.seek(length - 1);
    do {
      writer.string(sortedSet.name(view));
      writer.double(sortedSet.score);
    } while (sortedSet.previous());
  }
}

/** Writes a node of a list, the listpack `u8[start, end)`. */
export function writeListNode(u8: Uint8Array, start: number, end: number, writer: RdbWriter): void {
  if (writer.version < RDB_VERSION) return writer.string(ziplistOfListpack(u8, start, end));
  writer.length(NODE_PACKED);
  writer.stringAt(u8, start, end);
}
