/**
 * MULTI, EXEC, DISCARD, WATCH and UNWATCH. The queue is in ../transaction.ts and the watched keys are in
 * ../watch.ts. The dispatch queues the commands.
 */
import type { Handlers, transactions } from '../../../commands';
import {
  DISCARD_WITHOUT_MULTI,
  EXEC_ABORTED,
  EXEC_WITHOUT_MULTI,
  NESTED_MULTI,
  WATCH_INSIDE_MULTI,
} from '../../../parts/sessions';
import type { NodeHandler } from '../node-call';
import { Transaction } from '../transaction';
import { Watcher } from '../watch';

export const transactionHandlers: Handlers<typeof transactions, NodeHandler> = {
  DISCARD({ session, reply }) {
    if (session.transaction === null) return reply.error(DISCARD_WITHOUT_MULTI);
    session.endTransaction();
    reply.ok();
  },

  EXEC({ node, session, reply }) {
    const { transaction, watcher } = session;
    if (transaction === null) return reply.error(EXEC_WITHOUT_MULTI);
    const isTouched = watcher !== null && node.watches.checkExpired(watcher);
    if (transaction.isFailed) {
      reply.error(EXEC_ABORTED);
    } else if (isTouched) {
      reply.nullArray();
    } else {
      // The client's keys are unwatched first, so that its own changes are not checked against them.
      session.unwatch();
      transaction.replyStart = session.repliedBytes;
      reply.array(transaction.count);
      node.dispatch.runQueued(session, transaction);
    }
    session.endTransaction();
  },

  MULTI({ session, reply }) {
    if (session.transaction !== null) return reply.error(NESTED_MULTI);
    session.transaction = new Transaction();
    reply.ok();
  },

  UNWATCH({ session, reply }) {
    session.unwatch();
    reply.ok();
  },

  WATCH(call) {
    const { node, session, database } = call;
    if (session.transaction !== null) return call.reply.error(WATCH_INSIDE_MULTI);
    session.watcher ??= new Watcher();
    for (let i = 1; i < call.argc; i++) node.watches.watch(session.watcher, database, call.arg(i));
    call.reply.ok();
  },
};
