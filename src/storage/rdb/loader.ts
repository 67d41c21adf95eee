/**
 * RdbLoader: loads an RDB of any version (versions.ts) into a keyspace, in steps. The source is a file, or a
 * feed that is still arriving (feed.ts).
 *
 *   header | opcodes and keys | 0xFF | CRC-64 of everything before it (from version 5 on)
 *
 * It refuses everything that Redis refuses: corrupt values, duplicate keys, databases that the server does
 * not have, and unknown types (but see `skipsUnknownKeys`). Expired keys, empty collections and the auxiliary
 * records of modules are skipped.
 *
 * Values are created directly under their keys, because no client uses these databases yet. They are the
 * databases of the keyspace, or separate ones (`into`; shadow.ts). After an error, the keys that were loaded
 * before it remain, and the caller decides what to do with them. The CRC is at the end of the data. So the
 * loaded data is not verified until `step` has returned true.
 *
 * From a feed, a key is read only when it has arrived completely. So between two steps the keyspace contains
 * only complete keys.
 *
 * Memory in addition to the keyspace: two chunks (source.ts), or the window of the feed. The bytes of a larger
 * value are freed while they are stored. No memory is allocated for lengths that the file cannot contain. (Redis: rdb.c of 7.2
 * and 7.4.)
 */
import { Bytes, CacheError, copyBytes, quote, type ReadableFile } from '../../base';
import { COMPRESSED_FIELD } from '../compression/compression';
import type { Database } from '../database';
import { Int64 } from '../int64';
import { sharedFileOf, type JobThreads, type SharedFile } from '../jobs/job';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { ENCODING_RAW, TYPE_STRING } from '../memory/record-kinds';
import { NO_EXPIRY } from '../memory/records';
import type { Steps } from '../value-type';
import { ValueDecoder } from './decode';
import { Expansion } from './expansion';
import { RdbFeed } from './feed';
import * as rdb from './format';
import { ItemScanner } from './item-scanner';
import { itemLayouts } from './layouts';
import { moduleName } from './modules';
import { PORTION_BYTES, RdbReader } from './reader';
import { ARRAY_NAME, countSkipped, skipModuleFields } from './skipping';
import { RdbSource } from './source';
import { StringBatch } from './string-batch';
import { parseHeader, refusalOfOpcode, typeIn } from './versions';

/** The clock is checked after this many keys or bytes. */
const BATCHED_BYTES_MAX = 4096;
const KEYS_PER_CLOCK_CHECK = 64;
const BYTES_PER_CLOCK_CHECK = 16 * 1024;
/** Longer auxiliary names and values are ignored. */
const AUX_BYTES_MAX = 4096;
/** Keys up to this length share one buffer. */
const KEY_BYTES_KEPT = 4096;
/** Error messages show at most this many bytes of a key. */
const KEY_BYTES_SHOWN = 64;

const HALF = 2 ** 32;
/** An opcode for the next key that was not present. */
const NOT_GIVEN = -1;
/** This auxiliary field exists only if the RDB is the state at a position in a replication stream. */
const STREAM_ID = 'repl-id';
const HOW_TO_SKIP = "a data node with 'skip-unknown-keys yes' loads the other keys";

export interface RdbLoaderOptions {
  /** The offset of the RDB in the file; 0 by default. Not used with a feed, which begins with the RDB. */
  readonly from?: number;
  /**
   * Returns the database for keys with this database number, always the same one. By default it is that of
   * the keyspace.
   */
  readonly into?: (index: number) => Database;
  /**
   * Whether expired keys are loaded too. This is needed on a replica, and before an AOF is replayed. If the
   * RDB is the state at a position in a replication stream (aux `repl-id`), expired keys are always kept,
   * because the stream contains their deletion.
   */
  readonly keepsExpired: boolean;
  /**
   * Whether the RDB is only checked: everything is read and decoded, and nothing is kept. So a replica learns that it
   * cannot load a snapshot while it still has its old data.
   */
  readonly isTrial?: boolean;
  /** @internal Whether a step may end within a large collection. A load that is given up must then be `abandon`ed. */
  readonly dividesValues?: boolean;
  /** @internal A load with these must be `abandon`ed if it does not end. */
  readonly threads?: JobThreads | undefined;
  /** Whether existing keys are replaced. By default the file is refused if a key exists. */
  readonly replaces?: boolean;
  /** Whether arrays and the values of unknown modules are skipped. By default the file is refused. */
  readonly skipsUnknownKeys?: boolean;
  /** The maximum length of a key, a value or an element, in bytes; 512 MiB by default. */
  readonly stringBytesMax?: number;
}

