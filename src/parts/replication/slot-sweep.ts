/**
 * SlotSweep: deletes all keys of some slots, in slices of time. It is used at the source after the slots have moved,
 * and at a receiver before a copy of them begins.
 *
 * Each key leaves a DEL in the journal, as if a client had sent it. So replicas and the append-only file lose it too,
 * and clients that watch the key and running walks notice the change. The caller must ensure that no client writes to
 * these slots meanwhile.
 */
import { HASH_LIMIT, type Address, type Database, type Keyspace } from '../../storage';

/** Keys that are deleted between two checks of the time. */
const KEYS_AT_ONCE = 64;

export class SlotSweep {
  /** Keys that were deleted. */
  keysDone = 0;
  private readonly slots: readonly number[];
  private readonly records: Address[] = [];
  /** The table that is being emptied, and the hash up to which this is done. */
  private keys: Database['keys'] | null = null;
  private slot = 0;
  private from = 0;
  /** Stored so that V8 does not optimize the prefetch away. */
  private fetched = 0;

  /**
   * @param slots numbers of slots, 0 … 1023
   * @param exceptions by database: the slots that are deleted there instead
   */
  constructor(
    private readonly keyspace: Keyspace,
    slots: Iterable<number>,
    private readonly exceptions: ReadonlyMap<number, readonly number[]> = new Map(),
  ) {
    this.slots = [...slots];
  }

  /** Deletes keys until `isTimeUp`; returns whether all are gone. Not while a command runs. */
  run(isTimeUp: () => boolean): boolean {
    for (const database of this.keyspace.usedDatabases()) {
      const slots = this.exceptions.get(database.index) ?? this.slots;
      for (const slot of this.keyspace.placement.tablesIn(database.index, slots)) {
        while (database.keys.count(slot) > 0) {
          this.removeSome(database, slot);
          if (isTimeUp()) return false;
        }
      }
    }
    return true;
  }

  private removeSome(database: Database, slot: number): void {
    if (this.keys !== database.keys || this.slot !== slot) this.from = 0;
    this.keys = database.keys;
    this.slot = slot;
    const { keyspace, records } = this;
    const { expiredKeyPolicy } = keyspace;
    // Expired keys must be found too, to be deleted like the others.
    keyspace.expiredKeyPolicy = 'keep';
    const next = database.keys.collect(slot, this.from, KEYS_AT_ONCE, records);
    this.from = next < HASH_LIMIT ? next : 0;
    this.fetched ^= keyspace.records.fetch(records, records.length);
    for (const record of records) if (database.evict(record)) this.keysDone++;
    keyspace.expiredKeyPolicy = expiredKeyPolicy;
  }
}
