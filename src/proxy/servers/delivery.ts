/**
 * Passes a reply, or the error that replaces it, to the ticket that waits for it.
 *
 * The usual case, a reply for the first ticket of a session, is handled in pipeline.ts, which copies consecutive
 * replies at once.
 */
import { releaseTicket, type Ticket } from '../clients/ticket';

/** After its last reply, the ticket must not be used any more. */
export function deliver(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
  const { receiver, session } = ticket;
  ticket.owed--;
  if (receiver === null) session?.take(ticket, buffer, start, end);
  else receiver.take(ticket.part, buffer, start, end);
  if (ticket.owed > 0) return;
  if (session === null) releaseTicket(ticket);
  else session.settled(ticket);
}
