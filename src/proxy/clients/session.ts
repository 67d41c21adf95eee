/**
 * Session: one client of the proxy, from its first byte to its last.
 *
 * Commands are parsed in the buffer in which they arrive, and are sent to servers as they are. Consecutive commands
 * for one backend, a *run*, are copied as one piece and share one ticket (ticket.ts). Replies leave in the order of
 * the commands, in one write at the end of the turn. Replies of the proxy itself take a ticket too if others must go
 * before them.
 *
 * A client that sends faster than servers answer is not read from until they have caught up, so it cannot fill the
 * queues that it shares with others. A client is also not read from while its next command is *parked*, because the
 * server takes no commands (parked-sessions.ts). A client that does not read its replies is closed at a limit. When a
 * client disconnects, its tickets stay in the queues without a session, and their replies are dropped.
 */
import Denque from 'denque';
import { EMPTY_BUFFER, Output } from '../../base';
import { FLAG_NO_AUTH, NO_AUTH, type CommandSpec } from '../../commands';
import type { Connection, ConnectionHandler, Flushable } from '../../net';
import { COMMAND, CommandParser, NEED_MORE, ReplyWriter } from '../../resp';
import type { Backend } from '../servers/backend';
import { HELD_TOO_MUCH } from '../error-replies';
import { askAll, divide, parkingServer } from '../commands/fan-out';
import type { ProxyNode } from '../proxy-node';
import * as plan from '../routing/route';
import { clientListLine } from './client-list-line';
import type { Split } from '../commands/split';
import { releaseTicket, takeTicket, type Ticket, type TicketQueue } from './ticket';
import { isWellFormed, reencode } from './well-formed';
import { reasonFor } from '../routing/plan-errors';

/** A client with more outstanding replies is not read from until half of them have come. */
const OWED_MAX = 16 * 1024;

export class Session implements ConnectionHandler, Flushable {
  inTurn = false;
  readonly out = new Output();
  readonly reply = new ReplyWriter(this.out);
  readonly parser: CommandParser;

  database = 0;
  authenticated: boolean;
  name = '';
  libraryName = '';
  libraryVersion = '';
  /** No more commands are read: after QUIT, a protocol error or CLIENT KILL. */
  closing = false;
  lastSpec: CommandSpec | null = null;
  readonly createdMs: number;
  lastActiveMs: number;

  /** The ticket whose replies go straight to `out`; null if no reply is outstanding. */
  head: Ticket | null = null;
  /** Outstanding replies. */
  owed = 0;
  readonly tickets: TicketQueue = new Denque<Ticket>();
  /** Bytes of replies that must wait for earlier ones. */
  keptBytes = 0;
  /** The client is not read from. */
  private isPaused = false;
  /**
   * The command that waits for its server, as an array of bulk strings; null for none. Later commands are in
   * `parser`.
   */
  parkedCommand: Buffer | null = null;
  private isClosed = false;

  /** The parser of the command that is being performed: `parser`, or a separate one for a parked command. */
  command: CommandParser;
  /** The buffer that is being read. A run is a range of it. */
  private chunk: Uint8Array = EMPTY_BUFFER;
  /** The backend of the run [runStart, runEnd) of `chunk`; null if there is no run. */
  private runBackend: Backend | null = null;
  private runTicket: Ticket | null = null;
  private runStart = 0;
  private runEnd = 0;

  constructor(
    readonly id: number,
    private readonly node: ProxyNode,
    readonly connection: Connection,
  ) {
    this.parser = new CommandParser(node.limits);
    this.authenticated = !node.requiresPassword();
    this.parser.authenticated = this.authenticated;
    this.command = this.parser;
    this.createdMs = node.world.clock.monotonicMs();
    this.lastActiveMs = this.createdMs;
  }

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  received(buffer: Uint8Array, start: number, end: number): void {
    const { parser, node } = this;
    this.lastActiveMs = node.beginTurn();
    if (this.closing) return;
    node.statistics.inputBytes += end - start;
    node.statistics.reads++;
    parser.feed(buffer, start, end);
    if (this.parkedCommand !== null) {
      this.keepUnread(this.parkedCommand);
      return;
    }
    this.chunk = buffer;
    this.performAll();
    this.chunk = EMPTY_BUFFER;
  }

  private performAll(): void {
    const { parser, node } = this;
    let answer = parser.next();
    for (; answer === COMMAND; answer = parser.next()) {
      this.perform();
      if (this.closing || this.parkedCommand !== null) break;
    }
    this.endRun();
    if (this.parkedCommand !== null) this.keepUnread(this.parkedCommand);
    else if (answer !== NEED_MORE && answer !== COMMAND) this.refuseProtocol(parser.errorText);
    if (this.out.length > 0 || this.closing) node.turn.join(this);
    if (this.owed > OWED_MAX || this.parkedCommand !== null) this.regulateReading();
  }

