/**
 * SortedSet: members with scores, ordered by score, and for equal scores by the bytes of the member. A small set
 * is a listpack of alternating members and scores, in this order (OBJECT ENCODING: "listpack"). A large set is a
 * table and a tree (see SortedRoots).
 *
 * Every range, whether of ranks, scores or names, becomes a range of ranks: `countBelow` and `countBelowName`
 * return the rank of a bound, `seek` moves there, and `next` and `previous` continue. In a large set, each of
 * these takes O(log N). In a packed set, they go through its few members.
 *
 * A write that makes a set exceed the limits also converts it to a large one. Removals never convert it back. Only
 * a set that a command stores as a whole is packed if it is small enough (`fill`).
 */
import { Bytes, copyBytes, widen, type Random } from '../../base';
import { DOUBLE_TEXT_MAX } from '../../resp';
import { SEGMENT_MASK, SEGMENT_SHIFT, type Address } from '../../storage/memory/arena';
import { Collection } from '../../storage/collection';
import type { Keyspace } from '../../storage/keyspace';
import { INT64_SPELLING_BYTES } from '../../storage/int64';
import {
  elementSize,
  LISTPACK_EMPTY_BYTES,
  LISTPACK_HEADER_BYTES,
  NO_POSITION,
} from '../../storage/structures/listpack';
import { isString, spellIntegerAt } from '../../storage/structures/listpack-elements';
import { compareBytes } from '../../storage/structures/members';
import type { ReclaimJob } from '../../storage/memory/reclaimer';
import { ENCODING_LISTPACK, ENCODING_SKIPLIST, TYPE_SORTED_SET } from '../../storage/memory/record-kinds';
import { preciseScoreText, readScore, spellScore } from './score-text';
import { SORTED_ROOT_BYTES, SortedRoots } from './sorted-roots';
import type { Tally } from './tally';
import type { TreeCursor } from '../../storage/structures/tree-cursor';

/** Conditions of `add`, which can be combined. */
export const ADD_IF_MISSING = 1;
export const ADD_IF_PRESENT = 2;
/** Existing members are changed only if the new score is greater, or less. */
export const ADD_IF_GREATER = 4;
export const ADD_IF_LESS = 8;
/** Adds the score to the present one. */
export const ADD_INCREMENT = 16;

/** Results of `add`. No change, because a condition was not fulfilled. */
export const NOT_ADDED = 0;
/** No change, because the sum of the scores is not a number. */
export const NOT_A_NUMBER = 1;
/** No change, because the member already has this score. */
export const UNCHANGED = 2;
/** The member got another score. */
export const UPDATED = 3;
/** The member was added. */
export const ADDED = 4;

/** The most that a listpack needs for a member besides its name: the score, and two heads and backlens. */
const PAIR_EXTRA_BYTES_MAX = DOUBLE_TEXT_MAX + 12;

/** A cursor for sorted sets. Members are ordered by score, and then by their bytes. */
export class SortedSet extends Collection {
  /** The current member: a position in the listpack, or a block. Can be saved and restored until the next write. */
  position = 0;
  /** The score of the member after the last `add`. */
  newScore = 0;
  private readonly roots: SortedRoots;
  private readonly cursor: TreeCursor;
  private readonly scratch = new Bytes();
  private readonly spelling = new Bytes(widen(new Uint8Array(INT64_SPELLING_BYTES)));

  constructor(keyspace: Keyspace) {
    super(keyspace, TYPE_SORTED_SET);
    this.roots = new SortedRoots(keyspace);
    this.cursor = this.roots.makeCursor();
    this.recoding = this.roots.recoding;
  }

  get length(): number {
    if (this.root !== 0) return this.roots.count(this.root);
    return this.record === 0 ? 0 : this.unpack().count / 2;
  }

  // ── by name ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** The score of a member; NaN if it does not exist. */
  scoreOf(name: Bytes): number {
    if (this.root !== 0) {
      const member = this.roots.find(this.root, name);
      return member === 0 ? NaN : this.roots.score(member);
    }
    const at = this.findPacked(name);
    return at === NO_POSITION ? NaN : this.packedScore(this.listpack.next(at));
  }

  has(name: Bytes): boolean {
    return this.root !== 0 ? this.roots.find(this.root, name) !== 0 : this.findPacked(name) !== NO_POSITION;
  }

  /** The number of members before this one; −1 if it does not exist. */
  rankOf(name: Bytes): number {
    if (this.root !== 0) {
      const member = this.roots.find(this.root, name);
      return member === 0 ? -1 : this.roots.rankOf(this.root, member);
    }
    const found = this.findPacked(name);
    if (found === NO_POSITION) return -1;
    const { listpack } = this;
    let rank = 0;
    for (let at = listpack.first(); at !== found; at = listpack.next(listpack.next(at))) rank++;
    return rank;
  }

