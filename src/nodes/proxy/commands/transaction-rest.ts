/**
 * TransactionRest: runs the commands of a transaction that no server gets within it, such as INFO and CLIENT SETNAME, after
 * the servers have run the others. They take their usual path, so they cannot harm a shared connection.
 *
 * Such a command may have to wait. Then the session is parked, and Dispatch calls `proceed` instead of running the parked
 * command. The reply to EXEC is collected aside, so that no push gets between its elements.
 */
import { Output } from '../../../base';
import { ReplyWriter } from '../../../resp';
import type { Session } from '../clients/session';
import { BAD_PART } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { errorLine } from '../servers/replies';
import type { Step } from './transaction-steps';

export class TransactionRest {
  private readonly collected = new Output();
  private next = 0;
  private nextSent = 0;

  /** @param elements the replies to `sent`, which are some of `steps` */
  constructor(
    private readonly node: ProxyNode,
    private readonly session: Session,
    private readonly steps: readonly Step[],
    private readonly sent: readonly Step[],
    private readonly elements: readonly Uint8Array[],
  ) {
    new ReplyWriter(this.collected).array(steps.length);
    session.park('callback', steps[0].args);
  }

  proceed(): void {
    const { collected, node, session, steps } = this;
    session.replyInto(collected);
    while (this.next < steps.length) {
      const step = steps[this.next];
      session.turnTo(step.args);
      if (step === this.sent[this.nextSent]) this.write(this.elements[this.nextSent++] ?? errorLine(BAD_PART));
      else node.dispatch.runDeferred(session);
      if (session.parkedCommand !== null) return;
      this.next++;
      if (collected.length > node.outputBytesMax) return session.kill();
      if (session.isWaiting) return session.park();
    }
    if (!session.passesBarrier()) return;
    session.setReplyMode(session.replyMode);
    session.reply.raw(collected.take());
    session.endTransaction();
    // An invalidation may have overtaken the reply.
    for (const { spec, args } of this.sent) node.tracing.tracking.afterPinned(session, spec, args);
    node.tracing.tracking.afterReply(session);
  }

  private write(element: Uint8Array): void {
    const { session } = this;
    session.beginReply();
    session.reply.raw(element);
    session.endReply();
  }
}
