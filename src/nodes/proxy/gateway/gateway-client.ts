/**
 * GatewayClient: a client of a proxy that has middleware. Without middleware none of this runs. It holds the client's
 * session, which parses the commands and talks to the servers.
 *
 *   socket → Session → `waiting` → middleware → Relay → Dispatch → servers → Session → Relay → middleware → `outgoing` → socket
 *
 * Commands of a pipeline overlap, so that they do not cost a round trip each. What always holds:
 *
 * - Commands reach Dispatch in their order. One enters the middleware after the one before it was passed on. Only behind slow
 *   middleware do reads enter early, and then their `next` waits for their turn.
 * - Two commands for one key do not overlap unless both only read. So what middleware does after a reply, such as storing a
 *   loaded value, comes before the client's next write of that key.
 * - A command that blocks, or that concerns the connection, runs alone. So all others see the right user and database.
 * - Results leave in the order of the commands, and a push never overtakes a reply that has come before it.
 *
 * After MULTI, the client gets QUEUED as soon as a command is passed on or answered. Its `next` waits for its element of the
 * reply to EXEC, and the client's reply to EXEC is made from the results.
 */
import Denque from 'denque';
import { asBuffer, decodeUtf8, HEAP, MIB, noHeapRoomFor, Output, sum } from '../../../base';
import type { User } from '../../../parts/acl';
import {
  decodeReply,
  encodeReplyLike,
  PushReply,
  ReplyError,
  replyTypes,
  type ReceivedCommand,
  type Reply,
  type ReplyWriter,
} from '../../../resp';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import { arrayOf, elementsOf, errorLine, isError, isNull } from '../servers/replies';
import { AS_VALUES, Exchange, EXCHANGE_HEAP_BYTES, WORD_HEAP_BYTES } from './exchange';
import type { Admission } from './login';
import { Message } from './message';
import { CLIENT_BY_ID, TENANT, TENANT_INFO, type Command, type LinkedClient } from './middleware';
import { PrefixShortcut } from './prefix-shortcut';
import { PUSH_MARKER, Relay } from './relay';
import { nestedOwner, type Owner } from './tenants/limits';
import { tenantSection } from './tenants/reports';
import { TenantClient } from './tenants/tenant-client';

const RUNNING_MAX = 64;
const RUNNING_BYTES_MAX = 2 * MIB;
const TURNED_AWAY_MS = 500;
const LOG_AGAIN_MS = 1000;
const QUEUED = Buffer.from('+QUEUED\r\n');
const NOT_EXECUTED = errorLine('EXECABORT the transaction has not run');

const loggedMs = new WeakMap<ProxyNode, number>();

export class GatewayClient {
  /** What middleware sees of this client. */
  readonly client: LinkedClient;
  readonly relay: Relay;
  readonly shortcut: PrefixShortcut;
  readonly tenantClient: TenantClient;
  /** The bytes that the client has sent for the open transaction. */
  queuedRequestBytes = 0;

  private readonly waiting = new Denque<Exchange>();
  private readonly running: Exchange[] = [];
  /** The commands of the open transaction. */
  private queued: Exchange[] = [];
  private queuedBytes = 0;
  /** The number of these commands whose results are known. It is null before EXEC. */
  private executed: number | null = null;
  private readonly outgoing = new Output();
  private readonly pushChanges: Parameters<Command['client']['onPush']>[0][] = [];
  private waitingPushBytes = 0;
  /** CLIENT REPLY applies here and not in the proxy, because middleware needs the replies. */
  private mutedCommands = 0;
  private sideRelay: Relay | null = null;
  private isProceeding = false;
  /** When its login expires, in monotonic ms. */
  private expiryMs = Infinity;
  /** When the connection ends, unless it finds room with a later login. */
  private turnedAwayMs = Infinity;
  /** Whether the connection ends after the next result. */
  private isDismissed = false;
  private hasSentCommands = false;
  /** Whether middleware has sent a command after its reply, as for a load, and is still at work. */
  private looksAhead = false;

  constructor(
    private readonly node: ProxyNode,
    readonly session: Session,
  ) {
    this.client = {
      [CLIENT_BY_ID]: (id) => node.sessions.get(id)?.gateway?.client,
      [TENANT_INFO]: () => (this.tenantClient.tenant === null ? '' : tenantSection(this.tenantClient.tenant.usage)),
      id: session.id,
      address: session.connection.remoteAddress,
      onPush: (change) => void (this.pushChanges.includes(change) || this.pushChanges.unshift(change)),
    };
    this.relay = new Relay(node, session, (push) => this.pushed(push));
    this.tenantClient = new TenantClient(node, session);
    this.shortcut = new PrefixShortcut(node, this, this.outgoing);
  }

