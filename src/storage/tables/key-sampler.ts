/**
 * KeySampler: draws several random keys at a time, for eviction.
 *
 * A draw chooses a database and a slot by their numbers of keys, and then takes the first entry from the position of a
 * random hash on. So a key behind empty entries is more likely than others, which does not matter for eviction.
 *
 * A draw waits three times for main memory, so all draws take each step together (prefetch.ts).
 */
import type { Address } from '../memory/arena';
import type { Database } from '../database';
import type { Keyspace } from '../keyspace';
import { ENTRY_BLOCKS, FETCH_MAX, fetchAnyEntries, SCRATCH_ROW } from '../memory/prefetch';

/** Maximum number of keys of one `draw`. */
export const SAMPLES_MAX = FETCH_MAX;

export class KeySampler {
  /** By key of the last draw. */
  private readonly owners: Database[] = [];
  private readonly slots = new Int32Array(SAMPLES_MAX);

  constructor(private readonly keyspace: Keyspace) {}

  /** Draws a database, weighted by its number of keys, or of those with an expiry. Null if there are no such keys. */
  drawDatabase(databases: readonly Database[], isVolatile: boolean): Database | null {
    let total = 0;
    for (const database of databases) total += weightOf(database, isVolatile);
    let skip = this.keyspace.random.below(total);
    for (const database of databases) {
      skip -= weightOf(database, isVolatile);
      if (skip < 0) return database;
    }
    return null;
  }

  /**
   * Draws `count` keys. Returns false if `drawDatabase` finds none. A key may have expired, and may have no expiry in
   * spite of `isVolatile`. The results are valid until the next lookup or change.
   */
  draw(databases: readonly Database[], isVolatile: boolean, count: number): boolean {
    const { owners, slots } = this;
    const { arena, random } = this.keyspace;
    for (let i = 0; i < count; i++) {
      const database = this.drawDatabase(databases, isVolatile);
      if (database === null) return false;
      owners[i] = database;
      slots[i] = database.keys.slotOfRank(random.below(database.size));
    }
    for (let i = 0; i < count; i++) owners[i].keys.locate(SCRATCH_ROW + i, slots[i], random.uint32());
    fetchAnyEntries(arena, SCRATCH_ROW, SCRATCH_ROW + count);
    return true;
  }

  /** The record of key i of the last draw; 0 if its page is empty or its slot is hidden. */
  record(i: number): Address {
    return this.keyspace.isTableHidden(this.owners[i], this.slots[i]) ? 0 : ENTRY_BLOCKS[SCRATCH_ROW + i];
  }

  database(i: number): Database {
    return this.owners[i];
  }
}

/** A database whose keys are all hidden must not be drawn, because it has no victim. */
function weightOf({ expiring, visibleSize }: Database, isVolatile: boolean): number {
  return isVolatile ? Math.min(expiring, visibleSize) : visibleSize;
}
