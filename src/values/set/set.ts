/**
 * MemberSet: an unordered set of unique members. (JavaScript already has a `Set`.)
 *
 * A small set is an intset if all members are integers, else a listpack. A large set is a table with one block per
 * member (OBJECT ENCODING: "hashtable"). The encoding changes at the same points as in Redis 7.2: the first member
 * that is not an integer converts an intset to a listpack; a member that is too long or one too many converts
 * either to a table. A command that announces many members (`expect`) converts the set at once. Removals never
 * convert a set back. Only a result that is built from scratch can be packed again.
 *
 * The root of a large set consists of the words of its table.
 *
 * The name of a member that is added must not be a view that this set's `name` returned for an integer: a walk
 * over the set reuses that memory.
 */
import { Bytes, copyBytes, isInt64, widen, type Output, type Random } from '../../base';
import { writeBulk } from '../../resp';
import { NumberList, type Numbers } from '../../storage';
import type { Address } from '../../storage/memory/arena';
import { Collection } from '../../storage/collection';
import { Intset, INTSET_HEADER_BYTES } from '../../storage/structures/intset';
import { writeIntegerBulks, writeIntsetBulk } from '../../storage/structures/intset-bulks';
import type { Keyspace } from '../../storage/keyspace';
import {
  elementSize,
  LISTPACK_EMPTY_BYTES,
  LISTPACK_HEADER_BYTES,
  NO_POSITION,
} from '../../storage/structures/listpack';
import { writeBulks } from '../../storage/structures/listpack-bulks';
import { findInListpack } from '../../storage/structures/listpack-kernel';
import { Members } from '../../storage/structures/members';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { ENCODING_HASHTABLE, ENCODING_INTSET, ENCODING_LISTPACK, TYPE_SET } from '../../storage/memory/record-kinds';
import type { Operands } from './operands';
import { addPage, BATCH_MAX, findInTable, FOUND, keepFound, POSITIONS } from './set-batch';
import { TABLE_ROOT_BYTES, TableRoots } from '../../storage/structures/table-roots';
import { TableWalk } from '../../storage/tables/table-walk';
import { HASH_LIMIT, Tables } from '../../storage/tables/tables';

/** For fewer members, searching a listpack for each is faster than an index of its names. */
const INDEXED_BATCH_MIN = 8;

export class MemberSet extends Collection {
  private readonly members: Members;
  private readonly tables: Tables;
  private readonly roots: TableRoots;
  private readonly walk: TableWalk;
  private readonly intset = new Intset();
  /**
   * The current member of the walk: an index in the intset, a position in the listpack, or the address of a block.
   * Can be saved and restored until the next write.
   */
  position = 0;
  /** The hash of the last member that was looked up. */
  private hash = 0;
  private readonly scratch = new Bytes();

  constructor(keyspace: Keyspace) {
    super(keyspace, TYPE_SET);
    this.members = new Members(keyspace.arena, 0, 'none');
    this.tables = new Tables(keyspace.arena, this.members);
    this.roots = new TableRoots(keyspace.arena, this.tables, this.members);
    this.walk = new TableWalk(this.tables);
    this.recoding = this.roots.recoding;
  }

  get length(): number {
    if (this.root !== 0) return this.tables.count(this.words, this.at);
    if (this.record === 0) return 0;
    return this.encoding === ENCODING_INTSET ? this.integers().length : this.unpack().count;
  }

  get isIntset(): boolean {
    return this.encoding === ENCODING_INTSET;
  }

  has(member: Bytes): boolean {
    return this.root !== 0 ? this.find(member) !== 0 : this.findPacked(member) !== NO_POSITION;
  }

  /** Whether this set contains the current member of the walk over `other`. Faster than `has` with its name. */
  hasMemberOf(other: MemberSet): boolean {
    if (this.root !== 0 && other.root !== 0) {
      const name = this.members.key(other.position, this.scratch);
      return this.tables.find(this.words, this.at, other.walk.hash, name) !== 0;
    }
    if (this.record !== 0 && this.isIntset && other.isIntset) {
      return this.integers().hasElementOf(other.intset, other.position);
    }
    return this.has(other.name(this.scratch));
  }

  /** Adds a member. Returns whether it is new. `member` must not point into this set. */
  add(member: Bytes): boolean {
    if (this.root !== 0) return this.addToTable(member);
    if (this.encoding === ENCODING_INTSET) return this.addToIntset(member);
    if (this.encoding === ENCODING_LISTPACK && this.findPacked(member) !== NO_POSITION) return false;
    this.addNew(member);
    return true;
  }

