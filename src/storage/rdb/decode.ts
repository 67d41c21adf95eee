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
 * A loader may let the decoder *pause* within a value. What exists of the value then becomes a draft, so that nothing
 * expires, evicts or moves it before it is complete.
 *
 * Every value is checked completely, whatever the setting `sanitize-dump-payload` of Redis says: no duplicate
 * names, no empty collections, no scores that are not numbers.
 *
 * Packed collections are stored byte for byte if they have no more elements than the limits allow.
 */
import { type PackingLimits, Bytes, copyBytes, EMPTY_BUFFER } from '../../base';
import type { Collection } from '../collection';
import { Database, INTERNAL_DATABASE } from '../database';
import { Int64 } from '../int64';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { ENCODING_LISTPACK, ENCODING_LISTPACK_EX, TYPE_STRING } from '../memory/record-kinds';
import { NO_EXPIRY } from '../memory/records';
import { Strings } from '../strings';
import { Listpack } from '../structures/listpack';
import { passesQuickCheck } from '../structures/listpack-kernel';
import type { Steps, ValueType } from '../value-type';
import { countElements, hasDuplicateName, NO_LISTPACK, NOT_PACKED } from './checks';
import { RDB_ARRAY, RDB_MODULE, RDB_MODULE_EARLY } from './format';
import { typesByForm } from './layouts';
import { MODULE_END, moduleName, moduleVersion, typeOfModule } from './modules';
import type { RdbReader } from './reader';
import { skipArray, skipModuleFields } from './skipping';

const KEY = new Bytes();
const BYTES_PER_CLOCK_CHECK = 8 * 1024;

export const DUPLICATE_NAME = 'a name occurs twice';

/** `Cursor` is the cursor of the value that is being read, as the `decode` of its form sees it. */
export class ValueDecoder<Cursor extends Collection = Collection> {
  /** A form may use these for the current string, or for a name and a value. */
  readonly text = new Bytes();
  readonly otherText = new Bytes();
  readonly listpack = new Listpack();
  /** The id of the last value of a module. */
  readonly moduleId = new Int64();
  /** The name in that id, if there is no such type. */
  unknownModule: string | null = null;
  /** @internal Whether a value of an unknown type is passed over, if that is possible. It then counts as empty. */
  skipsUnknown = false;
  readonly limits: PackingLimits;
  /** Whether the value is an empty collection. No server should write one, and no key can hold one. */
  isEmpty = false;
  /** @internal If it is set, `decode` and `decodeAt` may pause. `resume` or `discard` must follow then. */
  isTimeUp: (() => boolean) | null = null;
  /** @internal Whether that was the reason for the last pause. */
  isPausedForTime = false;

  private readonly drafts: Database;
  private readonly cursors: readonly Collection[];
  private readonly typesByForm: readonly (ValueType | undefined)[];
  /** The tag of the current value. */
  private tag = TYPE_STRING;
  /** Where the current value is created. The expiry applies only if the value is stored in one piece. */
  private target: Database;
  private key = KEY;
  private expiryAtMs = NO_EXPIRY;
  /** The record of the value if it was stored in one piece; otherwise 0. */
  private placedRecord: Address = 0;
  /** Whether `drafts` may have a key. */
  private isDrafting = false;
  /** The draft, if it needs no key. */
  private readonly piece: Piece;
  /** The rest of the work on a paused value. */
  private steps: Steps | null = null;
  private checkAt = 0;

  constructor(private readonly keyspace: Keyspace) {
    this.drafts = this.target = new Database(keyspace, INTERNAL_DATABASE);
    this.piece = new Piece(keyspace);
    this.limits = keyspace.limits;
    this.cursors = keyspace.types.all.map((type) => type.cursor(keyspace, 'live'));
    this.typesByForm = typesByForm(keyspace.types.all);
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
   * Reads a value other than a string directly into a key. The last lookup must have been for this key, without success, and the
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
    if (!isRight || this.isPaused) return 0;
    if (this.placedRecord !== 0) return this.placedRecord;
    const record = database.peek(key);
    return expiryAtMs === NO_EXPIRY ? record : database.setExpiry(record, expiryAtMs);
  }

  /** @internal */
  get isPaused(): boolean {
    return this.steps !== null;
  }

