/**
 * The check of `client-output-buffer-limit`.
 */
import type { Session } from './session';
import type { ServerSettings } from './settings';

/** Without a limit, the errors for a client that has no password and never reads could fill the memory. */
const UNAUTHENTICATED_BYTES_MAX = 64 * 1024;

/** Whether a client must be closed because it reads too slowly. Records when it has passed the soft limit. */
export function isOverOutputLimit(session: Session, { values }: ServerSettings, nowMs: number): boolean {
  const { isMonitor, isReplica, isSubscriber, unsentBytes } = session;
  if (!session.authenticated && unsentBytes > UNAUTHENTICATED_BYTES_MAX) return true;
  const limit =
    values['client-output-buffer-limit'][isReplica ? 'replica' : isSubscriber || isMonitor ? 'pubsub' : 'normal'];
  // The backlog is kept for all replicas anyway, so it costs no additional memory.
  const hardBytes = Math.max(limit.hardBytes || Infinity, isReplica ? values['repl-backlog-size'] : 0);
  if (limit.softBytes === 0 || unsentBytes < limit.softBytes) session.overSoftLimitSinceMs = 0;
  else if (session.overSoftLimitSinceMs === 0) session.overSoftLimitSinceMs = nowMs;
  const isTooLong =
    session.overSoftLimitSinceMs !== 0 && nowMs - session.overSoftLimitSinceMs >= limit.softSeconds * 1000;
  return isTooLong || unsentBytes >= hardBytes;
}
