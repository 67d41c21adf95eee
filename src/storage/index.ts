export { AofDirectory, type AofDirectoryOptions, type AofPart, type RewritePaths } from './aof/directory';
export type { FileOperation } from './aof/file-operations';
export type { AofFileOptions } from './aof/inspection';
export { AofLoader } from './aof/loader';
export { readAofTail, type AofTail } from './aof/tail';
export { AofWriter } from './aof/writer';
export { Collection } from './collection';
export { Database } from './database';
export type { Deed, DueKeys, StreamPlace } from './deprecated';
export { Digests } from './digest';
export { Draft } from './draft';
export { Eviction, EVICTION_POLICIES, type EvictionPolicy } from './eviction';
export { ExpiryCycle } from './expiry-cycle';
export { fixedWord, Journal, type JournalSink, type StreamPosition, type UnitPart, type UnitPosition } from './journal';
export {
  Keyspace,
  type ExpiredKeys,
  type KeyspaceObserver,
  type KeyspaceOptions,
  type RemovalListener,
} from './keyspace';
export { DEFAULT_LIMITS, type PackingLimits } from './limits';
export { memoryUsage, TABLE_ENTRY_BYTES, ValueSizes } from './memory-usage';
export { blockBytes, type Address } from './memory/arena';
export {
  ENCODING_EMBSTR,
  ENCODING_HASHTABLE,
  ENCODING_HASHTABLE_EX,
  ENCODING_INT,
  ENCODING_INTSET,
  ENCODING_LINKED_LIST,
  ENCODING_LISTPACK,
  ENCODING_LISTPACK_EX,
  ENCODING_NAMES,
  ENCODING_QUICKLIST,
  ENCODING_RAW,
  ENCODING_SKIPLIST,
  ENCODING_STREAM,
  NO_EXPIRY,
  Records,
  ROOT_BYTES,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from './memory/records';
export { crc64 } from './rdb/crc64';
export { Dumps } from './rdb/dumps';
export { RdbFeed } from './rdb/feed';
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
} from './rdb/format';
export { librariesOfPayload, payloadOfLibraries, readLibraries } from './rdb/function-payload';
export { typesByForm } from './rdb/layouts';
export { RdbLoader, type RdbLoaderOptions } from './rdb/loader';
export { decompress } from './rdb/lzf';
export { MODULE_END, MODULE_FIELDS, typeOfModule } from './rdb/modules';
export { payloadVersion } from './rdb/payload';
export { parseHeader, typeIn } from './rdb/versions';
export { ShadowDatabases } from './shadow';
export { SnapshotFile, type SnapshotOptions } from './snapshot/file';
export type { LargeValue, SnapshotFormat } from './snapshot/format';
export { LARGE_LIMITS, type LargeLimits } from './snapshot/frozen';
export { RdbFormat, type RdbFormatOptions } from './snapshot/rdb-format';
export {
  SnapshotStream,
  type Snapshot,
  type SnapshotSink,
  type SnapshotStreamOptions,
} from './snapshot/snapshot-stream';
export { TransferFormat } from './snapshot/transfer-format';
export { SnapshotWalk } from './snapshot/walk';
export { KEEP_EXPIRY, Strings } from './strings';
export { compareBytes } from './structures/members';
export { Lookahead, LOOKAHEAD_MAX } from './tables/lookahead';
export type { Packing, ValueType } from './value-type';
export { forEachKey, scan } from './walk';
