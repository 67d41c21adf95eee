/**
 * SLOTCACHE: commands that the control plane and the proxies send to a data node that the control plane manages.
 * They belong to the server family; server.ts adds them to its handlers.
 *
 * On each connection a proxy reports the epoch of the group by which it routes. So a proxy or a master that missed
 * a change of master is detected. A node that is not managed by config servers has no epoch and accepts every
 * proxy.
 */
import { containerHelp, NO_AUTH, type Handlers, type server } from '../../commands';
import type { ControlPlaneClient } from '../control/control-plane-client';
import { NOT_MANAGED } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';

const NOT_A_MASTER = 'ERR This server is not a master.';
const HOLD_MS_MAX = 600_000;

type ServerHandlers = Handlers<typeof server, NodeHandler>;
type Names =
  | 'SLOTCACHE EPOCH'
  | 'SLOTCACHE EXPECT'
  | 'SLOTCACHE ROUTED'
  | 'SLOTCACHE HELP'
  | 'SLOTCACHE HOLD'
  | 'SLOTCACHE RELEASE';

export const controlHandlers: Pick<ServerHandlers, Names> = {
  'SLOTCACHE EPOCH'(call) {
    const group = call.integer(2);
    if (Number.isNaN(group)) return;
    const epoch = call.integer(3);
    if (Number.isNaN(epoch)) return;
    const { controlPlane } = call.node;
    if (controlPlane !== null && isStale(call, controlPlane, group, epoch)) return;
    call.session.routedVersion ??= -1;
    call.reply.ok();
  },

  'SLOTCACHE EXPECT'(call) {
    if (!call.session.authenticated) return call.reply.error(NO_AUTH);
    if (call.node.runId === call.text(4)) return call.reply.ok();
    call.reply.error('WRONGNODE this is another node');
    call.session.closing = true;
  },

  'SLOTCACHE ROUTED'(call) {
    if (!call.session.authenticated) return call.reply.error(NO_AUTH);
    const version = call.integer(2);
    if (Number.isNaN(version)) return;
    call.session.routedVersion = version;
    call.reply.ok();
  },

  'SLOTCACHE HELP': containerHelp,

  'SLOTCACHE HOLD'(call) {
    const epoch = call.integer(2);
    if (Number.isNaN(epoch)) return;
    const durationMs = call.integer(3);
    if (Number.isNaN(durationMs)) return;
    if (durationMs < 1 || durationMs > HOLD_MS_MAX) {
      return call.reply.error(`ERR the time must be 1 to ${HOLD_MS_MAX} milliseconds`);
    }
    const { controlPlane, replication } = call.node;
    if (controlPlane === null) return call.reply.error(NOT_MANAGED);
    if (isStale(call, controlPlane, controlPlane.group, epoch)) return;
    if (replication.isReplica) return call.reply.error(NOT_A_MASTER);
    controlPlane.writeFreeze.begin(call, durationMs);
  },

  'SLOTCACHE RELEASE'(call) {
    const { controlPlane } = call.node;
    if (controlPlane === null) return call.reply.error(NOT_MANAGED);
    controlPlane.writeFreeze.end();
    call.reply.ok();
  },
};

/** Whether the client's epoch is older than this node's. If so, replies an error and closes the connection. */
function isStale(
  { reply, session }: NodeCall,
  controlPlane: ControlPlaneClient,
  group: number,
  epoch: number,
): boolean {
  const reason = controlPlane.checkEpoch(group, epoch);
  if (reason === null) return false;
  reply.error(`STALEEPOCH ${reason}`);
  session.closing = true;
  return true;
}
