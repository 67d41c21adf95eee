/**
 * The commands that the proxy answers itself: those about the client's own connection or the proxy, not about data.
 *
 * HELLO, AUTH, SELECT, RESET and QUIT change only the session. They are not sent to servers, because clients share
 * the connections to servers. CLIENT is about the clients of the proxy, because servers see only the proxy's
 * connections. Most handlers are the same in all nodes and come from src/commands.
 */
import {
  commonClientHandlers,
  commonClusterHandlers,
  commonConnectionHandlers,
  commonServerHandlers,
  containerHelp,
  DB_OUT_OF_RANGE,
  introspectionHandlers,
} from '../../commands';
import { infoText } from '../../metrics';
import { SECTIONS } from '../reports/info';
import { askKeyspace } from './keyspace-info';
import type { LocalCall, LocalCommand } from './local-call';
import type { ProxyNode } from '../proxy-node';
import { scan } from './scan';
import type { Session } from '../clients/session';

/** By name. Commands that are not here and have no key are refused. */
export const localCommands: Readonly<Record<string, LocalCommand>> = {
  ...commonClientHandlers,
  ...commonClusterHandlers,
  ...commonConnectionHandlers,
  ...commonServerHandlers,
  ...introspectionHandlers,

  // Proxies evict no clients and touch no keys, so these two are accepted and have no effect.
  'CLIENT NO-EVICT': acceptOnOrOff,
  'CLIENT NO-TOUCH': acceptOnOrOff,

  'CONFIG RESETSTAT'(call) {
    call.node.statistics.reset();
    call.reply.ok();
  },

  'CONFIG SET'(call) {
    const error = call.node.settings.change(call.textsFrom(2), false);
    if (error === null) call.reply.ok();
    else call.reply.error(error);
  },

  INFO(call) {
    call.reply.verbatim(infoText(SECTIONS, call.node, call.textsFrom(1)));
  },

  'OBJECT HELP': containerHelp,

  SELECT(call) {
    const index = call.int32(1);
    if (Number.isNaN(index)) return;
    if (index < 0 || index >= call.node.settings.values['databases']) return call.reply.error(DB_OUT_OF_RANGE);
    call.session.database = index;
    call.reply.ok();
  },
};

/**
 * Commands without a key that the proxy answers with the help of servers. They return false if they leave the answer to
 * `localCommands`.
 */
export const askingCommands: Readonly<Record<string, (session: Session, node: ProxyNode) => boolean>> = {
  INFO: askKeyspace,
  SCAN: scan,
};

function acceptOnOrOff(call: LocalCall): void {
  if (call.onOrOff(2) !== null) call.reply.ok();
}
