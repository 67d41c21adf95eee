/**
 * TurnLookahead: what lookahead.ts does for the commands of a pipeline, for those of different clients in one turn.
 *
 * Without pipelining, a read has one command, and its waits for main memory are a tenth of its CPU time (measured,
 * 100,000 keys). The class only reads the keyspace, and the commands use nothing of it but the processor's cache.
 */
import { Bytes } from '../../base';
import { findFirstArgument } from '../../resp';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { CACHED_ENTRIES_MAX, FETCH_MAX } from '../memory/prefetch';

/** A longer read is probably a pipeline, which has its own lookahead. */
const SINGLE_COMMAND_BYTES_MAX = 512;

export class TurnLookahead {
  /** Of the keys that are not fetched yet; they are all in `database`. */
  private readonly slots = new Int32Array(FETCH_MAX);
  private readonly hashes = new Uint32Array(FETCH_MAX);
  private count = 0;
  private database: Database | null = null;
  private readonly key = new Bytes();

  constructor(private readonly keyspace: Keyspace) {}

  /** Announces the bytes of a read, which will run in this turn. */
  add(database: Database, buffer: Uint8Array, readStart: number, readEnd: number): void {
    if (database.size <= CACHED_ENTRIES_MAX || readEnd - readStart > SINGLE_COMMAND_BYTES_MAX) return;
    if (!findFirstArgument(buffer, readStart, readEnd, this.key)) return;
    const { start, end } = this.key;
    if (this.count === FETCH_MAX || this.database !== database) this.fetch();
    this.database = database;
    this.slots[this.count] = this.keyspace.slots.of(buffer, start, end);
    this.hashes[this.count++] = this.keyspace.hash.of(buffer, start, end);
  }

  /** Loads the records of the announced keys. */
  fetch(): void {
    const { count, database, slots, hashes } = this;
    this.count = 0;
    if (count >= 2) database?.keys.fetch(slots, hashes, count);
  }
}
