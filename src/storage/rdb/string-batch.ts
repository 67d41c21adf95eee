/**
 * StringBatch: inserts new string keys into a database, several at a time.
 *
 * To insert a key, the page where it belongs must be read, to check that the key does not exist. This page is
 * usually not in a cache, and waiting for main memory is most of the time of a load. Therefore the records
 * are created one by one, but inserted together, as many as the processor can prefetch pages for at the same
 * time. This reduces the load time of a file of short strings by a fifth (measured).
 */
import type { Bytes } from '../../base';
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import { FETCH_MAX } from '../memory/prefetch';
import type { Keyspace } from '../keyspace';
import { Strings } from '../strings';

export class StringBatch {
  /** Total number of keys that were inserted. */
  entered = 0;
  private readonly strings: Strings;
  private readonly made: Address[] = [];
  private readonly slots = new Int32Array(FETCH_MAX);
  private readonly hashes = new Uint32Array(FETCH_MAX);
  private count = 0;

  constructor(private readonly keyspace: Keyspace) {
    this.strings = new Strings(keyspace);
  }

  get isFull(): boolean {
    return this.count === FETCH_MAX;
  }

  /** Adds a string and returns its record. No database contains it before `enter`. The batch must not be full. */
  add(key: Bytes, value: Bytes, expiryAtMs: number): Address {
    return this.addRecord(key, this.strings.make(key, value, expiryAtMs));
  }

  addRecord(key: Bytes, record: Address): Address {
    this.slots[this.count] = this.keyspace.slots.of(key.buffer, key.start, key.end);
    this.hashes[this.count] = this.keyspace.hash.of(key.buffer, key.start, key.end);
    this.made[this.count++] = record;
    return record;
  }

  /**
   * Inserts the batch into a database. If a key already exists, returns false and sets `duplicate` to this
   * key. The batch then drops this string and those after it.
   */
  enter(database: Database, duplicate: Bytes): boolean {
    const { count, made } = this;
    this.count = 0;
    const entered = database.insertMade(made, this.slots, this.hashes, count);
    this.entered += entered;
    if (entered === count) return true;
    const { records } = this.keyspace;
    const key = records.key(made[entered], duplicate).copy();
    for (let i = entered; i < count; i++) records.free(made[i]);
    duplicate.set(key, 0, key.length);
    return false;
  }
}
