/**
 * Hash: values by field, as commands see them. How they are stored: see hash-fields.ts.
 *
 * Fields can have an expiry. Readers do not find expired fields. If keys expire by the clock here, a field that has
 * expired is removed when it is looked up, or by the expiry cycle. A replica keeps it until its master deletes it.
 */
import { Bytes, widen, type Output, type Random } from '../../base';
import { writeBulk } from '../../resp';
import type { Address } from '../../storage/memory/arena';
import { INTERNAL_DATABASE } from '../../storage/database';
import { HashFields, NO_FIELD } from './hash-fields';
import type { Keyspace } from '../../storage/keyspace';
import { LISTPACK_HEADER_BYTES, NO_POSITION } from '../../storage/structures/listpack';
import { writeBulks } from '../../storage/structures/listpack-bulks';
import { NO_EXPIRY } from '../../storage/memory/records';
import type { KeyedCommand } from '../../storage/tables/lookahead';

/** Which fields a cursor finds: those that have not expired, or all that are stored, which snapshots need. */
export type VisibleFields = 'live' | 'all';

/** How many random fields are drawn until one has not expired. */
const DRAWS_MAX = 32;

/** A cursor for hashes, whose fields may expire. */
export class Hash extends HashFields {
  /**
   * The current field of the walk: a position in the listpack, or the address of a block. Can be saved and
   * restored until the next write.
   */
  position = 0;

  constructor(
    keyspace: Keyspace,
    private readonly visible: VisibleFields = 'live',
  ) {
    super(keyspace);
  }

  /** The number of fields that a reader finds. */
  get length(): number {
    return this.mayExpire ? this.storedLength - this.countHidden() : this.storedLength;
  }

  /** Points `into` at the value of a field. Returns false if the field does not exist. */
  get(field: Bytes, into: Bytes): boolean {
    if (this.root !== 0) {
      const member = this.find(field);
      if (member === 0 || (this.mayExpire && this.loses(field, this.members.expiry(member)))) return false;
      this.members.value(member, into);
      return true;
    }
    const at = this.findPacked(field);
    if (at === NO_POSITION || (this.mayExpire && this.loses(field, this.packedExpiry(at)))) return false;
    this.listpack.read(this.listpack.next(at), into);
    return true;
  }

  has(field: Bytes): boolean {
    return this.expiryOf(field) !== NO_FIELD;
  }

  /**
   * When a field expires, in milliseconds since the epoch: `NO_EXPIRY` if it does not, `NO_FIELD` if there is no such
   * field.
   */
  expiryOf(field: Bytes): number {
    const expiry = this.storedExpiryOf(field);
    return expiry > NO_EXPIRY && this.loses(field, expiry) ? NO_FIELD : expiry;
  }

  // ── expiries of fields ──────────────────────────────────────────────────────────────────────────────────────

  /** Removes expired fields until `isTimeUp()` returns true. Returns whether none are left. */
  removeExpired(isTimeUp: () => boolean): boolean {
    const { expiredFields } = this.keyspace;
    const isDone = this.sweep(isTimeUp);
    if (this.keyspace.expiredFields > expiredFields) this.reportExpired();
    return isDone;
  }

  /** @internal Removes the expired ones of the fields that a command is about to look up, so that they share one event. */
  removeExpiredAmong({ buffer, starts, ends }: KeyedCommand, first: number, end: number): void {
    if (!this.mayExpire || this.keyspace.expiredKeyPolicy !== 'delete' || !this.isHidden(this.soonestExpiry)) return;
    const { expiredFields } = this.keyspace;
    const field = new Bytes();
    for (let i = first; i < end; i++) {
      const expiry = this.storedExpiryOf(field.set(buffer, starts[i], ends[i]));
      if (expiry > NO_EXPIRY && this.isHidden(expiry)) this.expire(field);
    }
    if (this.keyspace.expiredFields > expiredFields) this.reportExpired();
  }

  private sweep(isTimeUp: () => boolean): boolean {
    const { nowMs } = this.keyspace;
    if (this.root !== 0) {
      const remove = (member: Address): boolean => {
        const field = this.members.key(member, new Bytes());
        this.expire(field);
        return this.exists;
      };
      return this.expiries.sweep(this.words, this.at, nowMs, remove, isTimeUp);
    }
    const field = new Bytes();
    while (this.mayExpire && this.soonestExpiry < nowMs) {
      const name = this.unpack().read(LISTPACK_HEADER_BYTES, field);
      this.expire(name.set(widen(name.buffer.slice(name.start, name.end)), 0, name.length));
    }
    return true;
  }

  /** Whether readers do not see a field with this expiry any more. */
  private isHidden(expiryAtMs: number): boolean {
    const { keyspace, keyView } = this;
    if (expiryAtMs === NO_EXPIRY || expiryAtMs >= keyspace.nowMs || this.visible === 'all') return false;
    if (this.database.index === INTERNAL_DATABASE) return false;
    return keyspace.expiredKeyPolicyOf(keyspace.placement.slotOfKey(this.database.index, keyView)) !== 'keep';
  }

