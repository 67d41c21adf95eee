/**
 * Functions that several sorted-set commands use: replying members in order, and storing a new sorted set.
 */
import { Bytes } from '../../../base';
import { BRIEF_ELEMENTS_MAX, propagateDeletion, propagateInParts, type Call } from '../../../parts/call';
import { doubleText } from '../../../resp';
import { fixedWord } from '../../../storage';
import type { SortedSet } from '../sorted-set';

const ZADD = fixedWord('ZADD');

/**
 * How a reply contains scores: not at all, each after its member in a flat array, or each in a pair with its
 * member.
 */
export const NO_SCORES = 0;
export const FLAT_SCORES = 1;
export const SCORES_IN_PAIRS = 2;

/** Replies `count` members as an array, from a rank on, in ascending or (`isReversed`) descending order. */
export function replyMembers(
  call: Call,
  set: SortedSet,
  from: number,
  count: number,
  isReversed: boolean,
  scores: number,
): void {
  call.reply.array(scores === FLAT_SCORES ? count * 2 : count);
  writeMembers(call, set, from, count, isReversed, scores);
}

/** The same without the header of the array. */
export function writeMembers(
  call: Call,
  set: SortedSet,
  from: number,
  count: number,
  isReversed: boolean,
  scores: number,
): void {
  if (count === 0) return;
  if (count > BRIEF_ELEMENTS_MAX) call.timeAlone();
  const { reply, value } = call;
  set.seek(from);
  for (let left = count; ;) {
    if (scores === SCORES_IN_PAIRS) reply.array(2);
    reply.bulk(set.name(value));
    if (scores !== NO_SCORES) reply.double(set.walkScore);
    if (--left === 0) return;
    if (isReversed) set.previous();
    else set.next();
  }
}

/**
 * Calls `make` with an empty sorted set that is not visible to clients. Afterwards the set is discarded, unless it
 * was moved to a key.
 */
export function withDraft(call: Call, make: (result: SortedSet) => void): void {
  try {
    make(call.sortedSetDraft.begin());
  } finally {
    call.sortedSetDraft.discard();
  }
}

/**
 * Stores the sorted set that `make` fills under the key in argument `i`, replacing any value, and replies the
 * number of its members. If the set is empty, the key is deleted.
 */
export function storeDraft(call: Call, i: number, make: (result: SortedSet) => void): void {
  withDraft(call, (result) => {
    make(result);
    const { length } = result;
    if (length > 0) {
      call.replacing(i, result.type);
      call.sortedSetDraft.moveTo(call.database, call.arg(i));
      call.changed(1, call.eventOfCommand, i);
    } else if (call.database.delete(call.arg(i))) {
      call.changed(1, 'del', i);
    }
    call.reply.integer(length);
  });
}

/** Propagates the sorted set that was stored under the key in argument i, for options that other servers lack. */
export function propagateStored(call: Call, i: number): void {
  if (!call.isPropagating) return;
  const { database, sortedSet: set } = call;
  propagateDeletion(call, i);
  set.open(database, call.arg(i), database.peek(call.arg(i)));
  set.start();
  propagateInParts(call, ZADD, i, set.length, 2, (entry) => {
    set.next();
    const { score } = set;
    if (Number.isSafeInteger(score) && score !== 0) entry.integer(score);
    else entry.word(Bytes.of(doubleText(score)));
    entry.word(set.name(call.value));
  });
}
