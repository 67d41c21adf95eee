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
  RDB_VERSION,
  RDB_VERSION_PACKED_SETS,
  Records,
  TABLE_ENTRY_BYTES,
  TYPE_HASH,
  TYPE_LIST,
  TYPE_SET,
  TYPE_SORTED_SET,
  TYPE_STREAM,
  TYPE_STRING,
} from '../storage';
import { NOT_GIVEN, type Entry } from './entry';
import { ENCODING_LINKED_LIST } from './forms';
import type { MemoryModelName } from './results';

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
const TREE_ENTRY_BYTES = 15;
const STREAM_NODE_HEAD_BYTES = 25;
const STREAM_NODE_BYTES_MAX = DEFAULT_LIMITS['stream-node-max-bytes'];

const SLOTCACHE: MemoryModel = {
  name: 'slotcache',
  addPart(entry) {
    const { form, length } = entry;
    const name = form.type === TYPE_HASH ? entry.previousLength : 0;
    const isPackable = Math.max(name, length) <= DEFAULT_LIMITS['hash-max-listpack-value'];
    entry.packedBytes += isPackable ? name + length + (form.type === TYPE_SET ? 2 : 4) : Infinity;
    if (form.type === TYPE_LIST) entry.partBytes += blockBytes(length);
    else if (form.type === TYPE_STREAM) entry.partBytes += blockBytes(STREAM_NODE_HEAD_BYTES + length);
    else if (form.type === TYPE_SET) entry.partBytes += blockBytes(1 + length) + TABLE_ENTRY_BYTES;
    else if (form.type === TYPE_SORTED_SET)
      entry.partBytes += blockBytes(9 + length) + TABLE_ENTRY_BYTES + TREE_ENTRY_BYTES;
    else {
      const headBytes = form.encoding === ENCODING_HASHTABLE ? 2 : 9;
      entry.partBytes += blockBytes(headBytes + name + length) + TABLE_ENTRY_BYTES;
    }
  },
  estimate(entry, version) {
    const { form } = entry;
    let inRecord = entry.length;
    let outside = 0;
    entry.encoding = encodingOf(entry, true);
    if (wasPacked(entry, version)) {
      entry.encoding = ENCODING_LISTPACK;
      inRecord = EMPTY_LISTPACK_BYTES + entry.packedBytes;
    } else if (form.type !== TYPE_STRING && (form.packing === null || entry.encoding === ENCODING_QUICKLIST)) {
      inRecord = 4;
      outside = entry.partBytes;
      if (form.type === TYPE_STREAM) outside += streamRestBytes(entry);
    }
    const recordBytes = Records.size(entry.key.length, inRecord, entry.expiryAtMs === NOT_GIVEN ? 0 : 1);
    entry.bytes = blockBytes(recordBytes) + TABLE_ENTRY_BYTES + outside;
  },
};

/** The root, the tree of nodes, the pending entries, and the room in the last node, which grows by doubling. */
function streamRestBytes({ length, parts, pending }: Entry): number {
  const room = parts === 0 ? 0 : Math.max(170, Math.min(Math.round(length / 3), STREAM_NODE_BYTES_MAX - length));
  return 96 + Math.max(128, parts * TREE_ENTRY_BYTES) + 78 * pending + room;
}

/** Whether cache-server had the value in a listpack, although this version of the format has it element by element. */
function wasPacked({ elements, form, packedBytes }: Entry, version: number): boolean {
  if (form.packing !== null || packedBytes === Infinity) return false;
  if (form.type === TYPE_SET)
    return version < RDB_VERSION_PACKED_SETS && elements <= DEFAULT_LIMITS['set-max-listpack-entries'];
  if (version >= RDB_VERSION) return false;
  if (form.type === TYPE_HASH) return elements <= DEFAULT_LIMITS['hash-max-listpack-entries'];
  return form.type === TYPE_SORTED_SET && elements <= DEFAULT_LIMITS['zset-max-listpack-entries'];
}

const OBJECT_BYTES = 16;
const DICT_BYTES = 56;
const DICT_ENTRY_BYTES = 24;
/** On average, over the levels. */
const SKIPLIST_NODE_BYTES = 53;
const SKIPLIST_BYTES = 688;
const LIST_NODE_BYTES = 40;
/** What MEMORY USAGE counts for a node of a radix tree. */
const RADIX_NODE_BYTES = 244;

