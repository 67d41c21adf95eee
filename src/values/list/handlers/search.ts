/**
 * List commands that search for an element by its value: LPOS, LREM, LINSERT.
 */
import { INT64_MIN } from '../../../base';
import { NOT_A_COUNT, type Call, type Handler } from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { NumberList } from '../../../storage';
import type { list } from '../commands';

const COUNT_NEGATIVE = "ERR COUNT can't be negative";
const MAXLEN_NEGATIVE = "ERR MAXLEN can't be negative";
const RANK_ZERO =
  "ERR RANK can't be zero: use 1 to start from the first match, 2 from the second ... or use negative to start from the " +
  'end of the list';

export const listSearchHandlers = {
  LINSERT(call) {
    const isAfter = call.is(2, 'after');
    if (!isAfter && !call.is(2, 'before')) {
      call.syntaxError();
      return;
    }
    const list = call.writable(call.list, 1);
    if (list === null) return;
    if (!list.exists) {
      call.reply.integer(0);
      return;
    }
    const pivot = call.arg(3);
    let isOnElement = list.first();
    while (isOnElement && !list.isAt(pivot)) isOnElement = list.next();
    if (!isOnElement) {
      call.reply.integer(-1);
      return;
    }
    list.insert(call.arg(4), isAfter);
    call.changed(1, 'linsert');
    call.reply.integer(list.length);
  },

  LREM(call) {
    const count = call.clampedInteger(2);
    if (Number.isNaN(count)) return;
    const list = call.writable(call.list, 1);
    if (list === null) return;
    const element = call.arg(3);
    const forward = count >= 0;
    const removalsMax = count === 0 ? Infinity : Math.abs(count);
    let removed = 0;
    let isOnElement = forward ? list.first() : list.last();
    while (isOnElement && removed < removalsMax) {
      if (list.isAt(element)) {
        isOnElement = list.remove(forward);
        removed++;
      } else {
        isOnElement = forward ? list.next() : list.previous();
      }
    }
    if (removed > 0) list.repack();
    call.removed(removed, 'lrem', list);
    call.reply.integer(removed);
  },

  LPOS(call) {
    if (!search.read(call)) return;
    const list = call.readable(call.list, 1);
    if (list === null) return;
    const { rank, count, lengthMax } = search;
    const element = call.arg(2);
    const forward = rank > 0;
    const comparisonsMax = Math.min(list.length, lengthMax);
    const wanted = count < 0 ? 1 : count === 0 ? Infinity : count;
    const last = list.length - 1;
    let toSkip = Math.abs(rank) - 1;
    let isOnElement = forward ? list.first() : list.last();
    for (let i = 0; isOnElement && i < comparisonsMax && found.length < wanted; i++) {
      if (list.isAt(element) && --toSkip < 0) found.push(forward ? i : last - i);
      isOnElement = forward ? list.next() : list.previous();
    }
    replyFound(call, count >= 0);
  },
} satisfies Partial<Handlers<typeof list, Handler>>;

/** Positions that the current LPOS has found. */
const found = new NumberList();

function replyFound(call: Call, isMany: boolean): void {
  if (isMany) call.reply.array(found.length);
  else if (found.length === 0) call.reply.null();
  for (const index of found.all) call.reply.integer(index);
  found.truncate(0);
}

/** The options of LPOS. */
class Search {
  /** The first match to return: 1 for the first from the head, -1 for the first from the tail. */
  rank = 1;
  /** The number of matches to return, 0 for all; -1 for a single one that is not in an array. */
  count = -1;
  /** The most elements to compare. */
  lengthMax = Infinity;

  /** Reads the options of a call; false after the error reply. */
  read(call: Call): boolean {
    this.rank = 1;
    this.count = -1;
    this.lengthMax = Infinity;
    for (let i = 3; i < call.argc; i += 2) {
      if (i + 1 === call.argc || !this.isOption(call, i)) return call.fail(SYNTAX_ERROR);
      if (!this.readOption(call, i)) return false;
    }
    return true;
  }

  private isOption(call: Call, i: number): boolean {
    return call.is(i, 'rank') || call.is(i, 'count') || call.is(i, 'maxlen');
  }

  private readOption(call: Call, i: number): boolean {
    if (call.is(i, 'rank')) {
      this.rank = readRank(call, i + 1);
      return !Number.isNaN(this.rank);
    }
    if (call.is(i, 'count')) {
      this.count = call.natural(i + 1, COUNT_NEGATIVE);
      return !Number.isNaN(this.count);
    }
    const lengthMax = call.natural(i + 1, MAXLEN_NEGATIVE);
    this.lengthMax = lengthMax === 0 ? Infinity : lengthMax;
    return !Number.isNaN(lengthMax);
  }
}

const search = new Search();

/**
 * Argument i as a rank. It cannot be 0, nor the smallest int64, whose negative is not an int64. NaN after the error
 * reply.
 */
function readRank(call: Call, i: number): number {
  const rank = call.clampedInteger(i);
  if (rank === 0) return call.failWith(NaN, RANK_ZERO);
  if (rank !== Number.MIN_SAFE_INTEGER || call.int64(i) !== INT64_MIN) return rank;
  return call.failWith(NaN, NOT_A_COUNT);
}