  private perform(): void {
    const { command, node } = this;
    const { route, backends } = node;
    const { protocol } = this.reply;
    const decision = route.plan(command);
    if (decision > plan.LOCAL) {
      this.refuse(reasonFor(decision, route, command));
      return;
    }
    const { spec } = route;
    this.lastSpec = spec;
    if (!this.authenticated && (spec.flags & FLAG_NO_AUTH) === 0) {
      this.refuse(NO_AUTH);
      return;
    }
    let backend: Backend | null = null;
    if (decision === plan.FORWARD) {
      backend = backends.of(route.slot, protocol);
      if (backend !== null && backend.isParking) return this.parkCommand(backend);
    } else {
      const parking = parkingServer(node, decision, protocol);
      if (parking !== null) return this.parkCommand(parking);
    }
    node.statistics.ran(spec.id);
    if (decision === plan.FORWARD) this.forward(backend);
    else if (decision === plan.SPLIT) divide(this, node);
    else if (decision === plan.ALL_GROUPS) askAll(this, node);
    else if (!node.askServers(this, spec)) this.answer(spec);
  }

  /** Sends the command to a server as it is. */
  forward(backend: Backend | null): void {
    const { command } = this;
    if (backend !== null && isWellFormed(command)) {
      // Most commands of a pipeline for one group take this path.
      if (backend === this.runBackend && command.commandStart === this.runEnd && command.buffer === this.chunk) {
        this.runEnd = command.commandEnd;
        this.owed++;
        backend.expect(this.runTicket!);
        return;
      }
      this.send(backend, command.buffer, command.commandStart, command.commandEnd);
    } else if (backend !== null) {
      const message = reencode(command);
      this.send(backend, message, 0, message.length);
    } else {
      this.refuse(this.node.noOwner);
    }
  }

  private send(backend: Backend, buffer: Uint8Array, start: number, end: number): void {
    this.endRun();
    const refusal = backend.refusal();
    if (refusal !== null) {
      this.refuse(refusal);
      return;
    }
    backend.begin(this.database);
    let ticket = this.tickets.peekBack();
    if (ticket === undefined || ticket !== backend.lastTicket()) {
      ticket = takeTicket(this);
      this.enqueue(ticket);
      backend.enqueue(ticket);
    }
    this.owed++;
    backend.expect(ticket);
    if (buffer !== this.chunk) {
      backend.out.bytes(buffer, start, end);
      return;
    }
    this.runBackend = backend;
    this.runTicket = ticket;
    this.runStart = start;
    this.runEnd = end;
  }

  /** Copies the run to its backend. */
  endRun(): void {
    if (this.runBackend === null) return;
    this.runBackend.out.bytes(this.chunk, this.runStart, this.runEnd);
    this.runBackend = null;
    this.runTicket = null;
  }

  /** Returns the ticket that a divided command has in the client's order of replies. */
  openParent(): Ticket {
    const parent = takeTicket(this);
    parent.owed = 1;
    this.owed++;
    this.enqueue(parent);
    return parent;
  }

  setAuthenticated(authenticated: boolean): void {
    this.authenticated = authenticated;
    this.parser.authenticated = authenticated;
  }

  /** RESET: the same state as after connecting. */
  reset(): void {
    this.setAuthenticated(!this.node.requiresPassword());
    this.database = 0;
    this.name = '';
    this.reply.protocol = 2;
  }

  private answer(spec: CommandSpec): void {
    this.beginReply();
    this.node.answer(this, spec, this.command);
    this.endReply();
  }

  refuse(text: string): void {
    this.node.statistics.errors.count(text);
    this.beginReply();
    this.reply.error(text);
    this.endReply();
  }

  /** Directs `reply` to `out`, or to `scratch` if earlier replies are outstanding. */
  private beginReply(): void {
    if (this.head !== null) this.reply.out = this.node.scratch;
  }

  private endReply(): void {
    if (this.reply.out === this.out) return;
    const bytes = this.reply.out.take();
    this.reply.out = this.out;
    const ticket = takeTicket(this);
    this.enqueue(ticket);
    ticket.keep(bytes, 0, bytes.length);
    this.addBufferedBytes(bytes.length);
  }

  private refuseProtocol(errorText: string): void {
    const { node } = this;
    if (errorText === '') {
      node.statistics.queryLimitDisconnects++;
      node.world.log('warning', `Closing client that reached max query buffer length: ${this.describe()}`);
    } else {
      this.refuse(`ERR ${errorText}`);
      node.world.log('verbose', `Protocol error (${errorText}) from client: ${this.describe()}`);
    }
    this.closing = true;
  }

  private enqueue(ticket: Ticket): void {
    this.tickets.push(ticket);
    if (this.head === null) this.head = ticket;
  }

  // ── replies ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Takes a reply for one of the session's tickets. */
  take(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
    this.owed--;
    if (ticket === this.head) {
      this.out.bytes(buffer, start, end);
      this.node.turn.join(this);
      return;
    }
    ticket.keep(buffer, start, end);
    this.addBufferedBytes(end - start);
  }

  /** More bytes must wait for earlier replies. */
  addBufferedBytes(bytes: number): void {
    this.keptBytes += bytes;
    if (this.keptBytes > this.node.outputBytesMax) this.killForOutput();
  }

