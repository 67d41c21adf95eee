/**
 * Freezer: decides which values are large enough to be frozen (see frozen.ts) instead of being written in one
 * piece.
 *
 * Writing a value below these limits takes at most about 50 µs. Freezing is worth its cost only above them.
 */
import { Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import { Hash } from '../../values/hash/hash';
import type { Keyspace } from '../keyspace';
import { List } from '../../values/list/list';
import { TYPE_HASH, TYPE_LIST, TYPE_SET, TYPE_SORTED_SET } from '../memory/records';
import { MemberSet } from '../../values/set/set';
import { SortedSet } from '../../values/sorted-set/sorted-set';
import { Stream } from '../../values/stream/stream';
import type { SnapshotFormat } from './format';
import type { Frozen } from './frozen';
import { FrozenList } from '../../values/list/frozen-list';
import { FrozenStream } from '../../values/stream/frozen-stream';
import { FrozenTable } from './frozen-table';
import { FrozenTree } from '../../values/sorted-set/frozen-tree';

/** A value is large if it has more elements than this, or, for a list or stream, more nodes. */
export interface LargeLimits {
  readonly elements: number;
  readonly nodes: number;
  /** The limit for streams, if it differs from `nodes`. */
  readonly streamNodes?: number;
}

export const LARGE_LIMITS: LargeLimits = { elements: 512, nodes: 4 };

export class Freezer {
  private readonly hash: Hash;
  private readonly set: MemberSet;
  private readonly sortedSet: SortedSet;
  private readonly list: List;
  private readonly stream: Stream;
  private readonly key = new Bytes();

  constructor(
    private readonly keyspace: Keyspace,
    private readonly format: SnapshotFormat,
    private readonly limits: LargeLimits,
  ) {
    this.hash = new Hash(keyspace, 'all');
    this.set = new MemberSet(keyspace);
    this.sortedSet = new SortedSet(keyspace);
    this.list = new List(keyspace);
    this.stream = new Stream(keyspace);
  }

  /** Freezes the value of a record. Returns null if the value is small enough to be written in one piece. */
  freeze(database: Database, index: number, record: Address): Frozen | null {
    const { keyspace, format, limits, hash, set, sortedSet, list, stream } = this;
    const root = keyspace.records.root(record);
    if (root === 0) return null;
    const key = keyspace.records.key(record, this.key);
    switch (keyspace.records.type(record)) {
      case TYPE_HASH:
        hash.open(database, key, record);
        return hash.length <= limits.elements ? null : new FrozenTable(keyspace, format, index, record, root);
      case TYPE_SET:
        set.open(database, key, record);
        return set.length <= limits.elements ? null : new FrozenTable(keyspace, format, index, record, root);
      case TYPE_SORTED_SET:
        sortedSet.open(database, key, record);
        return sortedSet.length <= limits.elements ? null : new FrozenTree(keyspace, format, index, record, root);
      case TYPE_LIST:
        list.open(database, key, record);
        return list.nodeCount <= limits.nodes
          ? null
          : new FrozenList(keyspace, format, index, record, root, list.nodeAddresses());
      default:
        stream.open(database, key, record);
        return stream.nodeCount <= (limits.streamNodes ?? limits.nodes)
          ? null
          : new FrozenStream(keyspace, format, index, record, root, stream);
    }
  }
}