  /**
   * Sets the score of a member under conditions: `flags` combines ADD_… values. Returns what it did. Afterwards
   * `newScore` is the member's score, unless a condition was not fulfilled. `score` must not be NaN, and `name`
   * must not point into this set.
   */
  add(score: number, name: Bytes, flags = 0): number {
    if (this.root !== 0) return this.addLarge(score, name, flags);
    const at = this.findPacked(name);
    if (at !== NO_POSITION) {
      const scoreAt = this.listpack.next(at);
      const outcome = this.decide(this.packedScore(scoreAt), score, flags);
      if (outcome === UPDATED) this.setPackedScore(at, scoreAt, name, this.newScore);
      return outcome;
    }
    if ((flags & ADD_IF_PRESENT) !== 0) return NOT_ADDED;
    this.newScore = score;
    const { limits } = this.keyspace;
    if (this.length >= limits['zset-max-listpack-entries'] || name.length > limits['zset-max-listpack-value']) {
      this.enlarge();
      this.roots.insert(this.root, name, score);
    } else {
      const place = this.record === 0 ? LISTPACK_HEADER_BYTES : this.placeOf(score, name);
      this.insertPair(place, name, spellScore(score));
    }
    return ADDED;
  }

  /** Announces `count` additions, including duplicates. Converts the set now if they would exceed the limit. */
  expect(count: number): void {
    if (this.root === 0 && count > this.keyspace.limits['zset-max-listpack-entries']) this.enlarge();
  }

  /** @internal Fills an empty draft with the members of a sorted tally. */
  fill(tally: Tally): void {
    if (tally.length === 0 || this.pack(tally)) return;
    this.enlarge();
    tally.moveTo(this.roots, this.root);
  }

  /** Replaces the set by a listpack of a sorted tally. Returns false if that would exceed the limits. */
  private pack(tally: Tally): boolean {
    const { limits } = this.keyspace;
    const { listpack, arena } = this;
    if (tally.length > limits['zset-max-listpack-entries']) return false;
    let bytesMax = LISTPACK_EMPTY_BYTES;
    for (let rank = 0; rank < tally.length; rank++) {
      const { length } = tally.nameAt(rank);
      if (length > limits['zset-max-listpack-value']) return false;
      bytesMax += length + PAIR_EXTRA_BYTES_MAX;
    }
    const block = arena.allocate(bytesMax);
    try {
      const u8 = arena.u8s[block >>> SEGMENT_SHIFT];
      const first = (block & SEGMENT_MASK) << 3;
      listpack.over(this.scratch.set(u8, first, first + bytesMax));
      let at = LISTPACK_HEADER_BYTES;
      for (let rank = 0; rank < tally.length; rank++) {
        at = listpack.write(listpack.write(at, tally.nameAt(rank)), spellScore(tally.scoreAt(rank)));
      }
      listpack.writeFrame(at + 1, tally.length * 2);
      const value = this.place(ENCODING_LISTPACK, at + 1, false);
      this.root = 0;
      copyBytes(u8, first, first + at + 1, value.buffer, value.start);
    } finally {
      arena.free(block, bytesMax);
    }
    return true;
  }

  /** Removes a member. Returns whether it existed. Removing the last member removes the key. */
  delete(name: Bytes): boolean {
    if (this.root !== 0) {
      const member = this.roots.find(this.root, name);
      if (member === 0) return false;
      this.touchMember(this.roots.hash);
      this.roots.removeFound(this.root, member);
    } else {
      const at = this.findPacked(name);
      if (at === NO_POSITION) return false;
      this.removePairs(at, 1);
    }
    if (this.length === 0) this.removeKey();
    return true;
  }

  // ── in order ────────────────────────────────────────────────────────────────────────────────────────────────

  /** The number of members below this score, or up to it if `isAfter`: the rank of the first one after the bound. */
  countBelow(score: number, isAfter: boolean): number {
    if (this.root !== 0) return this.roots.countBelow(this.root, score, isAfter);
    if (this.record === 0) return 0;
    const listpack = this.unpack();
    let count = 0;
    for (let at = listpack.first(); at !== NO_POSITION; count++) {
      const scoreAt = listpack.next(at);
      const other = this.packedScore(scoreAt);
      if (other > score || (other === score && !isAfter)) break;
      at = listpack.next(scoreAt);
    }
    return count;
  }

  /** Like `countBelow`, for names. The result is meaningful only if all scores are equal. */
  countBelowName(name: Bytes, isAfter: boolean): number {
    if (this.root !== 0) return this.roots.countBelowName(this.root, name, isAfter);
    let count = 0;
    for (this.start(); this.next(); count++) {
      const order = this.compareName(this.position, name);
      if (order > 0 || (order === 0 && !isAfter)) break;
    }
    return count;
  }

