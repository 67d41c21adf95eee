/**
 * List commands that block until there is an element: BLPOP and similar ones. call/blocking.ts explains how a client is
 * blocked. When one of the keys may have an element, the handler is called again and parses its arguments again.
 *
 * Commands that may not block (in an EXEC) reply at once what they would reply after a timeout. That is a null
 * array, even for commands that return one element. Only BLMOVE and BRPOPLPUSH in an EXEC reply a null.
 */
import { propagateAs, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import { fixedWord, TYPE_LIST } from '../../../storage';
import type { list } from '../commands';
import { ends, LPOP, move, multiPopOptions, popFromFirst, replyPopped, RPOP } from './pop';

const LMOVE = fixedWord('LMOVE');
const RPOPLPUSH = fixedWord('RPOPLPUSH');

export const blockingListHandlers = {
  BLPOP: (call) => popOrWait(call, true),
  BRPOP: (call) => popOrWait(call, false),

  BLMOVE(call) {
    if (ends.read(call, 3)) moveOrWait(call, ends.fromHead, ends.toHead, 5, LMOVE);
  },

  BRPOPLPUSH: (call) => moveOrWait(call, false, true, 3, RPOPLPUSH),

  BLMPOP(call) {
    if (!multiPopOptions.read(call, 2)) return;
    const timeoutMs = call.timeout(1);
    if (Number.isNaN(timeoutMs) || popFromFirst(call)) return;
    waitForList(call, multiPopOptions.firstKey, multiPopOptions.keyCount, timeoutMs);
  },
} satisfies Partial<Handlers<typeof list, Handler>>;

function popOrWait(call: Call, atHead: boolean): void {
  const last = call.argc - 1;
  const timeoutMs = call.timeout(last);
  if (Number.isNaN(timeoutMs)) return;
  for (let i = 1; i < last; i++) {
    const list = call.writable(call.list, i);
    if (list === null) return;
    if (!list.exists) continue;
    call.reply.array(2);
    call.reply.bulk(call.arg(i));
    replyPopped(call, list, atHead);
    propagateAs(call, atHead ? LPOP : RPOP, i, i + 1);
    return;
  }
  waitForList(call, 1, last - 1, timeoutMs);
}

/** `name` is the non-blocking command with the same effect, as a word of the journal. */
function moveOrWait(call: Call, fromHead: boolean, toHead: boolean, timeoutAt: number, name: Uint8Array): void {
  const timeoutMs = call.timeout(timeoutAt);
  if (Number.isNaN(timeoutMs)) return;
  const source = call.writable(call.list, 1);
  if (source === null) return;
  if (source.exists) {
    if (move(call, fromHead, toHead)) propagateAs(call, name, 1, timeoutAt);
  } else if (call.mayBlock) waitForList(call, 1, 1, timeoutMs);
  else call.reply.null();
}

function waitForList(call: Call, firstKey: number, keyCount: number, timeoutMs: number): void {
  if (call.mayBlock) call.block({ firstKey, keyCount, timeoutMs, type: TYPE_LIST });
  else call.reply.nullArray();
}
