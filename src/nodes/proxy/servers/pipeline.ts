/**
 * Pipeline: the commands and replies of a connection that all clients share. Backend adds the connection itself.
 *
 * Commands are collected in `out` and leave in one write at the end of the turn. Replies come in the same order, and
 * their bytes go unchanged to the tickets in `inFlight`. Consecutive replies for one session are copied as one piece.
 *
 * `database` is the one that the next command in `out` will run in. If necessary, a SELECT is sent before it.
 */
import Denque from 'denque';
import { assert, Output, sum, type ByteSink } from '../../../base';
import type { Flushable } from '../../../net';
import {
  BatchedCommand,
  NEED_MORE,
  REPLY,
  ReplyParser,
  replyTypes,
  writeCommand,
  type CommandArgument,
  type ReceivedCommand,
} from '../../../resp';
import { LARGE_BYTES_MIN } from '../clients/large-replies';
import type { Session } from '../clients/session';
import { deliver, takeTicket, Ticket, type ReplyReceiver } from '../clients/ticket';
import type { ProxyNode } from '../proxy-node';
import type { Sample } from '../../../parts/sessions';
import type { CommandTimer } from '../reports/durations';
import { errorOf, type Greeting } from './link';
import { isResent, retryAfterError, type Orphan } from './retries';
import { SentLog } from './sent-log';

const { ERROR, PUSH } = replyTypes;

/** Stands in `inFlight` for each command of the proxy itself that must not fail (SELECT, SLOTCACHE EPOCH). */
const OWN = new Ticket();
const NO_SAMPLE = -1;

export abstract class Pipeline implements Flushable {
  inTurn = false;
  readonly out = new Output();
  readonly log = new SentLog();
  /** Outstanding replies, including those to the proxy's own commands. */
  owed = 0;
  /** The number of the command whose reply comes next. */
  answered = 0;
  /** Commands sent so far. */
  commands = 0;
  /** The SHA-1 digests of the scripts that were loaded over this connection. */
  readonly scripts = new Set<string>();
  /** CLIENT TRACKING is on. */
  isTracking = false;
  /** The server must be told something before the next command. */
  isPreambleDue = false;

  protected owedMax = 0;
  lastHeardMs = 0;
  protected timer: CommandTimer | null = null;
  private readonly inFlight = new Denque<Ticket>();
  private parser = new ReplyParser();
  /** The part of `owed` whose commands are still in `out`. */
  protected unwritten = 0;
  private queuedMs = 0;
  private database = 0;
  /** Commands for whose keys the size of the reply is counted. */
  private readonly samples = new Denque<{ readonly number: number; readonly sample: Sample }>();
  private nextSample = NO_SAMPLE;
  /**
   * Consecutive replies for one session, [runStart, runEnd) of the chunk that is being read, that are not copied yet.
   */
  private runSession: Session | null = null;
  private runStart = 0;
  private runEnd = 0;

  constructor(
    protected readonly node: ProxyNode,
    readonly id: string,
  ) {}

  abstract flush(): void;
  abstract updateReadiness(): void;
  /** Whether this error reply means that the server cannot be used at present. */
  protected abstract isFault(parser: ReplyParser): boolean;
  /** Whether this error reply goes to a receiver that may repeat the command. The ticket may have been diverted then. */
  protected abstract isRepeated(ticket: Ticket, parser: ReplyParser): boolean;
  protected abstract sendPreamble(): void;

  // ── commands ─────────────────────────────────────────────────────────────────────────────────────────────────

  /** Prepares for commands in `database`. The caller then calls `enqueue` and `expect`, and appends them to `out`. */
  begin(database = this.database): void {
    const nowMs = this.node.beginTurn();
    if (this.owed === 0) this.lastHeardMs = nowMs;
    if (this.unwritten === 0) this.queuedMs = nowMs;
    this.node.turn.join(this);
    if (this.isPreambleDue) this.sendPreamble();
    if (this.database !== database) this.select(database);
  }

  /** Does what `begin` does, for the current command of a client. */
  beginFor(session: Session): void {
    this.begin(session.database);
    if (session.tracker !== null) this.node.tracing.tracking.prepare(session, this);
  }

  /** The last ticket, if it may get more commands. */
  unwrittenTicket(): Ticket | undefined {
    return this.unwritten > 0 ? this.inFlight.peekBack() : undefined;
  }

  /** Adds a ticket whose first command is going to be appended. */
  enqueue(ticket: Ticket, receivedMs: number, retriesLeft: number): void {
    ticket.receivedMs = receivedMs;
    ticket.retriesLeft = retriesLeft;
    ticket.database = this.database;
    this.inFlight.push(ticket);
  }

  /** Announces one more command of the last ticket. */
  expect(ticket: Ticket): void {
    ticket.owed++;
    this.unwritten++;
    this.commands++;
    this.timer?.sent(ticket.client?.lastSpec ?? null);
    if (++this.owed === this.owedMax) this.updateReadiness();
  }

