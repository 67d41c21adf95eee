/**
 * ValueDecoder: reads values from untrusted RDB bytes, for RESTORE, RDB files, full synchronization and
 * migration.
 *
 * Elements are added with the same methods that commands use, and the limits of packed collections apply. If
 * clients may be using the key, the value is first created as a draft: under the only key of a database that
 * no client sees. If an error is found late, the draft is discarded and nothing else has changed. A valid
 * draft is moved to its key as a whole. A string or a packed collection is checked before it is stored, so it
 * needs no such key: its draft is the bytes that were read. When a file is loaded, no client uses the keys yet,
 * so values are created directly under their keys (`decodeAt`).
 *
 * Every value is checked completely, whatever the setting `sanitize-dump-payload` of Redis says: no duplicate
 * names, no empty collections, no scores that are not numbers.
 *
 * Packed collections are stored byte for byte if they have no more elements than the limits allow.
 */
import { Bytes, readDouble } from '../../base';
import type { Address } from '../memory/arena';
import type { Collection } from '../collection';
import { Database, INTERNAL_DATABASE } from '../database';
import { Hash } from '../../values/hash/hash';
import { Int64 } from '../int64';
import { Intset, isValidIntset } from '../structures/intset';
import type { Keyspace } from '../keyspace';
import { List } from '../../values/list/list';
import { Listpack, NO_POSITION } from '../structures/listpack';
import { passesQuickCheck } from '../structures/listpack-kernel';
import {
  ENCODING_INTSET,
  ENCODING_LISTPACK,
  ENCODING_LISTPACK_EX,
  ENCODING_RAW,
  NO_EXPIRY,
  TYPE_HASH,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STRING,
} from '../memory/records';
import { MemberSet } from '../../values/set/set';
import { ADDED, SortedSet } from '../../values/sorted-set/sorted-set';
import { Stream } from '../../values/stream/stream';
import { Strings } from '../strings';
import { areSortedByScore, countElements, hasDuplicateName, NO_LISTPACK, NOT_PACKED } from './checks';
import { decodeList } from '../../values/list/decode-list';
import { StreamDecoder } from '../../values/stream/decode-stream';
import {
  RDB_HASH,
  RDB_HASH_LISTPACK,
  RDB_HASH_LISTPACK_METADATA,
  RDB_HASH_LISTPACK_METADATA_EARLY,
  RDB_HASH_METADATA,
  RDB_HASH_METADATA_EARLY,
  RDB_HASH_ZIPLIST,
  RDB_HASH_ZIPMAP,
  RDB_LIST,
  RDB_LIST_QUICKLIST,
  RDB_LIST_QUICKLIST_2,
  RDB_LIST_ZIPLIST,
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
  SCORE_INFINITE,
  SCORE_MINUS_INFINITE,
  SCORE_NAN,
} from './format';
import {
  addFields,
  BAD_EXPIRY,
  checkExpiries,
  EXPIRING_STEP,
  readExpiringFields,
  withoutExpiries,
} from '../../values/hash/field-expiries';
import { listpackOfZiplist, listpackOfZipmap } from './legacy';
import { Piece } from './piece';
import type { RdbReader } from './reader';

const KEY = new Bytes();
const NO_NAME = new Bytes();
/** Passed to `expect` for a collection that must not be packed. */
const MANY = Infinity;

const DUPLICATE_NAME = 'a name occurs twice';
const SCORE_IS_NAN = 'a score is not a number';

export class ValueDecoder {
  private readonly drafts: Database;
  private readonly strings: Strings;
  private readonly hash: Hash;
  private readonly list: List;
  private readonly set: MemberSet;
  private readonly sortedSet: SortedSet;
  private readonly stream: Stream;
  private readonly streams = new StreamDecoder();
  private readonly listpack = new Listpack();
  private readonly intset = new Intset();
  /** The current string, or name and value. */
  private readonly text = new Bytes();
  private readonly otherText = new Bytes();
  private readonly wide = new Int64();
  /** Where the current value is created. The expiry applies only if the value is stored in one piece. */
  private target: Database;
  private key = KEY;
  private expiryAtMs = NO_EXPIRY;
  /** The record of the value if it was stored in one piece; otherwise 0. */
  private placedRecord: Address = 0;
  /** Whether the value is an empty collection. No server should write one, and no key can hold one. */
  private isEmpty = false;
  /** Whether `drafts` may have a key. */
  private isDrafting = false;
  /** The draft, if it needs no key. */
  private readonly piece: Piece;