  /** @internal Continues a paused value. Returns whether it is a complete and valid draft now. */
  resume(reader: RdbReader): boolean {
    this.cursors[this.tag].open(this.drafts, KEY, this.drafts.peek(KEY));
    if (this.steps!.next().done !== true) return false;
    this.endPause();
    return !reader.isFailed && !this.isEmpty;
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
    if (this.drafts.heir !== null) this.keyspace.compression.drafts.delete(this.drafts);
    this.drafts.heir = null;
    this.isDrafting = false;
    this.piece.clear();
    this.endPause();
  }

  private pause(steps: Steps): void {
    const { drafts, key, target } = this;
    const record = target === drafts ? 0 : target.peek(key);
    drafts.heir = target === drafts ? null : { database: target, key: new Bytes(key.copy()) };
    if (drafts.heir !== null) this.keyspace.compression.drafts.add(drafts);
    if (record !== 0) drafts.putMoved(KEY, target, key, record);
    this.target = drafts;
    this.key = KEY;
    this.isDrafting = true;
    this.steps = steps;
    // As with shadow databases, FLUSHALL must now leave the arena alone.
    this.keyspace.shadows++;
  }

  private endPause(): void {
    if (this.steps !== null) this.keyspace.shadows--;
    this.steps = null;
  }

  private readAt(database: Database, key: Bytes, expiryAtMs: number, type: number, reader: RdbReader): boolean {
    this.target = database;
    this.key = key;
    this.expiryAtMs = expiryAtMs;
    this.placedRecord = 0;
    this.isEmpty = false;
    this.unknownModule = null;
    this.checkAt = this.isTimeUp === null ? Infinity : reader.position + BYTES_PER_CLOCK_CHECK;
    const steps = this.read(type, reader);
    if (steps && steps.next().done !== true) this.pause(steps);
    return !reader.isFailed && !this.isEmpty;
  }

  private read(form: number, reader: RdbReader): Steps | void {
    if (form === RDB_MODULE || form === RDB_MODULE_EARLY) return this.readModule(form, reader);
    const type = this.typesByForm[form];
    if (type === undefined) return this.readUnknown(form, reader);
    this.tag = type.tag;
    return type.rdb.forms[form].decode(this, reader, form);
  }

  private readUnknown(form: number, reader: RdbReader): void {
    if (this.skipsUnknown && form === RDB_MODULE) skipModuleFields(reader);
    else if (this.skipsUnknown && form === RDB_ARRAY) skipArray(reader);
    else reader.fail('the type is unknown, so the data are damaged, or of a newer server');
    this.isEmpty = true;
  }

  private *readModule(form: number, reader: RdbReader): Steps {
    const { moduleId } = this;
    reader.wideLength(moduleId);
    const type = form === RDB_MODULE ? typeOfModule(this.keyspace.types.all, moduleId) : null;
    this.unknownModule = type === null ? moduleName(moduleId) : null;
    if (type === null) return this.readUnknown(form, reader);
    const { version, versionMax = version } = type.rdb.module!;
    if (this.moduleVersion > versionMax) return reader.fail('the version of its module is too new');
    this.tag = type.tag;
    const steps = type.rdb.forms[form].decode(this, reader, form);
    if (steps) yield* steps;
    if (reader.length() !== MODULE_END) reader.fail();
  }

  // ── for the forms ───────────────────────────────────────────────────────────────────────────────────────────

  /** @internal The version of the module value that is being read. */
  get moduleVersion(): number {
    return moduleVersion(this.moduleId);
  }

  /** Returns the cursor of the type, which points at the missing key under which the value is created. */
  open(): Cursor {
    if (this.target === this.drafts) {
      this.isDrafting = true;
      // The next insertion uses the free position that this lookup finds.
      this.drafts.peek(KEY);
    }
    const cursor = this.cursors[this.tag];
    cursor.open(this.target, this.key, 0);
    return cursor as Cursor;
  }

  /** @internal A form asks this between two elements. No string of the reader is valid after a pause. */
  mustPause({ position }: RdbReader): boolean {
    if (position < this.checkAt) return false;
    this.checkAt = position + BYTES_PER_CLOCK_CHECK;
    return this.shouldPause();
  }

  /** What is decoded can be compressed only in a pause. */
  private shouldPause(): boolean {
    if (this.isTimeUp === null) return false;
    this.isPausedForTime = this.isTimeUp();
    return this.isPausedForTime || this.keyspace.compression.needsTurn;
  }

  /** @internal Runs work that yields often, and yields only when the decoder must pause. */
  *paced<Result>(steps: Steps<Result>): Steps<Result> {
    for (;;) {
      const step = steps.next();
      if (step.done === true) return step.value;
      if (this.shouldPause()) yield;
    }
  }

