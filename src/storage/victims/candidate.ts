/**
 * Candidate: a key that eviction looks at, with its position in the index.
 *
 * Records move, so eviction remembers a key by its database, slot and hash. If two keys share all three, the first one
 * is found, which only changes the order of evictions.
 */
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import type { Address } from '../memory/arena';
import { NO_EXPIRY } from '../memory/records';

export class Candidate {
  database!: Database;
  slot = 0;
  /** The hash is signed, because V8 allocates an argument above 2^31. */
  hash = 0;
  /** The record is valid until the next write. */
  record: Address = 0;
  private readonly found: Address[] = [];

  constructor(
    private readonly keyspace: Keyspace,
    /** Whether only keys with an expiry may be evicted. */
    readonly isVolatile: boolean,
  ) {}

  set(database: Database, slot: number, hash: number, record: Address): void {
    this.database = database;
    this.slot = slot;
    this.hash = hash;
    this.record = record;
  }

  /** Looks a remembered key up. Returns false if it is gone, or may not be evicted. */
  find(index: number, slot: number, hash: number): boolean {
    const { keyspace, found } = this;
    const database = keyspace.database(index);
    const page = keyspace.isTableHidden(database, slot) ? 0 : database.keys.pageOf(slot, hash >>> 0);
    if (page === 0 || database.keys.pages.withHash(page, hash >>> 0, found, 1) === 0) return false;
    this.set(database, slot, hash, found[0]);
    return this.mayEvict(found[0]);
  }

  /** The caller must have checked that the slot is not hidden. */
  mayEvict(record: Address): boolean {
    const { keyspace } = this;
    const expiry = keyspace.records.expiry(record);
    if (expiry === NO_EXPIRY) return !this.isVolatile;
    return expiry >= keyspace.nowMs || keyspace.expiredKeyPolicy !== 'hide';
  }

  hasExpired(record: Address): boolean {
    const expiry = this.keyspace.records.expiry(record);
    return expiry !== NO_EXPIRY && expiry < this.keyspace.nowMs;
  }
}