export class RdbLoader {
  /** Number of keys that were skipped because they had expired. */
  keysExpired = 0;
  /** The number of keys that `skipsUnknownKeys` has left out, by the name of their type. */
  readonly skippedKeys = new Map<string, number>();
  /** @internal The number of auxiliary records, by the name of their module. */
  readonly skippedRecords = new Map<string, number>();
  /** @internal It is 0 before the header. */
  version = 0;
  /** Auxiliary fields, which describe the file: "redis-ver", "aof-base" … */
  readonly aux = new Map<string, string>();
  /** The code of the function libraries. */
  readonly functions: Uint8Array[] = [];
  /** Whether the last step ended because more bytes must be fed first. */
  isStarved = false;

  /** The source of the bytes: exactly one of the two is not null. */
  private readonly source: RdbSource | null;
  private readonly feed: RdbFeed | null;
  private readonly file: SharedFile | null;
  private readonly threads: JobThreads | undefined;
  private readonly scanner: ItemScanner;
  private readonly reader = new RdbReader();
  private readonly decoder: ValueDecoder;
  private readonly batch: StringBatch;
  private readonly keepsExpired: boolean;
  private readonly isTrial: boolean;
  private readonly replaces: boolean;
  private readonly dividesValues: boolean;
  private readonly into: (index: number) => Database;
  private database: Database;
  private databaseIndex = 0;
  private isDone = false;
  /** Number of loaded keys that were not in a string batch. */
  private valuesLoaded = 0;

  /** The RDB type of the value that is being read. */
  private valueType = 0;

  /** The rest of the work on a long string within which the last step has ended. */
  private longString: Steps | null = null;

  /** Values of the opcodes for the next key. */
  private hasExpiry = false;
  private expiryAtMs = 0;
  private idleSeconds = NOT_GIVEN;
  private frequency = NOT_GIVEN;

  private readonly key = new Bytes();
  private readonly keyBuffer = new Uint8Array(KEY_BYTES_KEPT);
  private readonly text = new Bytes();
  private readonly wide = new Int64();

  constructor(
    private readonly keyspace: Keyspace,
    bytes: ReadableFile | RdbFeed,
    options: RdbLoaderOptions,
  ) {
    this.feed = bytes instanceof RdbFeed ? bytes : null;
    this.source = bytes instanceof RdbFeed ? null : new RdbSource(bytes, options.from ?? 0);
    this.file = bytes instanceof RdbFeed ? null : sharedFileOf(bytes);
    this.threads = options.threads;
    if (this.source !== null) this.reader.from(this.source);
    else this.reader.onPassed = (position) => this.feed!.release(position);
    this.reader.requireRoom = (count) => keyspace.arena.requireRoom(count);
    if (options.stringBytesMax !== undefined) this.reader.stringBytesMax = options.stringBytesMax;
    this.scanner = new ItemScanner(keyspace.types.all);
    this.scanner.stringBytesMax = this.reader.stringBytesMax;
    this.keepsExpired = options.keepsExpired;
    this.isTrial = options.isTrial === true;
    this.replaces = options.replaces === true;
    this.dividesValues = options.dividesValues === true;
    this.decoder = new ValueDecoder(keyspace);
    this.decoder.skipsUnknown = options.skipsUnknownKeys === true;
    this.batch = new StringBatch(keyspace);
    this.into = options.into ?? ((index) => keyspace.database(index));
    this.database = this.into(0);
  }

  /** Number of keys that were loaded into the keyspace. */
  get keysLoaded(): number {
    return this.valuesLoaded + this.batch.entered;
  }

  /**
   * The offset after the last byte that was read, in the file or feed. After the end: the offset where other
   * data may begin.
   */
  get position(): number {
    return this.reader.position;
  }

  /**
   * Loads until `isTimeUp` returns true, but at least some keys, or until `isStarved`. Returns whether
   * everything is loaded. A large value is loaded in one go.
   *
   * @throws CacheError BAD_RDB: the file is damaged, incomplete, or contains data that this server does not
   * support; the message has the reason and the byte offset. FILE_FAILED: the file could not be read.
   * OUT_OF_MEMORY.
   */
  step(isTimeUp: () => boolean): boolean {
    if (this.reader.isFailed) this.refuse('');
    this.isStarved = false;
    const { keyspace, feed } = this;
    this.followCompression();
    if (feed !== null) {
      feed.neededBytes = 0;
      this.reader.over(feed.rest(this.text), feed.position);
    }
    // Expired keys must stay during the load. Otherwise a duplicate key would not be found if the first one
    // expired in the meantime.
    const { expiredKeyPolicy } = keyspace;
    keyspace.expiredKeyPolicy = 'keep';
    if (this.dividesValues) this.decoder.isTimeUp = isTimeUp;
    try {
      this.load(isTimeUp);
    } finally {
      keyspace.expiredKeyPolicy = expiredKeyPolicy;
      this.enterBatch();
      feed?.release(this.position);
    }
    this.compress();
    return this.isDone;
  }