  /** @internal Reads the next string into its own memory if it is worth pauses. Otherwise reads nothing, and returns null. */
  *longString(reader: RdbReader): Steps<Uint8Array | null> {
    const length = this.isTimeUp === null ? 0 : reader.longLength();
    const bytes = length === 0 ? null : yield* this.paced(reader.copied(length));
    return reader.isFailed ? null : bytes;
  }

  /** Reads the number of elements or nodes of a collection. */
  lengthOf(reader: RdbReader): number {
    const length = reader.length();
    if (length === 0) this.isEmpty = true;
    return length;
  }

  /**
   * The number of groups of `step` elements in an unchecked listpack. Returns 0 if the listpack is empty, or
   * if it is null or invalid; in the latter two cases the reader fails.
   */
  countGroups(reader: RdbReader, bytes: Bytes | null, step: number): number {
    const count = bytes === null ? NO_LISTPACK : countElements(bytes);
    if (count === NO_LISTPACK || count % step !== 0) {
      reader.fail(NOT_PACKED);
      return 0;
    }
    if (count === 0) this.isEmpty = true;
    return count / step;
  }

  /** Stores a listpack unchanged if it passes the quick check and has at most `countMax` names. Else returns false. */
  takeQuickly(bytes: Bytes | null, step: number, countMax: number): boolean {
    if (bytes === null || !passesQuickCheck(bytes, step, countMax)) return false;
    this.place(ENCODING_LISTPACK, bytes);
    return true;
  }

  /** Stores a listpack unchanged as the value, unless one of its `count` names occurs twice. */
  take(reader: RdbReader, bytes: Bytes, step: number, count: number, encoding = ENCODING_LISTPACK): void {
    if (hasDuplicateName(bytes, step, count, this.keyspace.hash)) reader.fail(DUPLICATE_NAME);
    else this.place(encoding, bytes);
  }

  /** Stores checked bytes unchanged as the value. */
  place(encoding: number, bytes: Bytes): void {
    const { piece, target } = this;
    piece.set(this.tag, encoding, bytes);
    if (target === this.drafts) return;
    try {
      this.placedRecord = piece.putPacked(target, this.key, 0, this.expiryAtMs);
    } finally {
      piece.clear();
    }
  }
}

const NO_TYPE = -1;

/**
 * A value that is stored in its record, a string or a packed collection, between its check and its storing.
 *
 * It only borrows the bytes that were read. So RESTORE copies such a value once, directly into the record of its key.
 */
class Piece {
  private type = NO_TYPE;
  private encoding = 0;
  private readonly bytes = new Bytes();
  private readonly value = new Bytes();
  private readonly strings: Strings;

  constructor(private readonly keyspace: Keyspace) {
    this.strings = new Strings(keyspace);
  }

  get exists(): boolean {
    return this.type !== NO_TYPE;
  }

  /** Borrows checked bytes. The encoding of a string is ignored, because it follows from the bytes. */
  set(type: number, encoding: number, { buffer, start, end }: Bytes): void {
    this.type = type;
    this.encoding = encoding;
    this.bytes.set(buffer, start, end);
  }

  clear(): void {
    this.type = NO_TYPE;
    this.bytes.set(EMPTY_BUFFER, 0, 0);
  }

  /** Stores the value under a key and replaces any existing value. */
  put(database: Database, key: Bytes, expiryAtMs: number): void {
    if (this.type === TYPE_STRING) this.strings.set(database, key, this.bytes, expiryAtMs);
    else this.putPacked(database, key, database.peek(key), expiryAtMs);
  }

  /** The same for a packed collection. `old` is the result of the last lookup, for `key`. Returns the new record. */
  putPacked(database: Database, key: Bytes, old: Address, expiryAtMs: number): Address {
    const { type, encoding, bytes, keyspace } = this;
    const record =
      old === 0
        ? database.putMissing(key, type, encoding, bytes.length, expiryAtMs)
        : database.putFound(old, type, encoding, bytes.length, expiryAtMs, false);
    const to = keyspace.records.value(record, this.value);
    copyBytes(bytes.buffer, bytes.start, bytes.end, to.buffer, to.start);
    if (encoding === ENCODING_LISTPACK_EX) database.noteFieldExpiry(Infinity, keyspace.soonestFieldExpiry(record));
    return record;
  }
}
