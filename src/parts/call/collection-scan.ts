/**
 * HSCAN, SSCAN and ZSCAN: iterate over a collection in steps.
 *
 * The guarantee is that of Redis: an element that exists during the whole iteration is returned. A cursor has a
 * position in hash order, which does not change when the collection grows. Packed collections are returned whole.
 *
 * Each process has its own order, and behind a proxy a client does not notice a failover, a restart or a move. So the
 * cursor also has a stamp of the order, and with another stamp a new pass begins. The passes are counted, because the
 * scan of a client that asks several replicas in turn would never end.
 *
 * A reply begins with the number of its elements. So the positions of the matching elements are collected first,
 * and the elements are written from these positions.
 */
import { Bytes } from '../../base';
import { HASH_LIMIT, NumberList, type Collection } from '../../storage';
import type { Call } from './call';
import { parseCursor, ScanOptions } from './scan-arguments';

/** With 18 bits of the stamp and 32 of the position, a cursor then just fits into a double, in which some clients keep it. */
const PASSES_MAX = 8;
const STAMPS = 2 ** 18;
const TOO_MANY_PASSES = `ERR this scan has changed its server ${PASSES_MAX} times; send all its steps to the master`;

/** A collection whose elements have names: fields or members. */
export interface Scannable extends Collection {
  /** The position of the current element. */
  position: number;
  /** Points `into` at the name of the current element. */
  name(into: Bytes): Bytes;
  scan(cursor: number, count: number, visit: () => void): number;
}

/**
 * Replies one step of the iteration over the collection whose key is argument 1. `replyTail` writes the value or
 * score after each name; null if there is none.
 */
export function replyScan<T extends Scannable>(call: Call, type: T, replyTail: ((collection: T) => void) | null): void {
  const { reply } = call;
  const cursor = parseCursor(call, 2);
  if (Number.isNaN(cursor)) return;
  const collection = call.readable(type, 1);
  if (collection === null) return;
  if (!collection.exists) {
    reply.array(2);
    reply.bulkInteger(0);
    reply.emptyArray();
    return;
  }
  const options = new ScanOptions();
  if (!options.parse(call, 3)) return;
  const { pattern } = options;
  const tail = options.hasNoValues ? null : replyTail;
  const found = new NumberList();
  const name = new Bytes();
  // No stamp is 0, so that a cursor of Redis or of an older release is not taken for ours.
  const stamp = 1 + (call.keyspace.hash.stamp % (STAMPS - 1));
  const head = Math.floor(cursor / HASH_LIMIT);
  const isOurs = Math.floor(head / PASSES_MAX) === stamp;
  const pass = (head % PASSES_MAX) + (isOurs || cursor === 0 ? 0 : 1);
  const next = collection.scan(isOurs ? cursor % HASH_LIMIT : 0, options.count, () => {
    if (pattern.matchesAll || pattern.matches(collection.name(name))) found.push(collection.position);
  });
  if (next !== 0 && pass === PASSES_MAX) return void call.fail(TOO_MANY_PASSES);
  reply.array(2);
  reply.bulkInteger(next === 0 ? 0 : (stamp * PASSES_MAX + pass) * HASH_LIMIT + next);
  reply.array(tail === null ? found.length : found.length * 2);
  for (collection.position of found.all) {
    reply.bulk(collection.name(name));
    tail?.(collection);
  }
}
