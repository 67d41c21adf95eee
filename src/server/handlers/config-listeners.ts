/**
 * CONFIG SET of the settings that say where the node listens. A port opens asynchronously, so the command blocks until
 * the result is known. If it fails, all settings of the command get their former values.
 */
import { NO_KEYS } from '../blocking';
import type { DataNode } from '../data-node';
import type { NodeCall } from '../node-call';

export const LISTENER_SETTINGS = ['port', 'tls-port', 'bind'];
const reopening = new WeakSet<DataNode>();

/** The first of these settings that the pairs of name and value would change; undefined if there is none. */
export function changedListenerSetting({ settings }: DataNode, pairs: readonly string[]): string | undefined {
  return pairs.find(
    (name, i) =>
      i % 2 === 0 && LISTENER_SETTINGS.includes(name.toLowerCase()) && settings.getText(name) !== pairs[i + 1],
  );
}

export function changeListeners(
  call: NodeCall,
  name: string,
  pairs: readonly string[],
  mayChangeProtected: boolean,
): void {
  const { node, reply, session } = call;
  const { settings } = node;
  const failed = (reason: string): string =>
    `ERR CONFIG SET failed (possibly related to argument '${name}') - ${reason}`;
  if (node.controlPlane !== null) return reply.error(failed('the config servers know this node by its address'));
  if (!call.mayBlock) return reply.error(failed('it cannot be changed in a transaction'));
  if (reopening.has(node)) return reply.error(failed('another change of the listeners is in progress'));
  const former = pairs.map((word, i) => (i % 2 === 0 ? word : (settings.getText(pairs[i - 1]) ?? '')));
  const error = settings.change(pairs, mayChangeProtected, LISTENER_SETTINGS);
  if (error !== null) return reply.error(error);
  call.block({ ...NO_KEYS, timeoutMs: 0, replyTimeout: (writer) => writer.ok() });
  const { parked } = session;
  const reason =
    name.toLowerCase() === 'bind'
      ? 'Failed to bind to specified addresses.'
      : 'Unable to listen on this port. Check server logs.';
  void reopen(node, former).then(
    (isOpen) => session.parked === parked && session.unblock(isOpen ? null : failed(reason)),
  );
}

async function reopen(node: DataNode, former: readonly string[]): Promise<boolean> {
  const { serverSockets, settings, world } = node;
  const log = (error: unknown): void => world.log('warning', (error as Error).message);
  reopening.add(node);
  try {
    await serverSockets.reopen(settings);
    return true;
  } catch (error) {
    log(error);
    settings.change(former, true, LISTENER_SETTINGS);
    await serverSockets.reopen(settings).catch(log);
    return false;
  } finally {
    reopening.delete(node);
  }
}
