/**
 * Checks the content of packed collections from untrusted bytes: names must be unique, and members must be
 * sorted by score. Without these checks, a key could have elements that cannot be found or that are found
 * twice.
 */
import { Bytes, readDouble, wordsOf } from '../../base';
import type { KeyHash } from '../key-hash';
import { isValidListpack, Listpack, LISTPACK_HEADER_BYTES, NO_POSITION } from '../listpack';
import { checkedElementBytes, SHORT_STRING, SHORT_STRING_BIAS } from '../listpack-elements';
import { compareBytes } from '../members';
import { quickHash, quickHashOf } from '../quick-hash';

/** The position table for smaller collections is reused; larger ones get their own. */
const POSITIONS_KEPT = 4096;
const keptPositions = new Uint32Array(POSITIONS_KEPT);

/** The quick check is for up to this many names. Its table has at least two slots for each. */
const QUICK_NAMES_MAX = 512;
/** It gives up after this many occupied slots for each name, on average, because a client can cause collisions. */
const QUICK_PROBES_PER_NAME = 4;
/** By slot: a hash in the upper 24 bits, and the number of the check that wrote it in the lower 8. So few checks clear it. */
const QUICK_SLOTS = new Int32Array(2 * QUICK_NAMES_MAX);
const QUICK_SHIFT = Math.clz32(QUICK_SLOTS.length - 1);
const CHECK_MASK = 0xff;
let lastCheck = 0;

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

/**
 * Checks an unchecked listpack in one pass. True means that it is valid and has 1 to `countMax` different names, each
 * the first of `step` elements. False proves nothing: the other checks must decide.
 */
export function passesQuickCheck(bytes: Bytes, step: number, countMax: number): boolean {
  const { buffer, start, end } = bytes;
  const view = wordsOf(buffer);
  if (view === undefined || !isValidListpack(buffer, start, end, false)) return false;
  const elements = view.getUint16(start + 4, true);
  if (elements === 0 || elements % step !== 0 || elements > Math.min(countMax, QUICK_NAMES_MAX) * step) return false;
  const check = nextCheck();
  const last = end - 1;
  let probesLeft = (elements / step) * QUICK_PROBES_PER_NAME;
  let at = start + LISTPACK_HEADER_BYTES;
  for (let i = 0, nameIndex = 0; i < elements; i++) {
    const first = buffer[at];
    const isShort = (first & 0xc0) === SHORT_STRING;
    const size = isShort ? first - SHORT_STRING_BIAS : checkedElementBytes(buffer, at, last);
    if (size === 0 || at + size > last || (isShort && buffer[at + size - 1] !== size - 1)) return false;
    if (i === nameIndex) {
      // An integer has the hash of the string that spells it.
      const hash = isShort
        ? quickHash(view, at + 1, at + size - 1)
        : quickHashOf(listpack.over(bytes).read(at - start, name));
      const mark = (hash & ~CHECK_MASK) | check;
      let slot = hash >>> QUICK_SHIFT;
      for (; (QUICK_SLOTS[slot] & CHECK_MASK) === check; slot = (slot + 1) & (QUICK_SLOTS.length - 1)) {
        if (QUICK_SLOTS[slot] === mark || --probesLeft === 0) return false;
      }
      QUICK_SLOTS[slot] = mark;
      nameIndex += step;
    }
    at += size;
  }
  return at === last;
}

function nextCheck(): number {
  if (lastCheck === CHECK_MASK) {
    QUICK_SLOTS.fill(0);
    lastCheck = 0;
  }
  return ++lastCheck;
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