  /** Adds a member that is known to be new, without a lookup. */
  addNew(member: Bytes): void {
    if (this.root !== 0) {
      this.insertMissing(this.keyspace.hash.of(member.buffer, member.start, member.end), member);
    } else if (this.encoding === ENCODING_INTSET) {
      this.addToIntset(member);
    } else if (this.encoding === ENCODING_LISTPACK) {
      this.append(member);
    } else {
      this.enlarge(member);
    }
  }

  /** Makes a missing set a copy of `other`, which must be an intset. */
  copyIntset(other: MemberSet): void {
    this.placePacked(ENCODING_INTSET, other.bytes());
    if (this.length > this.keyspace.limits['set-max-intset-entries']) this.enlarge(null);
  }

  /** Removes a member. Returns whether it existed. Removing the last member removes the key. */
  delete(member: Bytes): boolean {
    if (this.root !== 0) {
      const block = this.find(member);
      if (block === 0) return false;
      this.removeFound(block);
    } else {
      const position = this.findPacked(member);
      if (position === NO_POSITION) return false;
      this.removePacked(position);
    }
    if (this.length === 0) this.removeKey();
    return true;
  }

  // ── encodings ───────────────────────────────────────────────────────────────────────────────────────────────

  /**
   * Announces that about `count` members will be added, beginning with `first`. A missing set starts with the
   * encoding that suits them. A packed set becomes a table if the new members alone exceed its limit.
   */
  expect(first: Bytes, count: number): void {
    const { limits } = this.keyspace;
    const fitsIntset = count <= limits['set-max-intset-entries'];
    const fitsListpack = count <= limits['set-max-listpack-entries'];
    if (this.record === 0) {
      if (fitsIntset && isInt64(first.buffer, first.start, first.end)) this.encoding = ENCODING_INTSET;
      else this.encoding = fitsListpack ? ENCODING_LISTPACK : ENCODING_HASHTABLE;
    } else if (this.root === 0) {
      if (!(this.encoding === ENCODING_INTSET ? fitsIntset : fitsListpack)) this.enlarge(null);
    }
  }

  /**
   * Sets the initial encoding of a missing set: ENCODING_INTSET (even if its first member is not an integer) or
   * ENCODING_LISTPACK. If the set will have at least `least` members and they exceed the limits, it starts as a
   * table instead.
   */
  startAs(encoding: number, least: number): void {
    const { limits } = this.keyspace;
    const isLarge =
      least > limits['set-max-listpack-entries'] &&
      (encoding === ENCODING_LISTPACK || least > limits['set-max-intset-entries']);
    if (this.record === 0) this.encoding = isLarge ? ENCODING_HASHTABLE : encoding;
  }

  // ── walking ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Begins a walk over all members. The set must not change until its end. */
  start(): void {
    if (this.root !== 0) this.walk.start(this.words, this.at);
    else this.position = NO_POSITION;
  }

  /** Moves to the next member. Returns false after the last one. */
  next(): boolean {
    if (this.root !== 0) {
      this.position = this.walk.step();
      return this.position !== 0;
    }
    if (this.record === 0) return false;
    const isFirst = this.position === NO_POSITION;
    if (this.encoding === ENCODING_INTSET) {
      if (isFirst) this.integers();
      return ++this.position < this.intset.length;
    }
    this.position = isFirst ? this.unpack().first() : this.listpack.next(this.position);
    return this.position !== NO_POSITION;
  }

  /** Points `into` at the current member. The text of an integer is valid until the second call after this one. */
  name(into: Bytes): Bytes {
    return this.nameAt(this.position, into);
  }

  private nameAt(position: number, into: Bytes): Bytes {
    if (this.root !== 0) return this.members.key(position, into);
    return this.encoding === ENCODING_INTSET ? this.intset.at(position, into) : this.listpack.read(position, into);
  }

  /**
   * The positions of this set's members that are in all other sets (`shared`) or in none of them, in the order of a
   * walk. `sets` begins with this one. Null if a page is too large for a batch, which takes billions of members.
   */
  positionsWhere(sets: Operands<MemberSet>, shared: boolean): Numbers | null {
    const positions = new NumberList();
    const { tables } = this;
    this.start();
    for (let from = 0, to = 0; from < HASH_LIMIT; from = to) {
      let count = 0;
      if (this.root === 0) {
        while (count < BATCH_MAX && this.next()) POSITIONS[count++] = this.position;
        if (count < BATCH_MAX) to = HASH_LIMIT;
      } else {
        while (to < HASH_LIMIT) {
          const page = tables.pageOf(this.words, this.at, to);
          if (count + tables.pages.count(page) > BATCH_MAX) break;
          count = addPage(this.arena, tables, page, count);
          to = tables.pageEnd(page, to);
        }
        if (to === from) return null;
      }
      for (let i = 1; i < sets.length && count > 0; i++) {
        sets.at(i)!.findBatch(this, count, from, to);
        count = keepFound(count, shared);
      }
      for (let i = 0; i < count; i++) positions.push(POSITIONS[i]);
    }
    return positions.all;
  }

