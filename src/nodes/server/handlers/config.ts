/**
 * CONFIG subcommands that change something: settings, their file, statistics.
 *
 * `Settings` knows which settings exist, which values they accept and how the file is rewritten; the handlers turn
 * its results into replies. CONFIG GET is in src/commands/common-connection.ts.
 */
import { changeFailed, rewriteSettingsFile } from '../../../base';
import { NO_KEYS } from '../../../parts/call';
import type { Handlers, server } from '../../../commands';
import { applyListenerSettings, changedListenerSetting, LISTENER_SETTINGS } from '../../../net';
import type { ControlPlaneClient } from '../control/control-plane-client';
import type { NodeCall, NodeHandler } from '../node-call';
import { noEffectOf, withoutIgnored } from '../settings/directives';
import { FORWARD_MS_MAX } from '../settings/forwarder';

const NOT_SHARED = 'UNKNOWNOUTCOME the config servers do not answer; only this node has the change, so repeat it';

type ServerHandlers = Handlers<typeof server, NodeHandler>;

export const configHandlers: Pick<ServerHandlers, 'CONFIG RESETSTAT' | 'CONFIG REWRITE' | 'CONFIG SET'> = {
  'CONFIG RESETSTAT'(call) {
    const { eviction, expiredFields, expiredKeys } = call.keyspace;
    call.node.statistics.reset(expiredKeys, eviction.evictedKeys, expiredFields);
    call.node.hitEstimator.resetCounts();
    call.node.tracing.slowLog.total = 0;
    call.node.scripting.cache.evictions = 0;
    call.keyspace.lazyFrees.freed = 0;
    call.node.replication.feeds.sentBytes = 0;
    call.reply.ok();
  },

  'CONFIG REWRITE'(call) {
    const { node } = call;
    node.users.updateSettings();
    const error = rewriteSettingsFile(node.settings, node.configFile);
    if (error === null) {
      node.world.log('notice', 'CONFIG REWRITE executed with success.');
      call.reply.ok();
    } else {
      node.world.log('warning', `CONFIG REWRITE failed: ${error}`);
      call.reply.error(error);
    }
  },

  'CONFIG SET'(call) {
    const { settings } = call.node;
    const mayChangeProtected = call.session.isPermitted(settings.values['enable-protected-configs']);
    const warn = (message: string): void => call.node.world.log('warning', message);
    const pairs = withoutIgnored(call.textsFrom(2), warn);
    const inertBefore = settings.inertInUse();
    const listener = changedListenerSetting(call.node, pairs);
    if (listener !== undefined) return changeListeners(call, listener, pairs, mayChangeProtected);
    const error = settings.change(pairs, mayChangeProtected, LISTENER_SETTINGS);
    if (error !== null) return call.reply.error(error);
    for (const name of settings.inertInUse()) if (!inertBefore.includes(name)) warn(noEffectOf(name));
    const { controlPlane } = call.node;
    if (controlPlane !== null && !call.session.isOfDaemon) return shareChanges(call, controlPlane, pairs);
    controlPlane?.sharedSettings.noteOfDaemon(pairs);
    call.reply.ok();
  },
};

/** The reply waits until the config servers have the new values of the settings that they keep. */
function shareChanges(call: NodeCall, plane: ControlPlaneClient, pairs: readonly string[]): void {
  const { session } = call;
  const names = pairs.filter((_, i) => i % 2 === 0);
  const isKept = names.some((name) => plane.sharedSettings.keeps(name));
  const waiters = plane.sharedSettings.noteOfClient(names, session.isAtDirectPort);
  // A new name undoes nothing, and applications must start while the config servers are down.
  if (waiters.length === 0 || !call.mayBlock || (!isKept && plane.configServer === null)) return call.reply.ok();
  let unsettled = waiters.length;
  const settled = (refusal: string | null): void => {
    unsettled--;
    if (refusal !== null) session.unblock(`ERR this node has the change, but it will not last: ${refusal}`);
    else if (unsettled === 0) session.unblock(null);
  };
  call.block({
    ...NO_KEYS,
    timeoutMs: FORWARD_MS_MAX,
    replyTimeout: (writer) => (unsettled > 0 && isKept ? writer.error(NOT_SHARED) : writer.ok()),
    onEnd: () => waiters.forEach((each) => each.delete(settled)),
  });
  for (const each of waiters) each.add(settled);
}

/**
 * CONFIG SET of the settings that say where the node listens. A port opens asynchronously, so the command blocks until
 * the result is known.
 */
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
