/**
 * Sends one command to several servers: either its keys are divided among their owners, or each gets the whole command.
 *
 * In the client's order of replies the command has one ticket, the parent of the split (split.ts). Before the first
 * byte is written, each server is asked whether it takes commands.
 */
import type { CommandSpec, Merge } from '../../../commands';
import type { SlotId } from '../../../slots';
import type { Session } from '../clients/session';
import { reencode } from '../clients/well-formed';
import type { ProxyNode } from '../proxy-node';
import type { Backend } from '../servers/backend';
import { isError } from '../servers/replies';
import { countDeletedKeys, DELETES_KEYS, nameIfFlushing } from '../servers/senders';
import type { LocalCall, LocalCommand } from './local-call';
import { Division, NO_OWNERS, Split, type Merger } from './split';

const OVERDUE_MS = 100;

/** Divides the session's command among the owners of its keys. */
export function divide(session: Session, node: ProxyNode): void {
  const { noOwner, replicas, route } = node;
  const division = new Division(route.keys.count);
  for (let i = 0; i < route.keys.count; i++) {
    const backend = replicas.serverFor(session, route.slots[i] as SlotId);
    if (backend === null) return session.refuse(noOwner);
    division.give(i, backend);
  }
  const { backends, owners } = division;
  if (!admitsAll(session, backends, route.spec)) return;
  if (DELETES_KEYS[route.spec.id]) countDeletedKeys(node, backends, session, route.keys.count);
  if (backends.length === 1) return session.forward(backends[0], session.command);
  new Split(session.openParent(), route.spec.merge!, backends.length, owners, route.spec.isWrite).expectFrom(backends);
  division.write(route, session.command);
}

/** Sends the session's command to all groups. */
export function askAll(session: Session, node: ProxyNode, merge: Merge | Merger): void {
  const servers = node.backends.owners(session.lane);
  if (!admitsAll(session, servers, session.lastSpec!)) return;
  for (const server of servers) nameIfFlushing(node, server, session, session.lastSpec!, session.command);
  ask(session, servers, merge);
}

/** Sends a command to these servers, and merges their replies. Returns null if it was parked or refused. */
export function ask(
  session: Session,
  servers: readonly (Backend | null)[],
  merge: Merge | Merger,
  message = reencode(session.command),
): Split | null {
  if (!admitsAll(session, servers, session.lastSpec!)) return null;
  const parent = session.openParent(servers.length === 1 ? servers[0] : null);
  const split = new Split(parent, merge, servers.length, NO_OWNERS, session.lastSpec!.isWrite);
  split.expectFrom(servers);
  for (const { out } of servers) out.constant(message);
  return split;
}

/** Sends a question that every master answers alike to one of them, and to further ones if that is silent. */
export function askAny(session: Session, node: ProxyNode, merge: Merger, message = reencode(session.command)): void {
  const asked = [node.backends.any(session.lane)];
  const split = ask(session, asked, merge, message);
  if (split === null) return;
  whileOverdue(node, split, () => {
    const next = node.backends.owners(session.lane).find((each) => !each.isAway && !asked.includes(each));
    if (next?.takesCommands !== true) return next?.open();
    asked.push(next);
    split.expectFrom([next]);
    next.out.constant(message);
  });
}

/** Runs a step again and again while a client waits too long for this reply. */
export function whileOverdue(node: ProxyNode, split: Split, step: () => void): void {
  node.world.timers.after(OVERDUE_MS, () => {
    if (split.session === null) return;
    node.beginTurn();
    step();
    whileOverdue(node, split, step);
  });
}

/** Whether all servers take the command now. If not, it has been parked or refused. */
export function admitsAll(
  session: Session,
  servers: readonly (Backend | null)[],
  spec: CommandSpec,
): servers is readonly Backend[] {
  if (servers.length === 0) return session.admits(null);
  for (const server of servers) {
    if (!session.admits(server)) return false;
    if (spec.isWrite) session.writtenGroups.add(server.group.id);
  }
  return true;
}

/** A handler for a command that any server answers alike. */
export function toAnyGroup({ args, node, session }: LocalCall): void {
  if (node.backends.owners(2).length > 1) askAny(session, node, ([answer], reply) => reply.raw(answer));
  else session.forward(node.backends.any(session.lane), args);
}

export function toAllGroups(merge: Merge | Merger): LocalCommand {
  return ({ node, session }) => askAll(session, node, merge);
}

/** The first error becomes the reply. */
export function unlessError(merge: Merger): Merger {
  return (parts, reply) => {
    const error = parts.find(isError);
    if (error === undefined) merge(parts, reply);
    else reply.raw(error);
  };
}