  /** Appends the members at these positions of the last walk to `out`, as bulk strings. */
  writeMembersAt(out: Output, positions: Numbers): void {
    if (this.root === 0 && this.isIntset) {
      for (let i = 0; i < positions.length; i++) writeIntsetBulk(out, this.intset, positions[i]);
      return;
    }
    for (let i = 0; i < positions.length; i++) {
      const { buffer, start, end } = this.nameAt(positions[i], this.scratch);
      writeBulk(out, buffer, start, end);
    }
  }

  /** Appends all members to `out`, as bulk strings. */
  writeMembers(out: Output): void {
    if (this.root !== 0) {
      const { walk, members, scratch } = this;
      walk.start(this.words, this.at);
      for (let block = walk.step(); block !== 0; block = walk.step()) {
        const { buffer, start, end } = members.key(block, scratch);
        writeBulk(out, buffer, start, end);
      }
    } else if (this.record !== 0) {
      if (this.encoding === ENCODING_INTSET) return writeIntegerBulks(out, this.integers());
      const { u8, base, count } = this.unpack();
      writeBulks(out, u8, base, LISTPACK_HEADER_BYTES, count);
    }
  }

  /** Moves the walk to a random member of a set that is not empty. All members are equally likely. */
  pick(random: Random): void {
    if (this.root !== 0) this.position = this.tables.random(this.words, this.at, random);
    else if (this.encoding === ENCODING_INTSET) this.position = random.below(this.integers().length);
    else this.position = this.unpack().seek(random.below(this.listpack.count));
  }

  /** Removes the current member and ends the walk. */
  deleteHere(): void {
    if (this.root !== 0) {
      this.find(this.members.key(this.position, this.scratch));
      this.removeFound(this.position);
    } else {
      this.removePacked(this.position);
    }
    if (this.length === 0) this.removeKey();
  }

  /**
   * Visits about `count` members, starting at `cursor` (0 to begin). Returns the next cursor, or 0 at the end.
   * During `visit`, the member is the current one of the walk. All members of a packed set are visited at once.
   */
  scan(cursor: number, count: number, visit: () => void): number {
    if (this.root === 0) {
      for (this.start(); this.next();) visit();
      return 0;
    }
    return this.tables.scan(this.words, this.at, cursor, count, (address) => {
      this.position = address;
      visit();
    });
  }

  /** Sets FOUND for a batch of `other`, whose hashes, if it is a table, are in `[from, to)`. */
  private findBatch(other: MemberSet, count: number, from: number, to: number): void {
    const isSamePacking = this.record !== 0 && this.root === 0 && this.encoding === other.encoding;
    if (this.root !== 0 && other.root !== 0) {
      findInTable(this.members, this.tables, this.words, this.at, count, from, to);
    } else if (isSamePacking && this.isIntset) {
      this.integers().findAll(other.intset, POSITIONS, count, FOUND);
    } else {
      const isIndexed = isSamePacking && count >= INDEXED_BATCH_MIN;
      if (isIndexed && findInListpack(other.listpack, this.unpack(), POSITIONS, count, FOUND)) return;
      for (let i = 0; i < count; i++) FOUND[i] = this.has(other.nameAt(POSITIONS[i], this.scratch)) ? 1 : 0;
    }
  }

  // ── roots ───────────────────────────────────────────────────────────────────────────────────────────────────

  override reclaimJob(root: Address): ReclaimJob {
    return this.roots.reclaimJob(root);
  }

  /** @internal */
  override relocate(position: number): number {
    return this.roots.relocate(this.relocateRoot(TABLE_ROOT_BYTES), position);
  }

  override duplicate(root: Address): Address {
    const copy = this.roots.create();
    const words = this.roots.words(copy);
    const at = this.roots.at(copy);
    this.walk.start(this.roots.words(root), this.roots.at(root));
    for (let block = this.walk.step(); block !== 0; block = this.walk.step()) {
      this.insert(words, at, this.members.key(block, this.scratch));
    }
    return copy;
  }

  // ── packed ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Points `intset` at the packed set. */
  private integers(): Intset {
    return this.intset.over(this.bytes());
  }

  /** The index or position of a member, or NO_POSITION. */
  private findPacked(member: Bytes): number {
    if (this.record === 0) return NO_POSITION;
    if (this.encoding === ENCODING_INTSET) return Math.max(this.integers().find(member), NO_POSITION);
    const listpack = this.unpack();
    return listpack.find(member, listpack.first(), 1);
  }

