/**
 * Sorts the entries of a page that lie in a range of hashes, for walks in order of hash.
 *
 * The hashes are evenly distributed, because they depend on a secret. So a counting sort by a few bits leaves little work
 * for an insertion sort. The processor cannot predict a branch on a hash, so the selection has none.
 */
import { PAGE_HEADER_WORDS } from './pages';

const BUCKET_BITS_MAX = 8;
/** By bucket: its number of hashes, and then its next position. */
const POSITIONS = new Int32Array(1 << BUCKET_BITS_MAX);
/** No page has more entries. The system provides memory only for the part that is used. */
const ENTRIES_MAX = 0x10000;
const SELECTED = new Int32Array(ENTRIES_MAX);
const SORTED = new Int32Array(ENTRIES_MAX);

/** The position in its segment of the entry with this rank in the last `sortEntries`. */
export function sortedEntry(rank: number): number {
  return SORTED[rank];
}

/**
 * Sorts the entries of the page at `words[base]` whose hashes are `from` to `from + width`. Returns their number. Both
 * are passed as signed words, because V8 would allocate larger numbers.
 */
export function sortEntries(words: Uint32Array, base: number, from: number, width: number): number {
  const end = base + PAGE_HEADER_WORDS + ((words[base] >>> 16) << 1);
  let count = 0;
  for (let at = base + PAGE_HEADER_WORDS; at < end; at += 2) {
    SELECTED[count] = at;
    count += +((words[at] - from) >>> 0 <= width >>> 0) & +(words[at + 1] !== 0);
  }
  const bits = Math.min(BUCKET_BITS_MAX, 32 - Math.clz32(count | 1));
  const shift = Math.max(0, 32 - Math.clz32(width) - bits);
  const buckets = (width >>> shift) + 1;
  for (let bucket = 0; bucket < buckets; bucket++) POSITIONS[bucket] = 0;
  for (let i = 0; i < count; i++) POSITIONS[(words[SELECTED[i]] - from) >>> shift]++;
  for (let bucket = 0, before = 0; bucket < buckets; bucket++) {
    const size = POSITIONS[bucket];
    POSITIONS[bucket] = before;
    before += size;
  }
  for (let i = 0; i < count; i++) SORTED[POSITIONS[(words[SELECTED[i]] - from) >>> shift]++] = SELECTED[i];
  for (let i = 1; i < count; i++) {
    const entry = SORTED[i];
    let at = i;
    for (; at > 0 && words[SORTED[at - 1]] > words[entry]; at--) SORTED[at] = SORTED[at - 1];
    SORTED[at] = entry;
  }
  return count;
}
