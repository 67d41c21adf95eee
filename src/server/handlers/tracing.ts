/**
 * MONITOR and SLOWLOG; see ../tracing/.
 */
import { containerHelp, replyBulks, unknownSubcommandOrArity, type Handlers, type server } from '../../commands';
import type { NodeHandler } from '../node-call';

const ENTRIES_DEFAULT = 10;
const BAD_COUNT = 'ERR count should be greater than or equal to -1';

export const tracingHandlers = {
  MONITOR({ mayBlock, node, reply, session }) {
    if (!mayBlock) return reply.error("ERR MONITOR isn't allowed for DENY BLOCKING client");
    if (session.isMonitor || session.isReplica) return;
    node.tracing.addMonitor(session);
    reply.ok();
  },

  'SLOWLOG GET'(call) {
    const { reply } = call;
    if (call.argc > 3) return reply.error(unknownSubcommandOrArity(call.args, 'SLOWLOG'));
    const count = call.argc === 3 ? call.clampedInteger(2, BAD_COUNT) : ENTRIES_DEFAULT;
    if (Number.isNaN(count)) return;
    if (count < -1) return reply.error(BAD_COUNT);
    const entries = call.node.tracing.slowLog.last(count === -1 ? Infinity : count);
    reply.array(entries.length);
    for (const { id, unixSeconds, microseconds, words, address, clientName } of entries) {
      reply.array(6);
      for (const number of [id, unixSeconds, microseconds]) reply.integer(number);
      replyBulks(reply, words);
      reply.text(address);
      reply.text(clientName);
    }
  },

  'SLOWLOG HELP': containerHelp,
  'SLOWLOG LEN': ({ node, reply }) => reply.integer(node.tracing.slowLog.entries.size),

  'SLOWLOG RESET'({ node, reply }) {
    node.tracing.slowLog.entries.clear();
    reply.ok();
  },
} satisfies Partial<Handlers<typeof server, NodeHandler>>;
