/**
 * Collection: the common part of hashes, lists, sets, sorted sets and streams.
 *
 * A small collection is packed: the value in its key's record is one listpack (or intset) in Redis' own format. A large
 * collection has a *root*: a block in the arena that contains the words of its tables and trees. The value in the
 * record is then the address of the root. Only the compactor moves a root, so changes inside
 * affect neither the record nor the index.
 *
 * A Collection object is a cursor: a handler points it at one key after the other (`open`). A missing key is an empty
 * collection. The first element creates the key, and the removal of the last one removes it: no key has an empty
 * collection (except streams). All changes go through `place`, `splice` or `touch`, which notify the database before
 * the change. Returned views (names, values) point into the collection's memory and are valid until the next write.
 */
import { Bytes } from '../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from './memory/arena';
import { VALUE_BYTES_MIN, type Recoder } from './compression/parts';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import { Listpack, LISTPACK_EMPTY_BYTES } from './structures/listpack';
import type { ReclaimJob } from './memory/reclaimer';
import { ENCODING_LISTPACK } from './memory/record-kinds';
import { NO_EXPIRY, ROOT_BYTES, type Records } from './memory/records';
import type { MemberRecoding } from './structures/member-recoding';
import type { KeyedCommand } from './tables/lookahead';

/** No lookup has this number. */
const NO_LOOKUP = -1;
const FEW_MEMBERS = 128;

/**
 * The base class of hashes, lists, sets, sorted sets and streams. Such an object is a cursor: `open` points it at one
 * key after another. A missing key is an empty collection, and the first element creates the key.
 */
export abstract class Collection {
  protected readonly arena: Arena;
  protected readonly records: Records;
  protected database!: Database;
  /** The record of the key; 0 if the key does not exist, which is an empty collection. */
  protected record: Address = 0;
  protected encoding = ENCODING_LISTPACK;
  /** The root of a large collection; 0 for a packed one. */
  protected root: Address = 0;
  /** The listpack of a packed collection, after `unpack`. */
  protected readonly listpack = new Listpack();
  /** @internal It is set if the root begins with a table whose members may be compressed. */
  protected recoding: MemberRecoding | null = null;
  private readonly valueView = new Bytes();
  readonly keyView = new Bytes();
  /** The number of the lookup that found `record`. */
  private lookup = NO_LOOKUP;

  constructor(
    protected readonly keyspace: Keyspace,
    /** The type of the records, such as TYPE_HASH. */
    readonly type: number,
  ) {
    this.arena = keyspace.arena;
    this.records = keyspace.records;
  }

  /**
   * Points the collection at a key that was just looked up in `database`. `record` is the result: a record of this
   * type, or 0.
   */
  open(database: Database, key: Bytes, record: Address): void {
    this.database = database;
    this.keyView.set(key.buffer, key.start, key.end);
    this.lookup = database.lookups;
    this.setRecord(record);
  }

  /** Whether the key exists. */
  get exists(): boolean {
    return this.record !== 0;
  }

  /** Number of elements: fields, members, entries. */
  abstract get length(): number;

  /** Creates a job that frees a root and its contents. */
  abstract reclaimJob(root: Address): ReclaimJob;

  /** Returns a new root with a copy of everything in `root`. */
  abstract duplicate(root: Address): Address;

  /**
   * @internal Moves a few blocks of a large collection out of evacuated segments. The first position is 0. Returns the next
   * one, or Infinity at the end. The value may change between two calls, so every position must be safe.
   */
  relocate(_position: number): number {
    return Infinity;
  }

  /** @internal Offers a few parts of a large collection to a recoder. Positions are as for `relocate`. */
  recode(position: number, recoder: Recoder): number {
    return this.recoding?.step(this.words, this.at, position, recoder) ?? Infinity;
  }

  /** @internal Offers the part with a number that was reported by `partWritten`. It may be gone. */
  recodePart(part: number, recoder: Recoder): void {
    this.recoding?.recodePart(this.words, this.at, part, recoder);
  }

  /** @internal Whether all of a large collection may stay plain while its key is hot. */
  get hasFewParts(): boolean {
    return this.recoding !== null && this.recoding.count(this.words, this.at) <= FEW_MEMBERS;
  }

  /** @internal See `PartListener`. */
  partWritten(part: number, bytes: number): void {
    const { compression } = this.keyspace;
    // The parts of a new root are found when its record is written.
    if (!compression.isListening || bytes < VALUE_BYTES_MIN || this.root === 0) return;
    this.lookUpAgain();
    compression.addedPart(this.database, part, bytes);
  }

  /** @internal */
  partMissed(bytes: number): void {
    this.keyspace.compression.missed(bytes);
  }

  /** Removes the key and all its elements. */
  removeKey(): void {
    if (this.record === 0) return;
    this.database.delete(this.keyView);
    this.lookup = NO_LOOKUP;
    this.setRecord(0);
  }

