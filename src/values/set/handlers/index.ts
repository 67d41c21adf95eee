/**
 * Set commands on one set, and SMOVE. Commands that combine sets are in operations.ts.
 */
import { INT64_MIN, type Bytes } from '../../../base';
import {
  memberAt,
  NOT_A_COUNT,
  NOT_POSITIVE,
  propagateDeletion,
  replyRandomElements,
  replyRandomName,
  replyScan,
  sample,
  type Call,
  type Handler,
} from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { ENCODING_INTSET, ENCODING_LISTPACK, fixedWord } from '../../../storage';
import type { set } from '../commands';
import type { MemberSet } from '../set';
import { setOperationHandlers } from './operations';

/**
 * If the number of removed members is at least this many times the number of remaining ones, SPOP builds a new set
 * of the remaining members, because removing would take longer. Redis does the same. This is also the only way in
 * which one of its large sets can become packed again.
 */
const REMAKE_FROM_RATIO = 5;

/** The most members that one propagated SREM names. */
const NAMED_MEMBERS_MAX = 1024;
const SREM = fixedWord('SREM');

export const setHandlers: Handlers<typeof set, Handler> = {
  SADD(call) {
    const set = call.writable(call.set, 1);
    if (set === null) return;
    set.expect(call.arg(2), call.argc - 2);
    let added = 0;
    for (let i = 2; i < call.argc; i++) if (set.add(memberAt(call, set, i))) added++;
    call.changed(added, 'sadd');
    call.reply.integer(added);
  },

  SCARD(call) {
    const set = call.readable(call.set, 1);
    if (set !== null) call.reply.integer(set.length);
  },

  SISMEMBER(call) {
    const set = call.readable(call.set, 1);
    if (set !== null) call.reply.integer(set.has(call.arg(2)) ? 1 : 0);
  },

  SMEMBERS(call) {
    const set = call.readable(call.set, 1);
    if (set === null) return;
    call.reply.set(set.length);
    set.writeMembers(call.reply.out);
  },

  SMISMEMBER(call) {
    const set = call.readable(call.set, 1);
    if (set === null) return;
    call.reply.array(call.argc - 2);
    for (let i = 2; i < call.argc; i++) call.reply.integer(set.has(memberAt(call, set, i)) ? 1 : 0);
  },

  SMOVE(call) {
    const source = call.writable(call.set, 1);
    if (source === null) return;
    // Nothing can be moved, so the type of the destination does not matter.
    if (!source.exists) return call.reply.integer(0);
    const destination = call.writable(call.otherSet, 2);
    if (destination === null) return;
    const member = call.arg(3);
    if (call.arg(1).equals(call.arg(2))) return call.reply.integer(source.has(member) ? 1 : 0);
    if (!source.delete(member)) return call.reply.integer(0);
    call.removed(1, 'srem', source);
    if (!destination.exists) destination.expect(member, 1);
    if (destination.add(member)) call.changed(1, 'sadd', 2);
    call.reply.integer(1);
  },

  SPOP(call) {
    if (call.argc > 3) return call.syntaxError();
    if (call.argc === 3) return popSeveral(call);
    const set = call.writable(call.set, 1);
    if (set === null) return;
    if (!set.exists) return call.reply.null();
    pop(call, set, 0, 1);
    call.removed(1, 'spop', set);
  },

  SRANDMEMBER(call) {
    if (call.argc > 3) return call.syntaxError();
    if (call.argc === 3) return replyRandom(call);
    replyRandomName(call, call.set);
  },

  SREM(call) {
    const set = call.writable(call.set, 1);
    if (set === null) return;
    let removed = 0;
    for (let i = 2; i < call.argc && set.exists; i++) if (set.delete(memberAt(call, set, i))) removed++;
    call.removed(removed, 'srem', set);
    call.reply.integer(removed);
  },

  SSCAN: (call) => replyScan(call, call.set, null),

  ...setOperationHandlers,
};

/**
 * Replies and removes a random member of a set that is not empty. It is member `i` of `count` that the command
 * removes.
 */
function pop(call: Call, set: MemberSet, i: number, count: number): void {
  set.pick(call.keyspace.random);
  replyPopped(call, i, count, set.name(call.value));
  set.deleteHere();
}

/** Replies a removed member and adds it to the propagated SREM. */
function replyPopped(call: Call, i: number, count: number, member: Bytes): void {
  call.reply.bulk(member);
  if (!call.isPropagating) return;
  if (i % NAMED_MEMBERS_MAX === 0) {
    call
      .propagate(2 + Math.min(NAMED_MEMBERS_MAX, count - i))
      .fixed(SREM)
      .word(call.arg(1));
  }
  call.node.journal.word(member);
}

function popSeveral(call: Call): void {
  const count = call.natural(2, NOT_POSITIVE);
  if (Number.isNaN(count)) return;
  const set = call.writable(call.set, 1);
  if (set === null) return;
  const { length } = set;
  const popped = Math.min(count, length);
  const left = length - popped;
  call.reply.set(popped);
  call.changed(popped, 'spop');
  if (left === 0) {
    if (popped > 0) propagateDeletion(call, 1);
    set.writeMembers(call.reply.out);
    set.removeKey();
    if (popped > 0) call.notify('del');
  } else if (left * REMAKE_FROM_RATIO > popped) {
    for (let i = 0; i < popped; i++) pop(call, set, i, popped);
  } else {
    popAllBut(call, set, left);
  }
}

/** Removes all members except `left` random ones, which form the new set, and replies the removed ones. */
function popAllBut(call: Call, set: MemberSet, left: number): void {
  const { database, keyspace, setDraft } = call;
  const key = call.arg(1);
  try {
    const staying = setDraft.begin();
    staying.startAs(set.isIntset ? ENCODING_INTSET : ENCODING_LISTPACK, left);
    for (set.position of sample(set, left, keyspace.random)) staying.addNew(set.name(call.value));
    const going = set.length - left;
    let i = 0;
    for (set.start(); set.next();) {
      if (!staying.has(set.name(call.value))) replyPopped(call, i++, going, call.value);
    }
    setDraft.moveTo(database, key, keyspace.records.expiry(database.peek(key)));
  } finally {
    setDraft.discard();
  }
}

/**
 * Replies random members: different ones if the count is positive, else −count members that can occur several
 * times.
 */
function replyRandom(call: Call): void {
  const { reply } = call;
  const exact = call.int64(2);
  if (exact === null) return;
  if (exact === INT64_MIN) return reply.error(NOT_A_COUNT);
  const count = Number(exact);
  const set = call.readable(call.set, 1);
  if (set === null) return;
  if (!set.exists) return reply.emptyArray();
  if (count >= set.length) {
    reply.array(set.length);
    set.writeMembers(reply.out);
  } else {
    replyRandomElements(call, set, count, null);
  }
}
