/**
 * Session: one client of the proxy, from its first byte to its last.
 *
 * Commands are parsed in the buffer in which they arrive, and are sent as they are to a *backend*, the shared connection
 * to a server. Consecutive commands for one backend, a *run*, are copied as one piece. Tickets keep the replies in order
 * (ticket.ts), and retries.ts deals with commands whose server is lost. `flush` sends the replies at the end of the
 * *turn*, one pass of the event loop. A *gateway* is a proxy in which commands first pass the user's middleware.
 *
 * `phase` says how far the connection is from its end. The socket calls `closed()` when it has ended, for any reason.
 * That leads to closed. But an open or ended session becomes gone instead, if it has commands that only wait for
 * `flow`, for the middleware, or for a change to another backend of the same server (lanes.ts).
 *
 *   open       The usual phase.
 *   ended      The client sends no more (`inputEnded()`), but may still read. Its commands run, and get their replies.
 *              After the last: closing. The client may also have left. So a command that blocks kills it, and a write
 *              that is late closes it (presence.ts).
 *   gone       The client has disconnected, but those commands are still forwarded, unless they are late. After the last: closed.
 *   draining   The proxy stops (`closeWhenAnswered()`), while commands are in the middleware. They finish, and no other
 *              enters. After the last: closing. Without such commands, the session is closing at once.
 *   closing    After `close()`, as for QUIT or a protocol error. No command begins, not even a parked one. A task goes
 *              on, but a proxy that stops ends a blocking one. After the last reply, the session ends the socket.
 *   killed     After `kill()`, as for CLIENT KILL or an exceeded limit. All commands and replies that wait are dropped,
 *              and the socket is destroyed. A gone session has no socket, so it is closed at the end of the turn. It
 *              has no replies to send either, so `close()` kills it too.
 *   closed     The proxy has forgotten the session, and abandons its task. Late replies are dropped.
 *
 * `wait` says why the next command does not begin, and is null if nothing holds it back. Later commands stay in the parser.
 *
 *   flow       Too many commands are in flight, or the client does not read its replies (flow.ts).          → null
 *   barrier    The command, such as WATCH, needs the replies to all earlier ones.                           → null
 *   server     Its server is away, changing or overloaded. After `hold-timeout`, the command is refused.    → null
 *   pause      CLIENT PAUSE applies to it.                                                       `wake()`   → woken
 *   callback   The proxy must first ask a server itself, for example for its local cache.        `wake()`   → woken
 *   rate       Its user sends more commands than its limit allows.                               a timer    → woken
 *   task       The command has begun, and takes several steps or blocks, as BLPOP does.       `endTask()`   → woken
 *   woken      The wait is over, but the session goes on only at the end of this turn.                      → null
 *
 * With barrier, server, pause, callback and rate, the command is *parked*: the session keeps a copy, and dispatches that again
 * from the start. In any wait, the session stops reading its socket, so that one client cannot fill the memory. It reads
 * on in three cases. A client that does not read its replies may do so only after it has written its whole pipeline; it is
 * closed at `client-query-buffer-limit`. During a task such as BLPOP, a megabyte is read, so that a disconnection is noticed.
 * For the same reason, presence.ts reads on while writes are held.
 */
import { assert, EMPTY_BUFFER, isFailpointOn } from '../../../base';
import type { CommandSpec } from '../../../commands';
import type { Connection, ConnectionHandler } from '../../../net';
import {
  BatchedCommand,
  COMMAND,
  CommandParser,
  NEED_MORE,
  type CommandBatch,
  type ReceivedCommand,
  type ReplyWriter,
} from '../../../resp';
import type { TopicKind } from '../../../parts/sessions';
import type { Split } from '../commands/split';
import type { ClientRole } from '../discovery/card';
import type { GatewayClient } from '../gateway/gateway-client';
import type { Relay } from '../gateway/relay';
import type { ProxyNode } from '../proxy-node';
import { mayWrite } from '../routing/command-facts';
import type { Backend } from '../servers/backend';
import { SHARED_PAIR } from '../servers/lanes';
import { RETRIES_MAX } from '../servers/retries';
import { clientInfoLine, ClientState } from './client-state';
import { Flow } from './flow';
import { LARGE_BYTES_MIN, LARGE_FRACTION, LargeReplies } from './large-replies';
import { DOUBT_MS, LATE_MS, Presence } from './presence';
import { takeTicket, type Ticket } from './ticket';
import { isWellFormed, reencode } from './well-formed';