  private removePacked(position: number): void {
    if (this.encoding === ENCODING_INTSET) {
      this.touch();
      const intset = this.integers();
      intset.removeAt(position);
      this.place(ENCODING_INTSET, intset.byteLength, true);
    } else {
      this.splice(position, this.unpack().sizeAt(position), 0, -1);
    }
  }

  private addToIntset(member: Bytes): boolean {
    const isNew = this.record === 0;
    const intset = isNew ? this.intset.over(NO_INTEGERS) : this.integers();
    const size = intset.sizeWith(member);
    if (size === 0) {
      this.addText(member);
      return true;
    }
    if (size === intset.byteLength) return false;
    intset.over(this.place(ENCODING_INTSET, size, !isNew));
    if (isNew) intset.clear();
    intset.insert(member);
    if (intset.length > this.keyspace.limits['set-max-intset-entries']) this.enlarge(null);
    return true;
  }

  /** Adds a member that is not an integer to an intset, which must be converted for it. */
  private addText(member: Bytes): void {
    const { intset, scratch } = this;
    const { length } = intset;
    const valueMax = this.keyspace.limits['set-max-listpack-value'];
    // The longest text is that of the greatest or of the smallest integer.
    const isShort =
      member.end - member.start <= valueMax &&
      (length === 0 || Math.max(intset.at(0, scratch).length, intset.at(length - 1, scratch).length) <= valueMax);
    if (!isShort || length >= this.keyspace.limits['set-max-listpack-entries']) return this.enlarge(member);
    let size = LISTPACK_EMPTY_BYTES + elementSize(member);
    for (let i = 0; i < length; i++) size += elementSize(intset.at(i, scratch));
    const bytes = new Bytes(widen(new Uint8Array(size)));
    const listpack = this.listpack.over(bytes);
    listpack.writeFrame(size, length + 1);
    let at = LISTPACK_HEADER_BYTES;
    for (let i = 0; i < length; i++) at = listpack.write(at, intset.at(i, scratch));
    listpack.write(at, member);
    this.placePacked(ENCODING_LISTPACK, bytes);
  }

  /** Adds a new member to a listpack. */
  private append(member: Bytes): void {
    const { limits } = this.keyspace;
    const listpack = this.record === 0 ? null : this.unpack();
    const count = listpack === null ? 0 : listpack.count;
    if (count >= limits['set-max-listpack-entries'] || member.end - member.start > limits['set-max-listpack-value']) {
      this.enlarge(member);
    } else {
      const end = listpack === null ? LISTPACK_HEADER_BYTES : listpack.length - 1;
      this.splice(end, 0, elementSize(member), 1).write(end, member);
    }
  }

  /** Replaces the value of a packed or missing set by these bytes. */
  private placePacked(encoding: number, bytes: Bytes): void {
    const to = this.place(encoding, bytes.end - bytes.start, false);
    copyBytes(bytes.buffer, bytes.start, bytes.end, to.buffer, to.start);
  }

  /** Converts a packed or missing set to a large one, and adds `member` if it is not null. */
  private enlarge(member: Bytes | null): void {
    const root = this.roots.create();
    const words = this.roots.words(root);
    const at = this.roots.at(root);
    if (member !== null) this.insert(words, at, member);
    for (this.start(); this.next();) this.insert(words, at, this.name(this.scratch));
    this.placeRoot(ENCODING_HASHTABLE, root);
  }

  // ── large ───────────────────────────────────────────────────────────────────────────────────────────────────

  private find(member: Bytes): Address {
    const { words, at } = this;
    this.hash = this.keyspace.memberLookahead.hashOf(member, words, at);
    return this.tables.find(words, at, this.hash, member);
  }

  private addToTable(member: Bytes): boolean {
    if (this.find(member) !== 0) return false;
    this.insertMissing(this.hash, member);
    return true;
  }

  /** Adds a new member to a large set. */
  private insertMissing(hash: number, member: Bytes): void {
    this.touchMember(hash);
    this.tables.insert(this.words, this.at, hash, this.members.create(member, 0));
    this.partWritten(hash, member.end - member.start);
  }

  /** Adds a new member to the table at `words[at]`. */
  private insert(words: Uint32Array, at: number, member: Bytes): void {
    const hash = this.keyspace.hash.of(member.buffer, member.start, member.end);
    this.tables.insert(words, at, hash, this.members.create(member, 0));
  }

  /** Removes the block that was found last. */
  private removeFound(block: Address): void {
    this.touchMember(this.hash);
    this.tables.removeFound(this.words, this.at);
    this.members.free(block);
  }
}

/** An empty intset. */
const NO_INTEGERS = new Bytes(new Uint8Array(INTSET_HEADER_BYTES));
new Intset().over(NO_INTEGERS).clear();
