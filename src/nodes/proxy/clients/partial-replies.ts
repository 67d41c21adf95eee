/**
 * PartialReplies: lets the first replies of a pipeline wait briefly for those of the other groups.
 *
 * Groups answer in different turns. Sending each part at once would cost the proxy and the client a system call for each
 * group, although the client usually waits for all. The wait ends when the client sends more commands, and after
 * WAIT_MS_MAX, so that a slow group does not delay the replies before its own.
 */
import type { ProxyNode } from '../proxy-node';
import type { Session } from './session';

const WAIT_MS_MAX = 2;
/** More bytes are worth a system call of their own. */
const WAITING_BYTES_MAX = 8 * 1024;

export class PartialReplies {
  /** The sessions that have waited since the timer was started. One timer serves them all. */
  private sessions: Session[] = [];
  private readonly expire = (): void => this.sendAll();

  constructor(private readonly node: Pick<ProxyNode, 'world'>) {}

  /** Whether these bytes of a session, which has outstanding replies, should wait. If so, it is flushed again later. */
  holds(session: Session, bytes: number): boolean {
    if (!session.mayGather || session.soleBackend !== null || bytes === 0 || bytes > WAITING_BYTES_MAX) return false;
    if (this.sessions.length === 0) this.node.world.timers.after(WAIT_MS_MAX, this.expire);
    this.sessions.push(session);
    return true;
  }

  private sendAll(): void {
    const { sessions } = this;
    this.sessions = [];
    for (const session of sessions) if (session.out.length > 0) session.stopGathering();
  }
}
