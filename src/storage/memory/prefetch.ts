/**
 * Prefetch: finds the likely entries of several names in their tables, and loads their blocks into the processor's cache.
 *
 * JavaScript has no prefetch instruction, but a processor can execute many independent loads at the same time. So each
 * step of a lookup runs for all names in one tight loop, and the waits for main memory overlap (see lookahead.ts).
 *
 * Each name has a row in the arrays below. All keyspaces of a thread share them, because V8 reads constant arrays much
 * faster than arrays in fields. The first FETCH_MAX rows belong to the batch of a Lookahead. The others are valid only
 * during one call.
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from './arena';
import { homeOf, PAGE_HEADER_WORDS } from '../tables/pages';

/** The number of names at a time: about as many loads as a processor can have in flight. */
export const FETCH_MAX = 16;
/** So many keys or members and their index are in the processor's cache anyway. */
export const CACHED_ENTRIES_MAX = 2048;
/** The first row after those of the batch. */
export const SCRATCH_ROW = FETCH_MAX;
const ROWS = 2 * FETCH_MAX;
/** Most searches end within so many words, which may be in the next cache line. */
const SEARCH_WORDS = 8;
/** The last word of a short record, which may be in the next cache line. */
const BLOCK_LAST_WORD = 13;
const CACHE_LINE_BYTES = 64;

/** The hash of the name. */
export const NAME_HASHES = new Uint32Array(ROWS);
/** The page of an entry with this hash, or 0. */
export const ENTRY_PAGES = new Uint32Array(ROWS);
/** The position of that entry in the words of the page's segment. */
export const ENTRY_WORDS = new Int32Array(ROWS);
/** The block that the entry points at, or 0. */
export const ENTRY_BLOCKS = new Uint32Array(ROWS);
/** The end of the page in the words of its segment. */
const PAGE_ENDS = new Int32Array(ROWS);
/** The loaded words are stored, so that V8 does not optimize the loads away. */
const LOADED = new Uint32Array(ROWS);

/** Computes the home position of a name in the table at `words[at]`. */
export function locateEntry(arena: Arena, row: number, words: Uint32Array, at: number, hash: number): void {
  let page = words[at];
  const shape = words[at + 1];
  const depth = shape & 0xff;
  let capacity = shape >>> 8;
  if (depth > 0) {
    const directory = arena.u32s[page >>> SEGMENT_SHIFT];
    const entry = ((page & SEGMENT_MASK) << 1) + ((hash >>> (32 - depth)) << 1);
    page = directory[entry];
    capacity = directory[entry + 1];
  }
  const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
  NAME_HASHES[row] = hash;
  ENTRY_PAGES[row] = page;
  ENTRY_WORDS[row] = first + (homeOf(hash, capacity) << 1);
  PAGE_ENDS[row] = first + (capacity << 1);
}

/** Searches the entries of the rows `[from, to)`, which were located, and loads their blocks. */
export function fetchEntries({ u32s }: Arena, from: number, to: number): void {
  loadHomes(u32s, from, to);
  for (let row = from; row < to; row++) {
    const page = ENTRY_PAGES[row];
    ENTRY_BLOCKS[row] = 0;
    if (page === 0) continue;
    const words = u32s[page >>> SEGMENT_SHIFT];
    const hash = NAME_HASHES[row];
    const end = PAGE_ENDS[row];
    let at = ENTRY_WORDS[row];
    while (words[at] !== hash && words[at + 1] !== 0) {
      at += 2;
      if (at === end) at = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    }
    ENTRY_WORDS[row] = at;
    ENTRY_BLOCKS[row] = words[at + 1];
  }
  for (let row = from; row < to; row++) LOADED[row] = loadBlock(u32s, ENTRY_BLOCKS[row]);
}

/** Loads the headers of the pages of the rows `[from, to)`, which an insertion or a removal needs. */
export function loadHeaders({ u32s }: Arena, from: number, to: number): void {
  for (let row = from; row < to; row++) {
    const page = ENTRY_PAGES[row];
    if (page !== 0) LOADED[row] = u32s[page >>> SEGMENT_SHIFT][(page & SEGMENT_MASK) << 1];
  }
}

/** Has no branch on a loaded word, which would be mispredicted and cancel the loads after it. */
function loadHomes(u32s: readonly Uint32Array[], from: number, to: number): void {
  for (let row = from; row < to; row++) {
    const page = ENTRY_PAGES[row];
    if (page === 0) continue;
    const words = u32s[page >>> SEGMENT_SHIFT];
    const at = ENTRY_WORDS[row];
    LOADED[row] = words[at] ^ words[Math.min(at + SEARCH_WORDS, PAGE_ENDS[row] - 1)];
  }
}

/**
 * Reads the cache lines of a short record or member; nothing for address 0. The caller must keep the result, so that V8
 * does not optimize the loads away.
 */
export function loadBlock(u32s: readonly Uint32Array[], block: Address): number {
  if (block === 0) return 0;
  const words = u32s[block >>> SEGMENT_SHIFT];
  const at = (block & SEGMENT_MASK) << 1;
  return words[at] ^ words[Math.min(at + BLOCK_LAST_WORD, words.length - 1)];
}

/** Loads the blocks at `addresses[from, to)` before they are visited one by one. */
export function loadBlocks({ u32s }: Arena, addresses: ArrayLike<Address>, from: number, to: number): void {
  let sum = 0;
  for (let i = from; i < to; i++) sum ^= loadBlock(u32s, addresses[i]);
  LOADED[SCRATCH_ROW] = sum;
}

/** Loads the first bytes of a block that is about to be copied. */
export function loadBytes({ u8s }: Arena, block: Address, bytes: number): void {
  const u8 = u8s[block >>> SEGMENT_SHIFT];
  const start = (block & SEGMENT_MASK) << 3;
  let sum = 0;
  for (let at = start + bytes - 1; at > start; at -= CACHE_LINE_BYTES) sum ^= u8[at];
  LOADED[SCRATCH_ROW] = sum;
}

/** Loads the middle and the end of the block of a row, which has so many bytes. */
export function loadEnd({ u8s }: Arena, row: number, bytes: number): void {
  const block = ENTRY_BLOCKS[row];
  const u8 = u8s[block >>> SEGMENT_SHIFT];
  const start = (block & SEGMENT_MASK) << 3;
  LOADED[row] = u8[start + bytes - 1] ^ u8[start + (bytes >> 1)];
}
