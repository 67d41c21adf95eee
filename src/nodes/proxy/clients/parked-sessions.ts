/**
 * ParkedSessions: the sessions whose next command waits for its server, and the bytes that they keep.
 *
 * The proxy cannot send commands to a server while its group changes the master, while the server is unreachable or
 * does not keep up, or while the proxy lacks a lease. Then a command for this server waits in its session together with
 * everything that the client sent after it, so the order is kept. Little more is read from it (presence.ts). Commands for
 * other groups are not affected. While a master changes, this happens:
 *
 *     planned change     the group is `switching`. New commands are parked; those in flight may finish. Then
 *                        the proxy reports that the view is in force, and the change continues
 *     failover           the group is `failing-over`. New commands are parked; for those in flight, see retries.ts
 *     new master known   parked commands are sent to it, in the order of each client
 *     hold-timeout over  parked commands for this server are refused with CLUSTERDOWN, and so are new ones, until
 *                        the server is ready, its group changes state, or the proxy gets a new lease
 *
 * When a server takes commands again, its sessions continue in the order in which they were parked, until it is full.
 * `hold-bytes` applies as soon as a server is away, also to commands that were parked while it was only full or being
 * connected. The timeout runs from the first command that is parked for a server (`Backend.commandWaits`).
 */
import { assert, MIB, sum } from '../../../base';
import type { Flushable } from '../../../net';
import { HELD_TOO_MUCH } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import type { Session } from './session';

/** A session has more only after presence.ts has read on. That must not take the room of other clients. */
const UNREAD_BYTES_COUNTED = MIB;

export class ParkedSessions implements Flushable {
  inTurn = false;
  /** Bytes of all commands that wait for a server that is away. */
  bytesKept = 0;
  /** The sessions are in the order in which they were parked. */
  private readonly sessions = new Map<Session, { readonly server: Backend; readonly version: number; bytes: number }>();

  constructor(private readonly node: ProxyNode) {}

  get sessionCount(): number {
    return this.sessions.size;
  }

  has(session: Session): boolean {
    return this.sessions.has(session);
  }

  /** Parks the current command of the session, or refuses it. */
  add(session: Session, server: Backend): void {
    const { commandEnd, commandStart } = session.command;
    const mayWait =
      !server.isAway || this.bytesKept + commandEnd - commandStart <= this.node.settings.values['hold-bytes'];
    if (!mayWait) return session.refuse(HELD_TOO_MUCH);
    session.park('server');
    // A server that is only slow, or is being connected, is no reason to distrust a client that has closed its sending side.
    if (!server.isAllowed || server.state === 'broken') session.presence.noteDelay();
    this.sessions.set(session, { server, version: this.node.knownVersion, bytes: 0 });
    server.commandWaits();
  }

  /** Must be called when a parked session has kept its unread commands. */
  countBytes(session: Session): void {
    const entry = this.sessions.get(session);
    if (entry === undefined || !entry.server.isAway) return;
    this.bytesKept -= entry.bytes;
    entry.bytes = session.parkedCommand!.commandEnd + Math.min(session.parser.bufferedBytes, UNREAD_BYTES_COUNTED);
    this.bytesKept += entry.bytes;
  }

  remove(session: Session): void {
    this.bytesKept -= this.sessions.get(session)?.bytes ?? 0;
    this.sessions.delete(session);
    assert(this.sessions.size > 0 || this.bytesKept === 0, 'only parked sessions keep bytes');
  }

  flush(): void {
    for (const [session, { bytes, server, version }] of Array.from(this.sessions)) {
      const isUncounted = server.isAway && bytes === 0;
      if (isUncounted || !server.isParking || version !== this.node.knownVersion) session.resume();
    }
  }

  checkInvariants(): void {
    assert(this.bytesKept === sum([...this.sessions.values()], ({ bytes }) => bytes), 'parked bytes are counted');
    for (const { server } of this.sessions.values())
      assert(server.isParking || this.inTurn, 'sessions go on when their server stops parking');
  }
}
