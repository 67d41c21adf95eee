/**
 * Iteration over the keys of a database in order of (slot, hash): for SCAN, KEYS, and all operations that must
 * visit every key.
 *
 * A position in this order is one number, slot × 2^32 + hash, from which SCAN makes its cursor. Growth, splits and
 * merges of tables do not affect positions. Therefore a SCAN returns a key exactly once if it exists from the
 * first call to the last, and at most once if it is added or removed in between.
 */
import { SLOT_COUNT } from '../slots';
import type { Address } from './memory/arena';
import type { Database } from './database';
import { HASH_LIMIT, SCAN_STEP_MAX } from './tables/tables';

/** The first position after all keys. */
const END = SLOT_COUNT * HASH_LIMIT;

/** A scan stops only at multiples of this, which leaves the lowest bits of a cursor to the caller. */
export const CURSOR_STEP = 1024;
const HASHES: number[] = [];

/** The list of the last scan, which has grown already. A scan takes it, because `visit` may start another one. */
let spareRecords: Address[] | null = null;

/**
 * Visits about `count` keys, starting at `cursor` (0 to begin), but always all keys of one hash. Returns the next
 * cursor, which is a multiple of 1024, or 0 at the end. `visit` receives a record that is valid during this call. It may
 * remove this key, but no other.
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
  let lastVisited = -1;
  while (left > 0 || lastVisited >= stepOf(position)) {
    position = skipEmpty(database, position, skipped);
    if (position >= END) break;
    const slot = Math.floor(position / HASH_LIMIT);
    const first = slot * HASH_LIMIT;
    const limit = Math.max(1, Math.min(left, SCAN_STEP_MAX));
    position = first + database.keys.collect(slot, position - first, limit, records, HASHES);
    if (records.length > 0) lastVisited = first + HASHES[records.length - 1];
    left -= records.length;
    for (const record of records) if (database.expiring === 0 || !database.removeIfExpired(record)) visit(record);
  }
  spareRecords = records;
  position = skipEmpty(database, position, skipped);
  return position >= END ? 0 : stepOf(position);
}

function stepOf(position: number): number {
  return Math.floor(position / CURSOR_STEP) * CURSOR_STEP;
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