/** A longer command needs room for its copies: in the output of the server, in the log of sent commands, and if it is parked. */
const SHORT_COMMAND_BYTES_MAX = 1024 * 1024;
const COMMAND_COPIES = 3;
/** A blocked client is read from, so that the proxy notices if it leaves; but only so much is kept. */
const BLOCKED_INPUT_BYTES_MAX = 1024 * 1024;
const UNAUTHENTICATED_OUTPUT_BYTES_MAX = 64 * 1024;
/** The output limit is checked within a turn too from this size on: one read can ask for gigabytes. */
const TURN_OUTPUT_BYTES_UNCHECKED = 1024 * 1024;

/** A command that may wait without a limit. */
export interface BlockingTask {
  /** Whether a server has the command. */
  readonly isSent: boolean;
  /** Whether the server may have given it a job that the proxy cannot put back. */
  readonly isIrrevocable?: boolean;
  /** CLIENT UNBLOCK. Without an error, the reply is that for a timeout. */
  unblock(error: string | null): void;
  /** The rules of a user have changed. */
  checkRules?(): void;
  /** The client has disconnected. */
  abandon(): void;
}

type Phase = 'open' | 'ended' | 'draining' | 'gone' | 'closing' | 'killed' | 'closed';
type ParkingReason = 'barrier' | 'server' | 'pause' | 'callback' | 'rate';
type Wait = 'flow' | ParkingReason | 'task' | 'woken';

export class Session extends ClientState implements ConnectionHandler {
  readonly parser: CommandParser;
  phase: Phase = 'open';
  wait: Wait | null = null;
  lastSpec: CommandSpec | null = null;
  readonly createdMs: number;
  /** When the last bytes arrived, monotonic ms. If it began as undefined, V8 would allocate each later value. */
  lastActiveMs = 0;
  /** The command that is being dispatched, unless it only extends a run. */
  command: ReceivedCommand;
  /** It stays while the session is woken. During a task, it stands for the rest of a transaction (transaction-rest.ts). */
  parkedCommand: ReceivedCommand | null = null;
  /** The task, if it may wait without a limit. */
  blocked: BlockingTask | null = null;
  /** The server that owes all outstanding replies; null if there are several. */
  soleBackend: Backend | null = null;
  /** Whether all outstanding replies are for the commands of one read; see partial-replies.ts. */
  mayGather = false;
  readonly flow: Flow = new Flow(this.node, this);
  readonly presence: Presence = new Presence(this.node, this);
  isReadingPaused = false;
  readonly dispatch: { perform(session: Session, command: ReceivedCommand): void };
  gateway: GatewayClient | null = null;

  private relay: Relay | null = null;
  /** Whether the command that is being dispatched was parked, and so has been counted for the rate. */
  private isResuming = false;
  private largeReplies: LargeReplies | null = null;
  /** The commands that were parsed since the client last had all its replies; counted up to 2. */
  private commandsAtOnce = 0;
  /** The buffer that is being read. A run is a range of it. */
  private chunk: Uint8Array = EMPTY_BUFFER;
  /** The backend of the run [runStart, runEnd) of `chunk`; null if there is no run. */
  private runBackend: Backend | null = null;
  private runTicket: Ticket | null = null;
  private runStart = 0;
  private runEnd = 0;

  constructor(
    readonly id: number,
    node: ProxyNode,
    readonly connection: Connection,
    role: ClientRole | null = null,
  ) {
    super(node, role);
    this.dispatch = role === 'sentinel' ? node.sentinelPort : node.dispatch;
    this.command = this.parser = new CommandParser(node.limits);
    this.setAuthenticated(!node.requiresPassword());
    this.lastActiveMs = this.createdMs = node.world.clock.monotonicMs();
  }

