/**
 * Elements: describes a value as a set of distinct strings that do not depend on its encoding.
 *
 * Of consumer groups it has the last delivered id, and the pending entries with their consumers. Their times and counters
 * are left out, because Redis does not keep them equal even on a replica.
 */
import { createHash } from 'node:crypto';
import { Bytes, stringOfBytes } from '../base';
import {
  Hash,
  List,
  MemberSet,
  SortedSet,
  Stream,
  StreamId,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_NAMES,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  type Database,
  type Keyspace,
} from '../storage';

const PLAIN_BYTES_MAX = 1024;

export class Elements {
  private readonly hash: Hash;
  private readonly list: List;
  private readonly set: MemberSet;
  private readonly sortedSet: SortedSet;
  private readonly stream: Stream;
  private readonly view = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.hash = new Hash(keyspace, 'all');
    this.list = new List(keyspace);
    this.set = new MemberSet(keyspace);
    this.sortedSet = new SortedSet(keyspace);
    this.stream = new Stream(keyspace);
  }

  *of(database: Database, key: Bytes, record: number): Iterable<string> {
    const { hash, keyspace, list, set, sortedSet, view } = this;
    const type = keyspace.records.type(record);
    yield TYPE_NAMES[type];
    switch (type) {
      case TYPE_LIST:
        list.open(database, key, record);
        for (let i = 0, isThere = list.first(); isThere; isThere = list.next())
          yield `${i++} ${counted(list.read(view))}`;
        return;
      case TYPE_SET:
        set.open(database, key, record);
        for (set.start(); set.next();) yield counted(set.name(view));
        return;
      case TYPE_SORTED_SET:
        sortedSet.open(database, key, record);
        for (sortedSet.start(); sortedSet.next();) yield `${counted(sortedSet.name(view))}${sortedSet.score}`;
        return;
      case TYPE_HASH:
        hash.open(database, key, record);
        for (hash.start(); hash.next();) yield `${counted(hash.name(view))}${counted(hash.value(view))}${hash.expiry}`;
        return;
      case TYPE_STREAM:
        this.stream.open(database, key, record);
        return yield* this.ofStream();
      default:
        yield counted(keyspace.records.value(record, view));
    }
  }

  private *ofStream(): Iterable<string> {
    const { stream, view } = this;
    const { groups } = stream;
    yield `last ${String(stream.lastId(new StreamId()))}`;
    for (const walk = stream.range(new StreamId(), StreamId.max(), false); walk.next();) {
      let entry = `entry ${String(walk.id)} `;
      for (let left = walk.fieldCount; left > 0; left--) entry += counted(walk.name(view)) + counted(walk.value(view));
      yield entry;
    }
    for (const group of stream.allGroups()) {
      const name = counted(groups.name(group, view));
      yield `group ${name}${String(groups.lastId(group, new StreamId()))}`;
      for (const consumer of groups.consumersOf(group)) {
        const owner = counted(groups.consumerName(consumer, view));
        for (const walk = groups.pendingOfConsumerFrom(consumer, new StreamId()); walk.next();)
          yield `pending ${name}${owner}${String(walk.id)}`;
      }
    }
  }
}

/** V8 hashes a long string only by its length, which would make a Set of them quadratic. */
function counted({ buffer, start, end }: Bytes): string {
  const isLong = end - start > PLAIN_BYTES_MAX;
  return `${end - start}:${isLong ? createHash('sha256').update(buffer.subarray(start, end)).digest('base64') : stringOfBytes(buffer, start, end)}`;
}
