/**
 * Relay: gives a session commands that come from code, and returns their replies to that code.
 *
 * The rest of the proxy treats the session as any client. What would leave for the socket is parsed instead, and each reply is given
 * to the oldest request. In RESP2 a push looks like a reply, so a marker is written before each push.
 */
import Denque from 'denque';
import { ascii, copyBytes, type ByteSink } from '../../../base';
import { NO_CONNECTION } from '../../../net';
import type { User } from '../../../parts/acl';
import { REPLY, ReplyParser, replyTypes, type ReceivedCommand } from '../../../resp';
import { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';

/** The reply to a command such as SUBSCRIBE, which is answered by pushes alone. */
export const NO_REPLY = Buffer.alloc(0);
export const PUSH_MARKER = ascii('>0\r\n');

export interface Request {
  readonly scriptLimits: string;
  /** Dispatches one command. If that may have no reply, no other request may follow before `take`. */
  perform(): void;
  /** @param reply null if the session ends without one */
  take(reply: Buffer | null): void;
  /** If it is present, it gets the reply without a copy, and `take` is called only if there is none. */
  takeBytes?(buffer: Uint8Array, start: number, end: number): void;
  /**
   * Offers the `wire` of the session, which has so many replies and no error. Returns whether it has taken them.
   * A request with this method may be sent many times, but no other may follow before it has all its replies.
   */
  takeWire?(replies: number): boolean;
}

export class Relay {
  private readonly unsent = new Denque<Request>();
  private readonly sent = new Denque<Request>();
  private readonly replies = new ReplyParser();
  private readonly sink: ByteSink = {
    write: (bytes) => this.parse(bytes, bytes.length),
    writeShort: (bytes, length) => this.parse(bytes, length),
  };
  private expectsPush = false;

  constructor(
    private readonly node: ProxyNode,
    readonly session: Session,
    private readonly pushed: (push: Buffer) => void,
  ) {}

  /**
   * Makes a session for the commands that middleware adds for one client. They cannot take the client's own session, which may
   * be in a transaction, subscribed, blocked or closed.
   */
  static aside(node: ProxyNode): Relay {
    const destroy = (): void => node.world.timers.endOfTurn(() => session.closed());
    const session = new Session(0, node, { ...NO_CONNECTION, destroy });
    const relay = new Relay(node, session, () => undefined);
    session.handTo(relay);
    session.setAuthenticated(true);
    session.ensureReader().policy = 'master';
    return relay;
  }

  request(request: Request): void {
    if (this.session.isClosed) return request.take(null);
    this.unsent.push(request);
    this.performUnsent();
  }

  /** Runs a command on a session that `aside` has made. Resolves with null if that ends first. */
  run(
    user: User,
    database: number,
    protocol: 2 | 3,
    command: ReceivedCommand,
    scriptLimits: string,
  ): Promise<Buffer | null> {
    const { node, session } = this;
    const perform = (): void => {
      session.select(database, user);
      session.reply.protocol = protocol;
      node.dispatch.perform(session, command);
    };
    return new Promise((take) => this.request({ perform, scriptLimits, take }));
  }

  /** For a command that was just parsed, while no other request waits. */
  performAtOnce(request: Request): void {
    this.sent.push(request);
    request.perform();
  }

  closed(): void {
    this.replies.stop();
    this.loseAll();
  }

  /** Is called at each flush of the session, also if that has nothing to send. */
  takeReplies(): void {
    const { session } = this;
    if (!this.passesWire()) session.wire.flush(this.sink);
    if (session.head === null && !session.hasTask) {
      if (session.closing) this.loseAll();
      else if (!session.isWaiting) this.sent.shift()?.take(NO_REPLY);
    }
    if (!this.unsent.isEmpty()) this.performUnsent();
  }

  /** Spares the replies a second parse and two copies, if nothing but plain replies of servers has been written. */
  private passesWire(): boolean {
    const { sent, session } = this;
    const { keptBytes, owed, plainBytes, wire } = session;
    if (plainBytes === 0 || plainBytes !== wire.length || keptBytes > 0) return false;
    // A command that is parked or dropped is not owed, although it has no reply.
    if (session.isWaiting || session.closing || sent.peekFront()?.takeWire?.(sent.length - owed) !== true) return false;
    while (sent.length > owed) sent.shift();
    return true;
  }

  private performUnsent(): void {
    const { node, sent, session, unsent } = this;
    const nowMs = node.beginTurn();
    while (!unsent.isEmpty() && !session.isWaiting && !session.closing && session.owed < session.flow.window) {
      const request = unsent.peekFront()!;
      // A script in flight needs its limits again if it is repeated.
      if (request.scriptLimits !== session.scriptLimits && !sent.isEmpty()) break;
      session.beginRelayed(request.scriptLimits, nowMs);
      sent.push(unsent.shift()!);
      request.perform();
    }
    if (session.wire.length > 0 || (session.head === null && !session.isWaiting)) node.turn.join(session);
  }

  private parse(bytes: Uint8Array, length: number): boolean {
    const { replies } = this;
    for (replies.feed(bytes, 0, length); replies.next() === REPLY;) {
      const isPush = this.expectsPush;
      if (
        !isPush &&
        replies.buffer[replies.start] !== replyTypes.PUSH &&
        this.sent.peekFront()?.takeBytes !== undefined
      ) {
        this.sent.shift()!.takeBytes!(replies.buffer, replies.start, replies.end);
        continue;
      }
      const reply = Buffer.allocUnsafe(replies.end - replies.start);
      copyBytes(replies.buffer, replies.start, replies.end, reply, 0);
      this.expectsPush = reply[0] === replyTypes.PUSH && reply.length === PUSH_MARKER.length;
      if (this.expectsPush) continue;
      if (isPush) this.pushed(reply);
      else this.sent.shift()?.take(reply);
    }
    return true;
  }

  private loseAll(): void {
    for (const queue of [this.sent, this.unsent]) while (!queue.isEmpty()) queue.shift()!.take(null);
  }
}