  constructor(private readonly keyspace: Keyspace) {
    this.drafts = this.target = new Database(keyspace, INTERNAL_DATABASE);
    this.piece = new Piece(keyspace);
    this.strings = new Strings(keyspace);
    this.hash = new Hash(keyspace);
    this.list = new List(keyspace);
    this.set = new MemberSet(keyspace);
    this.sortedSet = new SortedSet(keyspace);
    this.stream = new Stream(keyspace);
  }

  /**
   * Reads a value of an RDB type. Returns true if it is valid; then the draft must be moved or discarded. If
   * it returns false, there may be an incomplete draft, which must be discarded. The reader and its bytes must
   * stay unchanged until then. Throws OUT_OF_MEMORY.
   */
  decode(type: number, reader: RdbReader): boolean {
    return this.readAt(this.drafts, KEY, NO_EXPIRY, type, reader);
  }

  /**
   * Reads a value directly into a key. The last lookup must have been for this key, without success, and the
   * bytes of the key must stay unchanged during the call. Returns the record of the key. Returns 0 if the
   * value is invalid (then the reader has failed) or has no elements; the key does not exist then. Throws
   * OUT_OF_MEMORY.
   */
  decodeAt(database: Database, key: Bytes, expiryAtMs: number, type: number, reader: RdbReader): Address {
    let isRight = false;
    try {
      isRight = this.readAt(database, key, expiryAtMs, type, reader);
    } finally {
      if (!isRight) database.delete(key);
    }
    if (!isRight) return 0;
    if (this.placedRecord !== 0) return this.placedRecord;
    const record = database.peek(key);
    return expiryAtMs === NO_EXPIRY ? record : database.setExpiry(record, expiryAtMs);
  }

  /** Moves the draft to `key` of a database and replaces any existing value. */
  moveTo(database: Database, key: Bytes, expiryAtMs: number): void {
    if (this.piece.exists) return this.piece.put(database, key, expiryAtMs);
    if (expiryAtMs !== NO_EXPIRY) this.drafts.setExpiry(this.drafts.peek(KEY), expiryAtMs);
    database.putMoved(key, this.drafts, KEY, this.drafts.peek(KEY));
  }

  /** Deletes the draft if it was not moved. */
  discard(): void {
    if (this.isDrafting) this.drafts.delete(KEY);
    this.isDrafting = false;
    this.piece.clear();
  }

  /** Points a collection at the missing key under which the value is created. */
  private open(collection: Collection): void {
    if (this.target === this.drafts) {
      this.isDrafting = true;
      // The next insertion uses the free position that this lookup finds.
      this.drafts.peek(KEY);
    }
    collection.open(this.target, this.key, 0);
  }

  private readAt(database: Database, key: Bytes, expiryAtMs: number, type: number, reader: RdbReader): boolean {
    this.target = database;
    this.key = key;
    this.expiryAtMs = expiryAtMs;
    this.placedRecord = 0;
    this.isEmpty = false;
    this.read(type, reader);
    return !reader.isFailed && !this.isEmpty;
  }

  private read(type: number, reader: RdbReader): void {
    const { text } = this;
    switch (type) {
      case RDB_STRING:
        if (this.target === this.drafts) return this.place(TYPE_STRING, ENCODING_RAW, reader.string(text));
        return this.strings.set(this.target, this.key, reader.string(text), NO_EXPIRY);
      case RDB_HASH:
        return this.readHash(reader);
      case RDB_HASH_LISTPACK:
        return this.takeHash(reader, reader.string(text));
      case RDB_HASH_ZIPLIST:
        return this.takeHash(reader, listpackOfZiplist(reader.string(text)));
      case RDB_HASH_ZIPMAP:
        return this.takeHash(reader, listpackOfZipmap(reader.string(text)));
      case RDB_HASH_METADATA:
      case RDB_HASH_METADATA_EARLY:
      case RDB_VALKEY_HASH_2:
        this.open(this.hash);
        if (readExpiringFields(this.hash, reader, type) === 0) this.isEmpty = true;
        return;
      case RDB_HASH_LISTPACK_METADATA:
      case RDB_HASH_LISTPACK_METADATA_EARLY:
        if (type === RDB_HASH_LISTPACK_METADATA) reader.int64(this.wide);
        return this.takeExpiringHash(reader, reader.string(text));
      case RDB_SET:
        return this.readSet(reader);
      case RDB_SET_INTSET:
        return this.takeIntset(reader, reader.string(text));
      case RDB_SET_LISTPACK:
        return this.takeSet(reader, reader.string(text));
      case RDB_SORTED_SET:
      case RDB_SORTED_SET_2:
        return this.readSortedSet(reader, type === RDB_SORTED_SET_2);
      case RDB_SORTED_SET_LISTPACK:
        return this.takeSortedSet(reader, reader.string(text));
      case RDB_SORTED_SET_ZIPLIST:
        return this.takeSortedSet(reader, listpackOfZiplist(reader.string(text)));
      case RDB_LIST:
      case RDB_LIST_ZIPLIST:
      case RDB_LIST_QUICKLIST:
      case RDB_LIST_QUICKLIST_2:
        this.open(this.list);
        this.isEmpty = !decodeList(this.list, type, reader);
        return;
      case RDB_STREAM_LISTPACKS:
      case RDB_STREAM_LISTPACKS_2:
      case RDB_STREAM_LISTPACKS_3:
      case RDB_STREAM_LISTPACKS_4:
      case RDB_STREAM_LISTPACKS_5:
        this.open(this.stream);
        return this.streams.decode(this.stream, type, reader);
      default:
        return reader.fail('the type is unknown');
    }
  }

