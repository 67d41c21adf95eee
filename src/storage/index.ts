export { AofDirectory, type AofPart, type RewritePaths } from './aof/directory';
export type { FileOperation } from './aof/file-operations';
export { isCrcLine, readReplicationLine, readTimeLine } from './aof/format';
export { AofInspection } from './aof/inspection';
export { ANNOTATION, AofReader, COMMAND } from './aof/reader';
export {
  firstSecondOf,
  HISTORY_FOLDER,
  RESTORED_FILE,
  HISTORY_LISTING,
  HISTORY_READ_BYTES,
  placementOf,
  readTimeNote,
  timeNoteText,
  type HistoryListing,
  type HistorySet,
  type KeyPlacement,
  type TimeNote,
} from './aof/times';
export { AofLoader } from './aof/loader';
export { readAofTail } from './aof/tail';
export { AofWriter } from './aof/writer';
export { Collection } from './collection';
export { FRAME_BYTES } from './compression/frames';
export { AMPLE_SHARE } from './compression/policy';
export { COMPRESSED_FIELD } from './compression/compression';
export { Database } from './database';
export { Digests } from './digest';
export { Draft } from './draft';
export { DEFAULT_LIMITS, EVICTION_POLICIES, type EvictionPolicy } from '../base';
export { ExpiryCycle } from './expiry-cycle';
export {
  fixedWord,
  Journal,
  type JournalPreface,
  type JournalSink,
  type StreamPosition,
  type UnitPart,
  type UnitPosition,
} from './journal';
export type { KeyProbe } from './key-probe';
export { Keyspace, type KeyspaceObserver, type RemovalListener } from './keyspace';
export { memoryUsage, plainMemoryUsage, TABLE_ENTRY_BYTES, ValueSizes } from './memory-usage';
export { blockBytes, SEGMENT_BYTES, type Address } from './memory/arena';
export {
  ENCODING_EMBSTR,
  ENCODING_INT,
  ENCODING_INTSET,
  ENCODING_LISTPACK,
  ENCODING_NAMES,
  ENCODING_QUICKLIST,
  ENCODING_RAW,
  ENCODING_HASHTABLE,
  TYPE_HASH,
  WIDE_HASH_BYTES_MAX,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from './memory/record-kinds';
export { NO_EXPIRY, Records, ROOT_BYTES } from './memory/records';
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
  OPCODE_IDLE,
  OPCODE_MODULE_AUX,
  OPCODE_SLOT_INFO,
  RDB_ARRAY,
  RDB_HEADER_BYTES,
  RDB_MODULE,
  RDB_STRING,
  RDB_VERSION,
  RDB_VERSION_CHECKSUM,
  RDB_VERSION_PACKED_SETS,
  SCORE_NAN,
} from './rdb/format';
export { payloadOfLibraries, readLibraries } from './rdb/function-payload';
export { typesByForm } from './rdb/layouts';
export { RdbLoader } from './rdb/loader';
export { decompress } from './rdb/lzf';
export { MODULE_END, MODULE_FIELDS, moduleName, typeOfModule } from './rdb/modules';
export { payloadVersion, sealPayload } from './rdb/payload';
export { RdbWriter } from './rdb/writer';
export type { LargeValue } from './snapshot/format';
export { ARRAY_ELEMENTS, ARRAY_NAME, countSkipped } from './rdb/skipping';
export { splitRdb } from './rdb/split';
export { hasRdbMagic, isNewerVersion, parseHeader, refusalOfOpcode, typeIn } from './rdb/versions';
export { ShadowDatabases } from './shadow';
export { SnapshotFile } from './snapshot/file';
export type { SnapshotOptions, SnapshotSink } from './snapshot/packing';
export { LARGE_LIMITS, type LargeLimits } from './snapshot/frozen';
export { RdbFormat } from './snapshot/rdb-format';
export { SnapshotStream, type Snapshot } from './snapshot/snapshot-stream';
export { TransferFormat } from './snapshot/transfer-format';
export { SnapshotWalk } from './snapshot/walk';
export { KEEP_EXPIRY, Strings } from './strings';
export { compareBytes } from './structures/members';
export { LOOKAHEAD_MAX } from './tables/lookahead';
export { HASH_LIMIT } from './tables/tables';
export type { ExpiringFields, Packing, ValueType } from './value-type';
export { Ghosts } from './victims/ghosts';
export {
  BURST_EPOCHS,
  creditAfterUse,
  EPOCHS_PER_TURNOVER,
  PROMOTED_CREDIT_MAX,
  QUEUE_SLACK_SHARE,
  rentFor,
  roundsPaid,
  STAYING_CREDIT,
  STEPS_MAX,
  USE_CREDIT,
} from './victims/s3fifo';
export { CURSOR_STEP, forEachKey, scan } from './walk';
export {
  CHANGES_MARK,
  CONSUMER_ACTIVE,
  CONSUMER_SEEN,
  noteOf,
  STREAM_NOTE,
  SWEEP_MARK,
  TIME_NOTE,
  VIEW_NOTE,
} from './notes';
export { NumberList, type Numbers } from './number-list';
export { BlockQueue } from './jobs/block-queue';
export { JobStatus, type Job, type JobData, type JobThread, type JobThreads } from './jobs/job';
export { runJob } from './jobs/run-job';
export { Account, type Totals } from './accounts/account';
export { RANKS, type KeyPattern } from './accounts/accounts';
export { OwnVictims } from './accounts/own-victims';
export { Ledger } from './accounts/ledger';