  /** @internal Frees the value within which the last step has ended or failed. */
  abandon(): void {
    this.longString?.return();
    this.longString = null;
    this.decoder.discard();
    this.source?.expansion?.stop();
  }

  private get isPaused(): boolean {
    return this.longString !== null || this.decoder.isPaused;
  }

  private followCompression(): void {
    if (!this.isTrial && this.aux.has(COMPRESSED_FIELD)) this.keyspace.compression.inherit(true);
  }

  private compress(): void {
    const { compression } = this.keyspace;
    if (this.isTrial) return;
    if (compression.isActive) compression.catchUp(0);
    compression.fit();
  }

  private load(isTimeUp: () => boolean): void {
    let keys = 0;
    let checkAt = this.position + BYTES_PER_CLOCK_CHECK;
    while (!this.isDone) {
      if (this.longString !== null) this.resumeString(this.longString);
      else if (this.decoder.isPaused) this.resumeValue();
      else if (this.feed !== null && !this.hasCompleteItem(this.feed)) return;
      else if (this.version === 0) this.readHeader();
      else this.readNext();
      this.compress();
      if (this.isPaused && this.decoder.isPausedForTime) return;
      if (++keys < KEYS_PER_CLOCK_CHECK && this.position < checkAt) continue;
      if (isTimeUp()) return;
      keys = 0;
      checkAt = this.position + BYTES_PER_CLOCK_CHECK;
    }
  }

  /** Whether the next item has arrived completely, or no more bytes will follow. If not, the loader is starved. */
  private hasCompleteItem(feed: RdbFeed): boolean {
    feed.pass(this.reader.position);
    if (feed.isEnded || this.scanner.isComplete(feed.window, feed.at, feed.filled)) return true;
    feed.neededBytes = this.scanner.neededBytes;
    this.isStarved = true;
    return false;
  }

  private readHeader(): void {
    const { reader, text } = this;
    const version = parseHeader(reader.raw(rdb.RDB_HEADER_BYTES, text).toLatin1());
    if (typeof version === 'string') this.refuse(version);
    this.version = version;
    this.scanner.expectVersion(version);
    this.startExpansion();
  }

  private startExpansion(): void {
    const { file, source, threads } = this;
    if (file === null || threads === undefined) return;
    const layouts = itemLayouts(this.keyspace.types.all, this.version);
    const thread = threads.start({ kind: 'expand', file, from: source!.start, layouts }, file.size);
    if (thread !== null) source!.expansion = new Expansion(thread);
  }

  /** Reads a key, or an opcode with its data. */
  private readNext(): void {
    const { reader } = this;
    const type = reader.byte();
    if (type < rdb.OPCODE_MIN) {
      if (type === rdb.RDB_STRING) this.readString();
      else this.readValue(typeIn(this.version, type));
    } else {
      this.readOpcode(type);
    }
    if (reader.isFailed) this.refuse('');
  }

  // ── keys ────────────────────────────────────────────────────────────────────────────────────────────────────

  private readString(): void {
    const { reader, batch, key, text } = this;
    reader.string(key);
    const longLength = reader.longLength();
    if (longLength === 0) reader.string(text);
    if (reader.isFailed) return;
    if (longLength > 0 || text.length > PORTION_BYTES) {
      this.longString = this.readLongString(this.copyKey(key), longLength);
      return this.resumeString(this.longString);
    }
    if (this.isSkipped()) {
      this.keysExpired++;
    } else {
      if (this.replaces) this.database.delete(key);
      this.setUse(batch.add(key, text, this.expiry()));
      // Many long strings might not fit before they are compressed.
      if (batch.isFull || text.length > BATCHED_BYTES_MAX) this.enterBatch();
    }
    this.clearKeyOptions();
  }

