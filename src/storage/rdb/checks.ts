/**
 * Checks the content of packed collections from untrusted bytes: names must be unique, and members must be
 * sorted by score. Without these checks, a key could have elements that cannot be found or that are found
 * twice.
 */
import { Bytes, readDouble } from '../../base';
import type { KeyHash } from '../tables/key-hash';
import { isValidListpack, Listpack, NO_POSITION } from '../structures/listpack';
import { compareBytes } from '../structures/members';

/** The position table for smaller collections is reused; larger ones get their own. */
const POSITIONS_KEPT = 4096;
const keptPositions = new Uint32Array(POSITIONS_KEPT);

const listpack = new Listpack();
const name = new Bytes();
const nextName = new Bytes();

/** Result of `countElements` for bytes that are not a valid listpack. */
export const NO_LISTPACK = -1;
/** The reason for refusing such a value. */
export const NOT_PACKED = 'a packed collection is corrupt';

/** The number of elements of an unchecked listpack, or NO_LISTPACK. */
export function countElements(bytes: Bytes): number {
  return isValidListpack(bytes.buffer, bytes.start, bytes.end, true) ? listpack.over(bytes).count : NO_LISTPACK;
}

/** Whether a checked listpack, in which members and scores alternate, has valid scores and is sorted by them. */
export function areSortedByScore(bytes: Bytes): boolean {
  listpack.over(bytes);
  let at = listpack.first();
  let score = scoreAt(listpack.next(at));
  if (Number.isNaN(score)) return false;
  for (;;) {
    const nextAt = listpack.next(listpack.next(at));
    if (nextAt === NO_POSITION) return true;
    const nextScore = scoreAt(listpack.next(nextAt));
    const isAfter = nextScore > score || (nextScore === score && isNameBefore(at, nextAt));
    if (!isAfter) return false;
    at = nextAt;
    score = nextScore;
  }
}

/**
 * Whether a checked listpack contains a name twice. It has `count` names, each the first of `step` elements.
 * The positions of the names are kept in a hash table outside of the V8 heap, so that millions of names are
 * no problem.
 */
export function hasDuplicateName(bytes: Bytes, step: number, count: number, hashes: KeyHash): boolean {
  const size = (-1 >>> Math.clz32(count * 2 - 1)) + 1;
  const positions = size <= POSITIONS_KEPT ? keptPositions.fill(0, 0, size) : new Uint32Array(size);
  listpack.over(bytes);
  for (let at = listpack.first(); at !== NO_POSITION; at = skip(at, step)) {
    const { buffer, start, end } = listpack.read(at, name);
    let slot = hashes.of(buffer, start, end) & (size - 1);
    for (; positions[slot] !== 0; slot = (slot + 1) & (size - 1)) if (listpack.isAt(positions[slot], name)) return true;
    positions[slot] = at;
  }
  return false;
}

/** The position that is `elements` elements after `at`; NO_POSITION at the end. The elements must exist. */
function skip(at: number, elements: number): number {
  for (; elements > 0; elements--) at = listpack.next(at);
  return at;
}

function scoreAt(at: number): number {
  const score = listpack.integerAt(at);
  if (!Number.isNaN(score)) return score;
  const { buffer, start, end } = listpack.read(at, name);
  return readDouble(buffer, start, end);
}

function isNameBefore(at: number, nextAt: number): boolean {
  const a = listpack.read(at, name);
  const b = listpack.read(nextAt, nextName);
  return compareBytes(a.buffer, a.start, a.end, b.buffer, b.start, b.end) < 0;
}
