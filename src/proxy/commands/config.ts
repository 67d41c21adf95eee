/**
 * CONFIG is about the proxy. But applications and tools also use a few settings of the servers, such as
 * `notify-keyspace-events`. Those that `server-settings` names are read from one master, and set at all members, so
 * that they outlast a failover.
 */
import { ascii, globMatch } from '../../base';
import { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../../net';
import { reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import { isError } from '../servers/replies';
import { toAnyGroup } from './fan-out';
import type { LocalCommand } from './local-call';

/** Job queues and redis-benchmark check these. */
const ALWAYS_READABLE = ['appendonly', 'maxmemory', 'maxmemory-policy', 'save'];

export function orGetFromServer(own: LocalCommand): LocalCommand {
  return (call) =>
    call.textsFrom(2).every((name) => isOfServers(call.node, name, ALWAYS_READABLE)) ? toAnyGroup(call) : own(call);
}

export function orSetAtServers(own: LocalCommand): LocalCommand {
  return (call) => {
    const { args, node, session } = call;
    if (!call.textsFrom(2).every((name, i) => i % 2 === 1 || isOfServers(node, name, []))) return own(call);
    if (!session.passesBarrier()) return;
    session.beginTask();
    const members = node.router.view.groups.flatMap((group) => group.members);
    node.sideLinks.askEach(members, reencode(args), (replies) => session.endTask(replies.find(isError) ?? replies[0]));
  };
}

/** A name with wildcards could match more at the server, so it is the proxy's. */
function isOfServers({ settings }: ProxyNode, name: string, more: readonly string[]): boolean {
  if (!/^[\w-]{1,100}$/.test(name) || settings.canonicalName(name) !== null) return false;
  return [...settings.values['server-settings'], ...more].some((pattern) =>
    globMatch(ascii(pattern), 0, pattern.length, ascii(name), 0, name.length, true),
  );
}

/**
 * CONFIG SET of `port`, `tls-port` and `bind`. The other workers follow when this one has opened the new listeners.
 */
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
