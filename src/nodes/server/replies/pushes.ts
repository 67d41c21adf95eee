/**
 * Pushes: writes what a client gets without a request: messages, invalidations, and the lines of MONITOR.
 *
 * A push must not land within a reply. So if the receiver's own command may be running, the push is held in a second
 * output, which the session appends before its next command or flush.
 *
 * Consecutive pushes for the same receivers are collected and copied as one piece, because a pipeline of PUBLISH would
 * otherwise visit each subscriber once per message. `flush` must be called before a receiver can get anything else.
 */
import { Output } from '../../../base';
import type { Turn } from '../../../net';
import type { ClientMemory } from '../../../parts/sessions';
import { replyTypes, ReplyWriter } from '../../../resp';
import { TURN_OUTPUT_BYTES_UNCHECKED, type Session } from '../session';

const { ARRAY, PUSH } = replyTypes;
export const COLLECTED_BYTES_MAX = 8 * 1024;

interface PushHost {
  readonly turn: Turn;
  readonly dispatch: { readonly lastSession: Session | undefined };
  readonly memory: { readonly clients: ClientMemory };
  checkOutputLimit(session: Session): void;
}

export class Pushes {
  inTurn = false;
  private readonly writer = new ReplyWriter(new Output());
  private readonly collected = new ReplyWriter(new Output());
  /** The position of each collected push. Only its first byte depends on the protocol. */
  private readonly starts: number[] = [];
  private receivers: ReadonlySet<Session> | null = null;

  constructor(private readonly node: PushHost) {}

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
    writer.protocol = session.reply.protocol;
    return writer;
  }

  /** The writer for one push of bulk strings to several clients. The set must not change before `flush`. */
  toAll(receivers: ReadonlySet<Session>): ReplyWriter {
    const { collected } = this;
    if (receivers !== this.receivers || collected.out.length > COLLECTED_BYTES_MAX) this.flush();
    this.receivers = receivers;
    this.starts.push(collected.out.length);
    this.node.turn.join(this);
    return collected;
  }

  flush(): void {
    if (this.receivers !== null) this.copyTo(this.receivers);
  }

  private copyTo(receivers: ReadonlySet<Session>): void {
    const { out } = this.collected;
    const { length } = out;
    const bytes = length === out.position ? out.buffer : out.take();
    this.receivers = null;
    out.position = 0;
    for (const session of receivers) {
      const type = session.reply.protocol === 3 ? PUSH : ARRAY;
      if (bytes[0] !== type) for (const start of this.starts) bytes[start] = type;
      this.to(session, length)?.out.bytes(bytes, 0, length);
    }
    this.starts.length = 0;
  }
}
