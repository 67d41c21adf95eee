/**
 * Sorts the hashes of one page, for walks in order of hash.
 *
 * The hashes are evenly distributed, because they depend on a secret. So a counting sort by a few bits leaves little work
 * for an insertion sort. That takes about a tenth of the time of `Array.prototype.sort` (measured, Node 20).
 */

const BUCKET_BITS = 7;
/** By bucket: its number of hashes, and then its next position. */
const POSITIONS = new Int32Array(1 << BUCKET_BITS);

/**
 * Writes the indexes of those of the first `count` hashes that are at least `from` to `order`, sorted by hash. Returns
 * their number. All hashes must have the same upper `sharedBits`.
 */
export function sortHashes(
  hashes: readonly number[],
  count: number,
  from: number,
  sharedBits: number,
  order: Int32Array,
): number {
  for (let bucket = 0; bucket < POSITIONS.length; bucket++) POSITIONS[bucket] = 0;
  for (let i = 0; i < count; i++) if (hashes[i] >= from) POSITIONS[bucketOf(hashes[i], sharedBits)]++;
  let sorted = 0;
  for (let bucket = 0; bucket < POSITIONS.length; bucket++) {
    const size = POSITIONS[bucket];
    POSITIONS[bucket] = sorted;
    sorted += size;
  }
  for (let i = 0; i < count; i++) if (hashes[i] >= from) order[POSITIONS[bucketOf(hashes[i], sharedBits)]++] = i;
  for (let end = 1; end < sorted; end++) {
    const index = order[end];
    let at = end;
    for (; at > 0 && hashes[order[at - 1]] > hashes[index]; at--) order[at] = order[at - 1];
    order[at] = index;
  }
  return sorted;
}

function bucketOf(hash: number, sharedBits: number): number {
  return (hash << sharedBits) >>> (32 - BUCKET_BITS);
}
