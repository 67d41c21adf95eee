/**
 * Memory models: what MEMORY USAGE says about a key, estimated from the sizes in an RDB file.
 *
 * The model of cache-server follows storage/memory-usage.ts. That of Redis is for version 7.0 with Debian's jemalloc on
 * 64 bits, and is also used for other versions and for Valkey. Both assume the default limits of packed collections.
 */
import {
  blockBytes,
  DEFAULT_LIMITS,
  ENCODING_EMBSTR,
  ENCODING_HASHTABLE,
  ENCODING_INT,
  ENCODING_LISTPACK,
  ENCODING_QUICKLIST,
  RDB_VERSION_PACKED_SETS,
  Records,
  ROOT_BYTES,
  TABLE_ENTRY_BYTES,
  TYPE_HASH,
  TYPE_STRING,
  WIDE_HASH_BYTES_MAX,
} from '../../storage';
import { allocated, DICT_ENTRY_BYTES, OBJECT_BYTES, sdsBytes } from '../../values';
import type { MemoryModelName } from './results';
import { NOT_GIVEN, type Entry } from './scanner';

export interface MemoryModel {
  readonly name: MemoryModelName;
  /** Adds the element or node that has just ended. */
  addPart(entry: Entry): void;
  /** Sets `encoding` and `bytes`. */
  estimate(entry: Entry, version: number): void;
}

const EMBEDDED_BYTES_MAX = 44;
const LIST_NODE_BYTES_MAX = 8192;
const EMPTY_LISTPACK_BYTES = 7;

const SLOTCACHE: MemoryModel = {
  name: 'slotcache',
  addPart(entry) {
    const { listpack, slotcache } = entry.type.estimates;
    entry.partBytes += slotcache.part(entry);
    if (listpack === null) return;
    const name = listpack.strings === 2 ? entry.previousLength : 0;
    const isPackable = Math.max(name, entry.length) <= DEFAULT_LIMITS['hash-max-listpack-value'];
    entry.packedBytes += name + entry.length + 2 * listpack.entries;
    entry.hasLongPart ||= !isPackable;
  },
  estimate(entry, version) {
    let inRecord = entry.length;
    let outside = 0;
    entry.encoding = encodingOf(entry, true);
    if (wasPacked(entry, version)) {
      entry.encoding = ENCODING_LISTPACK;
      inRecord = EMPTY_LISTPACK_BYTES + entry.packedBytes;
    } else if (isWide(entry)) {
      inRecord = EMPTY_LISTPACK_BYTES + entry.packedBytes;
    } else if (entry.type.tag !== TYPE_STRING && !isPacked(entry)) {
      inRecord = ROOT_BYTES;
      outside = entry.partBytes + entry.type.estimates.slotcache.rest(entry);
    }
    const recordBytes = Records.size(entry.key.length, inRecord, entry.expiryAtMs === NOT_GIVEN ? 0 : 1);
    entry.bytes = blockBytes(recordBytes) + TABLE_ENTRY_BYTES + outside;
  },
};

/** Whether cache-server had the value in a listpack, although this version of the format has it element by element. */
function wasPacked({ elements, form, hasLongPart, type }: Entry, version: number): boolean {
  const { listpack } = type.estimates;
  if (listpack === null || form.packing !== undefined || hasLongPart) return false;
  return version < listpack.since && elements <= listpack.elementsMax;
}

/** Whether it is a hash that only passes for a table. */
function isWide({ elements, form, hasLongPart, packedBytes, type }: Entry): boolean {
  const isFew = elements <= DEFAULT_LIMITS['hash-max-listpack-entries'] && packedBytes <= WIDE_HASH_BYTES_MAX;
  return type.tag === TYPE_HASH && form.encoding === ENCODING_HASHTABLE && hasLongPart && isFew;
}

const REDIS: MemoryModel = {
  name: 'redis',
  addPart(entry) {
    entry.partBytes += entry.type.estimates.redis.part(entry);
  },
  estimate(entry, version) {
    entry.encoding = encodingOf(entry, version >= RDB_VERSION_PACKED_SETS);
    const value = isPacked(entry) ? allocated(entry.length) : entry.partBytes + entry.type.estimates.redis.rest(entry);
    entry.bytes = DICT_ENTRY_BYTES + sdsBytes(entry.key.length) + OBJECT_BYTES + value;
  },
};

function isPacked({ encoding, form }: Entry): boolean {
  return form.packing !== undefined && encoding !== ENCODING_QUICKLIST;
}

/** @param packsLists a list of one node is a listpack, as from Redis 7.2 on */
function encodingOf({ form, isInteger, length, parts, type }: Entry, packsLists: boolean): number {
  if (type.tag === TYPE_STRING)
    return isInteger ? ENCODING_INT : length <= EMBEDDED_BYTES_MAX ? ENCODING_EMBSTR : form.encoding;
  const isOneNode = form.encoding === ENCODING_QUICKLIST && parts === 1 && length <= LIST_NODE_BYTES_MAX;
  return packsLists && isOneNode ? ENCODING_LISTPACK : form.encoding;
}

export const MEMORY_MODELS: Readonly<Record<MemoryModelName, MemoryModel>> = { slotcache: SLOTCACHE, redis: REDIS };

/**
 * The model for the field `redis-ver` of a file that has no field `slotcache-ver`. A cache-server that writes such files
 * calls itself 7.2.5 by default. Whatever it calls itself, no Redis from 7.2 on writes a version below 11.
 */
export function modelOf(release: string, version: number): MemoryModel {
  const isOurs = release === '7.2.5' || (parseFloat(release) >= 7.2 && version < RDB_VERSION_PACKED_SETS);
  return isOurs ? SLOTCACHE : REDIS;
}