  /** A relay gets the replies instead of the connection. A gateway has one, and also gets the commands instead of Dispatch. */
  handTo(holder: Relay | GatewayClient): void {
    [this.relay, this.gateway] = 'relay' in holder ? [holder.relay, holder] : [holder, null];
    if (this.gateway !== null) this.admit(null);
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  received(buffer: Uint8Array, start: number, end: number): void {
    const { node } = this;
    this.lastActiveMs = node.beginTurn();
    if (this.closing) return;
    node.statistics.inputBytes += end - start;
    node.statistics.reads++;
    if (this.cacheReader !== null) node.localCache.received(this.cacheReader);
    this.mayGather = this.head === null;
    if (this.mayGather && !this.isWaiting && this.parser.unreadBytes === 0) this.commandsAtOnce = 0;
    if (this.isIdle) this.presence.begin(this.lastActiveMs);
    else this.presence.review(this.lastActiveMs);
    this.flow.received(end - start);
    if (this.wait === 'flow' && this.flow.mayProceed) this.wait = null;
    this.parser.feed(buffer, start, end);
    this.chunk = buffer;
    this.performAll();
    this.chunk = EMPTY_BUFFER;
  }

  protected get isPipelining(): boolean {
    return this.commandsAtOnce > 1 || this.parser.unreadBytes > 0;
  }

  private performAll(): void {
    const { flow, parser, node } = this;
    while (!this.closing && this.wait === null) {
      if ((flow.isFull || flow.isBackedUp) && parser.unreadBytes > 0) {
        this.wait = 'flow';
        break;
      }
      const bytesBefore = this.out.length;
      const count = parser.nextBatch(node.batch);
      this.commandsAtOnce = Math.min(2, this.commandsAtOnce + count);
      if (count > 0) this.performBatch(node.batch, count);
      else if (!this.performNext()) break;
      if (this.out.length <= TURN_OUTPUT_BYTES_UNCHECKED) continue;
      this.sawReply((this.out.length - bytesBefore) / Math.max(1, count));
      this.checkOutput();
    }
    this.endRun();
    if (this.wait !== null) parser.retain();
    if (this.isDeferred && parser.bufferedBytes > node.limits.queryBytesMax) this.closeForInput();
    if (this.wait === 'server') node.parkedSessions.countBytes(this);
    if (this.out.length + this.wire.length > 0 || this.phase !== 'open') node.turn.join(this);
    this.regulateReading();
  }

  private performBatch(batch: CommandBatch, count: number): void {
    const { chunk, flow } = this;
    // Deferred commands lie in the memory of the parser, which is valid only until the next batch.
    const isRetained = batch[0].buffer !== chunk;
    if (isRetained) {
      this.endRun();
      this.chunk = batch[0].buffer;
    } else if (count === batch.length && this.head === null) {
      flow.beginPipeline(count * (1 + this.parser.unreadBytes / (batch[count - 1].commandEnd - batch[0].commandStart)));
    }
    for (let i = 0; i < count && !this.closing; i++) {
      flow.commands++;
      flow.bytes += batch[i].commandEnd - batch[i].commandStart;
      this.accept(batch[i]);
      // After RESET, the next command must be parsed with the limits before authentication.
      if (!this.isWaiting && this.authenticated && this.owed < flow.window) continue;
      this.parser.rewind(batch[i].commandEnd);
      break;
    }
    if (!isRetained) return;
    this.endRun();
    this.chunk = chunk;
  }

  /** Returns false if there is no complete command. */
  private performNext(): boolean {
    const { parser } = this;
    const answer = parser.next();
    if (answer === COMMAND) this.performLong(parser);
    else if (answer !== NEED_MORE) this.inOrder(this.refuseProtocol.bind(this, parser.errorText));
    return answer === COMMAND;
  }

  private performLong(command: ReceivedCommand): void {
    const bytes = command.commandEnd - command.commandStart;
    this.commandsAtOnce++;
    this.flow.commands++;
    this.flow.bytes += bytes;
    if (bytes <= SHORT_COMMAND_BYTES_MAX || this.node.memory.account.hasRoom(COMMAND_COPIES * bytes))
      this.accept(command);
    else this.refuseUnread("OOM the 'memory-limit' of the proxy leaves no room for this command");
  }

  /** Refuses a command that is not dispatched at all. */
  refuseUnread(error: string): void {
    this.inOrder(() => {
      if (this.transaction !== null) this.transaction.isFailed = true;
      this.refuse(error);
    });
  }

  private accept(command: ReceivedCommand): void {
    if (this.gateway === null) this.dispatch.perform(this, command);
    else this.gateway.accept(command);
  }

  /** Runs a step that replies, after the commands before it. */
  private inOrder(step: () => void): void {
    if (this.gateway === null) step();
    else this.gateway.inOrder(step);
  }

  /** A command that has passed the middleware is going to be dispatched. */
  beginRelayed(scriptLimits: string, nowMs: number): void {
    this.scriptLimits = scriptLimits;
    this.lastActiveMs = nowMs;
    if (this.gateway !== null) this.presence.review(nowMs);
    this.flow.commands++;
  }

  /** Makes this the command that `park` and the handlers mean. */
  turnTo(command: ReceivedCommand): void {
    this.command = command;
  }

  /** Notes the kind of the command, for CLIENT LIST and the statistics. A store costs more than a comparison. */
  recognise(spec: CommandSpec): void {
    if (this.lastSpec !== spec) this.lastSpec = spec;
  }

  /** Whether this server takes the command now. If not, the command has been parked, refused or dropped. */
  admits(backend: Backend | null): backend is Backend {
    this.endRun();
    if (backend === null) this.refuse(this.node.noOwner);
    else if (backend.takesCommands)
      return !this.presence.isLate || !mayWrite(this.lastSpec!) || this.presence.admitsWrite();
    else if (this.flow.fallsBack(backend)) return false;
    else if (backend.isParking) this.node.parkedSessions.add(this, backend);
    else this.refuse(backend.refusal());
    return false;
  }

  /** Sends the command to a server as it is, unless it must be parked or refused. */
  forward(backend: Backend | null, command: ReceivedCommand): void {
    const isInChunk = command.buffer === this.chunk;
    const isValid = isWellFormed(command);
    // Most commands of a pipeline for one group take this path.
    if (
      backend === this.runBackend &&
      backend?.takesCommands === true &&
      command.commandStart === this.runEnd &&
      isInChunk &&
      isValid
    ) {
      this.runEnd = command.commandEnd;
      this.owed++;
      backend.expect(this.runTicket!);
      return;
    }
    this.send(backend, command, isValid);
  }

  private send(backend: Backend | null, command: ReceivedCommand, isValid: boolean): void {
    this.command = command;
    if (!this.admits(backend)) return;
    const ticket = this.expectFrom(backend);
    if (!isValid) return backend.out.constant(reencode(command));
    if (command.buffer !== this.chunk)
      return backend.out.bytes(command.buffer, command.commandStart, command.commandEnd);
    this.runBackend = backend;
    this.runTicket = ticket;
    this.runStart = command.commandStart;
    this.runEnd = command.commandEnd;
  }

  private expectFrom(backend: Backend): Ticket {
    backend.beginFor(this);
    this.soleBackend = this.head === null || this.soleBackend === backend ? backend : null;
    let ticket = this.tickets.peekBack();
    if (ticket === undefined || ticket !== backend.unwrittenTicket()) {
      ticket = this.enqueue(takeTicket(this));
      backend.enqueue(ticket, this.lastActiveMs, RETRIES_MAX);
    }
    this.owed++;
    backend.expect(ticket);
    return ticket;
  }

  /** Copies the run to its backend. Must be called before anything else is appended there. */
  endRun(): void {
    if (this.runBackend === null) return;
    this.runBackend.out.bytes(this.chunk, this.runStart, this.runEnd);
    this.runBackend = null;
    this.runTicket = null;
  }

  /** Returns the ticket that a divided command has in the client's order of replies. */
  openParent(soleBackend: Backend | null = null): Ticket {
    this.soleBackend = this.head === null || this.soleBackend === soleBackend ? soleBackend : null;
    const parent = this.enqueue(takeTicket(this));
    parent.owed = 1;
    this.owed++;
    return parent;
  }

  setAuthenticated(authenticated: boolean): void {
    this.authenticated = authenticated;
    this.parser.authenticated = authenticated;
  }

  /** RESET: the same state as after connecting. */
  reset(): void {
    this.endModes();
    this.setReplyMode('on');
    this.user = this.node.users.defaultUser;
    this.setAuthenticated(!this.node.requiresPassword());
    this.database = 0;
    this.name = '';
    this.reader = null;
    this.reply.protocol = 2;
  }

  override subscribe(kind: TopicKind, name: string): void {
    super.subscribe(kind, name);
    if (kind !== 'shard') this.node.sentinel.events.subscribed(this, name, kind === 'pattern');
  }

  /** Ends its transaction, subscriptions, tracking and MONITOR. */
  endModes(): void {
    const { broker, tracing } = this.node;
    this.endTransaction();
    if (this.mode === 'sentinel') this.subscriptions = null;
    else broker.forget(this);
    tracing.tracking.stop(this);
    if (this.isMonitor) tracing.monitors.set(this, false);
  }

  private refuseProtocol(errorText: string): void {
    const { node } = this;
    if (errorText === '') return this.closeForInput();
    this.refuse(`ERR ${errorText}`);
    node.world.log('verbose', `Protocol error (${errorText}) from client: ${this.describe()}`);
    this.close();
  }

  closeForInput(): void {
    this.node.statistics.queryLimitDisconnects++;
    this.node.world.log('warning', `Closing client that reached max query buffer length: ${this.describe()}`);
    this.close();
  }

  // ── waiting ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether no command may be dispatched. `flow` does not count, because it only keeps commands in the parser. */
  get isWaiting(): boolean {
    return this.wait !== null && this.wait !== 'flow';
  }

  get isDeferred(): boolean {
    return this.wait === 'flow';
  }

  get hasTask(): boolean {
    return this.wait === 'task';
  }

  /** If a step of a transaction has begun a task, that stays the reason, and the command is dispatched after it. */
  park(reason: ParkingReason = 'callback', command = this.command): void {
    this.parkedCommand = BatchedCommand.copyOf(command);
    if (!this.isWaiting) this.wait = reason;
  }

  /** Applies the limits of its user. Returns the error reply, or null if the command may go on or has been parked. */
  passLimits(spec: CommandSpec, command: ReceivedCommand): string | null {
    const { turnStartMs, users, world } = this.node;
    if (this.isResuming || this.actsFor !== null) return null;
    const verdict = users.clientLimits.verdictOn(this, spec, turnStartMs);
    if (typeof verdict === 'string') return verdict;
    if (verdict === 0) return null;
    this.park('rate', command);
    world.timers.after(verdict, () => {
      if (this.wait === 'rate') this.wait = 'woken';
      this.wake();
    });
    return null;
  }

  /** Takes back the only command in flight. It is dispatched again when the session is woken. */
  takeBack(command: ReceivedCommand): void {
    this.countReply();
    this.advance();
    this.park('callback', command);
  }

  /** Whether all earlier commands are answered. If not, the command is parked until they are. */
  passesBarrier(): boolean {
    if (this.head === null) return true;
    this.park('barrier');
    return false;
  }

  /** Like `passesBarrier`, but there is a barrier only after `raiseBarrier`. */
  passesRaisedBarrier(): boolean {
    this.needsBarrier &&= !this.passesBarrier();
    return !this.needsBarrier;
  }

  /** Dispatches a parked command again at the end of the turn. A call that comes late does no harm. */
  wake(): void {
    if (this.wait === 'pause' || this.wait === 'callback') this.wait = 'woken';
    this.node.beginTurn();
    this.node.turn.join(this);
  }

  /** A task may begin only after a barrier. */
  beginTask(blocked: BlockingTask | null = null): void {
    this.wait = 'task';
    this.blocked = blocked;
    if (this.phase === 'ended') this.node.turn.join(this);
  }

  /** @param reply its bytes, or a function that writes it */
  endTask(reply: Uint8Array | ((writer: ReplyWriter) => void)): void {
    if (this.isClosed) return;
    this.wait = 'woken';
    this.blocked = null;
    const bytesBefore = this.out.length;
    this.writeResult(reply);
    this.sawReply(this.out.length - bytesBefore);
    if (this.transaction === null) this.node.tracing.tracking.afterReply(this);
    this.wake();
  }

  unblock(error: string | null): boolean {
    const { blocked } = this;
    blocked?.unblock(error);
    return blocked !== null;
  }

  /** Dispatches the parked command again, and then the commands after it. Not while a command is being dispatched. */
  resume(): void {
    const { parkedCommand, node } = this;
    this.presence.review(node.beginTurn());
    this.parkedCommand = null;
    this.wait = null;
    if (!isFailpointOn('resumed-session-stays-listed')) node.parkedSessions.remove(this);
    this.isResuming = true;
    if (parkedCommand !== null && !this.closing) this.dispatch.perform(this, parkedCommand);
    this.isResuming = false;
    this.performAll();
  }

  /** Pauses or resumes reading from the client, and from its own lane. */
  regulateReading(): void {
    const { flow, node } = this;
    const mustWait =
      this.parkedCommand !== null ||
      (this.isDeferred && !flow.isBackedUp) ||
      (this.hasTask && this.parser.bufferedBytes > (this.blocked === null ? 0 : BLOCKED_INPUT_BYTES_MAX));
    const mustPause = (mustWait && !this.presence.readsOn) || !node.memory.clients.mayRead(this);
    // If both were paused, a client that writes before it reads could never go on.
    if (flow.hasOwnLane) node.lanes.setPaused(this.pair, !mustWait && flow.isOverflowing);
    if (mustPause === this.isReadingPaused) return;
    this.isReadingPaused = mustPause;
    if (mustPause) this.connection.pauseReading();
    else this.connection.resumeReading();
    this.presence.resumedMs = this.node.world.clock.monotonicMs();
  }

  // ── output ───────────────────────────────────────────────────────────────────────────────────────────────────

  flush(): void {
    const { connection, node, wire } = this;
    if (this.isClosed) return wire.clear();
    if (node.fence.holds(this)) return this.checkOutput();
    if (this.wait !== null && this.isWaitOver) this.resume();
    if (wire.length > 0 || this.out !== wire) this.presence.served(node.turnStartMs);
    if (this.head !== null && this.out === wire && node.partialReplies.holds(this, wire.length)) return;
    node.statistics.outputBytes += wire.length;
    node.statistics.writes++;
    this.flow.bytes += wire.length;
    this.sendReplies();
    this.flow.fit();
    node.dispatch.hooks?.flushed(this);
    if (this.isGone && !this.hasCommandsLeft) return this.closed();
    if (this.phase === 'ended' && this.blocked !== null) return this.kill();
    if (this.phase === 'ended' && this.isIdle) this.close();
    if (this.closing && this.isAnswered) return connection.end();
    if (connection.unsentBytes > 0) this.checkOutput();
    this.drained();
  }

  private get isWaitOver(): boolean {
    return this.wait === 'woken' || (this.wait === 'barrier' && this.head === null);
  }

  /** Ends the wait of the first replies for later ones; see partial-replies.ts. */
  stopGathering(): void {
    this.mayGather = false;
    this.node.beginTurn();
    this.node.turn.join(this);
  }

  private sendReplies(): void {
    if (this.relay !== null) this.relay.takeReplies();
    else if (this.isGone || this.isClosed) this.wire.clear();
    else this.wire.flush(this.connection);
    this.plainBytes = 0;
    this.gateway?.sendResults();
  }

  private get isAnswered(): boolean {
    return this.head === null && !this.hasTask && this.gateway?.owesResults !== true;
  }

  private get isIdle(): boolean {
    return this.isAnswered && this.wait === null && this.gateway?.hasCommands !== true;
  }

  override beginPush(): ReplyWriter {
    const writer = super.beginPush();
    this.gateway?.redirectPush(writer);
    return writer;
  }

  drained(): void {
    if (this.isDeferred && this.flow.isBackedUp) this.presence.noteFlow();
    if (!this.isDeferred || !this.flow.mayProceed) return this.regulateReading();
    this.wait = null;
    this.presence.review(this.node.beginTurn());
    this.performAll();
  }

  /** Whether commands that have arrived would be at a server by now, but for the window or the change to another lane. */
  private get hasCommandsLeft(): boolean {
    // A client that is drained may send its unanswered commands to another proxy.
    if (this.closing || this.phase === 'draining' || this.blocked !== null) return false;
    if (this.gateway !== null) return this.isDeferred || this.gateway.hasCommands;
    return this.isDeferred || (this.parkedCommand !== null && !this.hasTask && this.pair !== SHARED_PAIR);
  }

  /** Whether replies were read that have not been sent. */
  get hasReplies(): boolean {
    return this.wire.length > 0 || this.keptBytes > 0;
  }

  /** Bytes of replies that the client has not taken. */
  get unsentBytes(): number {
    return this.wire.length + this.keptBytes + this.connection.unsentBytes + (this.gateway?.unsentBytes ?? 0);
  }

  private get outputBytesMax(): number {
    const { outputBytesMax, settings } = this.node;
    if (!this.authenticated && !this.isSibling) return UNAUTHENTICATED_OUTPUT_BYTES_MAX;
    return this.isSubscriber || this.isMonitor
      ? Math.min(outputBytesMax, settings.values['subscriber-output-limit'])
      : outputBytesMax;
  }

  override take(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
    this.sawReply(end - start);
    super.take(ticket, buffer, start, end);
  }

  override addBufferedBytes(bytes: number): void {
    // With one ticket, all that is kept are parts of one reply.
    this.sawReply(this.owed === 1 && this.tickets.length === 1 ? this.keptBytes + bytes : bytes);
    super.addBufferedBytes(bytes);
  }

  override completed(parent: Ticket, split: Split): void {
    this.sawReply(split.keptBytes);
    super.completed(parent, split);
  }

  private sawReply(bytes: number): void {
    if (bytes >= LARGE_BYTES_MIN && this.authenticated && bytes >= this.outputBytesMax * LARGE_FRACTION)
      (this.largeReplies ??= new LargeReplies()).add(bytes);
  }

  /** Must be called every CHECK_EVERY_MS. The room for large replies ends when they are sent, or are not read. */
  checkReading(nowMs: number): void {
    // The memory limit keeps this client from being read.
    if (this.isReadingPaused && this.wait === null && nowMs - this.lastActiveMs >= LATE_MS)
      this.presence.doubt(nowMs + DOUBT_MS);
    if (this.largeReplies !== null && (this.unsentBytes === 0 || this.largeReplies.checkStalled(this.connection)))
      this.largeReplies = null;
    this.checkOutput();
    this.gateway?.checkTimeouts();
  }

  /** Closes the client if too many bytes of replies wait for it. */
  checkOutput(): void {
    if (this.isClosed || this.unsentBytes <= this.outputBytesMax + (this.largeReplies?.roomBytes ?? 0)) return;
    this.node.statistics.outputLimitDisconnects++;
    this.node.world.log('warning', `Client ${this.describe()} closed for overcoming of output buffer limits.`);
    this.kill();
  }

  // ── the end ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Whether no further command is dispatched. */
  get closing(): boolean {
    return this.phase !== 'open' && (this.phase === 'closing' || this.isClosed);
  }

  /** The handlers that all kinds of node share end a connection in this way; see CallSession. */
  set closing(mustClose: boolean) {
    if (mustClose) this.close();
  }

  get isGone(): boolean {
    return this.phase === 'gone';
  }

  get isClosed(): boolean {
    return this.phase === 'killed' || this.phase === 'closed';
  }

  /** A client whose write was dropped must not take an error for its reply, because it may send the write again. */
  override closesOnLoss(database: number): boolean {
    return this.presence.isGivenUp || super.closesOnLoss(database);
  }

  /** Ends the connection after the replies to the commands that have begun. */
  close(): void {
    if (this.isGone) return this.kill();
    if (this.closing) return;
    this.phase = 'closing';
    this.node.beginTurn();
    this.node.turn.join(this);
  }

  /** Like `close`, but it also ends a blocking command. That still gets an element that is on its way. */
  closeWhenAnswered(): void {
    if (this.gateway?.isRunning !== true || this.isGone) this.close();
    else if (!this.closing) this.phase = 'draining';
    this.unblock(null);
  }

  /** Closes at once, without sending waiting replies. */
  kill(): void {
    if (this.isClosed) return;
    const { isGone } = this;
    this.phase = 'killed';
    this.wire.clear();
    if (isGone) this.node.world.timers.endOfTurn(() => this.closed());
    else this.connection.destroy();
  }

  /** ioredis leaves a former master in this way, and sends each command again whose reply it does not get. */
  inputEnded(): boolean {
    this.presence.noteEnd(false);
    if (this.blocked !== null || (this.isIdle && this.unsentBytes === 0)) return false;
    if (this.phase === 'open') this.phase = 'ended';
    this.node.beginTurn();
    this.node.turn.join(this);
    return true;
  }

  /** The connection has ended. */
  closed(): void {
    if (this.phase === 'closed') return;
    this.presence.noteEnd(true);
    this.phase = this.hasCommandsLeft ? 'gone' : 'closed';
    if (this.isGone) return this.drained();
    this.parser.stop();
    this.wire.clear();
    this.wait = this.parkedCommand = null;
    this.node.parkedSessions.remove(this);
    this.blocked?.abandon();
    this.endModes();
    this.dropTickets();
    this.node.sessionClosed(this);
    this.relay?.closed();
    this.gateway?.closed();
  }

  /** Returns the line of CLIENT LIST. */
  describe(): string {
    const prefix = this.gateway?.tenantClient.tenant?.prefix;
    const tenant = prefix === undefined ? '' : ` tenant=${Buffer.from(prefix).toString('hex')}`;
    return `${clientInfoLine(this, this.node.world.clock.monotonicMs())} owed=${this.owed}${tenant}`;
  }

  /** What holds between two events, until the session is closed. */
  checkInvariants(): void {
    const { flow, node, parkedCommand, wait } = this;
    assert(this.phase !== 'closed', 'a closed session is forgotten');
    assert(this.phase !== 'draining' || this.gateway?.isRunning === true, 'a session drains only its middleware');
    assert(this.runBackend === null, 'a run is copied before its buffer is used again');
    assert(this.parser.authenticated === this.authenticated, 'the parser has the limits of the login');
    assert(!flow.hasOwnLane || node.lanes.tenants.get(this.pair) === this, 'an own lane has one client');
    assert(this.blocked === null || wait === 'task', 'only a task blocks');
    if (wait !== 'task' && wait !== 'woken')
      assert(this.isWaiting === (parkedCommand !== null), 'parking has a reason');
    assert((wait === 'server') === node.parkedSessions.has(this), 'a session that waits for a server is listed');
    assert(wait !== 'pause' || node.clientPause.sessions.includes(this), 'a paused session is listed');
    this.checkTickets();
    assert(this.keptBytes === 0 || !this.isAnswered || this.closing, 'replies are kept only behind others');
    // Each of the following would make a client hang, unless the session is going to be flushed anyway.
    if (this.inTurn || this.isClosed || node.fence.holds(this)) return;
    assert(!this.isWaitOver, 'a session goes on when its wait is over');
    if (this.wire.length > 0) return assert(this.mayGather, 'replies leave at the end of their turn');
    assert(!this.isGone || this.hasCommandsLeft, 'a client that has left is closed after its last command');
    assert(this.phase !== 'ended' || !this.isIdle, 'a client that sends no more is closed after its last reply');
    if (this.closing || this.isGone) return;
    assert(wait !== 'flow' || this.head !== null || !flow.mayProceed, 'deferred commands go on when they may');
    assert(!this.isReadingPaused || wait !== null || node.memory.clients.holds(this), 'a client is read from');
  }
}
