/**
 * Iteration over the keys of a database in order of (slot, hash): for SCAN, KEYS, and all operations that must
 * visit every key.
 *
 * A position in this order is one number, slot × 2^32 + hash, which is also SCAN's cursor. Growth, splits and
 * merges of tables do not affect positions. Therefore a SCAN returns a key exactly once if it exists from the
 * first call to the last, and at most once if it is added or removed in between.
 */
import { SLOT_COUNT } from '../slots';
import type { Address } from './memory/arena';
import type { Database } from './database';
import { HASH_LIMIT, SCAN_STEP_MAX } from './tables/tables';

/** The first position after all keys. */
const END = SLOT_COUNT * HASH_LIMIT;

/** The list of the last scan, which has grown already. A scan takes it, because `visit` may start another one. */
let spareRecords: Address[] | null = null;

/**
 * Visits about `count` keys, starting at `cursor` (0 to begin), but always all keys of one hash. Returns the next
 * cursor, or 0 at the end. `visit` receives a record that is valid during this call. It may remove this key, but
 * no other.
 * @param skipped by slot: 1 if its keys are left out
 */
export function scan(
  database: Database,
  cursor: number,
  count: number,
  visit: (record: Address) => void,
  skipped: Uint8Array | null = null,
): number {
  const records = spareRecords ?? [];
  spareRecords = null;
  let position = cursor;
  let left = count;
  while (left > 0) {
    position = skipEmpty(database, position, skipped);
    if (position >= END) break;
    const slot = Math.floor(position / HASH_LIMIT);
    const step = Math.min(left, SCAN_STEP_MAX);
    position = slot * HASH_LIMIT + database.keys.collect(slot, position - slot * HASH_LIMIT, step, records);
    left -= records.length;
    for (const record of records) if (database.expiring === 0 || !database.removeIfExpired(record)) visit(record);
  }
  spareRecords = records;
  position = skipEmpty(database, position, skipped);
  return position >= END ? 0 : position;
}

/** Visits every key of a database. `visit` may remove the key that it receives, but no other. */
export function forEachKey(
  database: Database,
  visit: (record: Address) => void,
  skipped: Uint8Array | null = null,
): void {
  let cursor = 0;
  do {
    cursor = scan(database, cursor, SCAN_STEP_MAX, visit, skipped);
  } while (cursor !== 0);
}

function skipEmpty({ keys }: Database, position: number, skipped: Uint8Array | null): number {
  const first = Math.floor(position / HASH_LIMIT);
  let slot = keys.nextUsedSlot(first);
  while (slot < SLOT_COUNT && skipped?.[slot] === 1) slot = keys.nextUsedSlot(slot + 1);
  return slot === first ? position : slot * HASH_LIMIT;
}
