/**
 * HashFields: how the fields of a hash are stored, with their values and expiries.
 *
 * A small hash is a listpack of alternating fields and values (OBJECT ENCODING: "listpack", as in Redis 7.2). A
 * large one is a table of blocks, each with a field and its value ("hashtable"). The root of a large hash consists
 * of the words of its table. Redis makes a table for one long field or value too. Here such a hash stays in a *wide*
 * listpack while that is short, and only passes for a table.
 *
 * If a field gets an expiry, a listpack is converted to one of fields, values and expiries ("listpackex", as in Redis
 * 7.4). It is sorted by expiry, and fields without one (0) are at the end. In a large hash, the blocks of such fields
 * contain the expiry, and an index finds those that have expired (hash-expiries.ts). So hashes whose fields never had
 * an expiry need neither time nor memory for them.
 *
 * This class knows no clock: fields stay until they are deleted. Hash decides which of them readers see.
 */
import { Bytes, copyBytes, widen, writeInteger } from '../../base';
import type { Address } from '../../storage/memory/arena';
import { Collection } from '../../storage/collection';
import { VALUE_BYTES_MIN } from '../../storage/compression/parts';
import { HashExpiries } from './hash-expiries';
import { INT64_SPELLING_BYTES } from '../../storage/int64';
import type { Keyspace } from '../../storage/keyspace';
import { elementSize, Listpack, LISTPACK_HEADER_BYTES, NO_POSITION } from '../../storage/structures/listpack';
import { Members } from '../../storage/structures/members';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import {
  ENCODING_HASHTABLE,
  ENCODING_HASHTABLE_EX,
  ENCODING_LISTPACK_EX,
  ENCODING_WIDE_LISTPACK,
  TYPE_HASH,
  WIDE_HASH_BYTES_MAX,
} from '../../storage/memory/record-kinds';
import { NO_EXPIRY } from '../../storage/memory/records';
import { TABLE_ROOT_BYTES, TableRoots } from '../../storage/structures/table-roots';
import { TableWalk } from '../../storage/tables/table-walk';
import { Tables } from '../../storage/tables/tables';

/** Stands for an expiry if there is no such field. */
export const NO_FIELD = -1;

/** The number of elements for each field of a listpack with expiries. */
const EX_STEP = 3;
/** The element that stands for no expiry, and its size. */
const ZERO = Bytes.of('0');
const ZERO_BYTES = elementSize(ZERO);
/** Buffer for the text of an expiry. */
const digits = new Bytes(widen(new Uint8Array(INT64_SPELLING_BYTES)), 0, 0);
const otherListpack = new Listpack();
const otherScratch = new Bytes();
const memberValue = new Bytes();

/** Buffer for bytes that are moved within a hash; longer ones get their own. */
const moved = widen(new Uint8Array(1024));

/** A copy of some bytes, valid until the next call. */
function copyOf(buffer: Uint8Array, start: number, end: number): Uint8Array {
  const to = end - start > moved.length ? widen(new Uint8Array(end - start)) : moved;
  copyBytes(buffer, start, end, to, 0);
  return to;
}

export abstract class HashFields extends Collection {
  protected readonly members: Members;
  protected readonly tables: Tables;
  protected readonly expiries: HashExpiries;
  protected readonly walk: TableWalk;
  protected readonly scratch = new Bytes();
  private readonly roots: TableRoots;
  /** The hash of the last field that was looked up. */
  private hash = 0;

  constructor(keyspace: Keyspace) {
    super(keyspace, TYPE_HASH);
    this.members = new Members(keyspace.arena, 0, 'value');
    this.tables = new Tables(keyspace.arena, this.members);
    this.expiries = new HashExpiries(keyspace.arena, this.tables, this.members);
    this.roots = new TableRoots(keyspace.arena, this.tables, this.members);
    this.walk = new TableWalk(this.tables);
    this.recoding = this.roots.recoding;
  }

  /** The number of fields, including expired ones that are not removed yet (as HLEN). */
  get storedLength(): number {
    if (this.root !== 0) return this.tables.count(this.words, this.at);
    return this.record === 0 ? 0 : this.unpack().count / this.step;
  }

  /**
   * Sets the value of a field, and removes its expiry unless `keepsExpiry`. Returns whether the field is new. `field`
   * and `value` must not point into this hash.
   */
  set(field: Bytes, value: Bytes, keepsExpiry = false): boolean {
    if (this.root === 0) {
      const valueMax = this.keyspace.limits['hash-max-listpack-value'];
      const isShort = field.end - field.start <= valueMax && value.end - value.start <= valueMax;
      if (isShort && this.encoding !== ENCODING_WIDE_LISTPACK) return this.setPacked(field, value, keepsExpiry);
      const bytes = (this.record === 0 ? 0 : this.records.valueLength(this.record)) + field.length + value.length;
      if (bytes <= WIDE_HASH_BYTES_MAX && !this.mayExpire) return this.setWide(field, value);
      this.enlarge();
    }
    return this.setInTable(field, value, keepsExpiry);
  }

