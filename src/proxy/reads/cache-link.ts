/**
 * CacheLink: the connection over which the local cache fetches the values of one master and gets their invalidations.
 *
 * Both come in the order in which they happened at the server. So when a request is answered, every invalidation for a
 * write before its sending has arrived: the link is *confirmed* up to that request.
 */
import type { Group } from '../../slots';
import type { Session } from '../clients/session';
import { BAD_PART } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { invalidatedKeysOf } from '../pushes/tracking';
import { epochOf, loginOf } from '../servers/link';
import { elementsOf, errorLine, integerOf, isError } from '../servers/replies';
import { SideLink, type Answered } from '../servers/side-link';
import type { LocalCache } from './local-cache';

export class CacheLink {
  /** Requests are numbered over all links. The last one that was answered, and when it was made (monotonic ms). */
  confirmed = 0;
  confirmedMs = -Infinity;
  /** The same for the last one that was made. */
  asked = 0;
  askedMs = -Infinity;
  readonly link: SideLink;
  /** The sessions that wait for the last request. */
  private waiting: Session[] = [];

  constructor(
    private readonly node: ProxyNode,
    private readonly cache: LocalCache,
    group: Group,
  ) {
    this.link = new SideLink(node, group.master!, {
      greeting: [...loginOf(node, 3, group.master!), ...epochOf(group), ['CLIENT', 'TRACKING', 'ON']],
      pushed: (parser) => {
        cache.invalidate(invalidatedKeysOf(parser));
        return false;
      },
      closed: () => cache.invalidate(null),
    });
  }

  /** @param done gets the reply to GET, or an error, and the reply to PTTL */
  fetch(key: Uint8Array, database: number, done: (value: Uint8Array, ttlMs: number) => void): void {
    this.link.select(database);
    for (const words of [['MULTI'], ['GET', key], ['PTTL', key]]) this.link.request(words);
    this.confirm('EXEC', (reply) => {
      const [value = errorLine(BAD_PART), ttl] = elementsOf(reply);
      done(value, integerOf(ttl) ?? 0);
    });
  }

  confirm(command = 'PING', done?: Answered): void {
    const number = (this.asked = ++this.cache.requests);
    const askedMs = (this.askedMs = this.node.beginTurn());
    const waiting: Session[] = (this.waiting = []);
    this.link.request([command], (reply) => {
      if (!isError(reply)) [this.confirmed, this.confirmedMs] = [number, askedMs];
      done?.(reply);
      for (const session of waiting) session.wake();
    });
  }

  /**
   * Parks the command until a request is answered that has not left yet, so that it is later than all that the client
   * has seen.
   */
  park(session: Session): void {
    if (!this.link.inTurn) this.confirm();
    session.park();
    this.waiting.push(session);
  }
}
