/**
 * LMOVEM and BLMOVEM: move a block of elements from an end of one list to an end of another or the same list.
 *
 * The block is taken as a whole. OBO pushes its elements in the order in which they would be popped, and BULK so that
 * they keep their order. The move is propagated as pushes and a pop, which Redis 6.2 knows.
 */
import { COUNT_NOT_POSITIVE, propagateInParts, propagatePop, type Call, type Handler } from '../../../parts/call';
import { SYNTAX_ERROR, type Handlers } from '../../../commands';
import { fixedWord, TYPE_LIST } from '../../../storage';
import type { list } from '../commands';
import type { List } from '../list';
import { ends, LPOP, RPOP } from './pop';
import { replyElements } from '.';

const LPUSH = fixedWord('LPUSH');
const RPUSH = fixedWord('RPUSH');

/** The options. One object serves all commands. */
const block = { countMin: 1, countMax: 1, keepsOrder: true };

export const moveManyHandlers = {
  LMOVEM(call) {
    if (!ends.read(call, 3) || !readBlock(call, 5)) return;
    const isAnswered = moveBlock(call);
    if (!isAnswered) call.reply.nullArray();
  },

  BLMOVEM(call) {
    if (!ends.read(call, 3)) return;
    const timeoutMs = call.timeout(5);
    if (Number.isNaN(timeoutMs) || !readBlock(call, 6)) return;
    const isAnswered = moveBlock(call);
    if (isAnswered) return;
    if (call.mayBlock) call.block({ firstKey: 1, keyCount: 1, timeoutMs, type: TYPE_LIST });
    else call.reply.nullArray();
  },
} satisfies Partial<Handlers<typeof list, Handler>>;

/** Reads the options from argument i on; false after the error reply. */
function readBlock(call: Call, i: number): boolean {
  block.countMin = block.countMax = 1;
  if (call.argc === i) return true;
  if (call.argc === i + 3 && (call.is(i, 'count') || call.is(i, 'exactly'))) {
    block.countMax = call.positive(i + 1, COUNT_NOT_POSITIVE);
    if (Number.isNaN(block.countMax)) return false;
    if (call.is(i, 'exactly')) block.countMin = block.countMax;
    block.keepsOrder = call.is(i + 2, 'bulk');
    if (block.keepsOrder || call.is(i + 2, 'obo')) return true;
  }
  return call.fail(SYNTAX_ERROR);
}

/** Returns false, without a reply, if the source has too few elements. */
function moveBlock(call: Call): boolean {
  const source = call.writable(call.list, 1);
  if (source === null) return true;
  const { length } = source;
  if (length < block.countMin) return false;
  const destination = call.arg(1).equals(call.arg(2)) ? source : call.writable(call.otherList, 2);
  if (destination === null) return true;
  const { fromHead, toHead } = ends;
  const count = Math.min(block.countMax, length);
  const forward = block.keepsOrder ? !toHead : fromHead;
  source.seek((fromHead ? 0 : length - count) + (forward ? 0 : count - 1));
  if (destination === source) {
    moveWithin(call, source, count, forward);
  } else {
    copy(call, source, count, forward, destination, toHead);
    propagatePushes(call, destination, count);
    drop(call, source, count, fromHead);
  }
  replyElements(call, destination, toHead ? 0 : destination.length - count, count, true);
  call.notify(toHead ? 'lpush' : 'rpush', 2);
  call.removed(count, fromHead ? 'lpop' : 'rpop', source);
  return true;
}

/** The block passes through a draft, because a push may move the elements that are still to be read. */
function moveWithin(call: Call, list: List, count: number, forward: boolean): void {
  // A list that is moved as a whole loses its old elements last. Otherwise its key and its expiry would go with them.
  const isWhole = count === list.length;
  try {
    const draft = call.listDraft.begin();
    copy(call, list, count, forward, draft, false);
    if (!isWhole) drop(call, list, count, ends.fromHead);
    draft.first();
    copy(call, draft, count, true, list, ends.toHead);
    propagatePushes(call, list, count);
    if (isWhole) drop(call, list, count, !ends.toHead);
  } finally {
    call.listDraft.discard();
  }
}

/** Pushes `count` elements of one list, from its current one on, to another list. */
function copy(call: Call, from: List, count: number, forward: boolean, to: List, toHead: boolean): void {
  for (let i = 0; i < count; i++) {
    const element = from.read(call.value);
    to.expect(element.length, 1);
    if (toHead) to.pushHead(element);
    else to.pushTail(element);
    if (forward) from.next();
    else from.previous();
  }
}

function drop(call: Call, source: List, count: number, atHead: boolean): void {
  source.removeRange(atHead ? 0 : source.length - count, count);
  source.repack();
  propagatePop(call, atHead ? LPOP : RPOP, 1, count);
}

function propagatePushes(call: Call, destination: List, count: number): void {
  if (!call.isPropagating) return;
  const { toHead } = ends;
  destination.seek(toHead ? count - 1 : destination.length - count);
  propagateInParts(call, toHead ? LPUSH : RPUSH, 2, count, 1, (entry) => {
    entry.word(destination.read(call.value));
    if (toHead) destination.previous();
    else destination.next();
  });
}