  /** @internal A missing hash is about to get so many fields. Filling a listpack first would compare each with all others. */
  expect(count: number): void {
    if (count > this.keyspace.limits['hash-max-listpack-entries']) this.enlarge();
  }

  /** Removes a field. Returns whether it existed. Removing the last field removes the key. */
  delete(field: Bytes): boolean {
    if (this.root !== 0) {
      const member = this.find(field);
      if (member === 0) return false;
      const expiry = this.mayExpire ? this.members.expiry(member) : NO_EXPIRY;
      this.touchMember(this.hash);
      this.tables.removeFound(this.words, this.at);
      this.members.free(member);
      if (expiry !== NO_EXPIRY) this.memberExpiryChanged(expiry, NO_EXPIRY);
    } else {
      const at = this.findPacked(field);
      if (at === NO_POSITION) return false;
      const soonest = this.soonestExpiry;
      let bytes = 0;
      for (let left = this.step; left > 0; left--) bytes += this.listpack.sizeAt(at + bytes);
      this.splice(at, bytes, 0, -this.step);
      if (this.mayExpire) this.noteExpiries(soonest);
    }
    if (this.storedLength === 0) this.removeKey();
    return true;
  }

  /**
   * When a field expires, in milliseconds since the epoch: `NO_EXPIRY` if it does not, `NO_FIELD` if there is no such
   * field. Also finds fields that have expired and are not removed yet.
   */
  protected storedExpiryOf(field: Bytes): number {
    if (this.root !== 0) {
      const member = this.find(field);
      if (member === 0) return NO_FIELD;
      return this.mayExpire ? this.members.expiry(member) : NO_EXPIRY;
    }
    const at = this.findPacked(field);
    if (at === NO_POSITION) return NO_FIELD;
    return this.mayExpire ? this.packedExpiry(at) : NO_EXPIRY;
  }

  /** Sets the expiry of a field, which must exist; `NO_EXPIRY` removes it. `field` must not point into this hash. */
  setExpiry(field: Bytes, expiryAtMs: number): void {
    if (this.encoding === ENCODING_WIDE_LISTPACK) this.enlarge();
    if (this.root !== 0) {
      const member = this.find(field);
      const old = this.members.expiry(member);
      this.touchMember(this.hash);
      if (old !== NO_EXPIRY && expiryAtMs !== NO_EXPIRY) this.members.setExpiry(member, expiryAtMs);
      else this.replaceMember(member, field, this.members.value(member, this.scratch), expiryAtMs);
      this.memberExpiryChanged(old, expiryAtMs);
    } else {
      if (!this.mayExpire) this.addExpiries();
      const soonest = this.soonestExpiry;
      this.movePacked(this.findPacked(field), expiryAtMs);
      this.noteExpiries(soonest);
    }
  }

  /** Lower bound of the expiries of all fields, in milliseconds since the epoch; ∞ if none has one. */
  get soonestExpiry(): number {
    return this.mayExpire ? this.soonestExpiryIn(this.record) : Infinity;
  }

  /** The same for any record of a hash that may have expiries. */
  soonestExpiryIn(record: Address): number {
    const root = this.records.root(record);
    if (root !== 0) return this.expiries.soonest(this.roots.words(root), this.roots.at(root));
    const listpack = otherListpack.over(this.records.value(record, otherScratch));
    const at = listpack.seek(EX_STEP - 1);
    return (at === NO_POSITION ? NO_EXPIRY : listpack.integerAt(at)) || Infinity;
  }

  /** Whether the fields of this hash may have expiries. */
  protected get mayExpire(): boolean {
    return this.encoding >= ENCODING_LISTPACK_EX && this.encoding <= ENCODING_HASHTABLE_EX;
  }

  /** Must be called after expiries have changed. `before`: the earliest one before the change. */
  private noteExpiries(before: number): void {
    this.lookUpAgain();
    const after = this.soonestExpiryIn(this.record);
    if (after === before) return;
    if (this.root !== 0) {
      this.encoding = after === Infinity ? ENCODING_HASHTABLE : ENCODING_HASHTABLE_EX;
      this.records.setEncoding(this.record, this.encoding);
    }
    this.database.noteFieldExpiry(before, after);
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
    const { members, scratch } = this;
    const copy = this.roots.create();
    const words = this.roots.words(copy);
    const at = this.roots.at(copy);
    this.walk.start(this.roots.words(root), this.roots.at(root));
    for (let member = this.walk.step(); member !== 0; member = this.walk.step()) {
      const name = members.key(member, scratch);
      const hash = this.keyspace.hash.of(name.buffer, name.start, name.end);
      const expiry = members.expiry(member);
      this.tables.insert(words, at, hash, this.createMember(name, members.value(member, otherScratch), expiry));
      if (expiry !== NO_EXPIRY) this.expiries.changed(words, at, hash, NO_EXPIRY, expiry);
    }
    return copy;
  }

