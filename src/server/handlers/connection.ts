/**
 * Connection commands that only data nodes have. Those that all nodes share (HELLO, AUTH, PING …) are in
 * src/commands/common-connection.ts, and CLIENT is in client.ts.
 */
import { commonConnectionHandlers, DB_OUT_OF_RANGE, type connection, type Handlers } from '../../commands';
import type { NodeHandler } from '../node-call';
import { clientHandlers } from './client';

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
