/**
 * Commands that return, store, count or remove ranges of sorted sets. ZRANGE with its options covers all older
 * range commands.
 *
 * A range is converted to ranks (see bounds.ts). So the number of members is known before the first one
 * is replied, and LIMIT skips members without visiting them. Members are copied directly from the set's memory to
 * the reply.
 */
import type { Call, Handler } from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import type { sortedSet } from '../commands';
import type { SortedSet } from '../sorted-set';
import { nameBounds, rankBounds, scoreBounds, type Bounds } from './bounds';
import { FLAT_SCORES, NO_SCORES, replyMembers, SCORES_IN_PAIRS, storeDraft } from './replies';

const LIMIT_NEEDS_BOUNDS = 'ERR syntax error, LIMIT is only supported in combination with either BYSCORE or BYLEX';
const SCORES_WITHOUT_ORDER = 'ERR syntax error, WITHSCORES not supported in combination with BYLEX';

/**
 * The value of LIMIT's count for all members. Any negative count means that, but with ranks only this one is
 * allowed.
 */
const UNLIMITED = -1;

export const sortedSetRangeHandlers = {
  ZCOUNT: (call) => count(call, scoreBounds),
  ZLEXCOUNT: (call) => count(call, nameBounds),
  ZRANGE: (call) => replyRange(call, null, null),
  ZRANGEBYLEX: (call) => replyRange(call, nameBounds, false),
  ZRANGEBYSCORE: (call) => replyRange(call, scoreBounds, false),

  ZRANGESTORE(call) {
    if (!range.parse(call, 2, null, null, true)) return;
    const source = call.readable(call.sortedSet, 2);
    if (source === null) return;
    storeDraft(call, 1, (result) => {
      range.select(source);
      result.expect(range.isByRank ? range.count : 0);
      if (range.count > 0) source.seek(range.from);
      for (let left = range.count; left > 0; left--) {
        result.add(source.score, source.name(call.value));
        if (range.isReversed) source.previous();
        else source.next();
      }
    });
  },

  ZREMRANGEBYLEX: (call) => remove(call, nameBounds),
  ZREMRANGEBYRANK: (call) => remove(call, rankBounds),
  ZREMRANGEBYSCORE: (call) => remove(call, scoreBounds),
  ZREVRANGE: (call) => replyRange(call, rankBounds, true),
  ZREVRANGEBYLEX: (call) => replyRange(call, nameBounds, true),
  ZREVRANGEBYSCORE: (call) => replyRange(call, scoreBounds, true),
} satisfies Partial<Handlers<typeof sortedSet, Handler>>;

/** The range that a command requests, and the members in it. */
class Range {
  isReversed = false;
  withScores = false;
  /** The rank of the first member to return, and the number of members from there in ascending or descending order. */
  from = 0;
  count = 0;
  private bounds: Bounds = rankBounds;
  private offset = 0;
  private limit = UNLIMITED;

  /**
   * Parses the arguments after the key in argument `key`; false after the error reply. `bounds` and `isReversed`
   * are null if options determine them.
   */
  parse(call: Call, key: number, bounds: Bounds | null, isReversed: boolean | null, isStored: boolean): boolean {
    this.withScores = false;
    this.offset = 0;
    this.limit = UNLIMITED;
    for (let i = key + 3; i < call.argc; i++) {
      if (!isStored && call.is(i, 'withscores')) {
        this.withScores = true;
      } else if (call.is(i, 'limit') && i + 2 < call.argc) {
        this.offset = call.clampedInteger(++i);
        if (Number.isNaN(this.offset)) return false;
        this.limit = call.clampedInteger(++i);
        if (Number.isNaN(this.limit)) return false;
      } else if (isReversed === null && call.is(i, 'rev')) {
        isReversed = true;
      } else if (bounds === null && call.is(i, 'bylex')) {
        bounds = nameBounds;
      } else if (bounds === null && call.is(i, 'byscore')) {
        bounds = scoreBounds;
      } else {
        return call.fail(SYNTAX_ERROR);
      }
    }
    this.isReversed = isReversed ?? false;
    this.bounds = bounds ?? rankBounds;
    if (this.limit !== UNLIMITED && this.bounds === rankBounds) return call.fail(LIMIT_NEEDS_BOUNDS);
    if (this.withScores && this.bounds === nameBounds) return call.fail(SCORES_WITHOUT_ORDER);
    // In reverse order, the higher bound of scores and names comes first. Ranks count from the other end instead.
    const isSwapped = this.isReversed && this.bounds !== rankBounds;
    return this.bounds.parse(call, key + (isSwapped ? 2 : 1), key + (isSwapped ? 1 : 2));
  }

  /**
   * Whether the number of members is known before the set is read. Redis chooses the encoding of a stored result by
   * that.
   */
  get isByRank(): boolean {
    return this.bounds === rankBounds;
  }

  /** Finds the range in a set. */
  select(set: SortedSet): void {
    const { bounds, isReversed, offset, limit } = this;
    const first = bounds.firstRank(set);
    const end = bounds.endRank(set);
    if (bounds === rankBounds) {
      this.from = isReversed ? set.length - 1 - first : first;
      this.count = Math.max(end - first, 0);
      return;
    }
    const left = offset < 0 ? 0 : Math.max(end - first - offset, 0);
    this.from = isReversed ? end - 1 - offset : first + offset;
    this.count = limit < 0 ? left : Math.min(left, limit);
  }
}

const range = new Range();

function replyRange(call: Call, bounds: Bounds | null, isReversed: boolean | null): void {
  if (!range.parse(call, 1, bounds, isReversed, false)) return;
  const set = call.readable(call.sortedSet, 1);
  if (set === null) return;
  range.select(set);
  const scores = !range.withScores ? NO_SCORES : call.reply.protocol === 3 ? SCORES_IN_PAIRS : FLAT_SCORES;
  replyMembers(call, set, range.from, range.count, range.isReversed, scores);
}

/** Replies the number of members between the bounds in arguments 2 and 3. */
function count(call: Call, bounds: Bounds): void {
  if (!bounds.parse(call, 2, 3)) return;
  const set = call.readable(call.sortedSet, 1);
  if (set !== null) call.reply.integer(Math.max(bounds.endRank(set) - bounds.firstRank(set), 0));
}

/** Removes the members between the bounds in arguments 2 and 3. */
function remove(call: Call, bounds: Bounds): void {
  if (!bounds.parse(call, 2, 3)) return;
  const set = call.writable(call.sortedSet, 1);
  if (set === null) return;
  const first = bounds.firstRank(set);
  const removed = Math.max(bounds.endRank(set) - first, 0);
  if (removed > 0) set.removeRange(first, removed);
  call.removed(removed, call.eventOfCommand, set);
  call.reply.integer(removed);
}
