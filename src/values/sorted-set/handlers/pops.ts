/**
 * Commands that remove members from the low or high end of sorted sets: ZPOPMIN and similar ones, those that accept
 * several keys, and those that block.
 *
 * call/blocking.ts explains how a client is blocked. When one of the keys may have a member, the handler is called again
 * and parses its arguments again.
 */
import {
  COUNT_NOT_POSITIVE,
  NOT_POSITIVE,
  NUMKEYS_NOT_POSITIVE,
  propagateAs,
  propagatePop,
  type Call,
  type Handler,
} from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { fixedWord, TYPE_SORTED_SET } from '../../../storage';
import type { sortedSet } from '../commands';
import type { SortedSet } from '../sorted-set';
import { FLAT_SCORES, SCORES_IN_PAIRS, writeMembers } from './replies';

const ZPOPMAX = fixedWord('ZPOPMAX');
const ZPOPMIN = fixedWord('ZPOPMIN');

export const sortedSetPopHandlers = {
  BZMPOP(call) {
    if (!multiPopOptions.read(call, 2)) return;
    const timeoutMs = call.timeout(1);
    if (Number.isNaN(timeoutMs) || popFromFirst(call)) return;
    waitForMembers(call, multiPopOptions.firstKey, multiPopOptions.keyCount, timeoutMs);
  },

  BZPOPMAX: (call) => popOrWait(call, true),
  BZPOPMIN: (call) => popOrWait(call, false),

  ZMPOP(call) {
    if (multiPopOptions.read(call, 1) && !popFromFirst(call)) call.reply.nullArray();
  },

  ZPOPMAX: (call) => pop(call, true),
  ZPOPMIN: (call) => pop(call, false),
} satisfies Partial<Handlers<typeof sortedSet, Handler>>;

/** Without a count the reply is the same in both protocols: member and score in one flat array. */
function pop(call: Call, isHighest: boolean): void {
  if (call.argc > 3) return call.syntaxError();
  const isCounted = call.argc === 3;
  const count = isCounted ? call.natural(2, NOT_POSITIVE) : 1;
  if (Number.isNaN(count)) return;
  const set = call.writable(call.sortedSet, 1);
  if (set === null) return;
  const scores = isCounted && call.reply.protocol === 3 ? SCORES_IN_PAIRS : FLAT_SCORES;
  const popped = Math.min(count, set.length);
  call.reply.array(scores === FLAT_SCORES ? popped * 2 : popped);
  take(call, set, popped, isHighest, scores);
}

function popOrWait(call: Call, isHighest: boolean): void {
  const last = call.argc - 1;
  const timeoutMs = call.timeout(last);
  if (Number.isNaN(timeoutMs)) return;
  for (let i = 1; i < last; i++) {
    const set = call.writable(call.sortedSet, i);
    if (set === null) return;
    if (!set.exists) continue;
    call.reply.array(3);
    call.reply.bulk(call.arg(i));
    take(call, set, 1, isHighest, FLAT_SCORES);
    propagateAs(call, isHighest ? ZPOPMAX : ZPOPMIN, i, i + 1);
    return;
  }
  waitForMembers(call, 1, last - 1, timeoutMs);
}

/** The arguments of ZMPOP and BZMPOP: keys, the end of the set, number of members. */
class MultiPopOptions {
  firstKey = 0;
  keyCount = 0;
  isHighest = false;
  count = 1;

  /** Parses the arguments from `numkeys` (argument i) on; false after the error reply. */
  read(call: Call, i: number): boolean {
    this.firstKey = i + 1;
    this.keyCount = call.positive(i, NUMKEYS_NOT_POSITIVE);
    if (Number.isNaN(this.keyCount)) return false;
    const at = this.firstKey + this.keyCount;
    this.isHighest = at < call.argc && call.is(at, 'max');
    if (at >= call.argc || !(this.isHighest || call.is(at, 'min'))) return this.refuse(call);
    this.count = 1;
    if (at + 1 === call.argc) return true;
    if (!call.is(at + 1, 'count') || at + 2 === call.argc) return this.refuse(call);
    this.count = call.positive(at + 2, COUNT_NOT_POSITIVE);
    if (Number.isNaN(this.count)) return false;
    return at + 3 === call.argc || this.refuse(call);
  }

  private refuse(call: Call): boolean {
    return call.fail(SYNTAX_ERROR);
  }
}

const multiPopOptions = new MultiPopOptions();

/**
 * Removes and replies the requested members from the first sorted set that is not empty. Returns false, without a
 * reply, if all are empty.
 */
function popFromFirst(call: Call): boolean {
  const { firstKey, keyCount, isHighest, count } = multiPopOptions;
  for (let i = firstKey; i < firstKey + keyCount; i++) {
    const set = call.writable(call.sortedSet, i);
    if (set === null) return true;
    if (!set.exists) continue;
    const popped = Math.min(count, set.length);
    call.reply.array(2);
    call.reply.bulk(call.arg(i));
    call.reply.array(popped);
    take(call, set, popped, isHighest, SCORES_IN_PAIRS);
    propagatePop(call, isHighest ? ZPOPMAX : ZPOPMIN, i, popped);
    return true;
  }
  return false;
}

/** Replies `count` members from one end, without the header of an array, and removes them. */
function take(call: Call, set: SortedSet, count: number, isHighest: boolean, scores: number): void {
  const { length } = set;
  writeMembers(call, set, isHighest ? length - 1 : 0, count, isHighest, scores);
  if (count > 0) set.removeRange(isHighest ? length - count : 0, count);
  call.removed(count, isHighest ? 'zpopmax' : 'zpopmin', set);
}

/**
 * Blocks the client. If the command may not block (in an EXEC), replies at once what it would reply after a
 * timeout.
 */
function waitForMembers(call: Call, firstKey: number, keyCount: number, timeoutMs: number): void {
  if (call.mayBlock) call.block({ firstKey, keyCount, timeoutMs, type: TYPE_SORTED_SET });
  else call.reply.nullArray();
}
