/**
 * WAIT and WAITAOF: wait until replicas, or disks, have the client's writes. They belong to the generic family;
 * generic.ts adds them to its handlers.
 *
 * What they wait for, and when they are answered, is in replication/acknowledgement-waits.ts. The offset to wait
 * for is that of the client's last write. A client that has written nothing waits for replicas that have
 * acknowledged any offset, as in Redis 7.2.
 */
import { NOT_POSITIVE } from '../../../parts/call';
import type { generic, Handlers } from '../../../commands';
import { WAITAOF_WITHOUT_FILE } from '../error-replies';
import type { NodeCall, NodeHandler } from '../node-call';

const WAIT_ON_REPLICA =
  'ERR WAIT cannot be used with replica instances. Please also note that since Redis 4.0 if a replica is configured to be ' +
  'writable (which is not the default) writes to replicas are just local and are not propagated.';
const WAITAOF_ON_REPLICA =
  'ERR WAITAOF cannot be used with replica instances. Please also note that writes to replicas are just local and are not ' +
  'propagated.';

const NOT_A_LOCAL_COUNT = 'ERR value is out of range, value must between 0 and 1';

export const waitingHandlers = {
  WAIT(call) {
    const waits = waitsFor(call);
    if (waits === null) return call.reply.error(WAIT_ON_REPLICA);
    const replicas = call.int64(1);
    if (replicas === null) return;
    const timeoutMs = call.timeoutMs(2);
    if (Number.isNaN(timeoutMs)) return;
    waits.wait(call, { offset: call.session.lastWriteOffset, replicas: Number(replicas), local: null }, timeoutMs);
  },

  WAITAOF(call) {
    const { settings } = call.node;
    const waits = waitsFor(call);
    const local = call.int64(1);
    if (local === null) return;
    if (local !== 0n && local !== 1n) return call.reply.error(NOT_A_LOCAL_COUNT);
    const replicas = call.int64(2);
    if (replicas === null) return;
    if (replicas < 0n) return call.reply.error(NOT_POSITIVE);
    const timeoutMs = call.timeoutMs(3);
    if (Number.isNaN(timeoutMs)) return;
    if (waits === null) return call.reply.error(WAITAOF_ON_REPLICA);
    if (local === 1n && !settings.values['appendonly']) return call.reply.error(WAITAOF_WITHOUT_FILE);
    waits.wait(
      call,
      { offset: call.session.lastWriteOffset, replicas: Number(replicas), local: Number(local) },
      timeoutMs,
    );
  },
} satisfies Partial<Handlers<typeof generic, NodeHandler>>;

/** Returns null if this node is a replica, and has never been the master of this client. */
function waitsFor({ node: { clusterClients, replication }, session }: NodeCall) {
  if (!replication.isReplica) return replication.waits;
  return clusterClients?.waits.serves(session) === true ? clusterClients.waits : null;
}