  /**
   * No database has the record before it is filled, so nothing expires, evicts or moves it.
   * @param unreadBytes 0 if the string has been decompressed into `text`
   */
  private *readLongString(key: Bytes, unreadBytes: number): Steps {
    const { batch, decoder, keyspace, reader, text } = this;
    const { records } = keyspace;
    if (this.isSkipped()) {
      this.keysExpired++;
      return yield* decoder.paced(reader.copy(unreadBytes, null));
    }
    if (this.replaces) this.database.delete(key);
    const length = unreadBytes || text.length;
    const record = records.create(key, TYPE_STRING, ENCODING_RAW, length, this.expiry(), keyspace.newStamp());
    const target = (): Bytes => records.stored(record, new Bytes());
    const take = ({ buffer, start, end }: Bytes, offset: number): number =>
      copyBytes(buffer, start, end, target().buffer, target().start + offset);
    let isFilled = false;
    // As with shadow databases, FLUSHALL must leave the arena alone meanwhile.
    keyspace.shadows++;
    try {
      yield* decoder.paced(unreadBytes > 0 ? reader.copy(length, target) : reader.move(text, take));
      isFilled = !reader.isFailed;
    } finally {
      keyspace.shadows--;
      if (isFilled) this.setUse(batch.addRecord(key, record));
      else records.free(record);
    }
    this.enterBatch();
  }

  private resumeString(steps: Steps): void {
    if (steps.next().done !== true) return;
    this.longString = null;
    if (this.reader.isFailed) this.refuse('');
    this.clearKeyOptions();
  }

  private readValue(type: number): void {
    const { reader, decoder, database } = this;
    const key = this.copyKey(reader.string(this.key));
    if (reader.isFailed) return;
    this.valueType = type;
    if (this.isSkipped()) {
      try {
        if (decoder.decode(type, reader) && !decoder.isPaused) this.keysExpired++;
      } finally {
        if (!decoder.isPaused) decoder.discard();
      }
    } else {
      if (this.replaces) database.delete(key);
      else if (database.peek(key) !== 0) this.refuseDuplicate(key);
      const record = decoder.decodeAt(database, key, this.expiry(), type, reader);
      if (record !== 0) {
        this.setUse(record);
        this.valuesLoaded++;
      }
    }
    if (!decoder.isPaused) this.endValue();
  }

  private resumeValue(): void {
    const { database, decoder, key } = this;
    const isComplete = decoder.resume(this.reader);
    if (decoder.isPaused) return;
    if (isComplete && this.isSkipped()) {
      this.keysExpired++;
    } else if (isComplete) {
      // A string of this name may have been waiting in the batch when the value began.
      if (database.peek(key) !== 0) this.refuseDuplicate(key);
      decoder.moveTo(database, key, this.expiry());
      this.setUse(database.peek(key));
      this.valuesLoaded++;
    }
    decoder.discard();
    this.endValue();
  }

  private endValue(): void {
    const { decoder, key, reader, valueType: type } = this;
    const unknown = type === rdb.RDB_ARRAY ? ARRAY_NAME : decoder.unknownModule;
    if (unknown !== null) this.skipOrRefuse(key, type, unknown);
    if (reader.isFailed) {
      this.refuse(
        `the value of key ${shown(key)} in database ${this.databaseIndex}, of RDB type ${type & 0xff}, cannot be read`,
      );
    }
    this.clearKeyOptions();
  }

  private skipOrRefuse(key: Bytes, type: number, name: string): void {
    const canSkip = type !== rdb.RDB_MODULE_EARLY;
    if (canSkip && this.decoder.skipsUnknown) return countSkipped(this.skippedKeys, name);
    const kind = type === rdb.RDB_ARRAY ? 'an array' : `of a module's type, '${name}'`;
    this.refuse(`key ${shown(key)} is ${kind}, which this server does not have`, canSkip ? HOW_TO_SKIP : '');
  }

  /** Inserts the strings that were read last into their database. */
  private enterBatch(): void {
    if (!this.batch.enter(this.database, this.key)) this.refuseDuplicate(this.key);
  }

  private refuseDuplicate(key: Bytes): never {
    this.refuse(`key ${shown(key)} occurs twice in database ${this.databaseIndex}`);
  }

  /** Copies the key to a buffer that does not change while its value is read. */
  private copyKey(key: Bytes): Bytes {
    const { buffer, start, end } = key;
    const target = end - start <= KEY_BYTES_KEPT ? this.keyBuffer : new Uint8Array(end - start);
    return key.set(target, 0, copyBytes(buffer, start, end, target, 0));
  }

  /** Whether the key is read but not loaded: in a trial, or because it has expired. */
  private isSkipped(): boolean {
    if (this.isTrial) return true;
    if (!this.hasExpiry || this.keepsExpired || this.aux.has(STREAM_ID)) return false;
    return this.keyspace.nowMs > this.expiryAtMs;
  }

