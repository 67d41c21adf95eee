/**
 * ReplyQueue: the replies of one client, in the order of its commands. A Session is one.
 *
 * Replies for the first ticket (ticket.ts) go straight to `out`; those for later tickets are kept until their turn.
 * What the proxy writes itself, including pushes, takes a ticket too if other replies must go before it. When a client
 * disconnects, its tickets stay in the queues of the servers without a session, and their replies are dropped.
 *
 * Programs that were written for one Redis connect again when it is lost, but end at an error that they do not know. So
 * in a whole database, and with `unknown-outcome close`, the end of the connection takes the place of an error that
 * reports a lost server. All earlier replies leave first, and no later one does.
 */
import Denque from 'denque';
import { assert, Output, stringOfBytes, sum } from '../../../base';
import type { Flushable } from '../../../net';
import { replyTypes, ReplyWriter } from '../../../resp';
import type { Split } from '../commands/split';
import { isUnconfirmed } from '../error-replies';
import type { ProxyNode } from '../proxy-node';
import { errorLine } from '../servers/replies';
import { errorInPipeline } from './repeated-pipelines';
import { releaseTicket, takeTicket, type Ticket, type TicketQueue } from './ticket';

const SERVER_LOST = /^(?:UNKNOWNOUTCOME |(?:EXECABORT .*?[.:] )?CLUSTERDOWN |ERR server \S+ is busy: )/;
const ERROR_BYTES_MAX = 512;

export abstract class ReplyQueue implements Flushable {
  abstract database: number;
  abstract libraryName: string;
  inTurn = false;
  /** What is sent at the end of the turn. */
  readonly wire = new Output();
  /** Where replies go: `wire`, unless CLIENT REPLY has turned them off. */
  out = this.wire;
  readonly reply = new ReplyWriter(this.out);
  /** The ticket whose replies go straight to `out`; null if no reply is outstanding. */
  head: Ticket | null = null;
  readonly tickets: TicketQueue = new Denque<Ticket>();
  /** The number of tickets that have left the queue. */
  finishedTickets = 0;
  /** Outstanding replies. */
  owed = 0;
  /** Bytes of replies that must wait for earlier ones. */
  keptBytes = 0;
  /** Bytes that have come from servers since the last flush, except errors. A gateway need not look at these again. */
  plainBytes = 0;

  constructor(protected readonly node: ProxyNode) {}

  /** Whether the client has sent several commands without waiting for a reply. */
  protected abstract get isPipelining(): boolean;
  abstract flush(): void;
  abstract checkOutput(): void;
  abstract close(): void;

  protected enqueue(ticket: Ticket): Ticket {
    ticket.database = this.database;
    this.tickets.push(ticket);
    this.head ??= ticket;
    return ticket;
  }

  // ── what the proxy writes itself ─────────────────────────────────────────────────────────────────────────────

  /** Sends all further replies there. None may be outstanding. */
  replyInto(out: Output): void {
    this.reply.out = this.out = out;
  }

  /** Must be called before `reply` is used, and `endReply` after it. */
  beginReply(): void {
    if (this.head !== null) this.reply.out = this.node.scratch;
  }

  endReply(): void {
    if (this.reply.out === this.out) return;
    this.keepLast(this.reply.out);
    this.reply.out = this.out;
  }

  refuse(text: string): void {
    this.node.statistics.errors.count(text);
    if (this.closesFor(text)) return;
    this.beginReply();
    this.reply.error(this.isPipelining ? errorInPipeline(text, this.libraryName) : text);
    this.endReply();
  }

  /** Writes the reply of a task, before which no reply is outstanding. */
  protected writeResult(result: Uint8Array | ((writer: ReplyWriter) => void)): void {
    const { node, reply } = this;
    const { out } = reply;
    if (typeof result !== 'function') {
      if (!this.closesForReply(result, 0, result.length, this.database))
        reply.raw(this.recoded(result, 0, result.length) ?? result);
      return;
    }
    if (!this.closesOnLoss(this.database) && !this.isPipelining) return result(reply);
    reply.out = node.scratch;
    result(reply);
    reply.out = out;
    if (!this.closesForScratch(this.database)) out.append(node.scratch);
  }

  /**
   * Returns the writer for a push; `endPush` must follow. An invalidation must not overtake the reply that it is about.
   */
  beginPush(): ReplyWriter {
    const { pushWriter, scratch } = this.node;
    pushWriter.protocol = this.reply.protocol;
    pushWriter.out = this.head === null || this.out !== this.wire ? this.wire : scratch;
    return pushWriter;
  }

  endPush(): void {
    const { pushWriter, scratch, turn } = this.node;
    if (pushWriter.out === scratch) this.keepLast(scratch);
    turn.join(this);
  }

  private keepLast(bytes: Output): void {
    if (bytes.length === 0) return;
    const last = this.tickets.peekBack()!;
    this.keep(last.owed === 0 ? last : this.enqueue(takeTicket(null)), bytes);
  }

  private keep(ticket: Ticket, bytes: Output): void {
    const { length } = bytes;
    bytes.flush(ticket);
    this.addBufferedBytes(length);
  }

  // ── replies of servers ───────────────────────────────────────────────────────────────────────────────────────

  /** A reply has come that its pipeline copies to `out` itself. */
  countReply(): void {
    this.owed--;
  }

  countPlain(bytes: number): void {
    this.plainBytes += bytes;
  }

