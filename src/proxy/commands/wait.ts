/**
 * WAIT and WAITAOF: the least result of the groups that the client has written to.
 *
 * A server waits for the last write of the connection that asks. The client's writes took the shared connection, which
 * must not block. So a pinned connection first makes a write of its own, which is later in the stream and leaves no
 * key. If a group has failed over since the client wrote, the write may be lost, and the result is 0.
 */
import { WAIT_KEY } from '../../views';
import type { BlockingTask, Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import type { PinnedLink } from '../servers/pinned-pool';
import { elementsOf, errorLine, integerOf, isError } from '../servers/replies';
import type { LocalCall } from './local-call';

const EMPTY_WRITE = [['MULTI'], ['SET', WAIT_KEY, ''], ['DEL', WAIT_KEY], ['EXEC']];

export function wait(call: LocalCall): void {
  const { node, reply, session } = call;
  if (!session.passesBarrier()) return;
  const owners = node.backends.owners(reply.protocol);
  const written = owners.filter(({ groupBit }) => (session.writtenGroups & groupBit) !== 0);
  if (owners.length === 0) return session.refuse(node.noOwner);
  new Wait(node, session, call.argc - 2, written.length > 0 ? written : owners).begin(reencode(call.args));
}

class Wait implements BlockingTask {
  private readonly links = new Set<PinnedLink>();
  private readonly replies: Uint8Array[] = [];
  private isUnblocked = false;
  private error: Uint8Array | undefined;

  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    private readonly resultCount: number,
    private readonly masters: readonly Backend[],
  ) {}

  get isSent(): boolean {
    return this.links.size > 0;
  }

  begin(message: Uint8Array): void {
    const { pinned } = this.node;
    this.session.beginTask(this);
    for (const { group } of this.masters) {
      pinned.acquire(this.session, group, (link) =>
        typeof link === 'string' ? this.answered(errorLine(link)) : this.send(link, message),
      );
    }
  }

  unblock(error: string | null): void {
    this.isUnblocked = true;
    if (error !== null) this.error = errorLine(error);
    for (const link of this.links) this.node.pinned.retire(link);
  }

  abandon(): void {
    for (const link of this.links) link.close();
  }

  private send(link: PinnedLink, message: Uint8Array): void {
    const noteError = (reply: Buffer): unknown => isError(reply) && (this.error ??= reply);
    if (this.session.writtenGroups !== 0) for (const words of EMPTY_WRITE) link.request(words, noteError);
    this.links.add(link);
    link.isBlocked = true;
    link.request(message, (reply) => {
      this.links.delete(link);
      this.node.pinned.release(link);
      this.answered(reply);
    });
    if (this.isUnblocked) this.node.pinned.retire(link);
  }

  private answered(part: Uint8Array): void {
    const { resultCount, replies, session } = this;
    if (replies.push(part) < this.masters.length) return;
    const error = this.error ?? replies.find(isError);
    if (error !== undefined) return session.endTask(error);
    const isLost = session.lostGroups !== 0;
    const counts = Array.from({ length: resultCount }, (_, i) =>
      isLost ? 0 : Math.min(...replies.map((reply) => integerOf(elementsOf(reply)[i] ?? reply) ?? 0)),
    );
    session.lostGroups = 0;
    session.endTask((reply) => {
      if (counts.length > 1) reply.array(counts.length);
      for (const count of counts) reply.integer(count);
    });
  }
}
