/**
 * What an operator asks about the clients and their commands; see ../tracing/.
 */
import { commonClientHandlers, containerHelp, type Handlers, type server } from '../../../commands';
import { loadReportOf, replySlowEntries, slowEntryCount } from '../../../parts/sessions';
import type { NodeHandler } from '../node-call';
import { usageOf } from '../quotas/reports';

export const tracingHandlers = {
  MONITOR({ mayBlock, node, reply, session }) {
    if (!mayBlock) return reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    if (session.isMonitor || session.isReplica) return;
    node.tracing.addMonitor(session);
    reply.ok();
  },

  'SLOTCACHE CLIENTS': commonClientHandlers['CLIENT LIST'],
  'SLOTCACHE KILL': commonClientHandlers['CLIENT KILL'],
  'SLOTCACHE LOAD': ({ node, reply }) =>
    reply.text(loadReportOf(node.tracing.load, node.tracing.slowLog, usageOf(node))),

  'SLOTCACHE MONITOR'({ node, reply, session }) {
    if (!session.isLink || reply.protocol !== 3)
      return reply.error('NOPERM Only a proxy that speaks RESP3 can ask this.');
    node.tracing.addMonitor(session);
    reply.ok();
  },

  'SLOWLOG GET'(call) {
    const count = slowEntryCount(call);
    if (!Number.isNaN(count)) replySlowEntries(call.reply, call.node.tracing.slowLog.last(count));
  },

  'SLOWLOG HELP': containerHelp,
  'SLOWLOG LEN': ({ node, reply }) => reply.integer(node.tracing.slowLog.entries.size),

  'SLOWLOG RESET'({ node, reply }) {
    node.tracing.slowLog.entries.clear();
    reply.ok();
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;
