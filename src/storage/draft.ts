/**
 * Draft: a temporary collection. SINTERSTORE and similar commands build their result in a draft, because their
 * destination may be one of their sources. They replace the destination only when the result is complete.
 *
 * A draft is the only key of an internal database, which clients do not see and observers do not watch. So it
 * supports everything that a collection under a key supports. `moveTo` gives a large result to its key without
 * copying: only the address of the root moves.
 *
 * Every user of a draft must call `discard` at the end, also after an error (`finally`). FLUSHALL frees the memory
 * of a draft, but does not end the draft.
 */
import { Bytes } from '../base';
import type { Collection } from './collection';
import { Database, INTERNAL_DATABASE } from './database';
import type { Keyspace } from './keyspace';
import { NO_EXPIRY } from './memory/records';

const KEY = new Bytes();

export class Draft<T extends Collection> {
  private readonly database: Database;

  constructor(
    keyspace: Keyspace,
    /** The cursor for building drafts. */
    private readonly collection: T,
  ) {
    this.database = new Database(keyspace, INTERNAL_DATABASE);
  }

  /** Returns an empty collection. */
  begin(): T {
    this.collection.open(this.database, KEY, this.database.peek(KEY));
    return this.collection;
  }

  /** Moves the result, which must not be empty, to `key` of a database. Replaces an existing value. */
  moveTo(database: Database, key: Bytes, expiryAtMs = NO_EXPIRY): void {
    if (expiryAtMs !== NO_EXPIRY) this.database.setExpiry(this.database.peek(KEY), expiryAtMs);
    database.putMoved(key, this.database, KEY, this.database.peek(KEY));
  }

  /** Deletes the result if it was not moved. */
  discard(): void {
    this.database.delete(KEY);
  }
}
