export { AofDirectory, type AofDirectoryOptions, type AofPart, type RewritePaths } from '../storage/aof/directory';
export type { FileOperation } from '../storage/aof/file-operations';
export type { AofFileOptions } from '../storage/aof/inspection';
export { AofLoader } from '../storage/aof/loader';
export { readAofTail, type AofTail } from '../storage/aof/tail';
export { AofWriter } from '../storage/aof/writer';
export { Collection } from '../storage/collection';
export { Database } from '../storage/database';
export { Digests } from '../storage/digest';
export { Eviction } from '../storage/eviction';
export { ExpiryCycle } from '../storage/expiry-cycle';
export {
  fixedWord,
  Journal,
  type JournalSink,
  type StreamPosition,
  type UnitPart,
  type UnitPosition,
} from '../storage/journal';
export type { ExpiredKeys, KeyspaceObserver, KeyspaceOptions, RemovalListener } from '../storage/keyspace';
export {
  DEFAULT_LIMITS,
  EVICTION_POLICIES,
  type EvictionPolicy,
  type PackingLimits,
} from '../base/settings/data-limits';
export { memoryUsage } from '../storage/memory-usage';
export type { Address } from '../storage/memory/arena';
export {
  ENCODING_EMBSTR,
  ENCODING_HASHTABLE,
  ENCODING_HASHTABLE_EX,
  ENCODING_INT,
  ENCODING_INTSET,
  ENCODING_LISTPACK,
  ENCODING_LISTPACK_EX,
  ENCODING_NAMES,
  ENCODING_QUICKLIST,
  ENCODING_RAW,
  ENCODING_SKIPLIST,
  ENCODING_STREAM,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from '../storage/memory/record-kinds';
export { NO_EXPIRY, Records } from '../storage/memory/records';
export { crc64 } from '../storage/rdb/crc64';
export { Dumps } from '../storage/rdb/dumps';
export { RdbFeed } from '../storage/rdb/feed';
export { RDB_VERSION } from '../storage/rdb/format';
export { RdbLoader, type RdbLoaderOptions } from '../storage/rdb/loader';
export { SnapshotFile } from '../storage/snapshot/file';
export type { SnapshotOptions, SnapshotSink } from '../storage/snapshot/packing';
export type { LargeValue, SnapshotFormat } from '../storage/snapshot/format';
export { LARGE_LIMITS, type LargeLimits } from '../storage/snapshot/frozen';
export { RdbFormat, type RdbFormatOptions } from '../storage/snapshot/rdb-format';
export { SnapshotStream, type Snapshot, type SnapshotStreamOptions } from '../storage/snapshot/snapshot-stream';
export { TransferFormat } from '../storage/snapshot/transfer-format';
export { SnapshotWalk } from '../storage/snapshot/walk';
export { KEEP_EXPIRY, Strings } from '../storage/strings';
export { forEachKey, scan } from '../storage/walk';
export { Hash, type VisibleFields } from '../values/hash/hash';
export { NO_FIELD } from '../values/hash/hash-fields';
export { List } from '../values/list/list';
export { MemberSet } from '../values/set/set';
export {
  ADD_IF_GREATER,
  ADD_IF_LESS,
  ADD_IF_MISSING,
  ADD_IF_PRESENT,
  ADD_INCREMENT,
  ADDED,
  NOT_A_NUMBER,
  NOT_ADDED,
  SortedSet,
  UNCHANGED,
  UPDATED,
} from '../values/sorted-set/sorted-set';
export { StandardKeyspace as Keyspace, TYPE_NAMES } from '../values/standard';
export { Stream, type Trim } from '../values/stream/stream';
export { UNKNOWN } from '../values/stream/stream-groups';
export { StreamId } from '../values/stream/stream-id';
export type { EntryFields } from '../values/stream/stream-nodes';
export type { StreamWalk } from '../values/stream/stream-walk';
