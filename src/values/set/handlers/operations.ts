/**
 * Set algebra: intersections, unions and differences, which are replied, counted or stored. A missing key is an
 * empty set.
 *
 * An intersection iterates over the smallest set and looks up its members in the others, in batches (see
 * set/set-batch.ts). The reply is written from
 * the positions of the members found, so no member is copied in between. A difference works in the same way, or, if
 * that takes longer, by removing the members of the other sets from a copy of the first. The choice uses Redis'
 * estimate, because the encoding of the set that SDIFFSTORE stores depends on it. Unions and stored results are
 * built in a draft.
 */
import { Bytes, isInt64 } from '../../../base';
import { LIMIT_NEGATIVE, NUMKEYS_NOT_POSITIVE, WRONG_TYPE, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { ENCODING_INTSET, ENCODING_LISTPACK, NumberList, TYPE_SET, type Numbers } from '../../../storage';
import type { set } from '../commands';
import { bySize, CURSORS_MAX, ManyOperands, type Operands } from '../operands';
import { MemberSet } from '../set';

const TOO_MANY_KEYS = "ERR Number of keys can't be greater than number of args";

/** Looking up a member in this many sets costs about as much as adding it to a draft and freeing it (measured). */
const UNION_LOOKUPS_MAX = 4;

export const setOperationHandlers = {
  SDIFF(call) {
    const sets = openAll(call, 1, call.argc - 1);
    if (sets === null) return;
    if (isFirstKeyRepeated(call, 1)) return call.reply.set(0);
    if (!isRemovingCheaper(sets)) return replyWhere(call, likeliestFirst(sets), false);
    withDraft(call, (result) => {
      subtract(sets, result);
      replyAll(call, result);
    });
  },

  SDIFFCARD: (call) => replyCount(call, false, countDifference),

  SDIFFSTORE(call) {
    const sets = openAll(call, 2, call.argc - 2);
    if (sets === null) return;
    store(call, (result) => {
      if (isFirstKeyRepeated(call, 2)) return;
      if (isRemovingCheaper(sets)) return subtract(sets, result);
      const positions = positionsWhere(likeliestFirst(sets), false);
      result.startAs(ENCODING_INTSET, positions.length);
      addAll(result, sets.at(0)!, positions);
    });
  },

  SINTER(call) {
    const sets = openAll(call, 1, call.argc - 1);
    if (sets !== null) replyWhere(call, smallestFirst(sets), true);
  },

  SINTERCARD: (call) => replyCount(call, false, countIntersection),

  SINTERSTORE(call) {
    const sets = openAll(call, 2, call.argc - 2);
    if (sets === null) return;
    store(call, (result) => {
      const ordered = smallestFirst(sets);
      const [smallest] = ordered;
      const positions = positionsWhere(ordered, true);
      // As in Redis, a few integers become an intset, whatever the encoding of their sets.
      const isFew = positions.length <= call.keyspace.limits['set-max-intset-entries'];
      const isIntset = smallest.isIntset || (isFew && areIntegers(smallest, positions));
      result.startAs(isIntset ? ENCODING_INTSET : ENCODING_LISTPACK, positions.length);
      addAll(result, smallest, positions);
    });
  },

  SUNION(call) {
    const sets = openAll(call, 1, call.argc - 1);
    if (sets === null) return;
    // A union of intsets is sorted as long as it is an intset itself. People have come to rely on that.
    if (sets.length <= UNION_LOOKUPS_MAX && !isAllIntsets(sets)) return replyUnion(call, sets);
    withDraft(call, (result) => {
      unite(sets, result);
      replyAll(call, result);
    });
  },

  SUNIONCARD: (call) => replyCount(call, true, countUnion),

  SUNIONSTORE(call) {
    const sets = openAll(call, 2, call.argc - 2);
    if (sets !== null) store(call, (result) => unite(sets, result));
  },
} satisfies Partial<Handlers<typeof set, Handler>>;

/** The current member. */
const member = new Bytes();

/** Opens the sets of `count` keys, beginning with argument `first`; null after the error reply. */
function openAll(call: Call, first: number, count: number): Operands<MemberSet> | null {
  const { sets } = call;
  if (count > CURSORS_MAX) return openMany(call, first, count);
  while (sets.length < count) sets.push(new MemberSet(call.keyspace));
  for (let i = 0; i < count; i++) if (call.readable(sets[i], first + i) === null) return null;
  return sets.slice(0, count);
}

function openMany(call: Call, first: number, count: number): Operands<MemberSet> | null {
  const { database, keyspace, sets } = call;
  const records = new Uint32Array(count);
  for (let key = 0; key < count; key++) {
    records[key] = call.lookup(first + key);
    if (records[key] === 0 || keyspace.records.type(records[key]) === TYPE_SET) continue;
    return call.failWith(null, WRONG_TYPE);
  }
  while (sets.length < 2) sets.push(new MemberSet(keyspace));
  return new ManyOperands(count, (key, cursor) => {
    sets[cursor].open(database, call.arg(first + key), records[key]);
    return sets[cursor];
  });
}

function smallestFirst(sets: Operands<MemberSet>): Operands<MemberSet> {
  // `sort` takes longer than the intersection of two small sets.
  if (sets.length === 2) return sets.at(0)!.length <= sets.at(1)!.length ? sets : [sets.at(1)!, sets.at(0)!];
  return bySize(sets, 1);
}

function largestFirst(sets: Operands<MemberSet>): Operands<MemberSet> {
  return bySize(sets, -1);
}

/** The first set, then the others, of a few the largest first: a large set is more likely to have a member. */
function likeliestFirst(sets: Operands<MemberSet>): Operands<MemberSet> {
  if (sets.length > CURSORS_MAX) return sets;
  const [first, ...others] = sets;
  return [first, ...largestFirst(others)];
}

/**
 * Moves to the next member of the first set that is in all others (`shared`) or in none of them; false after the
 * last one.
 */
function nextWhere(sets: Operands<MemberSet>, shared: boolean): boolean {
  const walked = sets.at(0)!;
  search: while (walked.next()) {
    for (let i = 1; i < sets.length; i++) if (sets.at(i)!.hasMemberOf(walked) !== shared) continue search;
    return true;
  }
  return false;
}

/** Replies the members of the first set that are in all others (`shared`) or in none of them. */
function replyWhere(call: Call, sets: Operands<MemberSet>, shared: boolean): void {
  if (sets.length === 1) return replyAll(call, sets.at(0)!);
  const positions = positionsWhere(sets, shared);
  call.reply.set(positions.length);
  sets.at(0)!.writeMembersAt(call.reply.out, positions);
}

/** Positions of the members of the first set that are in all others (`shared`) or in none of them. */
function positionsWhere(sets: Operands<MemberSet>, shared: boolean): Numbers {
  const walked = sets.at(0)!;
  const batched = walked.positionsWhere(sets, shared);
  if (batched !== null) return batched;
  const positions = new NumberList();
  for (walked.start(); nextWhere(sets, shared);) positions.push(walked.position);
  return positions.all;
}

function replyAll(call: Call, set: MemberSet): void {
  call.reply.set(set.length);
  set.writeMembers(call.reply.out);
}

/** Replies the members of the largest set, then those of each other set that no earlier set has. */
function replyUnion(call: Call, sets: Operands<MemberSet>): void {
  const ordered = [...largestFirst(sets)];
  const positions = ordered.map((set, i) => (i === 0 ? [] : positionsWhere([set, ...ordered.slice(0, i)], false)));
  call.reply.set(positions.reduce((count, { length }) => count + length, ordered.at(0)!.length));
  ordered.at(0)!.writeMembers(call.reply.out);
  ordered.forEach((set, i) => set.writeMembersAt(call.reply.out, positions[i]));
}

function areIntegers(set: MemberSet, positions: Numbers): boolean {
  for (set.position of positions) {
    const { buffer, start, end } = set.name(member);
    if (!isInt64(buffer, start, end)) return false;
  }
  return true;
}

/** Adds the members at these positions of another set. None of them may be in `result` yet. */
function addAll(result: MemberSet, set: MemberSet, positions: Numbers): void {
  for (set.position of positions) result.addNew(set.name(member));
}

/**
 * Adds all members of all sets to `result`. The set that is added first determines the encoding; otherwise the
 * order is that of the arguments.
 */
function unite(sets: Operands<MemberSet>, result: MemberSet): void {
  let largest = 0;
  for (const { length } of sets) largest = Math.max(largest, length);
  result.startAs(ENCODING_INTSET, largest);
  for (const set of isAllIntsets(sets) ? largestFirst(sets) : sets) {
    if (!result.exists && set.isIntset) {
      result.copyIntset(set);
    } else {
      for (set.start(); set.next();) result.add(set.name(member));
    }
  }
}

function isAllIntsets(sets: Operands<MemberSet>): boolean {
  for (const set of sets) if (set.exists && !set.isIntset) return false;
  return true;
}

/** Whether the key in argument `first` is repeated in a later argument; then the difference is empty. */
function isFirstKeyRepeated(call: Call, first: number): boolean {
  for (let i = first + 1; i < call.argc; i++) if (call.arg(i).equals(call.arg(first))) return true;
  return false;
}

/** Whether removing the members of all other sets is less work than looking up each member of the first set in them. */
function isRemovingCheaper(sets: Operands<MemberSet>): boolean {
  let lookups = 0;
  let removals = 0;
  for (const set of sets) {
    if (!set.exists) continue;
    lookups += sets.at(0)!.length;
    removals += set.length;
  }
  // A lookup is cheaper than a removal, and lookups end early if sets share members.
  return Math.floor(lookups / 2) > removals;
}

/** Computes a difference by removing the members of the other sets from a copy of the first. */
function subtract(sets: Operands<MemberSet>, result: MemberSet): void {
  unite([sets.at(0)!], result);
  for (let i = 1; i < sets.length; i++) {
    const set = sets.at(i)!;
    for (set.start(); result.exists && set.next();) result.delete(set.name(member));
  }
}

/** Counts the members of a result. It may stop at `limit`. */
type Counter = (sets: Operands<MemberSet>, limit: number, call: Call) => number;

/** Executes `numkeys key… [APPROX] [LIMIT limit]`. */
function replyCount(call: Call, takesApprox: boolean, counter: Counter): void {
  const count = call.positive(1, NUMKEYS_NOT_POSITIVE);
  if (Number.isNaN(count)) return;
  if (count > call.argc - 2) return call.reply.error(TOO_MANY_KEYS);
  let limit = 0;
  for (let i = 2 + count; i < call.argc; i++) {
    if (takesApprox && call.is(i, 'approx')) continue;
    if (i + 1 === call.argc || !call.is(i, 'limit')) return call.syntaxError();
    limit = call.natural(++i, LIMIT_NEGATIVE);
    if (Number.isNaN(limit)) return;
  }
  if (limit === 0) limit = Infinity;
  const sets = openAll(call, 2, count);
  if (sets !== null) call.reply.integer(Math.min(limit, counter(sets, limit, call)));
}

function countWhere(sets: Operands<MemberSet>, shared: boolean, limit: number): number {
  if (sets.length === 1) return sets.at(0)!.length;
  let found = 0;
  for (sets.at(0)!.start(); found < limit && nextWhere(sets, shared);) found++;
  return found;
}

function countIntersection(sets: Operands<MemberSet>, limit: number): number {
  return countWhere(smallestFirst(sets), true, limit);
}

function countDifference(sets: Operands<MemberSet>, limit: number, call: Call): number {
  if (sets.length <= CURSORS_MAX) return countWhere(likeliestFirst(sets), false, limit);
  return withDraft(call, (result) => {
    subtract(sets, result);
    return result.length;
  });
}

function countUnion(sets: Operands<MemberSet>, limit: number, call: Call): number {
  if (sets.length <= UNION_LOOKUPS_MAX) {
    const ordered = [...largestFirst(sets)];
    return ordered.reduce(
      (found, set, i) => found + countWhere([set, ...ordered.slice(0, i)], false, limit - found),
      0,
    );
  }
  return withDraft(call, (result) => {
    result.startAs(ENCODING_INTSET, 0);
    for (const set of sets) for (set.start(); result.length < limit && set.next();) result.add(set.name(member));
    return result.length;
  });
}

function withDraft<T>(call: Call, make: (result: MemberSet) => T): T {
  try {
    return make(call.setDraft.begin());
  } finally {
    call.setDraft.discard();
  }
}

/**
 * Stores the set that `make` fills under the key in argument 1, replacing any value. If the set is empty, the key
 * is deleted.
 */
function store(call: Call, make: (result: MemberSet) => void): void {
  withDraft(call, (result) => {
    make(result);
    const { length } = result;
    if (length > 0) {
      call.replacing(1, TYPE_SET);
      call.setDraft.moveTo(call.database, call.arg(1));
      call.changed(1, call.eventOfCommand);
    } else if (call.database.delete(call.arg(1))) {
      call.changed(1, 'del');
    }
    call.reply.integer(length);
  });
}
