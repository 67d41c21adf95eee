/**
 * List commands that remove elements from an end: LPOP, RPOP, LMPOP, and those that move an element to another
 * list. The blocking forms are in blocking.ts.
 *
 * An element is replied before it is removed, because the reply is copied directly from the list's memory.
 */
import {
  COUNT_NOT_POSITIVE,
  NOT_POSITIVE,
  NUMKEYS_NOT_POSITIVE,
  propagatePop,
  type Call,
  type Handler,
} from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { fixedWord } from '../../../storage';
import type { list } from '../commands';
import type { List } from '../list';
import { replyElements } from '.';

/** The commands by which a removal is propagated. */
export const LPOP = fixedWord('LPOP');
export const RPOP = fixedWord('RPOP');

export const listPopHandlers = {
  LPOP: (call) => pop(call, true),
  RPOP: (call) => pop(call, false),

  LMOVE(call) {
    if (!ends.read(call, 3)) return;
    move(call, ends.fromHead, ends.toHead);
  },

  RPOPLPUSH: (call) => move(call, false, true),

  LMPOP(call) {
    if (!multiPopOptions.read(call, 1)) return;
    if (popFromFirst(call)) return;
    call.reply.nullArray();
  },
} satisfies Partial<Handlers<typeof list, Handler>>;

function pop(call: Call, atHead: boolean): void {
  if (call.argc > 3) {
    call.wrongArity();
    return;
  }
  const isCounted = call.argc === 3;
  const count = isCounted ? call.natural(2, NOT_POSITIVE) : 1;
  if (Number.isNaN(count)) return;
  const list = call.writable(call.list, 1);
  if (list === null) return;
  if (!list.exists) {
    if (isCounted) call.reply.nullArray();
    else call.reply.null();
  } else if (!isCounted) {
    replyPopped(call, list, atHead);
  } else if (count === 0) {
    call.reply.emptyArray();
  } else {
    replyPoppedMany(call, list, atHead, count);
  }
}

/** Replies and removes the element at one end of a list that is not empty. */
export function replyPopped(call: Call, list: List, atHead: boolean): void {
  if (atHead) list.first();
  else list.last();
  call.reply.bulk(list.read(call.value));
  list.remove(true);
  list.repack();
  call.removed(1, atHead ? 'lpop' : 'rpop', list);
}

/** The same for up to `count` elements, as an array that begins at that end. */
function replyPoppedMany(call: Call, list: List, atHead: boolean, count: number): void {
  const { length } = list;
  const taken = Math.min(count, length);
  replyElements(call, list, atHead ? 0 : length - 1, taken, atHead);
  list.removeRange(atHead ? 0 : length - taken, taken);
  list.repack();
  call.removed(taken, atHead ? 'lpop' : 'rpop', list);
}

/**
 * Moves an element from one end of the list in argument 1 to one end of the list in argument 2, and replies it, or
 * null if there is none. Returns whether it moved one.
 */
export function move(call: Call, fromHead: boolean, toHead: boolean): boolean {
  const source = call.writable(call.list, 1);
  if (source === null) return false;
  if (!source.exists) {
    call.reply.null();
    return false;
  }
  const isRotation = call.arg(1).equals(call.arg(2));
  const destination = isRotation ? source : call.writable(call.otherList, 2);
  if (destination === null) return false;
  if (fromHead) source.first();
  else source.last();
  const element = source.read(call.value);
  call.reply.bulk(element);
  if (isRotation) rotate(call, source, toHead);
  else {
    // The element is still in the source's memory, which does not move when the destination grows.
    destination.expect(element.length, 1);
    if (toHead) destination.pushHead(element);
    else destination.pushTail(element);
    source.remove(true);
    source.repack();
  }
  call.notify(toHead ? 'lpush' : 'rpush', 2);
  call.removed(1, fromHead ? 'lpop' : 'rpop', source);
  return true;
}

/** Moves the list's current element, which is in `call.value`, to one of its ends. */
function rotate(call: Call, list: List, toHead: boolean): void {
  const element = call.keep(call.value);
  if (list.length === 1) {
    // Removing the only element would delete the key and its expiry. Replacing it keeps both and counts as a
    // change.
    list.replace(element);
    return;
  }
  list.remove(true);
  list.expect(element.length, 1);
  if (toHead) list.pushHead(element);
  else list.pushTail(element);
  list.repack();
}

/** The ends of the two lists of an LMOVE or BLMOVE. */
class Ends {
  fromHead = false;
  toHead = false;

  /** Reads arguments i and i + 1; false after the error reply. */
  read(call: Call, i: number): boolean {
    const from = headOrTail(call, i);
    if (from === null) return false;
    const to = headOrTail(call, i + 1);
    if (to === null) return false;
    this.fromHead = from;
    this.toHead = to;
    return true;
  }
}

export const ends = new Ends();

/** Parses argument i: true for LEFT, false for RIGHT, null after the error reply. */
function headOrTail(call: Call, i: number): boolean | null {
  if (call.is(i, 'left')) return true;
  if (call.is(i, 'right')) return false;
  return call.failWith(null, SYNTAX_ERROR);
}

/** Argument i as an integer of at least 1; NaN after the error reply. */
function positive(call: Call, i: number, error: string): number {
  const value = call.natural(i, error);
  if (value !== 0) return value;
  return call.failWith(NaN, error);
}

/** The arguments of LMPOP and BLMPOP: keys, the end of the list, number of elements. */
class MultiPopOptions {
  firstKey = 0;
  keyCount = 0;
  fromHead = false;
  count = 1;

  /** Parses the arguments from `numkeys` (argument i) on; false after the error reply. */
  read(call: Call, i: number): boolean {
    const keyCount = positive(call, i, NUMKEYS_NOT_POSITIVE);
    if (Number.isNaN(keyCount)) return false;
    const at = i + 1 + keyCount;
    if (at >= call.argc) return call.fail(SYNTAX_ERROR);
    const fromHead = headOrTail(call, at);
    if (fromHead === null) return false;
    this.firstKey = i + 1;
    this.keyCount = keyCount;
    this.fromHead = fromHead;
    this.count = 1;
    if (at + 1 === call.argc) return true;
    if (!call.is(at + 1, 'count') || at + 2 === call.argc) return call.fail(SYNTAX_ERROR);
    this.count = positive(call, at + 2, COUNT_NOT_POSITIVE);
    if (Number.isNaN(this.count)) return false;
    if (at + 3 === call.argc) return true;
    return call.fail(SYNTAX_ERROR);
  }
}

export const multiPopOptions = new MultiPopOptions();

/**
 * Removes and replies the requested elements from the first list that is not empty. Returns false, without a reply,
 * if all are empty.
 */
export function popFromFirst(call: Call): boolean {
  const { firstKey, keyCount, fromHead, count } = multiPopOptions;
  for (let i = firstKey; i < firstKey + keyCount; i++) {
    const list = call.writable(call.list, i);
    if (list === null) return true;
    if (!list.exists) continue;
    call.reply.array(2);
    call.reply.bulk(call.arg(i));
    const taken = Math.min(count, list.length);
    replyPoppedMany(call, list, fromHead, taken);
    propagatePop(call, fromHead ? LPOP : RPOP, i, taken);
    return true;
  }
  return false;
}
