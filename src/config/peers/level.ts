/**
 * The level of a cluster says which commands may enter its log.
 *
 * A config server stops at a command that it does not know, and gets another state if it ignores a field. So the leader
 * asks all the others whether they know its level, and raises the level in the state only when they all do. Therefore
 * config servers can be upgraded in any order.
 *
 *     level 1   identities of nodes, leases of groups, settings in the view
 */
import type { RequestForwarder } from '../api/request-forwarder';
import type { ControlHost } from '../control-host';
import { NEW_CLUSTER_SETTINGS } from '../state/cluster-settings';

export const LEVEL = 1;
/** The question between config servers. Clients cannot send it, because it is not in the table of commands. */
export const KNOWS_LEVEL = 'CONFIG KNOWS level';
const ASK_AGAIN_MS = 1000;

/** Raises the level as soon as possible, while this config server leads. */
export function raiseLevel(host: ControlHost, forwarder: RequestForwarder, isNew: boolean): void {
  if (!host.isLeader || host.state.level >= LEVEL) return;
  host.world.timers.after(ASK_AGAIN_MS, () => raiseLevel(host, forwarder, false));
  const unknown = new Set(host.state.configs.map(({ id }) => id));
  const knows = (id: number): void => {
    unknown.delete(id);
    const command = { does: 'raise-level', level: LEVEL, ...(isNew && { settings: NEW_CLUSTER_SETTINGS }) } as const;
    if (unknown.size === 0) host.propose(command, `config server ${host.id}`, () => undefined);
  };
  knows(host.id);
  for (const id of unknown) {
    forwarder.askPeer(id, KNOWS_LEVEL.split(' '), (verdict) => {
      if (verdict?.kind === 'value' && Number(verdict.value) >= LEVEL) knows(id);
    });
  }
}
