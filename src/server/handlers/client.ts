/**
 * CLIENT subcommands that only data nodes have: disabled replies, eviction. Those that all nodes share are
 * in src/commands/common-client.ts.
 */
import { commonClientHandlers, type connection, type Handlers } from '../../commands';
import type { NodeHandler } from '../node-call';
import { REPLY_OFF, REPLY_SKIP_NEXT } from '../session';
import { trackingHandlers, waitHandlers } from '../../sessions';

type ConnectionHandlers = Handlers<typeof connection, NodeHandler>;

export const clientHandlers: Pick<ConnectionHandlers, Extract<keyof ConnectionHandlers, `CLIENT ${string}`>> = {
  ...commonClientHandlers,
  ...trackingHandlers,
  ...waitHandlers,

  'CLIENT NO-EVICT'(call) {
    const on = call.onOrOff(2);
    if (on === null) return;
    call.session.noEvict = on;
    call.reply.ok();
  },

  'CLIENT NO-TOUCH'(call) {
    const on = call.onOrOff(2);
    if (on === null) return;
    call.session.noTouch = on;
    call.reply.ok();
  },

  'CLIENT REPLY'(call) {
    const { session } = call;
    if (call.is(2, 'on')) {
      session.turnRepliesOn();
      call.reply.ok();
    } else if (call.is(2, 'off')) {
      session.replyMode = REPLY_OFF;
    } else if (call.is(2, 'skip')) {
      if (session.replyMode !== REPLY_OFF) session.replyMode = REPLY_SKIP_NEXT;
    } else {
      call.syntaxError();
    }
  },
};
