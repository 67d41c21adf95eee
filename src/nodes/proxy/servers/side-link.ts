/**
 * SideLink: a connection to a server besides the shared one: pinned to a client, or for pushes, or for the proxy's own
 * questions. Each request has a callback, which is called exactly once. If the connection is lost, it gets an error
 * reply, and `isClosed` is true by then. A link never reconnects.
 */
import { ignore } from '../../../base';
import { Requests, type Flushable } from '../../../net';
import { replyTypes, type CommandArgument, type ReplyParser } from '../../../resp';
import { hasMasterRestarted, type ClusterView, type Member } from '../../../slots';
import { expectationOf } from '../../../parts/views';
import { outcomeUnknown, unreachable } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { Link, loginOf, type Greeting, type LinkOwner } from './link';
import type { CommandPlace } from './outcomes';
import { Silence } from './patience';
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

export class SideLink extends Requests<Answered> implements LinkOwner, Flushable {
  inTurn = false;
  readonly link: Link;
  private readonly silence: Silence;
  private lastHeardMs: number;
  private database = 0;
  private requests = 0;

  constructor(
    protected readonly node: ProxyNode,
    public member: Member,
    private readonly options: SideLinkOptions,
  ) {
    super();
    this.link = new Link(this, options.greeting);
    this.silence = new Silence(node, member.id);
    this.lastHeardMs = node.world.clock.monotonicMs();
    node.sideLinks.all.add(this);
    // No callback may run before the constructor has returned.
    node.world.timers.endOfTurn(() => this.isClosed || this.link.open(node.dial, member));
  }

  /** For how long the server has owed a reply without sending anything. */
  get silentMs(): number {
    return this.owed === 0 ? 0 : this.node.world.clock.monotonicMs() - this.lastHeardMs;
  }

  /** The place of the next request; null if the server does not number them. */
  get nextPlace(): CommandPlace | null {
    return this.link.name === null ? null : { connection: this.link.name, number: this.requests };
  }

  /** @param command its words or its bytes */
  request(command: readonly CommandArgument[] | Uint8Array, done: Answered = ignore): void {
    const nowMs = this.node.beginTurn();
    if (this.isClosed) return done(errorLine(unreachable(this.member.id)));
    if (this.owed === 0) this.lastHeardMs = nowMs;
    this.requests++;
    this.append(command, done);
    this.node.turn.join(this);
  }

  /** @param isNeeded whether a command may have changed the database */
  select(database: number, isNeeded = database !== this.database): void {
    this.database = database;
    if (isNeeded) this.require([['SELECT', database]]);
  }

  /** Sends commands whose failure closes the link. */
  require(commands: Greeting): void {
    for (const words of commands) this.request(words, (reply) => isError(reply) && this.giveUp(errorTextOf(reply)));
  }

  opened(): void {
    this.connection = this.link.connection;
    // Not at once: the local cache takes `inTurn` to mean that the last request has not left.
    this.node.beginTurn();
    this.node.turn.join(this);
  }

  override received(buffer: Uint8Array, start: number, end: number): void {
    this.lastHeardMs = this.node.beginTurn();
    super.received(buffer, start, end);
  }

  protected override take(reply: ReplyParser): void {
    if (reply.kind === replyTypes.PUSH && this.options.pushed?.(reply) !== true) return;
    this.removeOldest()?.(Buffer.from(reply.buffer.subarray(reply.start, reply.end)));
  }

  protected override protocolBroken(reason: string): void {
    this.giveUp(`it broke the protocol: ${reason}`);
  }

  /** Must be called regularly. */
  checkTimeout(nowMs: number): void {
    const silence = this.silence.check(nowMs, this.lastHeardMs, this.owed);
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

  override close(): void {
    if (this.isClosed) return;
    this.link.close();
    super.close();
    this.node.sideLinks.all.delete(this);
    this.node.beginTurn();
    this.options.closed?.();
    const error = errorLine((this.connection === null ? unreachable : outcomeUnknown)(this.member.id));
    while (this.owed > 0) this.removeOldest()!(error);
  }
}

/**
 * All side links of a proxy, and among them one *control link* for each server that needs one. That carries
 * the proxy's own questions, which must not wait behind the commands of clients or depend on an epoch.
 */
export class SideLinks {
  readonly all = new Set<SideLink>();
  private readonly controls = new Map<string, SideLink>();

  constructor(private readonly node: ProxyNode) {}

  /** Its greeting has only commands that a server accepts during a long script. */
  controlOf(member: Member): SideLink {
    const { controls, node } = this;
    const closed = (): void => {
      controls.delete(member.id);
      // A blocked connection cannot notice by itself that its server is gone.
      node.pinned.retireAllTo(member);
    };
    if (!controls.has(member.id))
      controls.set(
        member.id,
        new SideLink(node, member, { greeting: loginOf(node, 2, member), hasHeartbeat: true, closed }),
      );
    return controls.get(member.id)!;
  }

  /** Sends a command to several servers, and collects their replies. */
  askEach(members: readonly Member[], message: Uint8Array, done: (replies: Buffer[]) => void): void {
    const replies: Buffer[] = [];
    if (members.length === 0) done([errorLine(this.node.noOwner)]);
    for (const member of members)
      this.controlOf(member).request(message, (reply) => replies.push(reply) === members.length && done(replies));
  }

  follow(view: ClusterView, before: ClusterView): void {
    const restarted = view.groups.filter((group) => hasMasterRestarted(before.group(group.id), group));
    const stale = [...this.all].filter(({ member }) => restarted.some(({ master }) => master!.id === member.id));
    for (const link of stale) link.close();
    const known = new Map(view.groups.flatMap(({ members }) => members.map((member) => [member.id, member] as const)));
    for (const [id, link] of this.controls) if (!known.has(id)) link.close();
    for (const link of this.all) {
      const member = known.get(link.member.id) ?? link.member;
      if (member.node !== link.member.node) link.require(expectationOf(view, member.id));
      link.member = member;
    }
  }
}
