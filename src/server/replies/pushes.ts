/**
 * Pushes: writes what a client gets without a request: messages, invalidations, and the lines of MONITOR.
 *
 * A push must not land within a reply. So if the receiver's own command may be running, the push is held in a second
 * output, which the session appends before its next command or flush.
 */
import { Output } from '../../base';
import type { Turn } from '../../net';
import { ReplyWriter } from '../../resp';
import { TURN_OUTPUT_BYTES_UNCHECKED, type Session } from '../session';

interface PushHost {
  readonly turn: Turn;
  readonly dispatch: { readonly lastSession: Session | undefined };
  checkOutputLimit(session: Session): void;
}

export class Pushes {
  private readonly writer = new ReplyWriter(new Output());

  constructor(private readonly node: PushHost) {}

  /** The writer for one push, valid until the next call; null if the client is being closed. */
  to(session: Session): ReplyWriter | null {
    const { node, writer } = this;
    const isHeld = session === node.dispatch.lastSession || session.isSuspended || session.heldPushes !== null;
    const out = isHeld ? (session.heldPushes ??= new Output()) : session.out;
    if (out.length > TURN_OUTPUT_BYTES_UNCHECKED) node.checkOutputLimit(session);
    if (session.closing) return null;
    node.turn.join(session);
    writer.out = out;
    writer.protocol = session.reply.protocol;
    return writer;
  }
}