  /** Takes the commands that middleware adds. */
  get side(): Relay {
    if (this.sideRelay?.session.closing !== false) this.sideRelay = Relay.aside(this.node);
    this.sideRelay.session.actFor(this.session);
    return this.sideRelay;
  }

  /**
   * The admin user is the cluster's own tool. It restores and inspects keys as they are stored, so nothing may change them.
   * The Sentinel port has no data, and is here only for the login.
   */
  get skipsMiddleware(): boolean {
    return this.session.user === this.node.users.adminUser || this.session.role === 'sentinel';
  }

  /** Whether further commands must stay in the parser. Its limits change with a login. */
  get isCrowded(): boolean {
    const hasRoom = this.looksAhead && this.waiting.length < 2 * RUNNING_MAX && this.heldBytes < RUNNING_BYTES_MAX;
    return (!this.waiting.isEmpty() && !hasRoom) || (!this.session.authenticated && this.running.length > 0);
  }

  get isRunning(): boolean {
    return this.running.length > 0;
  }

  get hasCommands(): boolean {
    return this.running.length + this.waiting.length > 0;
  }

  get owesResults(): boolean {
    return this.running.length > 0 && this.running[0].state !== 'lost';
  }

  get heldBytes(): number {
    return this.queuedBytes + sum([...this.waiting.toArray(), ...this.running], ({ requestBytes }) => requestBytes);
  }

