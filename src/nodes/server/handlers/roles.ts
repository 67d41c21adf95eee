/**
 * Commands that change replication roles: REPLICAOF, SLAVEOF and FAILOVER. They belong to the server family;
 * server.ts adds them to its handlers.
 *
 * REPLICAOF also changes the setting `replicaof`. CONFIG SET cannot change that setting, and CONFIG REWRITE writes
 * it. Sentinel sends both in one transaction, so the later commands of a transaction must see the new role.
 */
import {
  FLAG_MAY_REPLICATE,
  FLAG_RUNS_SCRIPT,
  FLAG_WRITE,
  NOT_AN_INTEGER,
  SYNTAX_ERROR,
  type Handlers,
  type server,
} from '../../../commands';
import type { NodeCall, NodeHandler } from '../node-call';
import { isAt, type ManualFailoverRequest } from '../replication/manual-failover';
import type { MasterAddress } from '../replication/replication';

const INVALID_PORT = 'ERR Invalid master port';
const NOT_FOR_REPLICAS = 'ERR Command is not valid when client is a replica.';
const NOT_DURING_FAILOVER = 'ERR REPLICAOF not allowed while failing over.';
const ALREADY_CONNECTED = 'OK Already connected to specified master';
const PORT_MAX = 65535;

const TIMEOUT_NOT_POSITIVE = 'ERR FAILOVER timeout must be greater than 0';
const NO_FAILOVER = 'ERR No failover in progress.';
const IN_PROGRESS = 'ERR FAILOVER already in progress.';
const OF_REPLICA = 'ERR FAILOVER is not valid when server is a replica.';
const WITHOUT_REPLICAS = 'ERR FAILOVER requires connected replicas.';
const FORCE_NEEDS_MORE =
  'ERR FAILOVER with force option requires both a timeout and target HOST and IP to be specified.';
const NO_SUCH_REPLICA = 'ERR FAILOVER target HOST and PORT is not a replica.';
const REPLICA_NOT_ONLINE = 'ERR FAILOVER target replica is not online.';

type ServerHandlers = Handlers<typeof server, NodeHandler>;

export const rolesHandlers: Pick<ServerHandlers, 'FAILOVER' | 'REPLICAOF' | 'SLAVEOF'> = {
  FAILOVER(call) {
    const { manualFailover } = call.node.replication;
    if (call.argc === 2 && call.is(1, 'abort')) {
      if (!manualFailover.isUnderWay) return call.reply.error(NO_FAILOVER);
      outsideWrites(call, () => manualFailover.abort('Failover manually aborted'));
      return call.reply.ok();
    }
    const request = parseFailover(call);
    if (request === null) return;
    const refusal = failoverError(call, request);
    if (refusal !== null) return call.reply.error(refusal);
    manualFailover.begin(request);
    call.reply.ok();
  },
  REPLICAOF: changeMaster,
  SLAVEOF: changeMaster,
};

function changeMaster(call: NodeCall): void {
  const { node, reply, session } = call;
  const { replication } = node;
  if (replication.manualFailover.isUnderWay) return reply.error(NOT_DURING_FAILOVER);
  const { master } = replication.requestedRole ?? replication;
  if (call.is(1, 'no') && call.is(2, 'one')) {
    if (master !== null) {
      changeRole(call, null);
      node.world.log('notice', `MASTER MODE enabled (user request from '${session.describe()}')`);
    }
    return reply.ok();
  }
  if (session.isReplica) return reply.error(NOT_FOR_REPLICAS);
  const port = call.clampedInteger(2, INVALID_PORT);
  if (Number.isNaN(port)) return;
  if (port < 0 || port > PORT_MAX) return reply.error(INVALID_PORT);
  const host = call.text(1);
  const isSame = master !== null && master.host.toLowerCase() === host.toLowerCase() && master.port === port;
  // After an error the operator's command is a request to try again now.
  if (isSame && replication.replicaRole.error === '') {
    node.world.log(
      'notice',
      'REPLICAOF would result into synchronization with the master we are already connected with. No operation performed.',
    );
    return reply.simple(ALREADY_CONNECTED);
  }
  changeRole(call, { host, port });
  node.world.log('notice', `REPLICAOF ${host}:${port} enabled (user request from '${session.describe()}')`);
  reply.ok();
}

/** The settings, ROLE and INFO show the new role at once, even if the change has to wait. */
function changeRole(call: NodeCall, master: MasterAddress | null): void {
  const { replication, settings } = call.node;
  const request = { master };
  replication.requestedRole = request;
  settings.set('replicaof', master === null ? ['no', 'one'] : [master.host, String(master.port)], 'client');
  outsideWrites(call, () => {
    if (replication.requestedRole !== request) return;
    replication.requestedRole = null;
    if (master === null) replication.promote();
    else replication.follow(master);
  });
}

/** Changes the role now, or after the transaction if that writes: its writes are one unit of one stream. */
function outsideWrites({ isReplay, node, session }: NodeCall, change: () => void): void {
  const { transaction } = session;
  const mayWrite = ((transaction?.flags ?? 0) & (FLAG_WRITE | FLAG_MAY_REPLICATE | FLAG_RUNS_SCRIPT)) !== 0;
  if (mayWrite || isReplay || node.journal.hasPartialUnit) return node.tasks.betweenCommands(change);
  change();
  // The change has committed the journal. If a later read deletes an expired key, its SELECT begins the unit anew.
  if (transaction !== null) node.journal.forgetDatabase();
}

/** The options of FAILOVER; null after the error reply. */
function parseFailover(call: NodeCall): ManualFailoverRequest | null {
  let target: MasterAddress | null = null;
  let timeoutMs: number | null = null;
  let isForced = false;
  for (let i = 1; i < call.argc; i++) {
    if (call.is(i, 'timeout') && i + 1 < call.argc && timeoutMs === null) {
      timeoutMs = call.clampedInteger(++i, NOT_AN_INTEGER);
      if (Number.isNaN(timeoutMs)) return null;
      if (timeoutMs <= 0) return call.failWith(null, TIMEOUT_NOT_POSITIVE);
    } else if (call.is(i, 'to') && i + 2 < call.argc && target === null) {
      const port = call.clampedInteger(i + 2, NOT_AN_INTEGER);
      if (Number.isNaN(port)) return null;
      target = { host: call.text(i + 1), port };
      i += 2;
    } else if (call.is(i, 'force') && !isForced) {
      isForced = true;
    } else {
      return call.failWith(null, SYNTAX_ERROR);
    }
  }
  return { target, timeoutMs, isForced };
}

/** The error if the failover cannot begin now, else null. */
function failoverError({ node }: NodeCall, { target, timeoutMs, isForced }: ManualFailoverRequest): string | null {
  const { feeds, manualFailover, isReplica } = node.replication;
  if (manualFailover.isUnderWay) return IN_PROGRESS;
  if (isReplica) return OF_REPLICA;
  if (feeds.all.length === 0) return WITHOUT_REPLICAS;
  if (isForced && (timeoutMs === null || target === null)) return FORCE_NEEDS_MORE;
  if (target === null) return null;
  const replica = feeds.all.find((feed) => isAt(feed, target));
  if (replica === undefined) return NO_SUCH_REPLICA;
  return replica.state === 'online' ? null : REPLICA_NOT_ONLINE;
}
