/**
 * List commands that add, read and change elements. Removal from the ends is in pop.ts, blocking commands are
 * in blocking.ts.
 *
 * Replies are copied directly from the list's memory. A list decides itself whether it is packed or large; for that
 * a handler must call `expect` before it adds and `repack` after it removes elements.
 */
import { BRIEF_ELEMENTS_MAX, NO_SUCH_KEY, type Call, type Handler } from '../../../parts/call';
import type { Handlers } from '../../../commands';
import type { list } from '../commands';
import type { List } from '../list';
import { blockingListHandlers } from './blocking';
import { moveManyHandlers } from './move-many';
import { listPopHandlers } from './pop';
import { listSearchHandlers } from './search';

const INDEX_OUT_OF_RANGE = 'ERR index out of range';

export const listHandlers: Handlers<typeof list, Handler> = {
  ...listPopHandlers,
  ...moveManyHandlers,
  ...listSearchHandlers,
  ...blockingListHandlers,

  LPUSH: (call) => push(call, call.writable(call.list, 1), true),
  RPUSH: (call) => push(call, call.writable(call.list, 1), false),
  LPUSHX: (call) => pushToExisting(call, true),
  RPUSHX: (call) => pushToExisting(call, false),

  LLEN(call) {
    const list = call.readable(call.list, 1);
    if (list !== null) call.reply.integer(list.length);
  },

  LINDEX(call) {
    const list = call.readable(call.list, 1);
    if (list === null) return;
    if (!list.exists) {
      call.reply.null();
      return;
    }
    const index = call.clampedInteger(2);
    if (Number.isNaN(index)) return;
    if (list.seek(index)) call.reply.bulk(list.read(call.value));
    else call.reply.null();
  },

  LSET(call) {
    const list = call.writable(call.list, 1);
    if (list === null) return;
    if (!list.exists) {
      call.reply.error(NO_SUCH_KEY);
      return;
    }
    const index = call.clampedInteger(2);
    if (Number.isNaN(index)) return;
    // Redis and Valkey use only 32 bits of the index, so a master may have accepted one that is far out of range.
    const isCut = call.isReplay && index !== (index | 0);
    if (!list.seek(isCut ? Number(BigInt.asIntN(32, call.int64(2)!)) : index)) {
      call.reply.error(INDEX_OUT_OF_RANGE);
      return;
    }
    list.replace(call.arg(3));
    list.repack();
    call.changed(1, 'lset');
    call.reply.ok();
  },

  LRANGE(call) {
    const from = call.clampedInteger(2);
    if (Number.isNaN(from)) return;
    const to = call.clampedInteger(3);
    if (Number.isNaN(to)) return;
    const list = call.readable(call.list, 1);
    if (list === null) return;
    const { length } = list;
    const first = from < 0 ? Math.max(0, length + from) : from;
    const last = Math.min(to < 0 ? length + to : to, length - 1);
    if (first > last) call.reply.emptyArray();
    else replyElements(call, list, first, last - first + 1, true);
  },

  LTRIM(call) {
    const from = call.clampedInteger(2);
    if (Number.isNaN(from)) return;
    const to = call.clampedInteger(3);
    if (Number.isNaN(to)) return;
    const list = call.writable(call.list, 1);
    if (list === null) return;
    if (list.exists) {
      const { length } = list;
      const first = from < 0 ? Math.max(0, length + from) : from;
      const last = Math.min(to < 0 ? length + to : to, length - 1);
      if (length - Math.max(0, last + 1 - first) > BRIEF_ELEMENTS_MAX) call.timeAlone();
      if (first > last) {
        list.removeKey();
        call.removed(length, 'ltrim', list);
      } else {
        list.trim(first, length - 1 - last);
        list.repack();
        call.changed(first + length - 1 - last);
        call.notify('ltrim');
      }
    }
    call.reply.ok();
  },
};

/** Adds the arguments from position 2 on, one after the other. */
function push(call: Call, list: List | null, atHead: boolean): void {
  if (list === null) return;
  const { args, argc } = call;
  let bytes = 0;
  for (let i = 2; i < argc; i++) bytes += args.ends[i] - args.starts[i];
  list.expect(bytes, argc - 2);
  list.pushAll(args, 2, atHead);
  call.changed(argc - 2, atHead ? 'lpush' : 'rpush');
  call.reply.integer(list.length);
}

function pushToExisting(call: Call, atHead: boolean): void {
  const list = call.writable(call.list, 1);
  if (list !== null && !list.exists) call.reply.integer(0);
  else push(call, list, atHead);
}

/** Replies `count` elements from an index on, towards the tail or the head. The list must have that many. */
export function replyElements(call: Call, list: List, index: number, count: number, forward: boolean): void {
  const { reply, value } = call;
  reply.array(count);
  list.seek(index);
  if (forward) {
    list.writeBulks(reply.out, count);
    return;
  }
  for (let left = count; left > 0; left--) {
    reply.bulk(list.read(value));
    list.previous();
  }
}
