/**
 * Watch: the pinned connection on which a client watches keys. It carries only WATCH and the transaction; all commands
 * in between take the shared connection. That is correct because both wait for earlier replies, and later commands wait
 * for them.
 */
import { WATCH_INSIDE_MULTI } from '../../sessions';
import type { SlotId } from '../../slots';
import type { Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import { CROSS_SLOT } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import type { PinnedLink } from '../servers/pinned-pool';
import { errorLine, isError } from '../servers/replies';
import type { LocalCall } from './local-call';

export class Watch {
  /** Null if the keys are not watched after all. Then EXEC must fail. */
  private link: PinnedLink | null = null;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    readonly slot: SlotId,
  ) {}

  /** Ends the task of the session. */
  add(message: Uint8Array, link = this.link): void {
    const { session } = this;
    this.link = link;
    if (link === null) return session.endTask((reply) => reply.ok());
    link.isAtRest = true;
    link.select(session.database);
    link.request(message, (reply) => {
      session.endTask(link.isClosed ? (writer) => writer.ok() : reply);
      if (isError(reply)) link.close();
    });
  }

  /** For EXEC; null if the watch was lost. */
  takeLink(): PinnedLink | null {
    const { link } = this;
    if (link === null || link.isClosed || link.protocol !== this.session.reply.protocol) return null;
    this.link = null;
    link.isAtRest = false;
    return link;
  }

  end(): void {
    const { link } = this;
    this.link = null;
    link?.request(['UNWATCH'], (reply) => (isError(reply) ? link.close() : this.node.pinned.release(link)));
  }
}

export function watch(call: LocalCall): void {
  const { node, session } = call;
  if (session.transaction !== null) return call.reply.error(WATCH_INSIDE_MULTI);
  const slot = call.slotOfKeys();
  if (slot === null || !session.passesBarrier()) return;
  if (slot !== (session.watch?.slot ?? slot)) return session.refuse(CROSS_SLOT);
  const message = reencode(call.args);
  session.beginTask();
  if (session.watch !== null) return session.watch.add(message);
  const created = (session.watch = new Watch(node, session, slot));
  node.pinned.acquire(session, slot, (link) =>
    typeof link === 'string' ? session.endTask(errorLine(link)) : created.add(message, link),
  );
}
