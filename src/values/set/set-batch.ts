/**
 * The batch: some consecutive members of a set, which other sets then filter, for intersections and differences.
 *
 * One set after the other checks the whole batch. So the loop for a pair of encodings is chosen once per batch and
 * not once per member. A table of similar size is not searched for each member. It is read once, and its elements are
 * looked up in a sparse index of the batch, where most searches end at the first slot. For listpacks, see
 * listpack-kernel.ts.
 *
 * There is only one batch, because V8 reads constant arrays much faster than arrays in fields. Functions take the
 * number of its members.
 */
import { Bytes, sameShort, wordsOf } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import { SHORT_LENGTH_MAX } from '../../storage/memory/lengths';
import type { Members } from '../../storage/structures/members';
import { PAGE_HEADER_WORDS } from '../../storage/tables/pages';
import { HASH_LIMIT, type Tables } from '../../storage/tables/tables';

/** The most members of a batch. */
export const BATCH_MAX = 512;
/** The index has at least this many slots for each member. */
const SLOTS_PER_MEMBER = 4;
/** Reading this many entries of a table takes about as long as one search in it. */
const SCANNED_PER_MEMBER_MAX = 6;

/** `MemberSet.position` of each member. */
export const POSITIONS = new Uint32Array(BATCH_MAX);
/** For members of a table, their hashes in it. */
const HASHES = new Int32Array(BATCH_MAX);
/** For each member, 1 if the filtering set has it, else 0. */
export const FOUND = new Uint8Array(BATCH_MAX);
/** By slot: 1 + the number of a member in the batch, or 0. */
const INDEX = new Uint16Array(BATCH_MAX * SLOTS_PER_MEMBER);

const name = new Bytes();

/** Adds the entries of a page to the batch, which must have room for them. Returns the new count. */
export function addPage(arena: Arena, tables: Tables, page: Address, count: number): number {
  const words = arena.u32s[page >>> SEGMENT_SHIFT];
  const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
  const end = first + 2 * tables.pages.capacity(page);
  for (let at = first; at < end; at += 2) {
    const address = words[at + 1];
    if (address === 0) continue;
    POSITIONS[count] = address;
    HASHES[count++] = words[at];
  }
  return count;
}

/** Keeps only the members that were found (`shared`), or only the others, in their order. Returns the new count. */
export function keepFound(count: number, shared: boolean): number {
  const dropped = shared ? 0 : 1;
  let kept = 0;
  // Without a branch, which the processor could not predict.
  for (let i = 0; i < count; i++) {
    POSITIONS[kept] = POSITIONS[i];
    HASHES[kept] = HASHES[i];
    kept += FOUND[i] ^ dropped;
  }
  return kept;
}

/** Makes the index of a batch that is not empty and clears FOUND. Returns the mask that gives the slot of a hash. */
function makeIndex(count: number): number {
  const mask = (-1 >>> Math.clz32(count * SLOTS_PER_MEMBER - 1)) | 0;
  INDEX.fill(0, 0, mask + 1);
  for (let i = 0; i < count; i++) {
    let slot = HASHES[i] & mask;
    while (INDEX[slot] !== 0) slot = (slot + 1) & mask;
    INDEX[slot] = i + 1;
    FOUND[i] = 0;
  }
  return mask;
}

/** Sets FOUND for a batch of a table, whose hashes are in `[from, to)`: whether the table at `words[at]` has its members. */
export function findInTable(
  members: Members,
  tables: Tables,
  words: Uint32Array,
  at: number,
  count: number,
  from: number,
  to: number,
): void {
  const entries = (tables.count(words, at) * (to - from)) / HASH_LIMIT;
  if (entries > count * SCANNED_PER_MEMBER_MAX) {
    for (let i = 0; i < count; i++) {
      FOUND[i] = tables.find(words, at, HASHES[i] >>> 0, members.key(POSITIONS[i], name)) === 0 ? 0 : 1;
    }
    return;
  }
  const mask = makeIndex(count);
  while (from < to) {
    const page = tables.pageOf(words, at, from);
    findInPage(members, tables, page, mask);
    from = tables.pageEnd(page, from);
  }
}

/** Sets FOUND for those members of an indexed batch of a table that are in this page of another table. */
function findInPage(members: Members, tables: Tables, page: Address, mask: number): void {
  const words = members.arena.u32s[page >>> SEGMENT_SHIFT];
  const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
  const end = first + 2 * tables.pages.capacity(page);
  for (let at = first; at < end; at += 2) {
    const hash = words[at] | 0;
    for (let slot = hash & mask; INDEX[slot] !== 0; slot = (slot + 1) & mask) {
      const i = INDEX[slot] - 1;
      if (HASHES[i] === hash && words[at + 1] !== 0 && haveSameName(members, POSITIONS[i], words[at + 1])) FOUND[i] = 1;
    }
  }
}

/** The block of a set's member begins with the length of its name, so both are compared together. */
function haveSameName(members: Members, block: Address, otherBlock: Address): boolean {
  const { u8s } = members.arena;
  const own = wordsOf(u8s[block >>> SEGMENT_SHIFT])!;
  const other = wordsOf(u8s[otherBlock >>> SEGMENT_SHIFT])!;
  const at = (block & SEGMENT_MASK) << 3;
  const otherAt = (otherBlock & SEGMENT_MASK) << 3;
  const length = own.getUint8(at);
  // A compressed name has a long length, however short it is.
  if (length > SHORT_LENGTH_MAX || other.getUint8(otherAt) > SHORT_LENGTH_MAX)
    return members.hasKey(otherBlock, members.key(block, name));
  return length === other.getUint8(otherAt) && sameShort(own, at + 1, other, otherAt + 1, length);
}
