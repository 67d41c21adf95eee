export { AofDirectory, type AofDirectoryOptions, type AofPart, type RewritePaths } from '../storage/aof/directory';
export type { FileOperation } from '../storage/aof/file-operations';
export type { AofFileOptions } from '../storage/aof/inspection';
export { AofLoader } from '../storage/aof/loader';
export { readAofTail, type AofTail } from '../storage/aof/tail';
export { AofWriter } from '../storage/aof/writer';
export { Collection } from '../storage/collection';
export { Database } from '../storage/database';
export { Digests } from '../storage/digest';
export { Draft } from '../storage/draft';
export { EVICTION_POLICIES, type EvictionPolicy } from '../base/settings/data-limits';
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
export { DEFAULT_LIMITS, type PackingLimits } from '../base/settings/data-limits';
export { memoryUsage, TABLE_ENTRY_BYTES } from '../storage/memory-usage';
export { blockBytes, type Address } from '../storage/memory/arena';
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
  NO_EXPIRY,
  Records,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from '../storage/memory/records';
export { crc64 } from '../storage/rdb/crc64';
export { Dumps } from '../storage/rdb/dumps';
export { RdbFeed } from '../storage/rdb/feed';
export {
  COMPRESSED,
  EXPANSION_MAX,
  INTEGER_16,
  INTEGER_32,
  INTEGER_8,
  LENGTH_32,
  LENGTH_6_LIMIT,
  LENGTH_64,
  NODE_PLAIN,
  OPCODE_AUX,
  OPCODE_DATABASE,
  OPCODE_END,
  OPCODE_EXPIRY_MS,
  OPCODE_EXPIRY_SECONDS,
  OPCODE_FREQUENCY,
  OPCODE_FUNCTION,
  OPCODE_FUNCTION_EARLY,
  OPCODE_IDLE,
  OPCODE_MODULE_AUX,
  OPCODE_RESIZE,
  OPCODE_SLOT_INFO,
  RDB_HASH,
  RDB_HASH_LISTPACK,
  RDB_HASH_LISTPACK_METADATA,
  RDB_HASH_LISTPACK_METADATA_EARLY,
  RDB_HASH_METADATA,
  RDB_HASH_METADATA_EARLY,
  RDB_HASH_ZIPLIST,
  RDB_HASH_ZIPMAP,
  RDB_HEADER_BYTES,
  RDB_LIST,
  RDB_LIST_QUICKLIST,
  RDB_LIST_QUICKLIST_2,
  RDB_LIST_ZIPLIST,
  RDB_MODULE,
  RDB_MODULE_EARLY,
  RDB_SET,
  RDB_SET_INTSET,
  RDB_SET_LISTPACK,
  RDB_SORTED_SET,
  RDB_SORTED_SET_2,
  RDB_SORTED_SET_LISTPACK,
  RDB_SORTED_SET_ZIPLIST,
  RDB_STREAM_LISTPACKS,
  RDB_STREAM_LISTPACKS_2,
  RDB_STREAM_LISTPACKS_3,
  RDB_STREAM_LISTPACKS_4,
  RDB_STREAM_LISTPACKS_5,
  RDB_STRING,
  RDB_VALKEY_HASH_2,
  RDB_VERSION,
  RDB_VERSION_CHECKSUM,
  RDB_VERSION_PACKED_SETS,
  SCORE_NAN,
} from '../storage/rdb/format';
export { librariesOfPayload, payloadOfLibraries, readLibraries } from '../storage/rdb/function-payload';
export { RdbLoader, type RdbLoaderOptions } from '../storage/rdb/loader';
export { decompress } from '../storage/rdb/lzf';
export { payloadVersion } from '../storage/rdb/payload';
export { parseHeader, typeIn } from '../storage/rdb/versions';
export { ShadowDatabases } from '../storage/shadow';
export { SnapshotFile } from '../storage/snapshot/file';
export type { SnapshotOptions, SnapshotSink } from '../storage/snapshot/packing';
export type { LargeValue, SnapshotFormat } from '../storage/snapshot/format';
export { LARGE_LIMITS, type LargeLimits } from '../storage/snapshot/frozen';
export { RdbFormat, type RdbFormatOptions } from '../storage/snapshot/rdb-format';
export { SnapshotStream, type Snapshot, type SnapshotStreamOptions } from '../storage/snapshot/snapshot-stream';
export { TransferFormat } from '../storage/snapshot/transfer-format';
export { SnapshotWalk } from '../storage/snapshot/walk';
export { KEEP_EXPIRY, Strings } from '../storage/strings';
export { compareBytes } from '../storage/structures/members';
export { Lookahead, LOOKAHEAD_MAX } from '../storage/tables/lookahead';
export { forEachKey, scan } from '../storage/walk';
export {
  BIT_BLOCK_BYTES,
  combineBitBlocks,
  countManyBits,
  fillBitBlock,
  loadBitBlock,
  storeBitBlock,
  type BitBlock,
} from '../values/bitmap/bitmap-kernel';
export { Hash, type VisibleFields } from '../values/hash/hash';
export { NO_FIELD } from '../values/hash/hash-fields';
export { REGISTER_COUNT } from '../values/hyperloglog/cardinality';
export { CORRUPT, estimateOf, isHyperLogLog, Sketch } from '../values/hyperloglog/hyperloglog';
export { findSketchFault } from '../values/hyperloglog/hyperloglog-self-test';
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
export { layoutsOf, StandardKeyspace as Keyspace, TYPE_NAMES } from '../values/standard';
export { isStreamPayload } from '../values/stream';
export { Stream, type Trim } from '../values/stream/stream';
export { UNKNOWN } from '../values/stream/stream-groups';
export { StreamId } from '../values/stream/stream-id';
export type { EntryFields } from '../values/stream/stream-nodes';
export type { StreamWalk } from '../values/stream/stream-walk';
export { xxh3 } from '../values/string/xxh3';