  /** Reads the number of elements or nodes of a collection. */
  private lengthOf(reader: RdbReader): number {
    const length = reader.length();
    if (length === 0) this.isEmpty = true;
    return length;
  }

  /**
   * The number of groups of `step` elements in an unchecked listpack. Returns 0 if the listpack is empty, or
   * if it is null or invalid; in the latter two cases the reader fails.
   */
  private countGroups(reader: RdbReader, bytes: Bytes | null, step: number): number {
    const count = bytes === null ? NO_LISTPACK : countElements(bytes);
    if (count === NO_LISTPACK || count % step !== 0) {
      reader.fail(NOT_PACKED);
      return 0;
    }
    if (count === 0) this.isEmpty = true;
    return count / step;
  }

  // ── hashes ──────────────────────────────────────────────────────────────────────────────────────────────────

  private readHash(reader: RdbReader): void {
    const { hash } = this;
    this.open(hash);
    for (let left = this.lengthOf(reader); left > 0; left--) {
      const name = reader.string(this.text);
      const value = reader.string(this.otherText);
      if (reader.isFailed) return;
      if (!hash.set(name, value)) return reader.fail(DUPLICATE_NAME);
    }
  }

  private takeHash(reader: RdbReader, bytes: Bytes | null): void {
    if (this.takeQuickly(TYPE_HASH, bytes, 2, this.keyspace.limits['hash-max-listpack-entries'])) return;
    const count = this.countGroups(reader, bytes, 2);
    if (bytes === null || count === 0) return;
    const { hash, keyspace } = this;
    if (count <= keyspace.limits['hash-max-listpack-entries']) {
      return this.take(reader, TYPE_HASH, bytes, 2, count);
    }
    this.open(hash);
    if (!addFields(hash, bytes, 2)) reader.fail(DUPLICATE_NAME);
  }

  private takeExpiringHash(reader: RdbReader, bytes: Bytes): void {
    const count = this.countGroups(reader, bytes, EXPIRING_STEP);
    if (count === 0) return;
    const expiries = checkExpiries(bytes);
    if (expiries === 'invalid') return reader.fail(BAD_EXPIRY);
    if (expiries === 'no expiries') return this.takeHash(reader, withoutExpiries(bytes));
    if (expiries === 'sorted' && count <= this.keyspace.limits['hash-max-listpack-entries']) {
      return this.take(reader, TYPE_HASH, bytes, EXPIRING_STEP, count, ENCODING_LISTPACK_EX);
    }
    this.open(this.hash);
    if (!addFields(this.hash, bytes, EXPIRING_STEP)) reader.fail(DUPLICATE_NAME);
  }

  // ── sets ────────────────────────────────────────────────────────────────────────────────────────────────────

  private readSet(reader: RdbReader): void {
    const { set } = this;
    const count = this.lengthOf(reader);
    this.open(set);
    if (count > this.keyspace.limits['set-max-intset-entries']) set.expect(NO_NAME, MANY);
    else set.startAs(ENCODING_INTSET, count);
    for (let left = count; left > 0; left--) {
      const name = reader.string(this.text);
      if (reader.isFailed) return;
      if (!set.add(name)) return reader.fail(DUPLICATE_NAME);
    }
  }

