/**
 * ParkedSessions: the sessions whose next command waits for its server, and the bytes that they keep.
 *
 * The proxy cannot send commands to a server while its group changes the master, while the server is unreachable, or
 * while the proxy has no lease. Then a command for this server waits in its session together with everything that the
 * client sent after it, so the order is kept. The client is not read from meanwhile. Commands for other groups are
 * not affected. While a master changes, this happens:
 *
 *     planned change     the group is `switching`. New commands are parked; those in flight get 1 s to finish. Then
 *                        the proxy reports that the view is in force, and the change continues
 *     failover           the group is `failing-over`. New commands are parked; those in flight fail at once, with
 *                        UNKNOWNOUTCOME if they were sent, else with CLUSTERDOWN
 *     new master known   parked commands are sent to it, in the order of each client
 *     hold-timeout over  parked commands for this server are refused with CLUSTERDOWN, and so are new ones, until
 *                        the server is ready, its group changes state, or the proxy gets a new lease
 *
 * Whenever something has changed for a server, all parked sessions try again in one turn. A command that still cannot
 * be sent stays parked. If a command would exceed `hold-bytes`, it is refused at once. The timeout runs from
 * the first command that is parked for a server (`Backend.commandWaits`).
 */
import type { Flushable } from '../../net';
import type { Session } from './session';

export class ParkedSessions implements Flushable {
  inTurn = false;
  /** The parked sessions in the order in which they were parked, with the bytes that each keeps. */
  private readonly sessions = new Map<Session, number>();
  private bytes = 0;

  get sessionCount(): number {
    return this.sessions.size;
  }

  /** Bytes of all commands that wait. */
  get bytesKept(): number {
    return this.bytes;
  }

  /** Adds a session that keeps so many bytes, or updates its bytes. */
  add(session: Session, bytes: number): void {
    this.bytes += bytes - (this.sessions.get(session) ?? 0);
    this.sessions.set(session, bytes);
  }

  /** Removes a session that does not wait any more. */
  remove(session: Session): void {
    this.bytes -= this.sessions.get(session) ?? 0;
    this.sessions.delete(session);
  }

  /** At the end of the turn: lets all sessions try again. */
  flush(): void {
    for (const session of Array.from(this.sessions.keys())) session.resume();
  }
}
