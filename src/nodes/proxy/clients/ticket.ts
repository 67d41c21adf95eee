/**
 * Ticket: keeps replies of servers in the order of the client's commands.
 *
 * A session has a queue of tickets in the order in which replies must leave. A backend has a queue of tickets in the
 * order in which replies will come. Each ticket is in both. Replies for the first ticket of a session pass through at
 * once; replies for later tickets are kept in the ticket until its turn. So a reply never reaches the wrong client,
 * or the right one out of order.
 *
 * One ticket stands for a *run*: consecutive commands of one session for the same backend, as most commands of a
 * pipeline are. A run grows as long as its ticket is the last in both queues. Its bytes are copied as one piece in
 * each direction, which halves the proxy's work per command for a pipeline of 64.
 *
 * What always holds: a ticket with outstanding replies is in exactly one backend's queue, is being retried, or is the
 * parent of a split. `session` is null as soon as the client has disconnected, and replies are dropped from then on.
 * Tickets are pooled.
 */
import { copyBytes, EMPTY_BUFFER, widen, type ByteSink } from '../../../base';
import type { TransactionPart } from '../commands/transaction-part';
import type { Session } from './session';

/** Tickets kept for reuse. */
const POOL_TICKETS_MAX = 64 * 1024;
/** The largest buffer for replies that a pooled ticket keeps, in bytes. */
const KEPT_BYTES_POOLED = 512;
const KEPT_BYTES_MIN = 64;
const SHARED_BYTES = 8192;

/** Takes replies that do not go to a client as they are. */
export interface ReplyReceiver {
  /** The client for which the command was sent; null if there is none, or if it does not wait any more. */
  readonly session: Session | null;
  /** The transaction whose reply to EXEC it takes. */
  readonly transaction?: TransactionPart | undefined;
  /** It takes the replies to MULTI and to the queued commands, which the client has got already. */
  readonly isBeforeExec?: boolean;
  /** The bytes are valid until this returns. */
  take(part: number, buffer: Uint8Array, start: number, end: number): void;
}

export class Ticket implements ByteSink {
  /**
   * The client's session; null for parts of a split, for the proxy's own commands, and after the client has
   * disconnected.
   */
  session: Session | null = null;
  receiver: ReplyReceiver | null = null;
  /** This number is passed to the receiver with each reply. */
  part = 0;
  /** Outstanding replies. */
  owed = 0;
  /** Replies that must wait for earlier ones: `keptLength` bytes from `keptStart` on. */
  kept: Uint8Array = EMPTY_BUFFER;
  keptStart = 0;
  keptLength = 0;
  /** How many bytes of `kept` belong to this ticket. */
  keptCapacity = 0;
  /** When its commands arrived, monotonic ms. */
  receivedMs = Infinity;
  /** These two are needed to send its commands again. */
  database = 0;
  retriesLeft = 0;

  get client(): Session | null {
    return this.session ?? this.receiver?.session ?? null;
  }

  write(bytes: Uint8Array): boolean {
    this.keep(bytes, 0, bytes.length);
    return true;
  }

  /** Keeps one reply, or several, until earlier ones have been sent. */
  keep(buffer: Uint8Array, start: number, end: number): void {
    const length = this.keptLength + end - start;
    if (length > this.keptCapacity) this.grow(Math.max(KEPT_BYTES_MIN, this.keptLength === 0 ? length : length * 2));
    copyBytes(buffer, start, end, this.kept, this.keptStart + this.keptLength);
    this.keptLength = length;
  }

  private grow(capacity: number): void {
    const { kept, keptStart } = this;
    if (capacity > KEPT_BYTES_POOLED) {
      this.kept = Buffer.allocUnsafe(capacity);
      this.keptStart = 0;
    } else {
      if (sharedUsed + capacity > shared.length) {
        shared = widen(Buffer.allocUnsafeSlow(SHARED_BYTES));
        sharedUsed = 0;
      }
      this.kept = shared;
      this.keptStart = sharedUsed;
      sharedUsed += capacity;
    }
    this.keptCapacity = capacity;
    copyBytes(kept, keptStart, keptStart + this.keptLength, this.kept, this.keptStart);
  }
}

/** Short replies get a range of this buffer. A Buffer for each ticket would seldom be in the processor's cache. */
let shared = EMPTY_BUFFER;
let sharedUsed = 0;

const pool: Ticket[] = [];

/** Returns a ticket without outstanding replies. */
export function takeTicket(session: Session | null): Ticket {
  const ticket = pool.pop() ?? new Ticket();
  ticket.session = session;
  return ticket;
}

/** Returns a ticket to the pool. It must not be in a queue any more. */
export function releaseTicket(ticket: Ticket): void {
  ticket.session = null;
  ticket.receiver = null;
  ticket.owed = 0;
  ticket.keptLength = 0;
  if (ticket.keptCapacity > KEPT_BYTES_POOLED) {
    ticket.kept = EMPTY_BUFFER;
    ticket.keptCapacity = 0;
  }
  if (pool.length < POOL_TICKETS_MAX) pool.push(ticket);
}

/** What a session uses of Denque. That class cannot be in our type declarations: it needs `esModuleInterop`. */
export interface TicketQueue {
  readonly length: number;
  push(ticket: Ticket): void;
  shift(): Ticket | undefined;
  pop(): Ticket | undefined;
  peekFront(): Ticket | undefined;
  peekBack(): Ticket | undefined;
  toArray(): Ticket[];
}

/**
 * Passes a reply, or the error that replaces it, to its ticket, which must not be used after its last reply. The usual
 * case, a reply for the first ticket of a session, is handled in pipeline.ts, which copies consecutive replies at once.
 */
export function deliver(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
  const { receiver, session } = ticket;
  ticket.owed--;
  if (receiver === null) session?.take(ticket, buffer, start, end);
  else receiver.take(ticket.part, buffer, start, end);
  if (ticket.owed > 0) return;
  if (session === null) releaseTicket(ticket);
  else session.settled(ticket);
}
