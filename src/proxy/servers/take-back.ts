/**
 * Errors by which a server says that it has not run a command, and that are likely to pass.
 *
 * If the client waits for nothing else, the command is parked again and repeated, until `hold-timeout`. Otherwise the
 * error is passed on, because later commands of the client may have run.
 */
import { commands, resolve } from '../../commands';
import type { ReplyParser } from '../../resp';
import type { Session } from '../clients/session';
import type { Ticket } from '../clients/ticket';
import { digestIn } from '../commands/script-cache';
import type { ProxyNode } from '../proxy-node';
import { errorOf } from './link';
import type { Pipeline } from './pipeline';

export const RETRY_AFTER_MS = 25;
/** A master that is being replaced, or a new one that is not ready. */
export const NOT_RUN = /^(?:READONLY|LOADING|CLUSTERDOWN|MASTERDOWN) /;

/** When the command arrived that was last repeated for a missing script. A script could return that error itself. */
const healedMs = new WeakMap<Session, number>();

/** Called for each error reply. Returns true if the command is repeated; then its ticket is released. */
export function takesBack(node: ProxyNode, server: Pipeline, ticket: Ticket, reply: ReplyParser): boolean {
  if (ticket.client === null) return false;
  const command = server.log.commandAt(server.answered);
  const spec = resolve(commands, command)!;
  const error = errorOf(reply);
  const lacksScript = error.startsWith('NOSCRIPT No matching') && server.scripts.delete(digestIn(command, 1));
  const { receivedMs, session } = ticket;
  const mayPass =
    node.isFollower &&
    spec.family !== 'scripting' &&
    NOT_RUN.test(error) &&
    node.beginTurn() - receivedMs < node.settings.values['hold-timeout'];
  if (
    session === null ||
    !hasOnlyOneCommand(session) ||
    !(lacksScript ? healedMs.get(session) !== receivedMs : mayPass)
  ) {
    node.statistics.failedCalls[spec.id]++;
    return false;
  }
  if (lacksScript) healedMs.set(session, receivedMs);
  node.statistics.retries[lacksScript ? 'noscript' : 'refused']++;
  session.owed--;
  session.advance();
  session.park(command);
  node.turn.join(session);
  node.world.timers.after(lacksScript ? 0 : RETRY_AFTER_MS, () => session.wake());
  return true;
}

function hasOnlyOneCommand({ closing, isWaiting, owed, replyMode, tickets, tracker }: Session): boolean {
  return owed === 1 && tickets.length === 1 && !isWaiting && !closing && replyMode === 'on' && tracker === null;
}