  /** All parts of a divided command are answered. */
  completed(parent: Ticket, split: Split): void {
    this.keptBytes -= split.keptBytes;
    this.owed--;
    if (parent === this.head) {
      split.writeReply(this.reply);
    } else {
      this.reply.out = this.node.scratch;
      split.writeReply(this.reply);
      const bytes = this.reply.out.take();
      this.reply.out = this.out;
      parent.keep(bytes, 0, bytes.length);
      this.addBufferedBytes(bytes.length);
    }
    this.settled(parent);
  }

  /** One of the session's tickets has all its replies. */
  settled(ticket: Ticket): void {
    if (ticket !== this.head) return;
    this.advance();
    this.drain();
    this.node.turn.join(this);
  }

  /** Releases the first ticket, which has all its replies. */
  advance(): void {
    releaseTicket(this.tickets.shift()!);
    this.head = this.tickets.peekFront() ?? null;
  }

  /** Sends kept replies, up to the first one that has not come. */
  drain(): void {
    for (let { head } = this; head !== null && head.keptLength > 0; head = this.head) {
      this.out.bytes(head.kept, 0, head.keptLength);
      this.keptBytes -= head.keptLength;
      head.keptLength = 0;
      if (head.owed > 0) return;
      this.advance();
    }
  }

  flush(): void {
    if (this.isClosed) return;
    const { connection, out, node } = this;
    node.statistics.outputBytes += out.length;
    node.statistics.writes++;
    out.flush(connection);
    if (this.closing) {
      if (this.head === null) connection.end();
      return;
    }
    if (connection.unsentBytes > 0) this.checkOutput();
    if (this.isPaused) this.regulateReading();
  }

  /** Pauses or resumes reading from the client. */
  private regulateReading(): void {
    const mustPause = this.parkedCommand !== null || this.owed > (this.isPaused ? OWED_MAX / 2 : OWED_MAX);
    if (mustPause === this.isPaused) return;
    this.isPaused = mustPause;
    if (mustPause) this.connection.pauseReading();
    else this.connection.resumeReading();
  }

  // ── parking ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Parks the current command until its server takes commands. */
  private parkCommand(backend: Backend): void {
    const { command, node } = this;
    const length = command.commandEnd - command.commandStart;
    if (node.parkedSessions.bytesKept + length > node.settings.values['hold-bytes']) {
      this.refuse(HELD_TOO_MUCH);
      return;
    }
    this.parkedCommand = Buffer.from(command.buffer.subarray(command.commandStart, command.commandEnd));
    backend.commandWaits();
  }

  /** Keeps what the client sent after the parked command. */
  private keepUnread(parked: Buffer): void {
    this.parser.retain();
    this.node.parkedSessions.add(this, parked.length + this.parser.bufferedBytes);
  }

  /** Tries the parked command again, and then the commands after it. */
  resume(): void {
    const { parkedCommand: parked, node } = this;
    if (parked === null || this.closing) return;
    this.lastActiveMs = node.beginTurn();
    this.parkedCommand = null;
    node.parkedSessions.remove(this);
    const parser = new CommandParser(node.limits);
    parser.feed(parked, 0, parked.length);
    parser.next();
    this.command = parser;
    this.perform();
    this.command = this.parser;
    if (this.parkedCommand !== null) this.keepUnread(parked);
    else this.performAll();
    this.regulateReading();
  }

  /** No reply of a server may pass any more. If some wait to be sent, the client is closed. */
  leaseLapsed(): void {
    if (this.out.length > 0 || this.keptBytes > 0) this.kill();
  }

  // ── the end ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Bytes of replies that the client has not taken. */
  get unsentBytes(): number {
    return this.out.length + this.keptBytes + this.connection.unsentBytes;
  }

  /** Closes the client if too many bytes of replies wait for it. */
  checkOutput(): void {
    if (this.unsentBytes > this.node.outputBytesMax) this.killForOutput();
  }

  private killForOutput(): void {
    if (this.isClosed || this.closing) return;
    this.node.statistics.outputLimitDisconnects++;
    this.node.world.log('warning', `Client ${this.describe()} closed for overcoming of output buffer limits.`);
    this.kill();
  }

  /** Closes at once, without sending waiting replies. */
  kill(): void {
    this.closing = true;
    this.out.clear();
    this.connection.destroy();
  }

  closed(): void {
    this.isClosed = true;
    this.closing = true;
    this.parser.stop();
    this.out.clear();
    this.parkedCommand = null;
    this.node.parkedSessions.remove(this);
    for (let ticket = this.tickets.shift(); ticket !== undefined; ticket = this.tickets.shift()) {
      ticket.session = null;
      if (ticket.owed === 0) releaseTicket(ticket);
    }
    this.head = null;
    this.node.sessionClosed(this);
  }

  /** Returns the line of CLIENT LIST. */
  describe(): string {
    return clientListLine(this, this.node.world.clock.monotonicMs());
  }
}
