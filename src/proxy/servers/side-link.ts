/**
 * SideLink: a connection to a server besides the shared one: pinned to a client, or for pushes, or for the proxy's own
 * questions. Each request has a callback, which is called exactly once. If the connection is lost, it gets an error
 * reply, and `isClosed` is true by then. A link never reconnects.
 */
import Denque from 'denque';
import { Output } from '../../base';
import type { Flushable } from '../../net';
import { NEED_MORE, REPLY, ReplyParser, replyTypes, writeCommand, type CommandArgument } from '../../resp';
import type { Member } from '../../slots';
import { outcomeUnknown, unreachable } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { Link, silenceOf, type Greeting, type LinkOwner } from './link';
import { errorLine, errorTextOf, isError } from './replies';

export type Answered = (reply: Buffer) => void;

export interface SideLinkOptions {
  readonly greeting: Greeting;
  /** Sends PING when idle, so that a dead connection is noticed. */
  readonly hasHeartbeat?: boolean;
  /** Returns true if the push is the reply to a request, as for SUBSCRIBE. */
  readonly pushed?: (parser: ReplyParser) => boolean;
  readonly closed?: () => void;
}

export class SideLink implements LinkOwner, Flushable {
  inTurn = false;
  /** The greeting was answered. It stays true after the end. */
  hasOpened = false;
  isClosed = false;
  /** The server may be silent for any time. */
  isBlocked = false;
  private readonly out = new Output();
  private readonly parser = new ReplyParser();
  private readonly waiting = new Denque<Answered>();
  private readonly link: Link;
  private lastHeardMs: number;
  private database = 0;

  constructor(
    private readonly node: ProxyNode,
    readonly member: Member,
    private readonly options: SideLinkOptions,
  ) {
    this.link = new Link(this, options.greeting);
    this.lastHeardMs = node.world.clock.monotonicMs();
    node.sideLinks.all.add(this);
    // No callback may run before the constructor has returned.
    node.world.timers.endOfTurn(() => this.isClosed || this.link.open(node.dial, member));
  }

  /** For how long the server has owed a reply without sending anything. */
  get silentMs(): number {
    return this.waiting.isEmpty() ? 0 : this.node.world.clock.monotonicMs() - this.lastHeardMs;
  }

  /** @param command its words or its bytes */
  request(command: readonly CommandArgument[] | Uint8Array, done: Answered = ignore): void {
    const nowMs = this.node.beginTurn();
    if (this.isClosed) return done(errorLine(unreachable(this.member.id)));
    if (this.waiting.isEmpty()) this.lastHeardMs = nowMs;
    this.waiting.push(done);
    if (command instanceof Uint8Array) this.out.constant(command);
    else writeCommand(this.out, command);
    this.node.turn.join(this);
  }

  /** @param isNeeded whether a command may have changed the database */
  select(database: number, isNeeded = database !== this.database): void {
    this.database = database;
    if (isNeeded) this.request(['SELECT', database], (reply) => isError(reply) && this.giveUp(errorTextOf(reply)));
  }

  flush(): void {
    if (this.hasOpened && !this.isClosed) this.out.flush(this.link.connection!);
  }

  opened(): void {
    this.hasOpened = true;
    // Not at once: the local cache takes `inTurn` to mean that the last request has not left.
    this.node.beginTurn();
    this.node.turn.join(this);
  }

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser } = this;
    this.lastHeardMs = this.node.beginTurn();
    parser.feed(buffer, start, end);
    for (let answer; !this.isClosed && (answer = parser.next()) !== NEED_MORE;) {
      if (answer !== REPLY) return this.giveUp(`it broke the protocol: ${parser.errorText}`);
      if (parser.kind === replyTypes.PUSH && this.options.pushed?.(parser) !== true) continue;
      this.waiting.shift()?.(Buffer.from(parser.buffer.subarray(parser.start, parser.end)));
    }
  }

  /** To be called regularly. */
  checkTimeout(nowMs: number): void {
    if (this.isBlocked) return;
    const silence = silenceOf(this.node, nowMs - this.lastHeardMs, this.waiting.length);
    if (silence === 'dead') this.giveUp(`no answer for ${this.node.settings.values['server-timeout']} ms`);
    else if (silence === 'idle' && this.options.hasHeartbeat === true) this.request(['PING']);
  }

  /** Makes the server close the connection. A reply that it has already written still arrives. */
  finish(): void {
    this.flush();
    this.link.connection?.finish();
  }

  giveUp(reason: string): void {
    if (!this.isClosed) this.node.world.log('verbose', `A connection to ${this.member.id} was lost: ${reason}`);
    this.close();
  }

  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.link.forget();
    this.out.clear();
    this.parser.stop();
    this.node.sideLinks.all.delete(this);
    this.node.beginTurn();
    this.options.closed?.();
    const error = errorLine((this.hasOpened ? outcomeUnknown : unreachable)(this.member.id));
    for (let done = this.waiting.shift(); done !== undefined; done = this.waiting.shift()) done(error);
  }
}

function ignore(): void {}