  get unsentBytes(): number {
    const heldBytes = this.waitingPushBytes + sum(this.running, ({ replyBytes }) => replyBytes);
    return this.outgoing.length + heldBytes;
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  accept(command: ReceivedCommand): void {
    if (this.isIdle && this.shortcut.prepare(command)) return this.relay.performAtOnce(this.shortcut);
    // The command counts when it is passed on.
    this.session.flow.commands--;
    const heapBytes = EXCHANGE_HEAP_BYTES + command.argc * WORD_HEAP_BYTES;
    if (heapBytes + this.queuedBytes > MIB && !HEAP.admits(heapBytes) && command.argc > 1)
      return this.session.refuseUnread(noHeapRoomFor('the commands in the middleware of this gateway'));
    this.waiting.push(new Exchange(this.node, this, new Message(command)));
    this.proceed();
  }

  /** Whether no command is in the middleware or waits for it, and the connection is in its usual state. */
  private get isIdle(): boolean {
    const isUsual = this.session.authenticated && this.session.transaction === null && this.mutedCommands === 0;
    return isUsual && this.running.length === 0 && this.waiting.isEmpty();
  }

  inOrder(step: () => void): void {
    this.waiting.push(new Exchange(this.node, this, Message.of(['']), step));
    this.proceed();
  }

  /** Writes the results whose turn has come, and begins the commands that may begin. */
  proceed(): void {
    const { session, waiting } = this;
    if (this.isProceeding || session.isClosed) return;
    this.isProceeding = true;
    const hasRetired = this.writeResults();
    while (!waiting.isEmpty() && this.mayBegin(waiting.peekFront()!)) this.begin(waiting.shift()!);
    if (session.phase === 'draining' && this.running.length === 0) session.close();
    this.looksAhead &&= session.phase !== 'draining' && this.running.some(({ isLingering }) => isLingering);
    if (this.looksAhead) this.enterEarly();
    this.isProceeding = false;
    if (hasRetired || this.outgoing.length > 0) this.node.turn.join(session);
    if (session.blocked === null) return;
    // A blocked client must be read from, or it would be served after it has left.
    if (session.isGone) session.closed();
    else session.regulateReading();
  }

  lookAhead(): void {
    if (this.looksAhead) return;
    this.looksAhead = true;
    this.node.turn.join(this.session);
  }

  /** Lets the reads into the middleware that wait only for commands with other keys, so that their loads overlap. */
  private enterEarly(): void {
    const before = [...this.running];
    for (const exchange of this.waiting.toArray()) {
      const { caller, isExclusive, message } = exchange;
      if (isExclusive || this.session.transaction !== null) return;
      const isRead = message.keyPositions.length > 0 && !message.isWrite;
      if (caller === null && isRead && before.every((each) => each.isIndependentOf(exchange))) exchange.enter(true);
      before.push(exchange);
    }
  }

  private mayBegin(next: Exchange): boolean {
    const { running, session } = this;
    if (session.closing || session.phase === 'draining') return false;
    if (running.length === 0) return this.shortcut.owed === 0;
    if (running.length >= Math.min(RUNNING_MAX, session.flow.window)) return false;
    return running.every((each) => each.admits(next)) && sum(running, (each) => each.requestBytes) < RUNNING_BYTES_MAX;
  }

  private begin(exchange: Exchange): void {
    const { message } = exchange;
    this.running.push(exchange);
    if (exchange.caller !== null) return exchange.catchUp();
    if (this.session.authenticated && message.name !== null && !message.isReserved) return exchange.enter();
    exchange.isExclusive = true;
    if (message.name === 'EXEC')
      exchange.scriptLimits = [...new Set(this.queued.map((each) => each.scriptLimits))].join('');
    exchange.bypass(mutedBy(message) === null ? message : Message.of(['CLIENT', 'REPLY', 'ON']));
  }

  /** Whether no later command was passed on. */
  isLastPassed(exchange: Exchange): boolean {
    return this.running.at(-1) === exchange && !this.looksAhead;
  }

  // ── logins ───────────────────────────────────────────────────────────────────────────────────────────────────

  /** Must be called after a successful AUTH or HELLO. Returns an error that replaces its reply, or null. */
  loggedIn(former: User, admission: Admission | null): string | null {
    const { node, session, tenantClient } = this;
    this.expiryMs = node.beginTurn() + (admission?.ttlMs ?? Infinity);
    if (!node.hasTenants || session.role === 'sentinel') return null;
    // A pool may give this connection to another tenant, who must hear nothing of the former one.
    if (former.name !== session.user.name && this.hasSentCommands) this.endListening();
    tenantClient.leave(admission?.limits ?? null);
    try {
      const owner = this.skipsMiddleware ? null : this.ownerOfLogin();
      const refusal = owner && tenantClient.join(owner);
      if (refusal === null) this.turnedAwayMs = Infinity;
      else this.turnAway();
      return refusal;
    } catch {
      // The first command that needs a tenant meets the same error, and has a place for it.
      return null;
    }
  }

  /** The connection stays for a moment, because ioredis tries AUTH after a refused HELLO, and shows only that error. */
  private turnAway(): void {
    const { node, session } = this;
    session.reset();
    session.setAuthenticated(false);
    this.expiryMs = this.turnedAwayMs = Math.min(this.turnedAwayMs, node.beginTurn() + TURNED_AWAY_MS);
  }

  private loggedOut(): void {
    this.expiryMs = Infinity;
    this.tenantClient.leave(null);
  }

  /** A connection counts for its tenant although it sends nothing. So `keyPrefix` is asked as if it had sent PING. */
  private ownerOfLogin(): Owner | null {
    const { client, node, session } = this;
    const { database, reply, user } = session;
    const caller = { client, database, inTransaction: false, protocol: reply.protocol, user: decodeUtf8(user.name) };
    const command = Message.of(['PING']).describe(caller);
    let owner: Owner | null = null;
    for (const middleware of node.middleware ?? []) {
      const added = (middleware as { [TENANT]?: (command: Command) => Owner | null })[TENANT]?.(command) ?? null;
      if (added !== null) owner = nestedOwner(owner, added);
    }
    return owner;
  }

  private endListening(): void {
    const { node, session } = this;
    session.endModes();
    for (const other of node.sessions.values())
      if (other.tracker?.redirect === session.id) node.tracing.tracking.stop(other);
  }

  /** Returns the error for a client that is closed after it. */
  dismissal(text: string): ReplyError {
    this.isDismissed = true;
    return new ReplyError(text);
  }

  // ── results ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns whether a command has ended. */
  private writeResults(): boolean {
    const { running } = this;
    const { length } = running;
    for (const exchange of running) {
      if (exchange.isWritten) continue;
      const result = exchange.state === 'lost' ? null : this.resultOf(exchange);
      if (result === null) break;
      this.write(exchange, result);
    }
    while (running.length > 0 && running[0].isWritten && running[0].state !== 'passed') running.shift();
    return running.length < length;
  }

  /** Returns null if it is not known yet. */
  private resultOf(exchange: Exchange): Buffer | null {
    const { caller, result, state } = exchange;
    if (state === 'passed' && exchange.isExclusive && this.session.blocked === null) return null;
    if (caller?.inTransaction === true) return result === null && state !== 'queued' ? null : this.queue(exchange);
    if (result === null || this.queued.length === 0 || this.session.transaction !== null) return result;
    return this.endQueued(result);
  }

  private queue(exchange: Exchange): Buffer {
    const { result } = exchange;
    if (result !== null && isError(result)) {
      this.session.transaction!.isFailed = true;
      return result;
    }
    this.queued.push(exchange);
    this.queuedRequestBytes += exchange.message.bytes.commandEnd;
    this.queuedBytes += exchange.requestBytes + exchange.replyBytes;
    if (this.queuedBytes > this.node.limits.queryBytesMax) this.session.closeForInput();
    return QUEUED;
  }

  /** @param reply to the EXEC, DISCARD or RESET that has ended the transaction */
  private endQueued(reply: Buffer): Buffer | null {
    const { queued } = this;
    const hasRun = reply[0] === replyTypes.ARRAY && !isNull(reply);
    if (this.executed === null) {
      const elements = elementsOf(reply);
      const failure = isError(reply) ? reply : NOT_EXECUTED;
      queued
        .filter(({ state }) => state === 'queued')
        .forEach((each, i) => each.take(asBuffer(elements[i] ?? failure)));
      this.executed = 0;
    }
    for (; this.executed < queued.length; this.executed++) if (queued[this.executed].result === null) return null;
    this.queued = [];
    this.queuedBytes = this.queuedRequestBytes = 0;
    this.executed = null;
    return hasRun ? arrayOf(queued.map(({ result }) => result!)) : reply;
  }

  private write(exchange: Exchange, result: Buffer): void {
    const muted = isError(result) ? null : mutedBy(exchange.message);
    if (muted === 0 || exchange.message.name === 'RESET') this.mutedCommands = 0;
    else if (muted !== null) this.mutedCommands = Math.max(this.mutedCommands, muted);
    if (this.mutedCommands > 0) this.mutedCommands--;
    else this.outgoing.constant(result);
    exchange.isWritten = true;
    this.session.presence.served(this.node.beginTurn());
    this.hasSentCommands ||= exchange.caller !== null;
    if (exchange.message.name === 'RESET' && !isError(result)) this.loggedOut();
    if (this.isDismissed) this.session.close();
    for (const push of exchange.pushes ?? []) {
      this.waitingPushBytes -= push.length;
      this.outgoing.constant(push);
    }
  }

  /** A push that nothing precedes or changes goes straight out, so that its receivers can share it. */
  redirectPush(writer: ReplyWriter): void {
    const { head, wire } = this.session;
    if (this.pushChanges.length + this.running.length + wire.length > 0 || head !== null) writer.raw(PUSH_MARKER);
    else writer.out = this.outgoing;
  }

  private pushed(original: Buffer): void {
    const push = this.pushChanges.length === 0 ? original : this.changed(original);
    if (push === null) return;
    const before = this.running.findLast(({ isWritten, state }) => !isWritten && state === 'answered');
    if (before === undefined) return this.outgoing.constant(push);
    (before.pushes ??= []).push(push);
    this.waitingPushBytes += push.length;
  }

  /** A push has no place for an error, and must not be left out. So a failure closes the client. */
  private changed(push: Buffer): Buffer | null {
    // A line of MONITOR has no values.
    if (push[0] === replyTypes.SIMPLE) return push;
    try {
      const decoded = decodeReply(push, 0, push.length, AS_VALUES) as PushReply | Reply[];
      let values: readonly Reply[] | null = Array.isArray(decoded) ? decoded : decoded.values;
      for (const change of this.pushChanges) if (values !== null) values = change(values);
      return values === null ? null : encodeReplyLike(push, new PushReply(values), Array.isArray(decoded) ? 2 : 3);
    } catch (error) {
      this.logFailure(error);
      this.session.kill();
      return null;
    }
  }

  sendResults(): void {
    const { outgoing, session } = this;
    this.proceed();
    if (session.isGone || session.isClosed) outgoing.clear();
    else outgoing.flush(session.connection);
  }

  // ── failures, and the end ────────────────────────────────────────────────────────────────────────────────────

  logFailure(error: unknown): void {
    const { node } = this;
    const nowMs = node.world.clock.monotonicMs();
    if (nowMs < (loggedMs.get(node) ?? -Infinity) + LOG_AGAIN_MS) return;
    loggedMs.set(node, nowMs);
    node.world.log(
      'warning',
      `Middleware has failed: ${JSON.stringify((error as Error | null)?.stack ?? typeof error)}`,
    );
  }

  /** Ends a blocking command of `send`, behind which all further ones would wait. */
  unblockSide(): void {
    this.sideRelay?.session.unblock(null);
  }

  checkTimeouts(): void {
    if (this.running.length === 0 && this.expiryMs === Infinity) return;
    const nowMs = this.node.world.clock.monotonicMs();
    if (nowMs >= this.expiryMs) return this.session.kill();
    for (const exchange of [...this.running, ...this.queued]) exchange.checkTimeout(nowMs);
  }

  closed(): void {
    this.loggedOut();
    this.unblockSide();
    this.outgoing.clear();
    for (const exchange of this.waiting.toArray()) exchange.take(null);
    this.waiting.clear();
    this.running.length = 0;
    for (const exchange of this.queued.splice(0)) if (exchange.state === 'queued') exchange.take(null);
  }
}

const MUTED_COMMANDS = new Map(Object.entries({ on: 0, skip: 2, off: Infinity }));

/** How many commands get no reply, counting this one; null unless it is a valid CLIENT REPLY. */
function mutedBy({ bytes: { buffer, starts, ends }, name }: Message): number | null {
  if (name !== 'CLIENT REPLY') return null;
  return MUTED_COMMANDS.get(asBuffer(buffer).toString('latin1', starts[2], ends[2]).toLowerCase()) ?? null;
}
