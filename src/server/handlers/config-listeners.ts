/**
 * CONFIG SET of the settings that say where the node listens. A port opens asynchronously, so the command blocks until
 * the result is known.
 */
import { changeFailed } from '../../base';
import { NO_KEYS } from '../../call';
import { applyListenerSettings } from '../../net';
import type { NodeCall } from '../node-call';

export function changeListeners(
  call: NodeCall,
  name: string,
  pairs: readonly string[],
  mayChangeProtected: boolean,
): void {
  const { node, reply, session } = call;
  if (node.controlPlane !== null)
    return reply.error(changeFailed(name, 'the config servers know this node by its address'));
  if (!call.mayBlock) return reply.error(changeFailed(name, 'it cannot be changed in a transaction'));
  const result = applyListenerSettings(node, pairs, mayChangeProtected);
  if (typeof result === 'string') return reply.error(result);
  call.block({ ...NO_KEYS, timeoutMs: 0, replyTimeout: (writer) => writer.ok() });
  const { parked } = session;
  void result.then((error) => session.parked === parked && session.unblock(error));
}
