/**
 * Lets the copy of a whole database go on when another database is flushed.
 *
 * A flush at either end usually restarts a copy, which costs one small batch. But a whole database may take longer to
 * copy than a cache beside it takes between two flushes. So the few keys that the flushed database has in the moving
 * slots are treated one by one: the source marks them as stale, and the target writes them again. For each such key,
 * only the flush at the source counts.
 */
import { Bytes, MIB } from '../../base';
import { SLOT_COUNT } from '../../slots';
import { LARGE_LIMITS, SnapshotWalk, TransferFormat, type Address, type Database, type Keyspace } from '../../storage';

/** These limits bound the time that the FLUSHDB takes. */
const KEYS_MAX = 20_000;
const RESTORED_BYTES_MAX = 16 * MIB;
const HASH_LIMIT = 2 ** 32;

/** The names of the keys that a flush is about to remove from these slots; null if the copy should restart instead. */
export function flushedKeys(
  { placement, records }: Keyspace,
  database: Database,
  slots: readonly number[],
): Bytes[] | null {
  const hasHome = placement.modes.entries.some(({ home }) => home !== undefined && slots.includes(home));
  if (!hasHome || placement.countKeys(database, slots) > KEYS_MAX) return null;
  const keys: Bytes[] = [];
  const found: Address[] = [];
  for (const table of placement.tablesIn(database.index, slots)) {
    for (let from = 0; from < HASH_LIMIT && database.keys.count(table) > 0;) {
      from = database.keys.collect(table, from, KEYS_MAX, found);
      for (const record of found) keys.push(records.key(record, new Bytes()));
    }
  }
  return keys;
}

/** The commands that write these keys again; null if the copy should restart instead. */
export function commandsToUndoFlush(
  keyspace: Keyspace,
  database: Database,
  slots: readonly number[],
): Uint8Array | null {
  const keys = flushedKeys(keyspace, database, slots);
  if (keys === null) return null;
  const walk = new SnapshotWalk(keyspace, new TransferFormat(keyspace), LARGE_LIMITS, new Uint8Array(SLOT_COUNT));
  const isTooMuch = (): boolean => walk.out.length > RESTORED_BYTES_MAX;
  try {
    const isComplete = keys.every((key) => walk.include(database, key) && !isTooMuch()) && walk.run(isTooMuch);
    return isComplete ? Buffer.from(walk.out.take()) : null;
  } finally {
    walk.abandon();
  }
}