  /** The same for a field that a command has looked up; removes it if keys expire here. */
  private loses(field: Bytes, expiryAtMs: number): boolean {
    if (!this.isHidden(expiryAtMs)) return false;
    if (this.keyspace.expiredKeyPolicy === 'delete') {
      this.expire(field);
      this.reportExpired();
    }
    return true;
  }

  private expire(field: Bytes): void {
    this.keyspace.removals?.fieldRemoved?.(this.database, this.keyView, field);
    this.keyspace.expiredFields++;
    this.delete(field);
  }

  private reportExpired(): void {
    this.keyspace.removals?.fieldsRemoved?.(this.database, this.keyView);
    if (this.record === 0) this.keyspace.removals?.lastFieldRemoved?.(this.database, this.keyView);
  }

  private countHidden(): number {
    const { nowMs } = this.keyspace;
    if (!this.isHidden(this.soonestExpiry)) return 0;
    if (this.root !== 0) return this.expiries.countBefore(this.words, this.at, nowMs);
    const listpack = this.unpack();
    let count = 0;
    for (let at = listpack.first(); at !== NO_POSITION; at = this.nextTuple(at), count++) {
      const expiry = this.packedExpiry(at);
      if (expiry === NO_EXPIRY || expiry >= nowMs) break;
    }
    return count;
  }

  // ── walking ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Begins a walk over all fields. The hash must not change until its end. */
  start(): void {
    if (this.root !== 0) this.walk.start(this.words, this.at);
    else this.position = NO_POSITION;
  }

  /** Moves to the next field. Returns false after the last one. */
  next(): boolean {
    while (this.advance()) if (!this.mayExpire || !this.isHidden(this.expiry)) return true;
    return false;
  }

  /** Moves to the next stored field, which may have expired. */
  private advance(): boolean {
    if (this.root !== 0) {
      this.position = this.walk.step();
      return this.position !== 0;
    }
    if (this.record === 0) return false;
    if (this.position === NO_POSITION) this.position = this.unpack().first();
    else this.position = this.nextTuple(this.position);
    return this.position !== NO_POSITION;
  }

  /** Points `into` at the current field. */
  name(into: Bytes): Bytes {
    return this.root !== 0 ? this.members.key(this.position, into) : this.listpack.read(this.position, into);
  }

  /** Points `into` at the value of the current field. */
  value(into: Bytes): Bytes {
    if (this.root !== 0) return this.members.value(this.position, into);
    return this.listpack.read(this.listpack.next(this.position), into);
  }

  /** When the current field expires, in milliseconds since the epoch; `NO_EXPIRY` if it does not. */
  get expiry(): number {
    if (!this.mayExpire) return NO_EXPIRY;
    return this.root !== 0 ? this.members.expiry(this.position) : this.packedExpiry(this.position);
  }

  /** Appends all fields and values to `out`, as bulk strings. */
  writePairs(out: Output): void {
    if (this.mayExpire) {
      for (this.start(); this.next();) {
        const name = this.name(this.scratch);
        writeBulk(out, name.buffer, name.start, name.end);
        const value = this.value(this.scratch);
        writeBulk(out, value.buffer, value.start, value.end);
      }
      return;
    }
    if (this.root === 0) {
      if (this.record === 0) return;
      const { u8, base, count } = this.unpack();
      writeBulks(out, u8, base, LISTPACK_HEADER_BYTES, count);
      return;
    }
    const { walk, members, scratch } = this;
    walk.start(this.words, this.at);
    for (let member = walk.step(); member !== 0; member = walk.step()) {
      const { buffer, start, end } = members.key(member, scratch);
      writeBulk(out, buffer, start, end);
      members.value(member, scratch);
      writeBulk(out, scratch.buffer, scratch.start, scratch.end);
    }
  }

  /** Moves the walk to a random field of a hash whose `length` is not 0. All fields are equally likely. */
  pick(random: Random): void {
    for (let draws = 0; draws < DRAWS_MAX; draws++) {
      if (this.root !== 0) this.position = this.tables.random(this.words, this.at, random);
      else this.position = this.unpack().seek(random.below(this.storedLength) * this.step);
      if (!this.mayExpire || !this.isHidden(this.expiry)) return;
    }
    this.start();
    for (let skip = random.below(this.length); skip >= 0; skip--) this.next();
  }

  /**
   * Visits about `count` fields, starting at `cursor` (0 to begin). Returns the next cursor, or 0 at the end.
   * During `visit`, the field is the current one of the walk. All fields of a packed hash are visited at once.
   */
  scan(cursor: number, count: number, visit: () => void): number {
    if (this.root === 0) {
      for (this.start(); this.next();) visit();
      return 0;
    }
    return this.tables.scan(this.words, this.at, cursor, count, (address) => {
      this.position = address;
      if (!this.mayExpire || !this.isHidden(this.expiry)) visit();
    });
  }
}
