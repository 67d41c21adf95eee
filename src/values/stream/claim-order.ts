/**
 * ClaimOrder: the order in which XREADGROUP CLAIM takes the pending entries of a group. First come those that XNACK has
 * released, in the order of their release. The others follow by their time of delivery.
 *
 * Each of the two parts is a tree in the block of the group. The second is built when it is first read, so a group that
 * never uses CLAIM only counts its deliveries and releases. An entry's number in that count is its *stamp*. The stamp is
 * its name in both trees, so deliveries of one millisecond keep their order.
 *
 *   group   words 14–17 tree of released entries, words 18–21 tree by time, double 11 the count, word 24 whether the
 *           tree by time is kept
 *   entry   double 0 its score: the time of delivery, or the number of its release; bytes 41–47 the stamp as a name
 */
import { Bytes } from '../../base';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address, type Arena } from '../../storage/memory/arena';
import type { StreamTotals } from '../../storage/stream-totals';
import { Members } from '../../storage/structures/members';
import { OrderedTree } from '../../storage/structures/ordered-tree';
import { TreeCursor } from '../../storage/structures/tree-cursor';
import { doubleOf, wordOf } from './blocks';

const RELEASED = 14;
const BY_TIME = 18;
const COUNT = 11;
const IS_KEPT = 24;

const STAMP_AT = 41;
const STAMP_BYTES = 6;
/** The stamp and its length fill the bytes that the block of a pending entry has left over. */
export const STAMP_TAIL_BYTES = 1 + STAMP_BYTES;

export class ClaimOrder {
  private readonly stamps: Members;
  private readonly tree: OrderedTree;
  private readonly cursor: TreeCursor;
  private readonly name = new Bytes();

  constructor(
    private readonly arena: Arena,
    private readonly totals: StreamTotals,
  ) {
    this.stamps = new Members(arena, STAMP_AT, 'none', 'fixed');
    this.tree = new OrderedTree(arena, this.stamps);
    this.cursor = new TreeCursor(this.tree);
  }

  releasedCount(group: Address): number {
    return this.tree.count(this.wordsOf(group), wordOf(group) + RELEASED);
  }

  /** The number of entries in both trees. It is too low before `keep`, and after memory has run out. */
  count(group: Address): number {
    return this.releasedCount(group) + this.tree.count(this.wordsOf(group), wordOf(group) + BY_TIME);
  }

  /** The entry with this rank, which must be below `count`. */
  at(group: Address, rank: number): Address {
    const released = this.releasedCount(group);
    if (rank < released) this.tree.seekRank(this.wordsOf(group), wordOf(group) + RELEASED, rank, this.cursor);
    else this.tree.seekRank(this.wordsOf(group), wordOf(group) + BY_TIME, rank - released, this.cursor);
    return this.cursor.member;
  }

  /** Begins an empty tree by time. The caller must `add` all entries that have a consumer. */
  keep(group: Address): void {
    this.tree.free(this.wordsOf(group), wordOf(group) + BY_TIME, () => {});
    this.wordsOf(group)[wordOf(group) + IS_KEPT] = 1;
  }

  /** Gives the next stamp to an entry that is in neither tree. */
  stamp(group: Address, entry: Address): void {
    const number = this.next(group);
    const high = Math.floor(number / 2 ** 32);
    const u8 = this.arena.u8s[entry >>> SEGMENT_SHIFT];
    const at = ((entry & SEGMENT_MASK) << 3) + STAMP_AT;
    u8[at] = STAMP_BYTES;
    u8[at + 1] = high >>> 8;
    u8[at + 2] = high;
    u8[at + 3] = number >>> 24;
    u8[at + 4] = number >>> 16;
    u8[at + 5] = number >>> 8;
    u8[at + 6] = number;
  }

  add(group: Address, entry: Address): void {
    const words = this.wordsOf(group);
    const at = wordOf(group);
    if (words[at + IS_KEPT] === 1) this.tree.insert(words, at + BY_TIME, this.stamps.score(entry), entry);
  }

  /** Does nothing if the entry is not in that tree. */
  remove(group: Address, entry: Address, isReleased: boolean): void {
    const { stamps, tree } = this;
    const words = this.wordsOf(group);
    const at = wordOf(group) + (isReleased ? RELEASED : BY_TIME);
    if (tree.count(words, at) === 0) return;
    const removed = tree.remove(words, at, stamps.score(entry), stamps.key(entry, this.name));
    if (removed !== 0 && isReleased) this.totals.releasedEntries--;
  }

  /** Makes an entry the last released one. If it throws OUT_OF_MEMORY, the entry keeps its place. */
  release(group: Address, entry: Address, wasReleased: boolean): void {
    const number = this.next(group);
    this.tree.append(this.wordsOf(group), wordOf(group) + RELEASED, number, entry);
    this.totals.releasedEntries++;
    this.remove(group, entry, wasReleased);
    this.stamps.setScore(entry, number);
  }

  hasReleased(group: Address, entry: Address): boolean {
    const name = this.stamps.key(entry, this.name);
    return this.tree.rankOf(this.wordsOf(group), wordOf(group) + RELEASED, this.stamps.score(entry), name) >= 0;
  }

  /** Lets the copy of a group count on from the original, so that its entries can keep their stamps. */
  copyCount(group: Address, copy: Address): void {
    this.arena.f64s[copy >>> SEGMENT_SHIFT][doubleOf(copy) + COUNT] = this.next(group);
  }

  copyStamp(entry: Address, copy: Address): void {
    const { buffer, start } = this.stamps.key(entry, this.name);
    const to = this.stamps.key(copy, this.name);
    for (let i = 0; i < STAMP_BYTES; i++) to.buffer[to.start + i] = buffer[start + i];
  }

  /** Frees both trees, but not the entries, until `isTimeUp()` returns true. Returns whether they are gone. */
  free(group: Address, isTimeUp: () => boolean): boolean {
    const { totals, tree } = this;
    const words = this.wordsOf(group);
    if (!tree.free(words, wordOf(group) + RELEASED, () => totals.releasedEntries--, isTimeUp)) return false;
    return tree.free(words, wordOf(group) + BY_TIME, () => {}, isTimeUp);
  }

  private next(group: Address): number {
    return ++this.arena.f64s[group >>> SEGMENT_SHIFT][doubleOf(group) + COUNT];
  }

  private wordsOf(block: Address): Uint32Array {
    return this.arena.u32s[block >>> SEGMENT_SHIFT];
  }
}