  /** Announces commands whose replies go to a receiver. */
  expectFor(receiver: ReplyReceiver, part: number, retriesLeft: number, count = 1): void {
    const ticket = takeTicket(null);
    ticket.receiver = receiver;
    ticket.part = part;
    this.enqueue(ticket, receiver.session?.lastActiveMs ?? this.queuedMs, retriesLeft);
    for (let i = 0; i < count; i++) this.expect(ticket);
  }

  /** Sends a command of the proxy itself. If the connection is lost, the reply is an error. */
  request(words: readonly CommandArgument[], done?: (reply: Buffer) => void): void {
    this.begin();
    this.expectFor(
      { session: null, take: (_part, buffer, start, end) => done?.(Buffer.from(buffer.subarray(start, end))) },
      0,
      0,
    );
    writeCommand(this.out, words);
  }

  select(database: number): void {
    this.database = database;
    this.sendOwn(['SELECT', database]);
  }

  /** Appends a command of the proxy itself. An error reply to it closes the connection. */
  protected sendOwn(words: readonly CommandArgument[]): void {
    this.begin();
    writeCommand(this.out, words);
    this.inFlight.push(OWN);
    this.timer?.sent(null);
    this.unwritten++;
    if (++this.owed === this.owedMax) this.updateReadiness();
  }

  require(commands: Greeting): void {
    for (const words of commands) this.sendOwn(words);
  }

  /** Adds the size of its reply to a sample of the last command. */
  measureReply(sample: Sample): void {
    const number = this.answered + this.owed - 1;
    if (this.unwritten === 0 || this.samples.peekBack()?.number === number) return;
    this.samples.push({ number, sample });
    if (this.nextSample === NO_SAMPLE) this.nextSample = number;
  }

  protected writeTo(connection: ByteSink | null): void {
    if (this.unwritten === 0) return;
    const end = this.answered + this.owed;
    this.log.send(this.out, connection, end - this.unwritten, end, this.queuedMs, this.node.world.clock.monotonicMs());
    this.unwritten = 0;
  }

  // ── replies ──────────────────────────────────────────────────────────────────────────────────────────────────

  /** Returns for each run of this client's unanswered commands the number of the first one, and of the one after the last. */
  protected rangesOf(client: Session): number[] {
    const bounds: number[] = [];
    let number = this.answered;
    for (const ticket of this.inFlight.toArray()) {
      const first = number;
      number += ticket === OWN ? 1 : ticket.owed;
      if (ticket.client === client) bounds.push(first, number);
    }
    return bounds;
  }

  /** The clients that have commands in flight. */
  get clients(): Session[] {
    return this.inFlight.toArray().flatMap(({ client }) => client ?? []);
  }

  /** Lets the outstanding replies of some tickets go to receivers, which must `deliver` a reply for each later. */
  divert(
    isChosen: (ticket: Ticket) => boolean,
    receiverOf: (ticket: Ticket, command: ReceivedCommand) => ReplyReceiver,
  ): void {
    const { inFlight, log } = this;
    // The log has only the commands that were written.
    this.flush();
    const tickets = inFlight.toArray();
    let number = this.answered;
    inFlight.clear();
    for (const ticket of tickets) {
      const first = number;
      number += ticket === OWN ? 1 : ticket.owed;
      if (!isChosen(ticket) || isResent(ticket)) {
        inFlight.push(ticket);
        continue;
      }
      const { database, receivedMs, retriesLeft } = ticket;
      for (let each = first; each < number; each++) {
        const receiver = receiverOf(ticket, log.commandAt(each));
        inFlight.push(Object.assign(takeTicket(null), { database, owed: 1, receivedMs, receiver, retriesLeft }));
      }
    }
  }

  /** Returns why the connection must be given up; else null. */
  protected read(buffer: Uint8Array, start: number, end: number): string | null {
    const { parser, inFlight } = this;
    const { slowLog, tracking } = this.node.tracing;
    const slowUntilMs = slowLog.slowUntilMs(this.lastHeardMs);
    let fault: string | null = null;
    parser.feed(buffer, start, end);
    let answer = parser.next();
    // The ticket of the last reply, if it expects more that need no attention.
    let running: Ticket | null = null;
    for (; answer === REPLY; answer = parser.next()) {
      if (running !== null && this.extendsRun(running, buffer)) continue;
      running = null;
      if (parser.kind === PUSH) {
        this.endRun(buffer);
        tracking.pushed(parser);
        continue;
      }
      let ticket = inFlight.peekFront()!;
      if (this.owed === this.unwritten) fault = 'it sent a reply without a command';
      else if (parser.kind === ERROR && (ticket === OWN || this.isFault(parser))) fault = errorOf(parser);
      if (fault !== null) break;
      const isRepeated = parser.kind === ERROR && this.isRepeated(ticket, parser);
      if (isRepeated) ticket = inFlight.peekFront()!;
      if (ticket.receivedMs <= slowUntilMs) slowLog.record(ticket, this, this.lastHeardMs);
      if (this.answered === this.nextSample) this.endSample(parser.end - parser.start);
      else if (ticket.owed > 2 && ticket.receivedMs > slowUntilMs) running = ticket;
      const isRetried = parser.kind === ERROR && !isRepeated && retryAfterError(this.node, this, ticket, parser);
      this.owed--;
      this.answered++;
      if (ticket === OWN || isRetried) inFlight.shift();
      else if (
        ticket.session?.head === ticket &&
        (parser.kind !== ERROR || ticket.session.recoded(parser.buffer, parser.start, parser.end) === null) &&
        parser.buffer === buffer &&
        parser.end - parser.start < LARGE_BYTES_MIN
      )
        this.passOn(ticket, ticket.session, buffer);
      else this.hand(ticket, buffer);
    }
    this.endRun(buffer);
    this.log.answered(this.answered, this.lastHeardMs, this.timer);
    if (parser.bufferedBytes > LARGE_BYTES_MIN && !this.keepsLongReply())
      return fault ?? "'memory-limit' leaves no room for one of its replies";
    return fault ?? (answer === NEED_MORE ? null : `it broke the protocol: ${parser.errorText}`);
  }