  /** Moves the walk to the member with this rank, 0 … length − 1. */
  seek(rank: number): void {
    if (this.root === 0) {
      this.position = this.unpack().seek(rank * 2);
      return;
    }
    this.roots.seek(this.root, rank, this.cursor);
    this.position = this.cursor.member;
  }

  /** Moves the walk to the first member with at least this score. Returns false if there is none. */
  seekScore(score: number): boolean {
    if (this.root !== 0) {
      const isThere = this.roots.seekScore(this.root, score, this.cursor);
      this.position = this.cursor.member;
      return isThere;
    }
    this.start();
    while (this.next()) if (this.score >= score) return true;
    return false;
  }

  /** Begins a walk over all members, in order. The set must not change until its end. */
  start(): void {
    if (this.root === 0) {
      this.position = NO_POSITION;
      return;
    }
    this.seek(0);
    this.cursor.previous();
  }

  /** Moves to the next member. Returns false after the last one. */
  next(): boolean {
    if (this.root !== 0) {
      const isThere = this.cursor.next();
      this.position = this.cursor.member;
      return isThere;
    }
    if (this.record === 0) return false;
    if (this.position === NO_POSITION) this.position = this.unpack().first();
    else this.position = this.listpack.next(this.listpack.next(this.position));
    return this.position !== NO_POSITION;
  }

  /** Moves to the previous member. Returns false before the first one. */
  previous(): boolean {
    if (this.root !== 0) {
      const isThere = this.cursor.previous();
      this.position = this.cursor.member;
      return isThere;
    }
    const scoreAt = this.listpack.previous(this.position);
    this.position = scoreAt === NO_POSITION ? NO_POSITION : this.listpack.previous(scoreAt);
    return this.position !== NO_POSITION;
  }

  /** Points `into` at the current member. */
  name(into: Bytes): Bytes {
    return this.root !== 0 ? this.roots.name(this.position, into) : this.listpack.read(this.position, into);
  }

  /** The score of the current member. */
  get score(): number {
    return this.root !== 0 ? this.roots.score(this.position) : this.packedScore(this.listpack.next(this.position));
  }

  /**
   * The same in a walk with `seek`, `next` and `previous`. Faster: it does not read the block of a large set's member.
   */
  get walkScore(): number {
    return this.root !== 0 ? this.cursor.score : this.score;
  }

  /** The current score as ZSCAN returns it: the text in the listpack, or with 17 digits. Allocates. */
  get scoreText(): string {
    if (this.root !== 0) return preciseScoreText(this.roots.score(this.position));
    return this.listpack.read(this.listpack.next(this.position), this.scratch).toLatin1();
  }

  /** Removes `count` members, beginning with the rank `from`. */
  removeRange(from: number, count: number): void {
    if (count === this.length) {
      this.removeKey();
    } else if (this.root === 0) {
      this.removePairs(this.unpack().seek(from * 2), count);
    } else {
      this.touch();
      const { walks } = this.keyspace;
      for (let left = count; left > 0; left--) {
        if (walks.isAny) walks.memberChanging(this.root, this.roots.hashAtRank(this.root, from));
        this.roots.removeAtRank(this.root, from);
      }
    }
  }

  // ── in any order ────────────────────────────────────────────────────────────────────────────────────────────

  /** Moves the walk to a random member of a set that is not empty. All members are equally likely. */
  pick(random: Random): void {
    if (this.root !== 0) this.position = this.roots.random(this.root, random);
    else this.position = this.unpack().seek(random.below(this.length) * 2);
  }

  /**
   * Visits about `count` members, starting at `cursor` (0 to begin). Returns the next cursor, or 0 at the end.
   * During `visit`, the member is the current one of the walk. All members of a packed set are visited at once.
   */
  scan(cursor: number, count: number, visit: () => void): number {
    if (this.root === 0) {
      for (this.start(); this.next();) visit();
      return 0;
    }
    return this.roots.scan(this.root, cursor, count, (member) => {
      this.position = member;
      visit();
    });
  }

  override reclaimJob(root: Address): ReclaimJob {
    return this.roots.reclaimJob(root);
  }

  /** @internal */
  override relocate(position: number): number {
    return this.roots.relocate(this.relocateRoot(SORTED_ROOT_BYTES), position);
  }

  override duplicate(root: Address): Address {
    return this.roots.duplicate(root);
  }

  // ── packed ──────────────────────────────────────────────────────────────────────────────────────────────────

  private findPacked(name: Bytes): number {
    if (this.record === 0) return NO_POSITION;
    const listpack = this.unpack();
    return listpack.find(name, listpack.first(), 2);
  }

