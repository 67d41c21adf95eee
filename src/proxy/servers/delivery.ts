/**
 * Passes a reply, or the error that replaces it, to the ticket that waits for it.
 *
 * The usual case, a reply for the first ticket of a session, is handled in backend.ts, which copies consecutive
 * replies at once.
 */
import type Denque from 'denque';
import type { Split } from '../commands/split';
import { releaseTicket, type Ticket } from '../clients/ticket';

/** Passes a reply on. `ticket.owed` must already be the number of replies that remain after it. */
export function deliver(ticket: Ticket, buffer: Uint8Array, start: number, end: number): void {
  const { split, session } = ticket;
  if (split === null) {
    session?.take(ticket, buffer, start, end);
    return;
  }
  if (split.isOver) return;
  split.parent.session?.addBufferedBytes(end - start);
  if (split.answered(ticket.part, buffer, start, end)) complete(split);
}

/** Sends the reply to a divided command, from the replies to its parts that have come. */
export function complete(split: Split): void {
  const { parent } = split;
  split.isOver = true;
  parent.owed = 0;
  if (parent.session === null) releaseTicket(parent);
  else parent.session.completed(parent, split);
}

/** Releases a ticket that has left the backend's queue and has all its replies. */
export function settle(ticket: Ticket): void {
  if (ticket.session === null) releaseTicket(ticket);
  else ticket.session.settled(ticket);
}

/**
 * Answers all waiting commands with errors: the first `written` ones with `unknown`, the others with `unsent`.
 * @param own the ticket that stands for each command of the proxy itself; these need no answer
 */
export function failAll(inFlight: Denque<Ticket>, own: Ticket, written: number, unknown: string, unsent: string): void {
  const unknownLine = Buffer.from(`-${unknown}\r\n`);
  const unsentLine = Buffer.from(`-${unsent}\r\n`);
  for (let ticket = inFlight.shift(); ticket !== undefined; ticket = inFlight.shift()) {
    if (ticket === own) {
      written--;
      continue;
    }
    while (ticket.owed > 0) {
      const line = written-- > 0 ? unknownLine : unsentLine;
      ticket.owed--;
      deliver(ticket, line, 0, line.length);
    }
    settle(ticket);
  }
}
