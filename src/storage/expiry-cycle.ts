/**
 * The expiry cycle: removes expired keys, and expired fields of hashes, that no command accesses.
 *
 * Redis draws random keys from a second table of all keys with an expiry. Here, tables and pages store a lower
 * bound of their expiries. So the cycle visits only the pages that may contain expired keys, needs no memory per
 * key, and finds every expired key instead of most of them. A run stops when its time is up, and the next one
 * continues at the same position. The bounds include the expiries of fields. The fields of a hash are found in the same
 * way (hash-expiries.ts).
 *
 * A visit reads all keys of its page, so it is expensive if only one of them has expired. `staleShare` lets the caller
 * run the cycle less often in that case. The databases take turns, and each has its own position.
 *
 * Between two runs anything can happen: keys are added to the part of a table that was already visited, the table
 * disappears, the database is flushed or swapped. Therefore a table's bound is replaced only at the end of its
 * walk, and the new bound includes the expiries that were noted in the meantime. A position belongs to an index, not
 * to the number of a database.
 */
import { Bytes, widen } from '../base';
import { SLOT_COUNT } from '../slots';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import type { Address } from './memory/arena';
import { TYPE_HASH } from './memory/record-kinds';
import { NO_EXPIRY } from './memory/records';
import type { KeyIndex } from './tables/key-index';
import { HASH_LIMIT } from './tables/tables';
import type { ExpiringFields } from './value-type';

/** Where the walk over an index continues. */
interface Position {
  slot: number;
  hash: number;
  /** Earliest expiry so far in the table of `slot`. */
  tableSoonest: number;
}

/** Removes the expired keys and hash fields that nobody looks up. */
export class ExpiryCycle {
  private databaseIndex = 0;
  private readonly positions = new WeakMap<KeyIndex, Position>();
  /** For `staleShare`. A hash with expired fields counts as a removed key. */
  private removed = 0;
  private kept = 0;
  private fetched = 0;
  private readonly hashes: number[] = [];
  private readonly records: Address[] = [];
  private readonly fields: ExpiringFields;
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.fields = keyspace.types.all[TYPE_HASH].cursor(keyspace, 'live') as ExpiringFields;
  }

  /** Which share of the keys with an expiry had expired in the database that the last run has visited last. */
  get staleShare(): number {
    return this.removed / Math.max(1, this.removed + this.kept);
  }

  /**
   * Visits all databases once, or stops when `isTimeUp()` returns true, which is checked after each page. Returns
   * false in that case. The next run continues in the same database, unless `skipDatabase` is called.
   */
  run(isTimeUp: () => boolean): boolean {
    const { keyspace } = this;
    if (keyspace.expiredKeyPolicy !== 'delete') return true;
    for (let left = keyspace.databaseCount; left > 0; left--) {
      if (keyspace.hasDatabase(this.databaseIndex)) {
        const database = keyspace.database(this.databaseIndex);
        if (database.expiring + database.expiringHashes > 0 && !this.runDatabase(database, isTimeUp)) return false;
      }
      this.skipDatabase();
    }
    return true;
  }

  /** Lets the next run begin with the next database. The current one keeps its position. */
  skipDatabase(): void {
    this.databaseIndex = (this.databaseIndex + 1) % this.keyspace.databaseCount;
  }

  /** Returns false if time was up first. */
  private runDatabase(database: Database, isTimeUp: () => boolean): boolean {
    const { keys } = database;
    const { arriving, placement } = this.keyspace;
    let at = this.positions.get(keys);
    if (at === undefined) this.positions.set(keys, (at = { slot: 0, hash: 0, tableSoonest: Infinity }));
    this.removed = this.kept = 0;
    for (; at.slot < SLOT_COUNT; at.slot++) {
      if (arriving !== null && arriving[placement.slotOfTable(database.index, at.slot)] === 1) {
        at.hash = 0;
        continue;
      }
      if (at.hash === 0) {
        if (keys.soonest[at.slot] >= this.keyspace.nowMs || keys.count(at.slot) === 0) continue;
        at.tableSoonest = Infinity;
        keys.soonestNoted = Infinity;
      }
      while (at.hash < HASH_LIMIT) {
        if (!this.visitPage(database, at, isTimeUp) || isTimeUp()) return false;
      }
      keys.soonest[at.slot] = Math.min(at.tableSoonest, keys.soonestNoted);
      at.hash = 0;
    }
    at.slot = 0;
    return true;
  }

  /** Returns false if time was up in the middle of a hash. Then the page must be visited again. */
  private visitPage(database: Database, at: Position, isTimeUp: () => boolean): boolean {
    const { keys } = database;
    const { nowMs } = this.keyspace;
    let page = keys.pageOf(at.slot, at.hash);
    // A removal may merge the page with its neighbour, which may have expired keys too, or free the table. Hence
    // the loop.
    while (page !== 0 && keys.pages.soonest(page) < nowMs) {
      if (!this.removeExpired(database, page, isTimeUp)) return false;
      page = keys.pageOf(at.slot, at.hash);
      if (page !== 0) this.updateBound(keys, page);
    }
    if (page === 0) {
      at.hash = HASH_LIMIT;
      return true;
    }
    at.tableSoonest = Math.min(at.tableSoonest, keys.pages.soonest(page));
    at.hash = keys.pageEnd(page, at.hash);
    return true;
  }

  /** Removes the expired keys and fields of a page. Returns false if time was up in the middle of a hash. */
  private removeExpired(database: Database, page: Address, isTimeUp: () => boolean): boolean {
    const { records } = this.keyspace;
    const count = database.keys.pages.read(page, this.hashes, this.records);
    this.fetched ^= records.fetchHeaders(this.records, count);
    for (let i = 0; i < count; i++) {
      const record = this.records[i];
      if (database.removeIfExpired(record)) this.removed++;
      else if (records.hasFieldExpiries(record) && !this.removeFields(database, record, isTimeUp)) return false;
    }
    return true;
  }

  /** Sets the bound of a page to its earliest expiry. */
  private updateBound({ pages }: KeyIndex, page: Address): void {
    const { keyspace } = this;
    const { records } = keyspace;
    const count = pages.read(page, this.hashes, this.records);
    let soonest = Infinity;
    for (let i = 0; i < count; i++) {
      const record = this.records[i];
      let expiry = records.expiry(record);
      if (expiry === NO_EXPIRY) expiry = Infinity;
      if (records.hasFieldExpiries(record)) expiry = Math.min(expiry, keyspace.soonestFieldExpiry(record));
      if (expiry !== Infinity) this.kept++;
      if (expiry < soonest) soonest = expiry;
    }
    pages.setSoonest(page, soonest);
  }

  /** Removes the expired fields of a hash. Returns false if time was up first. */
  private removeFields(database: Database, record: Address, isTimeUp: () => boolean): boolean {
    const { keyspace, fields } = this;
    if (keyspace.soonestFieldExpiry(record) >= keyspace.nowMs) return true;
    this.removed++;
    // The record may move while its fields are removed.
    const { buffer, start, end } = keyspace.records.key(record, this.key);
    const key = new Bytes(widen(buffer.slice(start, end)), 0, end - start);
    fields.open(database, key, database.peek(key));
    return fields.removeExpired(isTimeUp);
  }
}
