/**
 * Chooses random elements of a collection, for HRANDFIELD, SRANDMEMBER, SPOP and ZRANDMEMBER. The choice is uniform
 * for collections of any size.
 */
import { INT64_MAX, INT64_MIN, requireScratch, type Random } from '../../base';
import { NumberList, type Numbers } from '../../storage';
import type { Call } from './call';
import type { Scannable } from './collection-scan';
import { NOT_A_COUNT, OUT_OF_RANGE } from './error-replies';

/** A collection that can be iterated, and whose position can be set to a random element. */
export interface Samplable {
  readonly length: number;
  /** The position of the current element, which is different for each element. */
  position: number;
  start(): void;
  next(): boolean;
  pick(random: Random): void;
}

/**
 * Above this share of the elements, one iteration over all is faster than drawing until enough different ones are
 * found.
 */
const WALK_FROM_SHARE = 1 / 3;
/** More positions are kept outside the V8 heap. */
const SET_SIZE_MAX = 1024;
/** The size of an empty bulk string. */
const ELEMENT_BYTES_MIN = 6;
const PAIRS_MAX = INT64_MAX / 2n;

/**
 * Positions of `count` different elements, or of all if there are fewer. Every subset is equally likely. The order
 * is that of the iteration or of the drawing.
 */
export function sample(collection: Samplable, count: number, random: Random): Numbers {
  const { length } = collection;
  if (count < length * WALK_FROM_SHARE) return (count <= SET_SIZE_MAX ? drawFew : drawMany)(collection, count, random);
  // Selection sampling (Knuth, The Art of Computer Programming, 3.4.2, algorithm S).
  const positions = new NumberList();
  let wanted = Math.min(count, length);
  let left = length;
  for (collection.start(); wanted > 0 && collection.next(); left--) {
    if (wanted < left && random.below(left) >= wanted) continue;
    positions.push(collection.position);
    wanted--;
  }
  return positions.all;
}

function drawFew(collection: Samplable, count: number, random: Random): Numbers {
  const drawn = new Set<number>();
  while (drawn.size < count) {
    collection.pick(random);
    drawn.add(collection.position);
  }
  return [...drawn];
}

function drawMany(collection: Samplable, count: number, random: Random): Numbers {
  requireScratch(20 * count);
  const drawn = new Uint32Array(count);
  // This hash table is at most half full. A cell has 0, or one more than an index of `drawn`.
  const shift = Math.clz32(count) - 1;
  const cells = new Uint32Array(2 ** (32 - shift));
  for (let found = 0; found < count;) {
    collection.pick(random);
    const { position } = collection;
    let at = Math.imul(position, 0x9e3779b1) >>> shift;
    while (cells[at] !== 0 && drawn[cells[at] - 1] !== position) at = (at + 1) % cells.length;
    if (cells[at] !== 0) continue;
    drawn[found++] = position;
    cells[at] = found;
  }
  return drawn;
}

/** Replies the name of one random element of the collection whose key is argument 1. */
export function replyRandomName(call: Call, type: Samplable & Scannable): void {
  const collection = call.readable(type, 1);
  if (collection === null) return;
  if (!collection.exists) return call.reply.null();
  collection.pick(call.keyspace.random);
  call.reply.bulk(collection.name(call.value));
}

/** HRANDFIELD and ZRANDMEMBER. With `option` after the count, `replyTail` writes the value or score after each name. */
export function replyRandomPairs<T extends Samplable & Scannable>(
  call: Call,
  type: T,
  option: string,
  replyTail: (call: Call, collection: T) => void,
): void {
  if (call.argc === 2) return replyRandomName(call, type);
  const exact = call.int64(2);
  if (exact === null) return;
  if (exact === INT64_MIN) return call.reply.error(NOT_A_COUNT);
  const hasTails = call.argc > 3;
  if (hasTails && (call.argc > 4 || !call.is(3, option))) return call.syntaxError();
  if (hasTails && (exact < -PAIRS_MAX || exact > PAIRS_MAX)) return call.reply.error(OUT_OF_RANGE);
  const collection = call.readable(type, 1);
  if (collection !== null)
    replyRandomElements(call, collection, Number(exact), hasTails ? () => replyTail(call, collection) : null);
}

/**
 * Replies random elements: different ones if `count` is positive, else −count elements that can occur several times.
 * `replyTail` writes the value or score after each name; null if there is none.
 */
export function replyRandomElements(
  call: Call,
  collection: Samplable & Scannable,
  count: number,
  replyTail: (() => void) | null,
): void {
  const { reply } = call;
  const { random } = call.keyspace;
  const replyStart = reply.out.length;
  const positions = count > 0 ? sample(collection, count, random) : null;
  // A count that is cut here is far beyond the limit of a result anyway.
  const chosen = collection.exists ? (positions?.length ?? Math.min(-count, 2 ** 48)) : 0;
  // In RESP3 each name and its tail are a pair; in RESP2 all are in one flat array.
  const inPairs = replyTail !== null && reply.protocol === 3;
  reply.array(replyTail !== null && !inPairs ? chosen * 2 : chosen);
  for (let i = 0; i < chosen; i++) {
    call.checkResultSize(reply.out.length - replyStart, (chosen - i) * ELEMENT_BYTES_MIN);
    if (positions === null) collection.pick(random);
    else collection.position = positions[i];
    if (inPairs) reply.array(2);
    reply.bulk(collection.name(call.value));
    replyTail?.();
  }
}