  // ── packed ──────────────────────────────────────────────────────────────────────────────────────────────────

  protected findPacked(field: Bytes): number {
    if (this.record === 0) return NO_POSITION;
    const listpack = this.unpack();
    return listpack.find(field, listpack.first(), this.step);
  }

  /** The number of elements for each field. */
  protected get step(): number {
    return this.encoding === ENCODING_LISTPACK_EX ? EX_STEP : 2;
  }

  protected nextTuple(at: number): number {
    const { listpack } = this;
    const last = listpack.next(at);
    return listpack.next(this.mayExpire ? listpack.next(last) : last);
  }

  private setPacked(field: Bytes, value: Bytes, keepsExpiry: boolean): boolean {
    const at = this.findPacked(field);
    const valueSize = elementSize(value);
    if (at !== NO_POSITION) {
      const valueAt = this.listpack.next(at);
      this.splice(valueAt, this.listpack.sizeAt(valueAt), valueSize, 0).write(valueAt, value);
      if (this.mayExpire && !keepsExpiry && this.packedExpiry(at) !== NO_EXPIRY) this.setExpiry(field, NO_EXPIRY);
      return false;
    }
    const end = this.record === 0 ? LISTPACK_HEADER_BYTES : this.listpack.length - 1;
    const { step } = this;
    const listpack = this.splice(end, 0, elementSize(field) + valueSize + (step - 2) * ZERO_BYTES, step);
    const after = listpack.write(listpack.write(end, field), value);
    if (step === EX_STEP) listpack.write(after, ZERO);
    if (listpack.count > this.keyspace.limits['hash-max-listpack-entries'] * step) this.enlarge();
    return true;
  }

  private setWide(field: Bytes, value: Bytes): boolean {
    const isNew = this.setPacked(field, value, false);
    if (this.root !== 0 || this.encoding === ENCODING_WIDE_LISTPACK) return isNew;
    const { record, records } = this;
    const form = records.form(record);
    this.encoding = ENCODING_WIDE_LISTPACK;
    records.setEncoding(record, this.encoding);
    records.setForm(record, form);
    return isNew;
  }

  protected packedExpiry(at: number): number {
    const { listpack } = this;
    return listpack.integerAt(listpack.next(listpack.next(at)));
  }

  /** Converts a listpack of fields and values to one that also has expiries, all of them 0. */
  private addExpiries(): void {
    const { buffer, start, end } = this.bytes();
    const pairs = otherListpack.over(otherScratch.set(copyOf(buffer, start, end), 0, end - start));
    const fields = pairs.count / 2;
    const length = pairs.length + fields * ZERO_BYTES;
    const { u8, base } = this.listpack.over(this.place(ENCODING_LISTPACK_EX, length, false));
    this.listpack.writeFrame(length, fields * EX_STEP);
    let to = LISTPACK_HEADER_BYTES;
    for (let from = LISTPACK_HEADER_BYTES, left = fields; left > 0; left--) {
      const valueAt = from + pairs.sizeAt(from);
      const next = valueAt + pairs.sizeAt(valueAt);
      copyBytes(pairs.u8, from, next, u8, base + to);
      to = this.listpack.write(to + next - from, ZERO);
      from = next;
    }
  }

  /** Sets the expiry of the field at `at`, and moves the field to its position in the order of expiries. */
  private movePacked(at: number, expiryAtMs: number): void {
    const expiryAt = this.listpack.next(this.listpack.next(at));
    const old = this.listpack.integerAt(expiryAt);
    digits.end = writeInteger(digits.buffer, 0, expiryAtMs);
    const size = elementSize(digits);
    const listpack = this.splice(expiryAt, this.listpack.sizeAt(expiryAt), size, 0);
    listpack.write(expiryAt, digits);
    const { u8, base } = listpack;
    const end = expiryAt + size;
    // A later expiry can only move the field towards the end.
    const isLater = expiryAtMs === NO_EXPIRY || (old !== NO_EXPIRY && expiryAtMs > old);
    const to = this.placeOf(expiryAtMs, isLater ? end : LISTPACK_HEADER_BYTES, at);
    if (to === at || to === end) return;
    const tuple = copyOf(u8, base + at, base + end);
    if (to > at) {
      u8.copyWithin(base + at, base + end, base + to);
      copyBytes(tuple, 0, end - at, u8, base + to - (end - at));
    } else {
      u8.copyWithin(base + to + end - at, base + to, base + at);
      copyBytes(tuple, 0, end - at, u8, base + to);
    }
  }