  /** The expiry of the key. Times before 1970 are replaced by 1, because the key has expired in any case. */
  private expiry(): number {
    return this.hasExpiry ? Math.max(1, this.expiryAtMs) : NO_EXPIRY;
  }

  private setUse(record: Address): void {
    if (this.idleSeconds === NOT_GIVEN && this.frequency === NOT_GIVEN) return;
    this.keyspace.eviction.setUse(record, this.idleSeconds, this.frequency);
  }

  /** Resets the values of the opcodes, which apply only to one key. */
  private clearKeyOptions(): void {
    this.hasExpiry = false;
    this.idleSeconds = this.frequency = NOT_GIVEN;
  }

  // ── opcodes ─────────────────────────────────────────────────────────────────────────────────────────────────

  private readOpcode(opcode: number): void {
    const { reader, text, wide } = this;
    switch (opcode) {
      case rdb.OPCODE_EXPIRY_MS:
        reader.int64(wide);
        return this.setExpiry((wide.high | 0) * HALF + (wide.low >>> 0));
      case rdb.OPCODE_EXPIRY_SECONDS:
        return this.setExpiry(reader.int32() * 1000);
      case rdb.OPCODE_IDLE:
        this.idleSeconds = reader.length();
        return;
      case rdb.OPCODE_FREQUENCY:
        this.frequency = reader.byte();
        return;
      case rdb.OPCODE_DATABASE:
        return this.select(reader.length());
      case rdb.OPCODE_RESIZE:
        // The sizes of the two hash tables of the database. They are not needed, because tables here grow
        // steadily.
        reader.length();
        reader.length();
        return;
      case rdb.OPCODE_SLOT_INFO:
        for (let i = 0; i < 3; i++) reader.length();
        return;
      case rdb.OPCODE_AUX:
        return this.readAux();
      case rdb.OPCODE_FUNCTION:
        this.functions.push(reader.string(text).copy());
        return;
      case rdb.OPCODE_MODULE_AUX:
        reader.wideLength(wide);
        countSkipped(this.skippedRecords, moduleName(wide));
        return skipModuleFields(reader);
      case rdb.OPCODE_END:
        return this.readEnd();
      default:
        this.refuse(
          refusalOfOpcode(this.version, opcode) ??
            `the opcode 0x${opcode.toString(16)} of RDB version ${this.version} is unknown`,
        );
    }
  }

  private setExpiry(atMs: number): void {
    this.hasExpiry = true;
    this.expiryAtMs = atMs;
  }

  private select(index: number): void {
    const { keyspace } = this;
    if (!keyspace.isDatabaseIndex(index)) {
      this.refuse(`the file has a database ${index}, but this server has only ${keyspace.databaseCount} ('databases')`);
    }
    this.enterBatch();
    this.database = this.into(index);
    this.databaseIndex = index;
  }

  private readAux(): void {
    const name = this.reader.string(this.key);
    const value = this.reader.string(this.text);
    if (name.length <= AUX_BYTES_MAX && value.length <= AUX_BYTES_MAX) this.aux.set(name.toString(), value.toString());
    this.followCompression();
  }

  private readEnd(): void {
    const { reader, wide } = this;
    if (this.version >= rdb.RDB_VERSION_CHECKSUM) {
      const [low, high] = this.checksum();
      reader.int64(wide);
      // All zeros means that the file was saved without a checksum.
      const isChecked = (wide.low | wide.high) !== 0;
      if (isChecked && (wide.low >>> 0 !== low || wide.high >>> 0 !== high)) {
        this.refuse('the checksum is wrong: the file is damaged');
      }
    }
    this.isDone = !reader.isFailed;
    this.source?.expansion?.stop();
  }

  /** The CRC-64 of everything that was read. */
  private checksum(): Uint32Array {
    const { feed, source, reader } = this;
    if (source !== null) {
      reader.sum();
      return source.crcBefore(reader.position);
    }
    feed!.pass(reader.position);
    return feed!.sum();
  }

  /** Throws an error with this text and the failure of the reader, if there is one. */
  private refuse(what: string, failure = this.reader.failure): never {
    const { reader } = this;
    const because = [what, failure].filter((part) => part !== '').join(': ');
    reader.fail(what);
    throw new CacheError('BAD_RDB', `${because} (byte ${reader.failedAt})`);
  }
}

function shown({ buffer, start, end }: Bytes): string {
  if (end - start <= KEY_BYTES_SHOWN) return quote(buffer.subarray(start, end));
  return `${quote(buffer.subarray(start, start + KEY_BYTES_SHOWN))}… (${end - start} bytes)`;
}
