/**
 * CONFIG SET of `port`, `tls-port` and `bind`. The other workers follow when this one has opened the new listeners.
 */
import { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../../net';
import type { ProxyNode } from '../proxy-node';
import type { LocalCommand } from './local-call';

export function orChangeListeners(own: LocalCommand): LocalCommand {
  return (call) => {
    const { node, session } = call;
    const pairs = call.textsFrom(2);
    if (changedListenerSetting(node, pairs) === undefined) return own(call);
    if (!session.passesBarrier()) return;
    session.beginTask();
    void changeListeners(node, pairs).then((error) => {
      if (error === null) node.workers.ask('listeners', pairs, () => session.endTask((reply) => reply.ok()), true);
      else session.endTask((reply) => reply.error(error));
    });
  };
}

/** Resolves with the error, or null. */
export async function changeListeners(node: ProxyNode, pairs: readonly string[]): Promise<string | null> {
  // A worker that starts or retires must not open a port here.
  if (!node.serverSockets.isOpen) return node.settings.change(pairs, false, LISTENER_SETTINGS);
  const error = await applyListenerSettings(node, pairs, false);
  node.controlPlane?.registerAgain();
  return error;
}
