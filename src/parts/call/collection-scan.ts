/**
 * HSCAN, SSCAN and ZSCAN: iterate over a collection in steps.
 *
 * The guarantee is that of Redis: an element that exists during the whole iteration is returned. A cursor is a
 * position in hash order, which does not change when the collection grows. Packed collections are returned whole.
 *
 * A reply begins with the number of its elements. So the positions of the matching elements are collected first,
 * and the elements are written from these positions.
 */
import { Bytes } from '../../base';
import { NumberList, type Collection } from '../../storage';
import type { Call } from './call';
import { parseCursor, ScanOptions } from './scan-arguments';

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
  const next = collection.scan(cursor, options.count, () => {
    if (pattern.matchesAll || pattern.matches(collection.name(name))) found.push(collection.position);
  });
  reply.array(2);
  reply.bulkInteger(next);
  reply.array(tail === null ? found.length : found.length * 2);
  for (collection.position of found.all) {
    reply.bulk(collection.name(name));
    tail?.(collection);
  }
}
