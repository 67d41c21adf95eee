/**
 * RelaySession: a session whose commands come from code, and whose replies return to it.
 *
 * The rest of the proxy treats it as any client. What would leave for the socket is parsed instead, and each reply is given
 * to the oldest request. In RESP2 a push looks like a reply, so a marker is written before each push.
 */
import Denque from 'denque';
import { ascii, copyBytes, type ByteSink } from '../../../base';
import { NO_CONNECTION } from '../../../net';
import { REPLY, ReplyParser, replyTypes, type ReplyWriter } from '../../../resp';
import { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { ReplicaReader } from '../reads/replica-reader';

/** The reply to a command such as SUBSCRIBE, which is answered by pushes alone. */
export const NO_REPLY = Buffer.alloc(0);
const PUSH_MARKER = ascii('>0\r\n');

export interface Request {
  readonly scriptLimits: string;
  /** Dispatches one command. If that may have no reply, no other request may follow before `take`. */
  perform(): void;
  /** @param reply null if the session ends without one */
  take(reply: Buffer | null): void;
  /** If it is present, it gets the reply without a copy, and `take` is called only if there is none. */
  takeBytes?(buffer: Uint8Array, start: number, end: number): void;
}

export abstract class RelaySession extends Session {
  private readonly unsent = new Denque<Request>();
  private readonly sent = new Denque<Request>();
  private readonly replies = new ReplyParser();
  private readonly sink: ByteSink = {
    write: (bytes) => this.parse(bytes, bytes.length),
    writeShort: (bytes, length) => this.parse(bytes, length),
  };
  private expectsPush = false;

  protected abstract pushed(push: Buffer): void;

  request(request: Request): void {
    if (this.isClosed) return request.take(null);
    this.unsent.push(request);
    this.performUnsent();
  }

  /** For a command that was just parsed, while no other request waits. */
  protected performAtOnce(request: Request): void {
    this.sent.push(request);
    request.perform();
  }

  override beginPush(): ReplyWriter {
    const writer = super.beginPush();
    writer.raw(PUSH_MARKER);
    return writer;
  }

  override closed(): void {
    super.closed();
    if (!this.isClosed) return;
    this.replies.stop();
    this.loseAll();
  }

  protected override sendReplies(): void {
    this.wire.flush(this.sink);
    if (this.head === null && !this.hasTask) {
      if (this.closing) this.loseAll();
      else if (!this.isWaiting) this.sent.shift()?.take(NO_REPLY);
    }
    if (!this.unsent.isEmpty()) this.performUnsent();
  }

  private performUnsent(): void {
    const { node, sent, unsent } = this;
    const nowMs = node.beginTurn();
    while (!unsent.isEmpty() && !this.isWaiting && !this.closing && this.owed < this.flow.window) {
      const request = unsent.peekFront()!;
      // A script in flight needs its limits again if it is repeated.
      if (request.scriptLimits !== this.scriptLimits && !sent.isEmpty()) break;
      this.scriptLimits = request.scriptLimits;
      this.lastActiveMs = nowMs;
      this.flow.commands++;
      sent.push(unsent.shift()!);
      request.perform();
    }
    if (this.wire.length > 0 || (this.head === null && !this.isWaiting)) node.turn.join(this);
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

/**
 * Runs the commands that middleware adds for one client. They cannot take the client's own session, which may be in a
 * transaction, subscribed, blocked or closed.
 */
export class SideSession extends RelaySession {
  constructor(node: ProxyNode) {
    super(0, node, { ...NO_CONNECTION, destroy: () => node.world.timers.endOfTurn(() => this.closed()) });
    this.setAuthenticated(true);
    this.reader = new ReplicaReader(this);
    this.reader.policy = 'master';
  }

  protected pushed(): void {}
}
