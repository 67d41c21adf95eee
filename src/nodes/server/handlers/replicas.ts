/**
 * Commands that replicas send to their master, and ROLE. They belong to the server family; server.ts adds them to
 * its handlers.
 *
 * PSYNC or SYNC turns a client into a replica. From then on it receives the replication stream, which contains no
 * replies. So REPLCONF ACK has no reply, and neither has a PSYNC or SYNC of a connection that is already a replica.
 * The conditions, their order and the texts are Redis'.
 */
import { parseInt64, parseInteger } from '../../../base';
import { isPrintable, type Handlers, type server } from '../../../commands';
import {
  memberIn,
  NEWEST_RELEASE,
  OBSERVER,
  releaseOfVersion,
  BUDGET_LEVEL,
  CODEC_LEVEL,
  STREAM_LEVEL,
  TAKES_STALE,
  TELL_END,
} from '../../../parts/replication';
import type { NodeCall, NodeHandler } from '../node-call';
import { replyRole } from '../replication/info';

const NO_MASTER_LINK = "NOMASTERLINK Can't SYNC while not connected with my master";
const NO_SYNC_IN_FAILOVER = "NOMASTERLINK Can't SYNC while failing over";
const SYNC_WITH_PENDING_OUTPUT = 'ERR SYNC and PSYNC are invalid with pending output';
const FILTER_NEEDS_END_MARK = 'ERR Filtered replica requires EOF capability';
const FAILOVER_OF_MASTER = "ERR PSYNC FAILOVER can't be sent to a master.";
const FAILOVER_OF_OTHER_STREAM = 'ERR PSYNC FAILOVER replid must match my replid.';

/** The longest valid host name. */
const ADDRESS_BYTES_MAX = 255;
const PORT_MAX = 65535;
const ID_LENGTH = 40;
/**
 * INFO and the log show what a replica reports about itself, and others connect to that address. So it must be
 * valid.
 */
const BAD_PORT = 'ERR REPLCONF listening-port provided by replica instance is not a valid port';
const BAD_ADDRESS = 'ERR REPLCONF ip-address provided by replica instance is not a valid address';

type ServerHandlers = Handlers<typeof server, NodeHandler>;

export const replicasHandlers: Pick<ServerHandlers, 'PSYNC' | 'REPLCONF' | 'ROLE' | 'SYNC'> = {
  PSYNC(call) {
    const { node, session } = call;
    const { replication } = node;
    if (session.isReplica) return;
    const id = sanitizedId(call.shortText(1));
    if (call.argc > 3 && call.is(3, 'failover')) {
      node.world.log('notice', `Failover request received for replid ${id}.`);
      if (!replication.isReplica) return call.reply.error(FAILOVER_OF_MASTER);
      if (id !== replication.history.id) return call.reply.error(FAILOVER_OF_OTHER_STREAM);
      replication.promote();
      node.world.log('notice', `MASTER MODE enabled (failover request from '${session.describe()}')`);
    }
    if (!mayBecomeReplica(call)) return;
    const nextByte = call.int64(2);
    if (nextByte === null) return;
    const feed = session.ensureFeed();
    replication.older.identify(feed, () => {
      // The state of the node may have changed meanwhile. The replica will reconnect and get the error.
      if (reasonAgainstSyncs(node) !== null) session.kill();
      else replication.syncs.acceptPsync(session, feed, id, Number(nextByte) - 1);
      node.smallerReplicas.review();
    });
  },

  REPLCONF(call) {
    if (call.argc % 2 === 0) return call.syntaxError();
    if (call.argc > 1 && call.is(1, 'ack')) return acknowledge(call);
    if (call.argc > 1 && call.is(1, 'getack')) return;
    for (let i = 1; i < call.argc; i += 2) if (!readReplicaProperty(call, i)) return;
    call.reply.ok();
  },

  ROLE(call) {
    replyRole(call.node, call.reply);
  },

  SYNC(call) {
    const { node, session } = call;
    if (session.isReplica || !mayBecomeReplica(call)) return;
    const feed = session.ensureFeed();
    feed.isOld = true;
    node.replication.syncs.startFullSync(session, feed);
  },
};

/** Sanitizes a replication id for the log. No valid id is longer or has other characters. */
function sanitizedId(text: string): string {
  return text
    .slice(0, ID_LENGTH)
    .replace(/[^\x21-\x7e]/g, '.')
    .toLowerCase();
}

/** Why the node accepts no replica at present; null if it does. */
function reasonAgainstSyncs({ controlPlane, replication }: NodeCall['node']): string | null {
  if (replication.manualFailover.isUnderWay) return NO_SYNC_IN_FAILOVER;
  // Replicas retry. A master that has lost its data must not be copied before the control plane has confirmed that
  // it is the master.
  if (controlPlane?.isPending === true) return NO_MASTER_LINK;
  return replication.isReplica && !replication.replicaRole.isSynchronised ? NO_MASTER_LINK : null;
}

