/**
 * Prefetch: finds the likely entries of several names in their tables, and loads their blocks into the processor's cache.
 *
 * JavaScript has no prefetch instruction, but a processor can execute many independent loads at the same time. So each
 * step of a lookup runs for all names in one tight loop, and the waits for main memory overlap (see lookahead.ts).
 */
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from './arena';
import { homeOf, PAGE_HEADER_WORDS } from './pages';

/** The number of names at a time: about as many loads as a processor can have in flight. */
export const FETCH_MAX = 16;
/** Most searches end within so many words, which may be in the next cache line. */
const SEARCH_WORDS = 8;

export class Prefetch {
  /** By name: the page of an entry with its hash, or 0; and the position of that entry in the words of the segment. */
  readonly pages = new Uint32Array(FETCH_MAX);
  readonly entries = new Int32Array(FETCH_MAX);
  /** The end of the page in these words. */
  private readonly ends = new Int32Array(FETCH_MAX);
  /** The loaded words are stored, so that V8 does not optimize the loads away. */
  private readonly loaded = new Uint32Array(FETCH_MAX);

  constructor(private readonly arena: Arena) {}

  /** Computes the home position of name `i` in the table at `words[at]`. */
  locate(i: number, words: Uint32Array, at: number, hash: number): void {
    let page = words[at];
    const shape = words[at + 1];
    const depth = shape & 0xff;
    let capacity = shape >>> 8;
    if (depth > 0) {
      const directory = this.arena.u32s[page >>> SEGMENT_SHIFT];
      const entry = ((page & SEGMENT_MASK) << 1) + ((hash >>> (32 - depth)) << 1);
      page = directory[entry];
      capacity = directory[entry + 1];
    }
    const first = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
    this.pages[i] = page;
    this.entries[i] = first + (homeOf(hash, capacity) << 1);
    this.ends[i] = first + (capacity << 1);
  }

  /** Searches the entries of the names that were located. Writes their addresses, or 0, to `addresses`. */
  findEntries(hashes: Uint32Array, count: number, addresses: Address[]): void {
    const { u32s } = this.arena;
    const { pages, entries, ends, loaded } = this;
    // Without a branch on the loaded word, which would be mispredicted and cancel the loads after it.
    for (let i = 0; i < count; i++) {
      if (pages[i] === 0) continue;
      const words = u32s[pages[i] >>> SEGMENT_SHIFT];
      const at = entries[i];
      loaded[i] = words[at] ^ words[Math.min(at + SEARCH_WORDS, ends[i] - 1)];
    }
    for (let i = 0; i < count; i++) {
      const page = pages[i];
      let address = 0;
      if (page !== 0) {
        const words = u32s[page >>> SEGMENT_SHIFT];
        const hash = hashes[i];
        const end = ends[i];
        let at = entries[i];
        while ((address = words[at + 1]) !== 0 && words[at] !== hash) {
          at += 2;
          if (at === end) at = ((page & SEGMENT_MASK) << 1) + PAGE_HEADER_WORDS;
        }
        entries[i] = at;
      }
      if (address === 0) pages[i] = 0;
      addresses[i] = address;
    }
  }
}
