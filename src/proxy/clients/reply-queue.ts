/**
 * ReplyQueue: the replies of one client, in the order of its commands. A Session is one.
 *
 * Replies for the first ticket (ticket.ts) go straight to `out`; those for later tickets are kept until their turn.
 * What the proxy writes itself, including pushes, takes a ticket too if other replies must go before it. When a client
 * disconnects, its tickets stay in the queues of the servers without a session, and their replies are dropped.
 */
import Denque from 'denque';
import { Output } from '../../base';
import type { Flushable } from '../../net';
import { ReplyWriter } from '../../resp';
import type { Split } from '../commands/split';
import type { ProxyNode } from '../proxy-node';
import { releaseTicket, takeTicket, type Ticket, type TicketQueue } from './ticket';

export abstract class ReplyQueue implements Flushable {
  inTurn = false;
  /** What is sent at the end of the turn. */
  protected readonly wire = new Output();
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

  constructor(protected readonly node: ProxyNode) {}

  abstract flush(): void;
  abstract checkOutput(): void;

  protected enqueue(ticket: Ticket): Ticket {
    this.tickets.push(ticket);
    this.head ??= ticket;
    return ticket;
  }

  // ── what the proxy writes itself ─────────────────────────────────────────────────────────────────────────────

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
    this.beginReply();
    this.reply.error(text);
    this.endReply();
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
    const { pushWriter, turn } = this.node;
    if (pushWriter.out !== this.wire) this.keepLast(pushWriter.out);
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

  /** Takes a reply for one of the tickets. */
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
    if (this.keptBytes > this.node.outputBytesMax) this.checkOutput();
  }

  /** All parts of a divided command are answered. */
  completed(parent: Ticket, split: Split): void {
    const { node, reply } = this;
    const { out } = reply;
    this.keptBytes -= split.keptBytes;
    this.owed--;
    reply.out = parent === this.head ? this.out : node.scratch;
    split.writeReply(reply);
    if (parent !== this.head) this.keep(parent, node.scratch);
    reply.out = out;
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
      this.out.bytes(head.kept, 0, head.keptLength);
      this.keptBytes -= head.keptLength;
      head.keptLength = 0;
      if (head.owed > 0) return;
      this.advance();
    }
  }

  protected dropTickets(): void {
    for (let ticket = this.tickets.shift(); ticket !== undefined; ticket = this.tickets.shift()) {
      ticket.session = null;
      if (ticket.owed === 0) releaseTicket(ticket);
    }
    this.head = null;
  }
}
