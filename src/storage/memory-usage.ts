/**
 * How much memory one key uses, for MEMORY USAGE.
 *
 * The size of the record is exact, and strings and packed collections have nothing else. A large collection is
 * estimated from its first elements or nodes, and from the usual cost of an element in its table or tree.
 */
import { Bytes } from '../base';
import { blockBytes, type Address } from './memory/arena';
import type { Database } from './database';
import type { Hash } from '../values/hash/hash';
import type { Keyspace } from './keyspace';
import type { List } from '../values/list/list';
import { EXPIRY_BYTES } from './structures/members';
import { TYPE_HASH, TYPE_LIST, TYPE_SET, TYPE_SORTED_SET } from './memory/records';
import type { MemberSet } from '../values/set/set';
import type { SortedSet } from '../values/sorted-set/sorted-set';
import type { Stream } from '../values/stream/stream';

/** An entry of a table has 8 bytes and one of a tree 12. These figures include the free entries. */
export const TABLE_ENTRY_BYTES = 11;
const TREE_ENTRY_BYTES = 15;
const TREE_BYTES_MIN = 128;
const SCORE_BYTES = 8;
const PENDING_ENTRY_BYTES = 48 + 2 * TREE_ENTRY_BYTES;

/** A cursor for each type. One of them is pointed at the key. */
export interface Cursors {
  readonly keyspace: Keyspace;
  readonly hash: Hash;
  readonly list: List;
  readonly set: MemberSet;
  readonly sortedSet: SortedSet;
  readonly stream: Stream;
}

/** Returns bytes. At most `samples` elements or nodes are read, but all nodes of a stream. */
export function memoryUsage(cursors: Cursors, database: Database, record: Address, samples: number): number {
  const { records } = cursors.keyspace;
  const ofRecord = blockBytes(records.sizeOf(record)) + TABLE_ENTRY_BYTES;
  return records.root(record) === 0 ? ofRecord : ofRecord + Math.round(ofElements(cursors, database, record, samples));
}

function ofElements(cursors: Cursors, database: Database, record: Address, samples: number): number {
  const { keyspace, hash, list, set, sortedSet, stream } = cursors;
  const key = keyspace.records.key(record, new Bytes());
  const view = new Bytes();
  const headerBytes = 2 + (keyspace.records.hasFieldExpiries(record) ? EXPIRY_BYTES : 0);
  switch (keyspace.records.type(record)) {
    case TYPE_HASH:
      hash.open(database, key, record);
      return ofMembers(hash, samples, () => headerBytes + hash.name(view).length + hash.value(view).length);
    case TYPE_SET:
      set.open(database, key, record);
      return ofMembers(set, samples, () => 1 + set.name(view).length);
    case TYPE_SORTED_SET:
      sortedSet.open(database, key, record);
      return (
        ofMembers(sortedSet, samples, () => SCORE_BYTES + 1 + sortedSet.name(view).length) +
        sortedSet.length * TREE_ENTRY_BYTES
      );
    case TYPE_LIST:
      list.open(database, key, record);
      return extrapolate(list.nodeCount, samples, (i) => blockBytes(list.node(i).length));
    default:
      stream.open(database, key, record);
      return ofStream(stream);
  }
}

function ofMembers(members: Hash | MemberSet | SortedSet, samples: number, currentBytes: () => number): number {
  const { length } = members;
  members.start();
  return extrapolate(length, samples, () => (members.next() ? blockBytes(currentBytes()) + TABLE_ENTRY_BYTES : 0));
}

function ofStream(stream: Stream): number {
  let bytes = stream.allocatedBytes + Math.max(TREE_BYTES_MIN, stream.nodeCount * TREE_ENTRY_BYTES);
  for (const group of stream.allGroups()) bytes += stream.groups.pendingOfGroup(group) * PENDING_ENTRY_BYTES;
  return bytes;
}

function extrapolate(count: number, samples: number, bytesOf: (index: number) => number): number {
  const taken = Math.min(count, samples);
  let sum = 0;
  for (let i = 0; i < taken; i++) sum += bytesOf(i);
  return taken === 0 ? 0 : (sum / taken) * count;
}
