/**
 * Pushes: writes what a client gets without a request: messages, invalidations, and the lines of MONITOR.
 *
 * A push must not land within a reply. So if the receiver's own command may be running, the push is held in a second
 * output, which the session appends before its next command or flush.
 */
import { Output } from '../../../base';
import type { Turn } from '../../../net';
import { FanOut, pushProtocolOf, type ClientMemory } from '../../../parts/sessions';
import { ReplyWriter } from '../../../resp';
import type { MessageFlow } from '../memory/message-flow';
import { TURN_OUTPUT_BYTES_UNCHECKED, type Session } from '../session';

interface PushHost {
  readonly turn: Turn;
  readonly dispatch: {
    readonly lastSession: Session | undefined;
    readonly runningCall: { readonly session: Session } | null;
  };
  readonly throttle: { readonly messages: MessageFlow };
  readonly memory: { readonly clients: ClientMemory };
  checkOutputLimit(session: Session): void;
}

export class Pushes extends FanOut<Session> {
  private readonly writer = new ReplyWriter(new Output());
  private publisher: Session | undefined;

  constructor(private readonly node: PushHost) {
    super(node);
  }

  /**
   * The writer for one push, valid until the next call; null if the client is being closed.
   * @param bytes the length of a push that may be long, or may have many receivers
   */
  to(session: Session, bytes = 0): ReplyWriter | null {
    const { node, writer } = this;
    this.flush();
    const isHeld = session === node.dispatch.lastSession || session.isSuspended || session.heldPushes !== null;
    const out = isHeld ? (session.heldPushes ??= new Output()) : session.out;
    if (out.length > TURN_OUTPUT_BYTES_UNCHECKED) node.checkOutputLimit(session);
    if (session.closing || !node.memory.clients.admitPush(session, bytes)) return null;
    node.turn.join(session);
    writer.out = out;
    writer.protocol = pushProtocolOf(session);
    return writer;
  }

  override begin(receivers: ReadonlySet<Session>): ReplyWriter {
    const writer = super.begin(receivers);
    this.publisher = this.node.dispatch.runningCall?.session;
    return writer;
  }

  /** A proxy stands for many subscribers, so publishers wait for it. */
  protected override written(session: Session): void {
    if (session.isLink) this.node.throttle.messages.fed(session, this.publisher);
  }

  protected outputOf(session: Session, bytes: number): Output | null {
    return this.to(session, bytes)?.out ?? null;
  }
}
