/**
 * The limits that settings put on the buffers of clients. They are for one client each, so they spare the links of proxies.
 */
import { GIB } from '../../../base';
import type { Session } from '../session';
import type { ServerSettings } from '../settings';

/** Messages for a frozen proxy cannot be held back like replies, and a node may have no `memory-limit`. */
const LINK_BYTES_MAX = GIB;
/** The throttle keeps the unsent part of a snapshot below this size, unless the replica has stopped reading. */
const SNAPSHOT_BYTES_MAX = GIB / 8;
/** Without a limit, the errors for a client that has no password and never reads could fill the memory. */
const UNAUTHENTICATED_BYTES_MAX = 64 * 1024;

/**
 * The check of `client-output-buffer-limit`.
 * Whether a client must be closed because it reads too slowly. Records when it has passed the soft limit.
 */
export function isOverOutputLimit(session: Session, { values }: ServerSettings, nowMs: number): boolean {
  const { feed, isLink, isMonitor, isReplica, isSubscriber } = session;
  const isCatchingUp = feed?.isCatchingUp === true;
  // Messages for a subscriber cannot be held back like its commands, so they count even if they wait for replicas.
  const heldBytes = isSubscriber || isMonitor ? 0 : session.heldBytes;
  const unsentBytes =
    session.unsentBytes - (isCatchingUp ? Math.min(feed.snapshotBytes, SNAPSHOT_BYTES_MAX) : heldBytes);
  if (!session.authenticated && unsentBytes > UNAUTHENTICATED_BYTES_MAX) return true;
  if (isLink) return (isSubscriber || isMonitor) && unsentBytes > LINK_BYTES_MAX;
  const limit =
    values['client-output-buffer-limit'][isReplica ? 'replica' : isSubscriber || isMonitor ? 'pubsub' : 'normal'];
  // The backlog is kept for all replicas anyway, so it costs no additional memory.
  const hardBytes = Math.max(limit.hardBytes || Infinity, isReplica ? values['repl-backlog-size'] : 0);
  if (limit.softBytes === 0 || isCatchingUp || unsentBytes < limit.softBytes) session.overSoftLimitSinceMs = 0;
  else if (session.overSoftLimitSinceMs === 0) session.overSoftLimitSinceMs = nowMs;
  const isTooLong =
    session.overSoftLimitSinceMs !== 0 && nowMs - session.overSoftLimitSinceMs >= limit.softSeconds * 1000;
  return isTooLong || unsentBytes >= Math.max(hardBytes, isCatchingUp ? feed.graceBytes : 0);
}

/** Whether the operator has chosen to close the clients that do not read. Their commands are then not held back. */
export function closesSlowReaders({ values }: ServerSettings): boolean {
  const { hardBytes, softBytes } = values['client-output-buffer-limit'].normal;
  return hardBytes > 0 || softBytes > 0 || values['maxmemory-clients'] !== 0;
}

/** With a lower limit, an operator could not connect to raise it. */
const LIMIT_BYTES_MIN = 128 * 1024;

/**
 * `maxmemory-clients` limits the buffers of all clients together.
 * Returns the largest clients, as many as must be closed. Replicas and those with CLIENT NO-EVICT are spared.
 */
export function clientsToEvict(sessions: Iterable<Session>, { values }: ServerSettings): Session[] {
  const given = values['maxmemory-clients'];
  const limit = given < 0 ? (values['maxmemory'] * -given) / 100 : given;
  if (limit === 0) return [];
  const clients = [...sessions].filter(({ isLink, isReplica }) => !isReplica && !isLink);
  let excess = clients.reduce((sum, session) => sum + bytesOf(session), 0) - Math.max(limit, LIMIT_BYTES_MIN);
  if (excess <= 0) return [];
  const evicted: Session[] = [];
  for (const session of clients.filter(({ noEvict }) => !noEvict).sort((a, b) => bytesOf(b) - bytesOf(a))) {
    if (excess <= 0 || bytesOf(session) === 0) break;
    excess -= bytesOf(session);
    evicted.push(session);
  }
  return evicted;
}

function bytesOf({ heldBytes, parser, transaction, unsentBytes }: Session): number {
  return parser.memoryBytes + (transaction?.memoryBytes ?? 0) + unsentBytes - heldBytes;
}
