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
/** An entry is searched in so many words from its home position on. As a rule they are in two cache lines. */
const PROBED_WORDS = 16;

export class Prefetch {
  /** By name: the page of an entry with its hash, or 0; and the position of that entry in the words of the segment. */
  readonly pages = new Uint32Array(FETCH_MAX);
  readonly entries = new Int32Array(FETCH_MAX);
  /** Until the entry is found: the end of the page in these words. */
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
    for (let i = 0; i < count; i++) if (pages[i] !== 0) loaded[i] = u32s[pages[i] >>> SEGMENT_SHIFT][entries[i]];
    for (let i = 0; i < count; i++) {
      let address = 0;
      if (pages[i] !== 0) {
        const words = u32s[pages[i] >>> SEGMENT_SHIFT];
        const hash = hashes[i];
        let at = entries[i];
        const end = Math.min(at + PROBED_WORDS, ends[i]);
        while (at < end && words[at] !== hash) at += 2;
        if (at < end) address = words[at + 1];
        entries[i] = at;
      }
      if (address === 0) pages[i] = 0;
      addresses[i] = address;
    }
  }
}