const REDIS: MemoryModel = {
  name: 'redis',
  addPart(entry) {
    const { form, length } = entry;
    if (form.encoding === ENCODING_LINKED_LIST) entry.partBytes += length + 2;
    else if (form.type === TYPE_LIST) entry.partBytes += LIST_NODE_BYTES + allocated(length);
    else if (form.type === TYPE_STREAM) entry.partBytes += allocated(length);
    else entry.partBytes += DICT_ENTRY_BYTES + textBytes(length);
    if (form.type === TYPE_HASH) entry.partBytes += textBytes(entry.previousLength);
    if (form.type === TYPE_SORTED_SET) entry.partBytes += SKIPLIST_NODE_BYTES;
  },
  estimate(entry, version) {
    entry.encoding = encodingOf(entry, version >= RDB_VERSION_PACKED_SETS);
    entry.bytes = DICT_ENTRY_BYTES + textBytes(entry.key.length) + OBJECT_BYTES + redisValueBytes(entry);
  },
};

function redisValueBytes(entry: Entry): number {
  const { encoding, form, length, partBytes, parts } = entry;
  if (form.type === TYPE_STREAM) return redisStreamBytes(entry);
  if (encoding === ENCODING_INT) return 0;
  if (encoding === ENCODING_EMBSTR) return allocated(OBJECT_BYTES + 4 + length) - OBJECT_BYTES;
  if (form.type === TYPE_STRING) return textBytes(length);
  if (form.packing !== null && encoding !== ENCODING_QUICKLIST) return allocated(length);
  if (form.type === TYPE_LIST) return LIST_NODE_BYTES + partBytes;
  const buckets = 2 ** Math.max(2, 32 - Math.clz32(parts - 1));
  return DICT_BYTES + 8 * buckets + partBytes + (form.type === TYPE_SORTED_SET ? SKIPLIST_BYTES : 0);
}

/**
 * The last node has room for a full one. A pending entry is in the radix trees of its group and of its consumer, each
 * of which has a node for it and one for its millisecond.
 */
function redisStreamBytes({ consumers, groups, length, partBytes, parts, pending, pendingTimes }: Entry): number {
  const room = parts === 0 ? 0 : Math.max(0, STREAM_NODE_BYTES_MAX - allocated(length));
  const radixNodes = Math.max(1, 2 * parts) + groups + consumers + 2 * (pending + pendingTimes);
  return 80 + partBytes + room + radixNodes * RADIX_NODE_BYTES + 40 * (groups + consumers) + 56 * pending;
}

/** The size classes of jemalloc: multiples of 16 up to 128, then four for each power of two. */
function allocated(bytes: number): number {
  if (bytes <= 128) return bytes <= 8 ? 8 : (bytes + 15) & ~15;
  const step = 1 << (29 - Math.clz32(bytes - 1));
  return Math.ceil(bytes / step) * step;
}

/** A string of Redis has a head that depends on its length, and a zero at its end. */
function textBytes(length: number): number {
  return allocated(length + (length < 32 ? 2 : length < 256 ? 4 : length < 65_536 ? 6 : 10));
}

/** @param packsLists a list of one node is a listpack, as from Redis 7.2 on */
function encodingOf({ form, isInteger, length, parts }: Entry, packsLists: boolean): number {
  if (form.type === TYPE_STRING)
    return isInteger ? ENCODING_INT : length <= EMBEDDED_BYTES_MAX ? ENCODING_EMBSTR : form.encoding;
  const isOneNode = form.encoding === ENCODING_QUICKLIST && parts === 1 && length <= LIST_NODE_BYTES_MAX;
  return packsLists && isOneNode ? ENCODING_LISTPACK : form.encoding;
}

export const MEMORY_MODELS: Readonly<Record<MemoryModelName, MemoryModel>> = { slotcache: SLOTCACHE, redis: REDIS };

/**
 * The model for the field `redis-ver` of a file. cache-server calls itself 7.2.5 by default. Whatever it calls itself,
 * no Redis from 7.2 on writes a version below 11.
 */
export function modelOf(release: string, version: number): MemoryModel {
  const isOurs = release === '7.2.5' || (parseFloat(release) >= 7.2 && version < RDB_VERSION_PACKED_SETS);
  return isOurs ? SLOTCACHE : REDIS;
}
