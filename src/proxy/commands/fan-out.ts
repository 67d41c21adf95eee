/**
 * Sends one command to several servers: either its keys are divided among their owners, or every group gets the whole
 * command.
 *
 * In the client's order of replies the command has one ticket, the parent of the split (split.ts). Before the first
 * byte is written, each server is asked whether it takes commands. If commands are parked for one of them, the
 * session has parked this one too (`Session.perform`).
 */
import type { SlotId } from '../../slots';
import type { Backend } from '../servers/backend';
import type { ProxyNode } from '../proxy-node';
import type { Session } from '../clients/session';
import { ALL_GROUPS, SPLIT } from '../routing/route';
import { Division, Split } from './split';
import { reencode } from '../clients/well-formed';

/**
 * Returns a server for which commands are parked, if the planned command needs that server; else null.
 * @param decision of the route, but not FORWARD
 */
export function parkingServer({ route, backends }: ProxyNode, decision: number, protocol: 2 | 3): Backend | null {
  if (decision === SPLIT) return backends.parkingAmong(route.slots, route.keys.count, protocol);
  return decision === ALL_GROUPS || route.spec.name === 'SCAN' ? backends.parkingOwner(protocol) : null;
}

/** Divides the session's command among the owners of its keys. */
export function divide(session: Session, { route, backends, noOwner }: ProxyNode): void {
  const { command } = session;
  const { protocol } = session.reply;
  session.endRun();
  const division = new Division(route.keys.count);
  for (let i = 0; i < route.keys.count; i++) {
    const backend = backends.of(route.slots[i] as SlotId, protocol);
    if (backend === null) {
      session.refuse(noOwner);
      return;
    }
    division.give(i, backend);
  }
  if (division.backends.length === 1) {
    session.forward(division.backends[0]);
  } else if (beginAll(session, division.backends)) {
    const split = new Split(session.openParent(), route.spec.merge!, division.backends.length, division.owners);
    split.expectFrom(division.backends);
    division.write(route, command);
  }
}

/** Sends the session's command to all groups. */
export function askAll(session: Session, { route, backends }: ProxyNode): void {
  const owners = backends.owners(session.reply.protocol);
  if (owners.length < 2) {
    session.forward(owners[0] ?? null);
    return;
  }
  session.endRun();
  if (!beginAll(session, owners)) return;
  new Split(session.openParent(), route.spec.merge!, owners.length).expectFrom(owners);
  const message = reencode(session.command);
  for (const backend of owners) backend.out.bytes(message, 0, message.length);
}

/** Prepares all backends for their parts. If one of them takes no commands, sends an error reply and returns false. */
export function beginAll(session: Session, backends: readonly Backend[]): boolean {
  for (const backend of backends) {
    const refusal = backend.refusal();
    if (refusal === null) continue;
    session.refuse(refusal);
    return false;
  }
  for (const backend of backends) backend.begin(session.database);
  return true;
}