  /** A reply is copied for its client when it is complete, and more often if it must wait or be merged. */
  private keepsLongReply(): boolean {
    const { clients } = this.node.memory;
    const ticket = this.inFlight.peekFront();
    if (clients.makeRoom(this.parser.bufferedBytes, ticket?.session?.head === ticket ? 1 : 3)) return true;
    if (ticket?.client != null) clients.evict(ticket.client);
    this.parser.stop();
    return false;
  }

  /** Takes a reply in the middle of a ticket, if it only has to be copied with the one before it. */
  private extendsRun(ticket: Ticket, chunk: Uint8Array): boolean {
    const { parser, runSession } = this;
    if (runSession === null || ticket.owed === 1 || parser.buffer !== chunk) return false;
    if (parser.kind === ERROR || parser.kind === PUSH || this.answered === this.nextSample) return false;
    this.runEnd = parser.end;
    this.owed--;
    this.answered++;
    runSession.countReply();
    ticket.owed--;
    return true;
  }

  /** The usual case: the reply is the next one for its client. */
  private passOn(ticket: Ticket, session: Session, chunk: Uint8Array): void {
    const { start, end } = this.parser;
    if (session !== this.runSession || start !== this.runEnd) {
      this.endRun(chunk);
      this.node.turn.join(session);
      this.runSession = session;
      this.runStart = start;
    }
    this.runEnd = end;
    session.countReply();
    // `endRun` counts the whole run as plain.
    if (this.parser.kind === ERROR) session.countPlain(start - end);
    if (--ticket.owed > 0) return;
    this.inFlight.shift();
    session.advance();
    if (session.head === null || session.head.keptLength === 0) return;
    this.endRun(chunk);
    session.drain();
  }

  private hand(ticket: Ticket, chunk: Uint8Array): void {
    const { buffer, start, end } = this.parser;
    this.endRun(chunk);
    if (ticket.owed === 1) this.inFlight.shift();
    deliver(ticket, buffer, start, end);
  }

  private endRun(chunk: Uint8Array): void {
    const { runSession } = this;
    if (runSession === null) return;
    runSession.out.bytes(chunk, this.runStart, this.runEnd);
    runSession.countPlain(this.runEnd - this.runStart);
    this.runSession = null;
  }

  private endSample(bytes: number): void {
    this.samples.shift()!.sample.replyBytes = bytes;
    this.nextSample = this.samples.peekFront()?.number ?? NO_SAMPLE;
  }

  /** Forgets the state of the connection, and returns the commands that were in flight. */
  protected reset(): Orphan[] {
    const writtenEnd = this.answered + this.owed - this.unwritten;
    const orphans: Orphan[] = [];
    this.writeTo(null);
    for (let ticket = this.inFlight.shift(); ticket !== undefined; ticket = this.inFlight.shift()) {
      if (ticket === OWN) this.answered++;
      for (let i = 0; i < ticket.owed; i++) {
        const number = this.answered++;
        const command = BatchedCommand.copyOf(this.log.commandAt(number));
        orphans.push({ ticket, number, command, isWritten: number < writtenEnd });
      }
      this.log.answered(this.answered, 0, null);
    }
    this.owed = this.database = 0;
    this.parser = new ReplyParser();
    this.samples.clear();
    this.nextSample = NO_SAMPLE;
    this.scripts.clear();
    if (this.isTracking) this.node.tracing.tracking.invalidateAll();
    this.isTracking = false;
    return orphans;
  }

  checkInvariants(): void {
    const tickets = this.inFlight.toArray();
    assert(this.owed === sum(tickets, (each) => (each === OWN ? 1 : each.owed)), 'a server owes what its tickets do');
    assert(this.unwritten <= this.owed && this.unwritten > 0 === this.out.length > 0, 'unwritten commands are counted');
    assert(this.runSession === null, 'replies are copied before their buffer is used again');
    assert(this.nextSample === (this.samples.peekFront()?.number ?? NO_SAMPLE), 'the next sample is the first');
    for (const { session } of tickets) {
      const sole: Pipeline = session?.soleBackend ?? this;
      assert(sole === this, 'a session that has one server has no command at another');
    }
  }
}
