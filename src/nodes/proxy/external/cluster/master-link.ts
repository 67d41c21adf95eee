/**
 * MasterLink: a real connection to one master of a Redis Cluster. A request is a list of commands. Its callback is called
 * exactly once, with a reply for each. If the connection is lost, those that are missing are errors. It never reconnects.
 */
import { EMPTY_BUFFER } from '../../../../base';
import { addressOf, Requests, type Flushable } from '../../../../net';
import { replyTypes, type CommandArgument, type ReplyParser } from '../../../../resp';
import { outcomeUnknown, unreachable } from '../../error-replies';
import type { ProxyNode } from '../../proxy-node';
import {
  IDENTIFY,
  identityIn,
  Link,
  type ClientIdentity,
  type Dial,
  type Greeting,
  type LinkOwner,
} from '../../servers/link';
import { CHECK_EVERY_MS } from '../../servers/patience';
import { errorLine, errorTextOf, isError } from '../../servers/replies';

/** A silent master must be given up before the proxy gives up its connection to the whole cluster. */
const SHARE_OF_SERVER_TIMEOUT = 0.7;

/** The words or the bytes of a command. */
export type Message = readonly CommandArgument[] | Uint8Array;

interface Request {
  readonly count: number;
  readonly isSubscription: boolean;
  readonly replies: Buffer[];
  readonly done: (replies: Buffer[]) => void;
}

export interface MasterEvents {
  opened(link: MasterLink): void;
  pushed(link: MasterLink, push: Buffer): void;
  /** It is called before the requests get their errors. */
  lost(link: MasterLink, reason: string): void;
}

export class MasterLink extends Requests<Request> implements LinkOwner, Flushable {
  inTurn = false;
  /** Whether the master has accepted the login and answered. No request is written before that. */
  hasOpened = false;
  /** Whether a command of a client that may change keys was sent. */
  hasWritten = false;
  /** Whether the last request may take any time. */
  isBlocked = false;
  /** Whether the master may put a push into the middle of the reply to EXEC, as Redis 6 does. */
  mixesPushes = false;
  /** For how long the master has owed a reply. Checks are counted, because this process may have been paused. */
  silentMs = 0;
  /** The digests of the scripts that were loaded over this connection. */
  readonly scripts = new Set<string>();
  readonly createdMs: number;
  readonly member: { readonly id: string };
  private readonly link: Link;
  private readonly early: Message[] = [];
  private identity: ClientIdentity | null = null;

  constructor(
    private readonly node: ProxyNode,
    readonly id: string,
    dial: Dial,
    login: Greeting,
    private readonly events: MasterEvents,
  ) {
    super();
    this.member = { id };
    this.createdMs = node.world.clock.monotonicMs();
    this.link = new Link(this, login);
    // It is no part of the greeting, because SCRIPT KILL must reach a master that answers BUSY.
    this.append(IDENTIFY, { count: 1, isSubscription: false, replies: [], done: ([reply]) => this.identified(reply) });
    node.world.timers.endOfTurn(() => this.isClosed || this.link.open(dial, addressOf(id)));
  }

  send(messages: readonly Message[], done: Request['done'], isSubscription = false): void {
    if (this.isClosed) return done(messages.map(() => errorLine(unreachable(this.id))));
    this.append(EMPTY_BUFFER, { count: messages.length, isSubscription, replies: [], done });
    for (const message of messages) {
      if (this.hasOpened) this.append(message);
      else this.early.push(message);
    }
    this.node.turn.join(this);
  }

  request(message: Message, done?: (reply: Buffer) => void): void {
    this.send([message], ([reply]) => done?.(reply));
  }

  /**
   * Subscribes or unsubscribes; `done` gets the error or a PONG. The confirmation cannot serve as the reply, because a
   * master sends the same push when it loses the slot of a channel.
   */
  changeSubscription(message: Message, done: (reply: Buffer) => void): void {
    this.send([message, ['PING']], ([reply]) => done(reply), true);
  }

  opened(): void {
    this.connection = this.link.connection;
    this.flush();
  }

  private identified(reply: Buffer): void {
    if (this.isClosed) return;
    this.identity = identityIn(reply);
    // This field of CLIENT INFO came with Redis 7.
    this.mixesPushes = !reply.includes(' resp=');
    this.hasOpened = true;
    for (const message of this.early.splice(0)) this.append(message);
    this.node.turn.join(this);
    this.events.opened(this);
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    this.node.beginTurn();
    this.silentMs = 0;
    super.received(buffer, start, end);
  }

  protected override take({ buffer, end, kind, start }: ReplyParser): void {
    const reply = Buffer.from(buffer.subarray(start, end));
    if (kind === replyTypes.PUSH) return this.events.pushed(this, reply);
    if (this.oldest === undefined) return this.giveUp('it sent a reply without a command');
    const { count, done, isSubscription, replies } = this.oldest;
    replies.push(reply);
    // A server that is loading takes subscriptions, so that error is the reply to PING.
    const isPong = isSubscription && (!isError(reply) || errorTextOf(reply).startsWith('LOADING'));
    if (replies.length < count && !isPong) return;
    this.removeOldest();
    if (this.owed === 0) this.isBlocked = false;
    done(replies);
  }

  protected override protocolBroken(reason: string): void {
    this.giveUp(`it broke the protocol: ${reason}`);
  }

  /** Must be called at each regular check. */
  checkTimeout(): void {
    const limitMs = this.node.settings.values['server-timeout'] * SHARE_OF_SERVER_TIMEOUT || Infinity;
    if (this.owed > 0 && !(this.isBlocked && this.hasOpened)) this.silentMs += CHECK_EVERY_MS;
    if (this.silentMs > Math.max(limitMs, CHECK_EVERY_MS)) this.giveUp(`no answer for ${this.silentMs} ms`);
  }

  giveUp(reason: string): void {
    if (this.isClosed) return;
    this.close();
    this.node.beginTurn();
    this.events.lost(this, reason);
    const error = errorLine((this.hasOpened ? outcomeUnknown : unreachable)(this.id));
    while (this.owed > 0) {
      const { count, done, replies } = this.removeOldest()!;
      done(Array.from({ length: count }, (_, i) => replies.at(i) ?? error));
    }
  }

  override close(): void {
    if (this.isClosed) return;
    if (this.owed > 0 && this.hasWritten) this.node.abandoned.add(this.id, this.identity);
    this.link.close();
    super.close();
  }
}
