/**
 * Commands about the client's own connection, and about the other clients of the proxy.
 *
 * They are not sent to servers, because clients share the connections to servers. Most handlers are the same in all
 * nodes.
 */
import { commonClientHandlers, commonConnectionHandlers, DB_OUT_OF_RANGE, replyBulks } from '../../../commands';
import { trackingHandlers, waitHandlers } from '../../../parts/sessions';
import { clientInfoLine } from '../clients/client-state';
import { type ReadPolicy } from '../reads/replica-reader';
import { afterBarrier, type LocalCall, type LocalCommand, type LocalCommands } from './local-call';

export const connectionCommands: LocalCommands = {
  ...commonClientHandlers,
  ...commonConnectionHandlers,
  ...trackingHandlers,
  ...waitHandlers,

  'CLIENT INFO'({ node, reply, session }) {
    reply.verbatim(`${clientInfoLine(session, node.world.clock.monotonicMs())}\n`);
  },

  'PROXY OWN-CLIENTS': commonClientHandlers['CLIENT LIST'],

  // Proxies evict no clients and touch no keys, so these two are accepted and have no effect.
  'CLIENT NO-EVICT': acceptOnOrOff,
  'CLIENT NO-TOUCH': acceptOnOrOff,

  'CLIENT REPLY': afterBarrier((call) => {
    const { session } = call;
    const mode = (['on', 'off', 'skip'] as const).find((word) => call.is(2, word));
    if (mode === undefined) return call.syntaxError();
    if (mode !== 'skip' || session.replyMode !== 'off') session.setReplyMode(mode);
    call.reply.ok();
  }),

  'CLIENT TRACKING': withTracking(trackingHandlers['CLIENT TRACKING']),
  // The other protocol has other connections to the servers, so later commands could overtake earlier ones.
  HELLO: withTracking((call) => commonConnectionHandlers.HELLO(call)),
  RESET: afterBarrier((call) => commonConnectionHandlers.RESET(call)),

  MONITOR: afterBarrier(({ node, session }) => {
    session.beginTask();
    node.tracing.monitors.set(session, true, () => session.endTask((reply) => reply.ok()));
  }),

  PING(call) {
    const busyReply = call.node.delays.busyReplyIn(call.session.database);
    if (busyReply !== null) return call.reply.error(busyReply);
    if (!call.session.isSubscriber || call.reply.protocol === 3 || call.argc > 2)
      return commonConnectionHandlers.PING(call);
    replyBulks(call.reply, ['pong', call.byteStringsFrom(1)[0] ?? '']);
  },

  READONLY: (call) => setReadPolicy(call, 'nearest'),
  READWRITE: (call) => setReadPolicy(call, 'master'),

  'PROXY READ-YOUR-WRITES'(call) {
    const isOn = call.onOrOff(2);
    if (isOn === null) return;
    call.session.ensureReader().readsOwnWrites = isOn;
    call.reply.ok();
  },

  SELECT(call) {
    const index = call.int32(1);
    if (Number.isNaN(index)) return;
    if (index < 0 || index >= call.node.settings.values['databases']) return call.reply.error(DB_OUT_OF_RANGE);
    call.session.select(index);
    call.reply.ok();
  },
};

/** The reply waits until the servers report changes for this client. */
function withTracking(handler: LocalCommand): LocalCommand {
  return afterBarrier((call) => {
    const { node, session } = call;
    const reply = call.capture(handler);
    if (session.tracker === null) return call.reply.raw(reply);
    session.beginTask();
    node.tracing.tracking.confirm(session, (error) => session.endTask(error ?? reply));
  });
}

function setReadPolicy({ reply, session }: LocalCall, policy: ReadPolicy): void {
  session.ensureReader().policy = policy;
  reply.ok();
}

function acceptOnOrOff(call: LocalCall): void {
  if (call.onOrOff(2) !== null) call.reply.ok();
}
