/**
 * Connection commands that only data nodes have. Those that all nodes share (HELLO, AUTH, PING …) are in
 * src/commands/common-connection.ts.
 */
import {
  commonClientHandlers,
  commonConnectionHandlers,
  DB_OUT_OF_RANGE,
  type connection,
  type Handlers,
} from '../../../commands';
import { trackingHandlers, waitHandlers } from '../../../parts/sessions';
import type { NodeHandler } from '../node-call';
import { REPLY_OFF, REPLY_SKIP_NEXT } from '../session';

type ConnectionHandlers = Handlers<typeof connection, NodeHandler>;

/**
 * CLIENT subcommands that only data nodes have: disabled replies, eviction. Those that all nodes share are
 * in src/commands/common-client.ts.
 */
const clientHandlers: Pick<ConnectionHandlers, Extract<keyof ConnectionHandlers, `CLIENT ${string}`>> = {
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

export const connectionHandlers: Handlers<typeof connection, NodeHandler> = {
  ...clientHandlers,
  ...commonConnectionHandlers,

  PING(call) {
    const { argc, reply, session } = call;
    if (!session.isSubscriber || reply.protocol === 3 || call.isInScript || argc > 2)
      return commonConnectionHandlers.PING(call);
    reply.array(2);
    reply.text('pong');
    if (argc === 2) reply.bulk(call.arg(1));
    else reply.text('');
  },

  SELECT(call) {
    const index = call.int32(1);
    if (Number.isNaN(index)) return;
    if (!call.keyspace.isDatabaseIndex(index)) return call.reply.error(DB_OUT_OF_RANGE);
    call.session.database = call.keyspace.database(index);
    call.reply.ok();
  },
};
