/**
 * Tally: the members and scores of a result while it is computed. They are in no order until `sort`, so a change of a
 * score is one write, and a result that is replied or packed never needs a tree.
 *
 * Members are numbered as they arrive. Their names are blocks of the arena in the layout of SortedRoots, which takes them
 * over without a copy. All else is in typed arrays, outside the JavaScript heap.
 */
import { Bytes, requireScratch } from '../../base';
import type { Keyspace } from '../../storage/keyspace';
import type { Address } from '../../storage/memory/arena';
import { Members } from '../../storage/structures/members';
import { SCORE_BYTES, type SortedRoots } from './sorted-roots';

/** Capacities are powers of two. */
const CAPACITY_MIN = 256;
/** Larger arrays are released after use. */
const CAPACITY_KEPT_MAX = 8192;

const tallies = new WeakMap<Keyspace, Tally>();

/** Calls `use` with an empty tally, and frees its members afterwards. Calls must not be nested. */
export function withTally(keyspace: Keyspace, use: (tally: Tally) => void): void {
  if (!tallies.has(keyspace)) tallies.set(keyspace, new Tally(keyspace));
  const tally = tallies.get(keyspace)!;
  try {
    use(tally);
  } finally {
    if (tally.scores.length > CAPACITY_KEPT_MAX) tallies.delete(keyspace);
    tally.clear();
  }
}

export class Tally {
  length = 0;
  /** The score of each member by its number. `numberOf` may replace the array. */
  scores = new Float64Array(CAPACITY_MIN);
  /** The block of each member, or 0 after a root has taken it. */
  private blocks = new Uint32Array(CAPACITY_MIN);
  private hashes = new Int32Array(CAPACITY_MIN);
  /**
   * A hash table of numbers plus one, with open addressing, which is at most half full. `sort` overwrites it: the numbers
   * are then in order from `sortedAt` on.
   */
  private index = new Int32Array(2 * CAPACITY_MIN);
  private sortedAt = 0;
  private readonly members: Members;
  private readonly scratch = new Bytes();

  constructor(private readonly keyspace: Keyspace) {
    this.members = new Members(keyspace.arena, SCORE_BYTES, 'none');
  }

  /** The number of the member with this name. A missing one is added with the score NaN, which the caller must replace. */
  numberOf(name: Bytes): number {
    if (this.length === this.scores.length) this.grow();
    const { index, hashes, blocks, length } = this;
    const hash = this.keyspace.hash.of(name.buffer, name.start, name.end) | 0;
    const mask = index.length - 1;
    let at = hash & mask;
    for (; index[at] !== 0; at = (at + 1) & mask) {
      const number = index[at] - 1;
      if (hashes[number] === hash && this.members.hasKey(blocks[number], name)) return number;
    }
    blocks[length] = this.members.create(name, 0);
    hashes[length] = hash;
    this.scores[length] = NaN;
    index[at] = length + 1;
    return this.length++;
  }

  add(score: number, name: Bytes): void {
    const number = this.numberOf(name);
    this.scores[number] = score;
  }

  /** Orders the members by score and name, with a merge sort. No member can be added afterwards. */
  sort(): void {
    const { index, length } = this;
    for (let i = 0; i < length; i++) index[i] = i;
    let from = 0;
    for (let width = 1; width < length; width *= 2) {
      const to = length - from;
      for (let i = 0; i < length; i += 2 * width) {
        this.merge(from + i, from + Math.min(i + width, length), from + Math.min(i + 2 * width, length), to + i);
      }
      from = to;
    }
    this.sortedAt = from;
  }

  /** The name of the member with this rank, valid until the next call. Ranks need `sort`. */
  nameAt(rank: number): Bytes {
    return this.members.key(this.blocks[this.index[this.sortedAt + rank]], this.scratch);
  }

  scoreAt(rank: number): number {
    return this.scores[this.index[this.sortedAt + rank]];
  }

  /** Gives the sorted members to an empty root. */
  moveTo(roots: SortedRoots, root: Address): void {
    for (let rank = 0; rank < this.length; rank++) {
      const number = this.index[this.sortedAt + rank];
      roots.append(root, this.blocks[number], this.hashes[number] >>> 0, this.scores[number]);
      this.blocks[number] = 0;
      if (rank === 0) roots.reserve(root, this.length);
    }
  }

  clear(): void {
    for (let i = 0; i < this.length; i++) if (this.blocks[i] !== 0) this.members.free(this.blocks[i]);
    this.index.fill(0);
    this.length = 0;
  }

  private merge(left: number, middle: number, end: number, to: number): void {
    const { index } = this;
    let right = middle;
    // The sources are sorted, so long stretches often need no merging.
    if (right < end && this.isBefore(index[right], index[right - 1])) {
      while (left < middle && right < end) {
        index[to++] = this.isBefore(index[right], index[left]) ? index[right++] : index[left++];
      }
    }
    while (left < middle) index[to++] = index[left++];
    while (right < end) index[to++] = index[right++];
  }

  private isBefore(a: number, b: number): boolean {
    const { scores, blocks, members } = this;
    if (scores[a] !== scores[b]) return scores[a] < scores[b];
    return members.compareKey(blocks[a], members.key(blocks[b], this.scratch)) < 0;
  }

  private grow(): void {
    const capacity = 2 * this.length;
    requireScratch(24 * capacity);
    const scores = new Float64Array(capacity);
    const blocks = new Uint32Array(capacity);
    const hashes = new Int32Array(capacity);
    const index = new Int32Array(2 * capacity);
    scores.set(this.scores);
    blocks.set(this.blocks);
    hashes.set(this.hashes);
    const mask = index.length - 1;
    for (let number = 0; number < this.length; number++) {
      let at = hashes[number] & mask;
      while (index[at] !== 0) at = (at + 1) & mask;
      index[at] = number + 1;
    }
    this.scores = scores;
    this.blocks = blocks;
    this.hashes = hashes;
    this.index = index;
  }
}
