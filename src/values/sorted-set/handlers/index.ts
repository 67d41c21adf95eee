/**
 * Sorted-set commands on single members: add, scores, ranks, removal, random members. Ranges are in
 * ranges.ts, removal from an end in pops.ts, and combinations of sets in
 * operations.ts.
 */
import { parseDouble } from '../../../base';
import { memberAt, NOT_A_FLOAT, replyRandomPairs, replyScan, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { sortedSet } from '../commands';
import {
  ADD_IF_GREATER,
  ADD_IF_LESS,
  ADD_IF_MISSING,
  ADD_IF_PRESENT,
  ADD_INCREMENT,
  ADDED,
  NOT_A_NUMBER,
  NOT_ADDED,
  UPDATED,
  type SortedSet,
} from '../sorted-set';
import { sortedSetOperationHandlers } from './operations';
import { sortedSetPopHandlers } from './pops';
import { sortedSetRangeHandlers } from './ranges';

const SCORE_IS_NAN = 'ERR resulting score is not a number (NaN)';
const XX_AND_NX = 'ERR XX and NX options at the same time are not compatible';
const GT_LT_AND_NX = 'ERR GT, LT, and/or NX options at the same time are not compatible';
const INCR_TAKES_ONE_PAIR = 'ERR INCR option supports a single increment-element pair';

/**
 * ZADD's CH, a flag in addition to those of `SortedSet.add`: the reply counts all changed members, not only new
 * ones.
 */
const COUNT_CHANGED = 32;

/**
 * The largest count of ZRANDMEMBER with WITHSCORES: half of the largest int64, because each member takes two
 * elements.
 */

export const sortedSetHandlers: Handlers<typeof sortedSet, Handler> = {
  ZADD: (call) => add(call, 0),

  ZCARD(call) {
    const set = call.readable(call.sortedSet, 1);
    if (set !== null) call.reply.integer(set.length);
  },

  ZINCRBY: (call) => add(call, ADD_INCREMENT),

  ZMSCORE(call) {
    const set = call.readable(call.sortedSet, 1);
    if (set === null) return;
    call.reply.array(call.argc - 2);
    for (let i = 2; i < call.argc; i++) replyScore(call, set, i);
  },

  ZRANDMEMBER: (call) => replyRandomPairs(call, call.sortedSet, 'withscores', replyOwnScore),

  ZRANK: (call) => replyRank(call, false),

  ZREM(call) {
    const set = call.writable(call.sortedSet, 1);
    if (set === null) return;
    let removed = 0;
    for (let i = 2; i < call.argc && set.exists; i++) if (set.delete(memberAt(call, set, i))) removed++;
    call.removed(removed, 'zrem', set);
    call.reply.integer(removed);
  },

  ZREVRANK: (call) => replyRank(call, true),
  ZSCAN: (call) => replyScan(call, call.sortedSet, (set) => call.reply.text(set.scoreText)),

  ZSCORE(call) {
    const set = call.readable(call.sortedSet, 1);
    if (set !== null) replyScore(call, set, 2);
  },

  ...sortedSetRangeHandlers,
  ...sortedSetPopHandlers,
  ...sortedSetOperationHandlers,
};

/** The option in argument i as a flag; 0 if it is not an option. */
function optionAt(call: Call, i: number): number {
  if (call.is(i, 'nx')) return ADD_IF_MISSING;
  if (call.is(i, 'xx')) return ADD_IF_PRESENT;
  if (call.is(i, 'gt')) return ADD_IF_GREATER;
  if (call.is(i, 'lt')) return ADD_IF_LESS;
  if (call.is(i, 'ch')) return COUNT_CHANGED;
  return call.is(i, 'incr') ? ADD_INCREMENT : 0;
}

/** Adds the pairs of score and member in the arguments. `flags` are those that the command's name implies. */
function add(call: Call, flags: number): void {
  const { reply } = call;
  let first = 2;
  for (; first < call.argc; first++) {
    const option = optionAt(call, first);
    if (option === 0) break;
    flags |= option;
  }
  const words = call.argc - first;
  if (words === 0 || words % 2 !== 0) return call.syntaxError();
  const isIncrement = (flags & ADD_INCREMENT) !== 0;
  const conditions = flags & (ADD_IF_MISSING | ADD_IF_GREATER | ADD_IF_LESS);
  if ((flags & ADD_IF_MISSING) !== 0 && (flags & ADD_IF_PRESENT) !== 0) return reply.error(XX_AND_NX);
  if ((conditions & (conditions - 1)) !== 0) return reply.error(GT_LT_AND_NX);
  if (isIncrement && words > 2) return reply.error(INCR_TAKES_ONE_PAIR);
  for (let i = first; i < call.argc; i += 2)
    if (Number.isNaN(parseDouble(call.arg(i)))) return reply.error(NOT_A_FLOAT);
  const set = call.writable(call.sortedSet, 1);
  if (set === null) return;
  if (set.exists || (flags & ADD_IF_PRESENT) === 0) set.expect(words / 2);
  let outcome = NOT_ADDED;
  let added = 0;
  let updated = 0;
  for (let i = first; i < call.argc; i += 2) {
    outcome = set.add(parseDouble(call.arg(i)), call.arg(i + 1), flags);
    if (outcome === ADDED) added++;
    else if (outcome === UPDATED) updated++;
  }
  call.changed(added + updated, isIncrement ? 'zincr' : 'zadd');
  if (!isIncrement) reply.integer((flags & COUNT_CHANGED) !== 0 ? added + updated : added);
  else if (outcome === NOT_A_NUMBER) reply.error(SCORE_IS_NAN);
  else if (outcome === NOT_ADDED) reply.null();
  else reply.double(set.newScore);
}

/** Replies the score of the member in argument i. */
function replyScore(call: Call, set: SortedSet, i: number): void {
  const score = set.scoreOf(memberAt(call, set, i));
  if (Number.isNaN(score)) call.reply.null();
  else call.reply.double(score);
}

function replyRank(call: Call, isReversed: boolean): void {
  const { reply } = call;
  if (call.argc > 4) return call.wrongArity();
  const withScore = call.argc === 4;
  if (withScore && !call.is(3, 'withscore')) return call.syntaxError();
  const set = call.readable(call.sortedSet, 1);
  if (set === null) return;
  const rank = set.rankOf(call.arg(2));
  if (rank < 0) {
    if (withScore) reply.nullArray();
    else reply.null();
    return;
  }
  if (withScore) reply.array(2);
  reply.integer(isReversed ? set.length - 1 - rank : rank);
  if (withScore) reply.double(set.scoreOf(call.arg(2)));
}

const replyOwnScore = (call: Call, set: Call['sortedSet']): void => call.reply.double(set.score);
