/**
 * The line that CLIENT LIST and the log have for a session: Redis' fields, and `owed`, the replies that the client
 * waits for.
 */
import { clientLine } from '../../commands';
import type { Session } from './session';

/** Returns the line of `session` at `nowMs` of the monotonic clock. */
export function clientListLine(session: Session, nowMs: number): string {
  const { connection } = session;
  const line = clientLine({
    id: session.id,
    connection,
    name: session.name,
    nowMs,
    createdMs: session.createdMs,
    lastActiveMs: session.lastActiveMs,
    flags: flagsOf(session),
    database: session.database,
    parser: session.parser,
    replyBytes: session.out.length,
    waitingCount: session.tickets.length,
    waitingBytes: session.keptBytes + connection.unsentBytes,
    transaction: session.transaction,
    subscriptions: session.subscriptions,
    redirect: session.tracker?.redirect ?? -1,
    user: session.user.name,
    lastSpec: session.lastSpec,
    protocol: session.reply.protocol,
    libraryName: session.libraryName,
    libraryVersion: session.libraryVersion,
  });
  return `${line} owed=${session.owed}`;
}

function flagsOf(session: Session): string {
  const flags = {
    O: session.isMonitor,
    P: session.isSubscriber,
    x: session.transaction !== null,
    b: session.parkedCommand !== null || session.blocked !== null,
    t: session.tracker !== null,
    c: session.closing,
    U: session.connection.localAddress.startsWith('/'),
    r: session.reader?.policy === 'nearest',
  };
  return Object.entries(flags)
    .map(([letter, isSet]) => (isSet ? letter : ''))
    .join('');
}