  /**
   * The position of the first field from `from` on that does not expire before `expiryAtMs`, without regard to the field
   * at `skipped`; the position after the last field if there is none.
   */
  private placeOf(expiryAtMs: number, from: number, skipped: number): number {
    const end = this.listpack.length - 1;
    if (expiryAtMs === NO_EXPIRY) return end;
    for (let at = from; at < end;) {
      const expiryAt = this.listpack.next(this.listpack.next(at));
      const expiry = this.listpack.integerAt(expiryAt);
      if (at !== skipped && (expiry === NO_EXPIRY || expiry >= expiryAtMs)) return at;
      at = expiryAt + this.listpack.sizeAt(expiryAt);
    }
    return end;
  }

  /** Converts a packed hash to a large one. */
  private enlarge(): void {
    const root = this.roots.create();
    const words = this.roots.words(root);
    const at = this.roots.at(root);
    if (this.record !== 0) {
      const listpack = this.unpack();
      for (let from = listpack.first(); from !== NO_POSITION; from = this.nextTuple(from)) {
        const expiry = this.mayExpire ? this.packedExpiry(from) : NO_EXPIRY;
        const name = listpack.read(from, this.scratch);
        const hash = this.keyspace.hash.of(name.buffer, name.start, name.end);
        const member = this.createMember(name, listpack.read(listpack.next(from), otherScratch), expiry);
        this.tables.insert(words, at, hash, member);
        if (expiry !== NO_EXPIRY) this.expiries.changed(words, at, hash, NO_EXPIRY, expiry);
      }
    }
    const { mayExpire } = this;
    this.placeRoot(ENCODING_HASHTABLE, root);
    if (mayExpire) this.noteExpiries(Infinity);
  }

  // ── large ───────────────────────────────────────────────────────────────────────────────────────────────────

  protected find(field: Bytes): Address {
    const { words, at } = this;
    this.hash = this.keyspace.memberLookahead.hashOf(field, words, at);
    return this.tables.find(words, at, this.hash, field);
  }

  private setInTable(field: Bytes, value: Bytes, keepsExpiry: boolean): boolean {
    const { members, tables } = this;
    const member = this.find(field);
    this.touchMember(this.hash);
    if (member === 0) {
      tables.insert(this.words, this.at, this.hash, this.createMember(field, value, NO_EXPIRY));
      this.partWritten(this.hash, value.end - value.start);
      return true;
    }
    const expiry = this.mayExpire ? members.expiry(member) : NO_EXPIRY;
    if (!((keepsExpiry || expiry === NO_EXPIRY) && this.overwrite(member, value))) {
      this.replaceMember(member, field, value, keepsExpiry ? expiry : NO_EXPIRY);
      if (!keepsExpiry && expiry !== NO_EXPIRY) this.memberExpiryChanged(expiry, NO_EXPIRY);
    }
    return false;
  }

  private overwrite(member: Address, value: Bytes): boolean {
    if (!this.members.overwrite(member, value)) return false;
    this.valueReplaced(value.length, value.length);
    return true;
  }

  /** Replaces the member that was just found. */
  private replaceMember(member: Address, field: Bytes, value: Bytes, expiryAtMs: number): void {
    const oldLength = this.members.plainTextLength(member);
    this.tables.replaceFound(this.createMember(field, value, expiryAtMs));
    this.members.free(member);
    this.valueReplaced(oldLength, value.length);
  }

  /** A long value that was plain has most likely been reported already. So a hot field is not reported again and again. */
  private valueReplaced(oldLength: number, length: number): void {
    if (oldLength < VALUE_BYTES_MIN) this.partWritten(this.hash, length);
    else this.partMissed(length);
  }

  /** Must be called after the expiry of the last member that was looked up has changed. */
  private memberExpiryChanged(from: number, to: number): void {
    const soonest = this.soonestExpiry;
    this.expiries.changed(this.words, this.at, this.hash, from, to);
    this.noteExpiries(soonest);
  }

  private createMember(field: Bytes, value: Bytes, expiryAtMs: number): Address {
    const member = this.members.create(field, value.end - value.start, expiryAtMs);
    const to = this.members.value(member, memberValue);
    copyBytes(value.buffer, value.start, value.end, to.buffer, to.start);
    return member;
  }
}
