import { decodeUtf8 } from '../../base';
import { clientLine } from '../../commands';
import type { Session } from './session';

/**
 * The description of a session in CLIENT LIST and in the log: one line in Redis' format.
 * `nowMs` is a time of the monotonic clock.
 */
export function clientListLine(session: Session, nowMs: number): string {
  const { connection, isReplica, unsentBytes } = session;
  return clientLine(session, {
    nowMs,
    flags: flagsOf(session),
    followsRedirects: session.followsRedirects,
    database: session.database.index,
    waitingCount: 0,
    waitingBytes: isReplica ? unsentBytes : connection.unsentBytes,
    redirect: session.tracker?.redirect ?? -1,
    user: decodeUtf8(session.user.name),
  });
}

function flagsOf(session: Session): string {
  let flags = session.isReplica ? 'S' : '';
  if (session.isFromMaster) flags += 'M';
  if (session.isMonitor) flags += 'O';
  if (session.isSubscriber) flags += 'P';
  if (session.transaction !== null) flags += 'x';
  if (session.isWaiting) flags += 'b';
  if (session.tracker !== null) flags += 't';
  if (session.tracker?.isRedirectBroken === true) flags += 'R';
  if (session.tracker?.mode === 'bcast') flags += 'B';
  if (session.watcher?.isTouched === true) flags += 'd';
  if (session.closing) flags += 'c';
  if (session.connection.localAddress.startsWith('/')) flags += 'U';
  if (session.noEvict) flags += 'e';
  if (session.noTouch) flags += 'T';
  return flags;
}