/** Whether a client may become a replica now; false after the error reply. */
function mayBecomeReplica({ node, reply, session }: NodeCall): boolean {
  const feed = session.ensureFeed();
  const isRescue = feed.takesStale && feed.wantsOnlySnapshot && !node.persistence.isSuspended;
  let error = isRescue ? null : reasonAgainstSyncs(node);
  // Replies that are still in our own output would follow the beginning of the replication stream. Those that the socket
  // has accepted leave before it, even if a TLS socket reports them as unsent.
  if (session.out.length > 0) error ??= SYNC_WITH_PENDING_OUTPUT;
  if (feed.wantsFiltered && !feed.knowsEndMark) error ??= FILTER_NEEDS_END_MARK;
  if (error === null) {
    node.world.log('notice', `Replica ${feed.name} asks for synchronization`);
    return true;
  }
  reply.error(error);
  return false;
}

/** REPLCONF ACK offset [FACK offset]. */
function acknowledge(call: NodeCall): void {
  const { node, session } = call;
  if (session.feed === null || !session.feed.isAttached) return;
  const diskOffset = call.argc > 4 && call.is(3, 'fack') ? parseInteger(call.arg(4)) : NaN;
  node.replication.feeds.acknowledge(session.feed, parseInteger(call.arg(2)), diskOffset);
}

/**
 * Stores the property of the replica that argument i names, with the value in the next argument; false after the
 * error reply.
 */
function readReplicaProperty(call: NodeCall, i: number): boolean {
  const feed = call.session.ensureFeed();
  const value = i + 1;
  if (call.is(i, 'listening-port')) {
    const port = call.int64(value);
    if (port === null) return false;
    if (port < 0n || port > PORT_MAX) return call.fail(BAD_PORT);
    feed.listeningPort = Number(port);
  } else if (call.is(i, 'ip-address')) {
    const { length } = call.arg(value);
    if (length > ADDRESS_BYTES_MAX) return call.fail(tooLongAddress(length));
    const address = call.shortText(value);
    if (!isPrintable(address)) return call.fail(BAD_ADDRESS);
    feed.announcedAddress = address;
  } else if (call.is(i, 'capa')) {
    // Other capabilities, of later Redis versions, are ignored.
    if (call.is(value, 'eof')) feed.knowsEndMark = true;
    else if (call.is(value, 'psync2')) feed.knowsPsync2 = true;
    else if (call.is(value, OBSERVER)) feed.isObserver = true;
    else if (call.is(value, TAKES_STALE)) feed.takesStale = true;
    else if (call.is(value, BUDGET_LEVEL)) feed.knowsBudget = true;
    else if (call.is(value, TELL_END)) feed.awaitsEnd = true;
    else if (call.is(value, CODEC_LEVEL)) feed.knowsCodec = true;
    else if (call.is(value, STREAM_LEVEL)) feed.release = NEWEST_RELEASE;
    else Object.assign(feed, memberIn(call.shortText(value)));
  } else if (call.is(i, 'version')) {
    feed.version = call.shortText(value);
    feed.release ??= releaseOfVersion(feed.version);
  } else if (call.is(i, 'rdb-only')) {
    const flag = parseInt64(call.arg(value));
    if (flag !== 0n && flag !== 1n) return call.fail('ERR value is out of range, must between 0 and 1');
    feed.wantsOnlySnapshot = flag === 1n;
  } else if (call.is(i, 'rdb-filter-only')) {
    const filters = call.shortText(value).split(' ').filter(Boolean);
    const unknown = filters.find((filter) => filter.toLowerCase() !== 'functions');
    if (unknown !== undefined) return call.fail(cannotFilterBy(unknown));
    feed.wantsKeys = false;
    feed.wantsFunctions = filters.length > 0;
  } else {
    return call.fail(unknownReplicaOption(call.shortText(i)));
  }
  return true;
}

/** For an unknown option of REPLCONF. */
function unknownReplicaOption(option: string): string {
  return `ERR Unrecognized REPLCONF option: ${option}`;
}

/** For an unknown filter of REPLCONF RDB-FILTER-ONLY. */
function cannotFilterBy(filter: string): string {
  return `ERR Unsupported rdb-filter-only option: ${filter}`;
}

/** For REPLCONF IP-ADDRESS. */
function tooLongAddress(bytes: number): string {
  return `ERR REPLCONF ip-address provided by replica instance is too long: ${bytes} bytes`;
}
