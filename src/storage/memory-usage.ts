/**
 * How much memory one key uses: in a keyspace, for MEMORY USAGE, and from its sizes in a file, for analyses.
 *
 * The size of the record is exact, and strings and packed collections have nothing else. A large collection is
 * estimated from its first elements or nodes, and from the usual cost of an element in its table or tree.
 */
import { Bytes } from '../base';
import type { Collection } from './collection';
import type { Database } from './database';
import type { Keyspace } from './keyspace';
import { blockBytes, type Address } from './memory/arena';
import { NO_EXPIRY, Records } from './memory/records';

/** An entry of a table has 8 bytes and one of a tree 12. These figures include the free entries. */
export const TABLE_ENTRY_BYTES = 11;
export const TREE_ENTRY_BYTES = 15;

const scratch = new Bytes();

/** Returns bytes. At most `samples` elements or nodes are read, but all nodes of a stream. */
export function memoryUsage<Owner extends { readonly keyspace: Keyspace }>(
  { keyspace }: Owner,
  database: Database,
  record: Address,
  samples: number,
): number {
  const { records, types } = keyspace;
  const ofRecord = blockBytes(records.sizeOf(record)) + TABLE_ENTRY_BYTES;
  if (records.root(record) === 0) return ofRecord;
  const value = types.open(database, record);
  return ofRecord + Math.round(types.of(record).memoryBytes(value, samples, records.encoding(record)));
}

/** What a compressed record would use if it were plain. */
export function plainMemoryUsage({ records }: Keyspace, record: Address): number {
  const keyLength = records.key(record, scratch).length;
  // A record keeps its space for an expiry that was removed.
  const hasExpiry = records.sizeOf(record) > Records.size(keyLength, records.stored(record, scratch).length, NO_EXPIRY);
  return blockBytes(Records.size(keyLength, records.valueLength(record), Number(hasExpiry))) + TABLE_ENTRY_BYTES;
}

/** Estimates the members of a table. `currentBytes` returns the size of the one at which the cursor stands. */
export function memberBytes(
  members: Collection & { start(): void; next(): boolean },
  samples: number,
  currentBytes: () => number,
): number {
  const { length } = members;
  members.start();
  return extrapolate(length, samples, () => (members.next() ? blockBytes(currentBytes()) + TABLE_ENTRY_BYTES : 0));
}

export function extrapolate(count: number, samples: number, bytesOf: (index: number) => number): number {
  const taken = Math.min(count, samples);
  let sum = 0;
  for (let i = 0; i < taken; i++) sum += bytesOf(i);
  return taken === 0 ? 0 : (sum / taken) * count;
}

/** What a file says about a value without being decoded. */
export class ValueSizes {
  encoding = 0;
  elements = 0;
  /** The length of a string, or of a collection that is one packed string. Otherwise that of its last string. */
  length = 0;
  /** The length of the string before that one, such as the name of a field. */
  previousLength = 0;
  /** The parts of a large value: its elements, the nodes of a list or stream, or the strings of a module's value. */
  parts = 0;
  /** Only a stream has these. `pendingTimes` counts the different milliseconds in the ids of its pending entries. */
  groups = 0;
  consumers = 0;
  pending = 0;
  pendingTimes = 0;
}

/** Estimates the bytes of a value that is not packed: those of the part that has just ended, and those besides its parts. */
export interface MemoryEstimate {
  part(sizes: ValueSizes): number;
  rest(sizes: ValueSizes): number;
}

export interface MemoryEstimates {
  readonly slotcache: MemoryEstimate;
  /** This is for Redis 7.0 with Debian's jemalloc on 64 bits. */
  readonly redis: MemoryEstimate;
  /**
   * Files before the version `since` have a small value element by element, although cache-server had it in a listpack.
   * An element has so many `strings` in the file, and `entries` in the listpack.
   */
  readonly listpack: Readonly<Record<'since' | 'elementsMax' | 'strings' | 'entries', number>> | null;
}