  /** @internal See `MemberLookahead.fetchArguments`. The root must begin with the table of the members. */
  fetchMembers(command: KeyedCommand, first: number, step: number): void {
    if (this.root !== 0) this.keyspace.memberLookahead.fetchArguments(command, first, step, this.words, this.at);
  }

  // ── for subclasses ───────────────────────────────────────────────────────────────────────────────────────────

  /** The memory of the root: word w is `this.words[this.at + w]`. */
  protected get words(): Uint32Array {
    return this.arena.u32s[this.root >>> SEGMENT_SHIFT];
  }

  protected get at(): number {
    return (this.root & SEGMENT_MASK) << 1;
  }

  /** Points `listpack` at the packed collection. */
  protected unpack(): Listpack {
    return this.listpack.over(this.records.value(this.record, this.valueView));
  }

  /** The value bytes of a packed collection. */
  protected bytes(): Bytes {
    return this.records.value(this.record, this.valueView);
  }

  /**
   * Sets the encoding and length of the value, and creates the key if necessary. Keeps the first bytes of the
   * value if `keepValue`. Returns the bytes of the value.
   */
  protected place(encoding: number, length: number, keepValue: boolean): Bytes {
    this.lookUpAgain();
    const { database, record, records, type } = this;
    if (record === 0) {
      this.record = database.putMissing(this.keyView, type, encoding, length, NO_EXPIRY);
      // An inserted key has not been looked up. The next change must do it.
      this.lookup = NO_LOOKUP;
    } else {
      this.record = database.putFound(record, type, encoding, length, records.expiry(record), keepValue);
    }
    this.encoding = encoding;
    return records.value(this.record, this.valueView);
  }

  /** Replaces the value by the address of a root. Frees the old root, if any. */
  protected placeRoot(encoding: number, root: Address): void {
    this.place(encoding, ROOT_BYTES, false);
    this.records.setRoot(this.record, root);
    this.root = root;
  }

  /** @internal Whether a snapshot holds the address of the root, and perhaps those of other blocks. */
  protected get isFrozen(): boolean {
    return this.keyspace.walks.isFrozen(this.root);
  }

  /** @internal Moves the root, which has so many bytes, out of an evacuated segment. Returns its address. */
  protected relocateRoot(bytes: number): Address {
    if (!this.isFrozen) this.root = this.arena.relocate(this.root, bytes);
    this.records.setRoot(this.record, this.root);
    return this.root;
  }

  /** Must be called before a change inside a large collection, or in place inside a packed one. */
  protected touch(): void {
    this.database.changing(this.record);
  }

  /** Like `touch`, for a change that only snapshots must know of. For others (WATCH) the key stays unchanged. */
  protected touchSilently(): void {
    if (this.record !== 0) this.database.changingSilently(this.record);
  }

  /** Like `touch`, before a member with this hash is added to a large collection, changed or removed. */
  protected touchMember(hash: number): void {
    this.database.changing(this.record);
    const { walks } = this.keyspace;
    if (walks.isAny) walks.memberChanging(this.root, hash);
  }

  /**
   * Replaces `removed` bytes at position `at` of the listpack by `added` bytes, which the caller must write.
   * `countDelta` is the change of the number of elements. Afterwards, the header and the end byte are correct, and
   * `listpack` points at the new value. Creates the key if it does not exist.
   */
  protected splice(at: number, removed: number, added: number, countDelta: number): Listpack {
    const { listpack } = this;
    if (this.record === 0) {
      const length = LISTPACK_EMPTY_BYTES + added;
      listpack.over(this.place(ENCODING_LISTPACK, length, false));
      listpack.writeFrame(length, countDelta);
      return listpack;
    }
    if (this.records.isCompressed(this.record)) this.expand();
    this.unpack();
    if (added === removed && countDelta === 0) {
      this.touch();
      return listpack;
    }
    const oldLength = listpack.length;
    const count = listpack.count + countDelta;
    const length = oldLength + added - removed;
    if (added < removed) {
      this.touch();
      const { u8, base } = listpack;
      u8.copyWithin(base + at + added, base + at + removed, base + oldLength);
      listpack.over(this.place(this.encoding, length, true));
    } else {
      listpack.over(this.place(this.encoding, length, true));
      const { u8, base } = listpack;
      if (added > removed) u8.copyWithin(base + at + added, base + at + removed, base + oldLength);
    }
    listpack.writeFrame(length, count);
    return listpack;
  }

  private expand(): void {
    this.lookUpAgain();
    this.record = this.keyspace.compression.editable(this.database, this.record);
    this.lookup = this.database.lookups;
  }

  /** Looks the key up again if another key was looked up in the meantime. */
  protected lookUpAgain(): void {
    if (this.lookup === this.database.lookups) return;
    this.record = this.database.peek(this.keyView);
    this.lookup = this.database.lookups;
  }

  private setRecord(record: Address): void {
    this.record = record;
    this.encoding = record === 0 ? ENCODING_LISTPACK : this.records.encoding(record);
    this.root = record === 0 ? 0 : this.records.root(record);
  }
}
