/**
 * Tells a data node which client is behind a mass deletion, because the node sees only the proxy (parts/views/deletions.ts).
 * A note is one more command, so only commands that may flush get one, and DEL and UNLINK only once in many keys.
 */
import { commands, type CommandArguments, type CommandSpec } from '../../../commands';
import { noteLine, senderOf, type SenderNote } from '../../../parts/views';
import type { Session } from '../clients/session';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from './backend';
import { announceCaller, type Carrier } from './caller';
import { isScript } from './outcomes';

const FLUSHES = commands.all.map(({ name }) => /^(?:FLUSHALL|FLUSHDB|SWAPDB)$/.test(name));
export const DELETES_KEYS = commands.all.map(({ name }) => name === 'DEL' || name === 'UNLINK');

/** Must be called right before a command is sent, and for a script after `admitScript`. */
export function nameIfFlushing(
  node: ProxyNode,
  server: Carrier,
  session: Session,
  spec: CommandSpec,
  args: CommandArguments,
): void {
  if (FLUSHES[spec.id] || (isScript(spec) && node.scripts.mayFlush(spec, args))) sendNote(node, server, session);
}

/** Must be called after a DEL or UNLINK of so many keys was sent to these servers. */
export function countDeletedKeys(
  node: ProxyNode,
  to: Backend | readonly Backend[],
  session: Session,
  keys: number,
): void {
  const count = session.countDeleted(keys);
  if (count === 0) return;
  const servers = [to].flat();
  for (const server of servers) sendNote(node, server, session, { keys: count / servers.length });
}

export function sendNote(node: ProxyNode, server: Carrier, session: Session, facts?: Omit<SenderNote, 'sender'>): void {
  // The bytes of the client's earlier commands must be in the output first.
  session.endRun();
  announceCaller(node, server, session, noteLine({ sender: senderOf(session.actsFor ?? session), ...facts }));
}