  /** Takes a reply for one of the tickets. */
  take(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
    this.owed--;
    if (buffer[start] === replyTypes.ERROR) {
      if (this.closesForReply(buffer, start, end, ticket.database)) return this.dropFrom(ticket);
      const recoded = this.recoded(buffer, start, end);
      if (recoded !== null) [buffer, start, end] = [recoded, 0, recoded.length];
    } else {
      this.plainBytes += end - start;
    }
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
    if (this.keptBytes > this.node.outputBytesMax) this.checkOutput();
  }

  /** All parts of a divided command are answered. */
  completed(parent: Ticket, split: Split): void {
    const { node, reply } = this;
    const { out } = reply;
    this.keptBytes -= split.keptBytes;
    this.owed--;
    const skipsScratch = parent === this.head && !this.closesOnLoss(parent.database) && !split.hasError;
    reply.out = skipsScratch ? this.out : node.scratch;
    split.writeReply(reply);
    reply.out = out;
    if (!skipsScratch && this.closesForScratch(parent.database)) return this.dropFrom(parent);
    if (parent !== this.head) this.keep(parent, node.scratch);
    else if (!skipsScratch) this.out.append(node.scratch);
    this.settled(parent);
  }

  /** One of the tickets has all its replies. */
  settled(ticket: Ticket): void {
    if (ticket !== this.head) return;
    this.advance();
    this.drain();
    this.node.turn.join(this);
  }

  /** Releases the first ticket, which has all its replies. */
  advance(): void {
    releaseTicket(this.tickets.shift()!);
    this.finishedTickets++;
    this.head = this.tickets.peekFront() ?? null;
  }

  /** Sends kept replies, up to the first one that has not come. */
  drain(): void {
    for (let { head } = this; head !== null && head.keptLength > 0; head = this.head) {
      this.out.bytes(head.kept, head.keptStart, head.keptStart + head.keptLength);
      this.keptBytes -= head.keptLength;
      head.keptLength = 0;
      if (head.owed > 0) return;
      this.advance();
    }
  }

  // ── the end of the connection in place of an error ───────────────────────────────────────────────────────────

  closesOnLoss(database: number): boolean {
    const { router, settings } = this.node;
    return settings.values['unknown-outcome'] === 'close' || router.view.databases.modeOf(database) === 'whole';
  }

  /** Begins to close the connection if that takes the place of this error, and returns whether it does. */
  private closesFor(error: string, database = this.database): boolean {
    if (!this.closesOnLoss(database) || !SERVER_LOST.test(error) || isUnconfirmed(error)) return false;
    this.node.world.log('verbose', `A client is closed in place of the error ${JSON.stringify(error)}`);
    this.close();
    return true;
  }

  private closesForReply(buffer: Uint8Array, start: number, end: number, database: number): boolean {
    if (start === end || buffer[start] !== replyTypes.ERROR) return false;
    return this.closesFor(stringOfBytes(buffer, start + 1, Math.min(end - 2, start + ERROR_BYTES_MAX)), database);
  }

  /** If the client is not closed, an error in the scratch may get another code. */
  private closesForScratch(database: number): boolean {
    const { scratch } = this.node;
    const { buffer, length, position } = scratch;
    if (length !== position) return false;
    const closes = this.closesForReply(buffer, 0, position, database);
    const recoded = closes ? null : this.recoded(buffer, 0, position);
    if (closes || recoded !== null) scratch.clear();
    if (recoded !== null) scratch.constant(recoded);
    return closes;
  }

  /** Returns the error that must replace this reply in a pipeline; null if the reply stays. */
  recoded(buffer: Uint8Array, start: number, end: number): Uint8Array | null {
    if (start === end || buffer[start] !== replyTypes.ERROR || !this.isPipelining) return null;
    const error = stringOfBytes(buffer, start + 1, Math.min(end - 2, start + ERROR_BYTES_MAX));
    const shown = errorInPipeline(error, this.libraryName);
    return shown === error ? null : errorLine(shown);
  }

  /** Drops the outstanding replies of a ticket, and all later tickets. */
  private dropFrom(first: Ticket): void {
    // A session that was closing already has not joined the turn for its end.
    this.node.turn.join(this);
    for (let ticket; ticket !== first;) {
      ticket = this.tickets.pop()!;
      ticket.session = null;
      this.owed -= ticket.owed;
    }
    if (first === this.head) this.head = null;
    else if (first.keptLength > 0)
      this.enqueue(takeTicket(null)).keep(first.kept, first.keptStart, first.keptStart + first.keptLength);
  }

  protected dropTickets(): void {
    for (let ticket = this.tickets.shift(); ticket !== undefined; ticket = this.tickets.shift()) {
      ticket.session = null;
      if (ticket.owed === 0) releaseTicket(ticket);
    }
    this.head = null;
  }

  protected checkTickets(): void {
    const { head } = this;
    const tickets = this.tickets.toArray();
    assert(head === (tickets[0] ?? null), 'the head is the first ticket');
    assert(head === null || (head.owed > 0 && head.keptLength === 0), 'replies for the first ticket are not kept');
    assert(this.owed === sum(tickets, ({ owed }) => owed), 'a session is owed what its tickets are');
    // The parts of a divided command count too, although no ticket has them yet.
    assert(this.keptBytes >= sum(tickets, ({ keptLength }) => keptLength), 'kept replies are counted');
    assert(this.reply.out === this.out, 'each `beginReply` has its `endReply`');
  }
}