  private packedScore(scoreAt: number): number {
    const score = this.listpack.integerAt(scoreAt);
    return Number.isNaN(score) ? readScore(this.textAt(scoreAt)) : score;
  }

  /**
   * The text of an element, valid until the next call. The text of an integer is written to a buffer of this
   * object, because a name from another packed collection may be in the buffer that `Listpack.read` would use.
   */
  private textAt(at: number): Bytes {
    const { listpack, spelling } = this;
    const place = listpack.base + at;
    if (isString(listpack.u8[place])) return listpack.read(at, this.scratch);
    spelling.end = spellIntegerAt(listpack.u8, place, spelling.buffer);
    return spelling;
  }

  /** Compares the name at `at` with `name`: returns a number below 0, 0, or above 0. */
  private compareName(at: number, name: Bytes): number {
    const other = this.textAt(at);
    return compareBytes(other.buffer, other.start, other.end, name.buffer, name.start, name.end);
  }

  /** Whether the member at `at` comes before a member with this score and name. */
  private isBefore(at: number, score: number, name: Bytes): boolean {
    const other = this.packedScore(this.listpack.next(at));
    return other < score || (other === score && this.compareName(at, name) < 0);
  }

  /** The position for a new member with this score and name. */
  private placeOf(score: number, name: Bytes): number {
    const { listpack } = this;
    let at = listpack.first();
    while (at !== NO_POSITION && this.isBefore(at, score, name)) at = listpack.next(listpack.next(at));
    return at === NO_POSITION ? listpack.length - 1 : at;
  }

  private setPackedScore(at: number, scoreAt: number, name: Bytes, score: number): void {
    const { listpack } = this;
    const text = spellScore(score);
    const nextAt = listpack.next(scoreAt);
    const isBehindPrevious = at === LISTPACK_HEADER_BYTES || this.isBefore(this.pairBefore(at), score, name);
    if (isBehindPrevious && (nextAt === NO_POSITION || !this.isBefore(nextAt, score, name))) {
      this.splice(scoreAt, listpack.sizeAt(scoreAt), elementSize(text), 0).write(scoreAt, text);
      return;
    }
    const place = this.placeOf(score, name);
    const added = this.insertPair(place, name, text);
    this.removePairs(place <= at ? at + added : at, 1);
  }

  private pairBefore(at: number): number {
    return this.listpack.previous(this.listpack.previous(at));
  }

  /** Inserts a member and its score at a position; returns their size in bytes. */
  private insertPair(at: number, name: Bytes, scoreText: Bytes): number {
    const bytes = elementSize(name) + elementSize(scoreText);
    const listpack = this.splice(at, 0, bytes, 2);
    listpack.write(listpack.write(at, name), scoreText);
    return bytes;
  }

  private removePairs(at: number, count: number): void {
    const listpack = this.unpack();
    let bytes = 0;
    for (let left = count * 2; left > 0; left--) bytes += listpack.sizeAt(at + bytes);
    this.splice(at, bytes, 0, -2 * count);
  }

  /** Converts a packed or missing set to a large one. */
  private enlarge(): void {
    const { roots } = this;
    const name = new Bytes();
    const root = roots.create();
    for (this.start(); this.next();) roots.insert(root, this.name(name), this.score);
    this.placeRoot(ENCODING_SKIPLIST, root);
  }

  // ── large ───────────────────────────────────────────────────────────────────────────────────────────────────

  private addLarge(score: number, name: Bytes, flags: number): number {
    const { roots, root } = this;
    const member = roots.find(root, name);
    if (member !== 0) {
      const outcome = this.decide(roots.score(member), score, flags);
      if (outcome === UPDATED) {
        this.touchMember(roots.hash);
        roots.setScore(root, member, this.newScore);
      }
      return outcome;
    }
    if ((flags & ADD_IF_PRESENT) !== 0) return NOT_ADDED;
    this.newScore = score;
    this.touchMember(roots.hash);
    roots.insertMissing(root, name, score);
    this.partWritten(roots.hash, name.end - name.start);
    return ADDED;
  }

  // ── packed and large ────────────────────────────────────────────────────────────────────────────────────────

  /** Decides what to do with a member that has the score `old`. Sets `newScore` to its new score. */
  private decide(old: number, score: number, flags: number): number {
    if ((flags & ADD_IF_MISSING) !== 0) return NOT_ADDED;
    const wanted = (flags & ADD_INCREMENT) !== 0 ? old + score : score;
    if (Number.isNaN(wanted)) return NOT_A_NUMBER;
    this.newScore = wanted;
    if ((flags & ADD_IF_GREATER) !== 0 && wanted <= old) return NOT_ADDED;
    if ((flags & ADD_IF_LESS) !== 0 && wanted >= old) return NOT_ADDED;
    return wanted === old ? UNCHANGED : UPDATED;
  }
}