  private takeIntset(reader: RdbReader, bytes: Bytes): void {
    const { set, intset } = this;
    if (!isValidIntset(bytes.buffer, bytes.start, bytes.end)) return reader.fail('a set of integers is corrupt');
    const { length } = intset.over(bytes);
    if (length <= this.keyspace.limits['set-max-intset-entries']) return this.place(TYPE_SET, ENCODING_INTSET, bytes);
    this.open(set);
    set.expect(NO_NAME, MANY);
    for (let i = 0; i < length; i++) set.add(intset.at(i, this.otherText));
  }

  private takeSet(reader: RdbReader, bytes: Bytes): void {
    const { set, listpack, keyspace } = this;
    if (this.takeQuickly(TYPE_SET, bytes, 1, keyspace.limits['set-max-listpack-entries'])) return;
    const count = this.countGroups(reader, bytes, 1);
    if (count === 0) return;
    if (count <= keyspace.limits['set-max-listpack-entries']) return this.take(reader, TYPE_SET, bytes, 1, count);
    this.open(set);
    set.expect(NO_NAME, MANY);
    listpack.over(bytes);
    for (let at = listpack.first(); at !== NO_POSITION; at = listpack.next(at)) {
      if (!set.add(listpack.read(at, this.otherText))) return reader.fail(DUPLICATE_NAME);
    }
  }

  // ── sorted sets ─────────────────────────────────────────────────────────────────────────────────────────────

  private readSortedSet(reader: RdbReader, isBinary: boolean): void {
    const { sortedSet } = this;
    const count = this.lengthOf(reader);
    this.open(sortedSet);
    if (count > 0) sortedSet.expect(count);
    for (let left = count; left > 0; left--) {
      const name = reader.string(this.text);
      const score = isBinary ? reader.double() : this.readScore(reader);
      if (reader.isFailed) return;
      if (Number.isNaN(score)) return reader.fail(SCORE_IS_NAN);
      if (sortedSet.add(score, name) !== ADDED) return reader.fail(DUPLICATE_NAME);
    }
  }

  /** Reads a score that is written as text. */
  private readScore(reader: RdbReader): number {
    const length = reader.byte();
    if (length === SCORE_INFINITE) return Infinity;
    if (length === SCORE_MINUS_INFINITE) return -Infinity;
    if (length === SCORE_NAN) return NaN;
    const { buffer, start, end } = reader.raw(length, this.otherText);
    return readDouble(buffer, start, end);
  }

  private takeSortedSet(reader: RdbReader, bytes: Bytes | null): void {
    const { sortedSet, listpack, keyspace } = this;
    const count = this.countGroups(reader, bytes, 2);
    if (bytes === null || count === 0) return;
    if (!areSortedByScore(bytes)) return reader.fail('members are not sorted by score');
    if (count <= keyspace.limits['zset-max-listpack-entries']) {
      return this.take(reader, TYPE_SORTED_SET, bytes, 2, count);
    }
    this.open(sortedSet);
    sortedSet.expect(count);
    listpack.over(bytes);
    for (let at = listpack.first(); at !== NO_POSITION; at = listpack.next(at)) {
      const name = listpack.read(at, this.otherText);
      at = listpack.next(at);
      const { buffer, start, end } = listpack.read(at, this.text);
      if (sortedSet.add(readDouble(buffer, start, end), name) !== ADDED) return reader.fail(DUPLICATE_NAME);
    }
  }

  // ── packed values ───────────────────────────────────────────────────────────────────────────────────────────

  /** Stores a listpack unchanged if it passes the quick check and has at most `countMax` names. Else returns false. */
  private takeQuickly(type: number, bytes: Bytes | null, step: number, countMax: number): boolean {
    if (bytes === null || !passesQuickCheck(bytes, step, countMax)) return false;
    this.place(type, ENCODING_LISTPACK, bytes);
    return true;
  }

  /** Stores a listpack unchanged as the value, unless one of its `count` names occurs twice. */
  private take(
    reader: RdbReader,
    type: number,
    bytes: Bytes,
    step: number,
    count: number,
    encoding = ENCODING_LISTPACK,
  ): void {
    if (hasDuplicateName(bytes, step, count, this.keyspace.hash)) reader.fail(DUPLICATE_NAME);
    else this.place(type, encoding, bytes);
  }

  /** Stores checked bytes unchanged as the value. */
  private place(type: number, encoding: number, bytes: Bytes): void {
    const { piece, target } = this;
    piece.set(type, encoding, bytes);
    if (target === this.drafts) return;
    try {
      this.placedRecord = piece.putPacked(target, this.key, 0, this.expiryAtMs);
    } finally {
      piece.clear();
    }
  }
}
