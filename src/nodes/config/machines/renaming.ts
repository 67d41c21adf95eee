/**
 * Gives machines other names in the state, all at once, so that two can also swap theirs. Their members keep their places, and
 * the cluster then treats them as after a restart. programs/machine/renaming.ts has the side of the machines.
 */
import { addressOf, addressText } from '../../../net';
import { refuse, type StateParts } from '../state/state-parts';
import { allHosts, hostOf, isGone, requireHostName } from './records';

export interface RenameHosts {
  readonly does: 'rename-hosts';
  /** Identifies this renaming, because a swap that is applied twice would be undone. */
  readonly token: string;
  readonly hosts: readonly (readonly [from: string, to: string])[];
  /** Config servers are named by number, because they report their new addresses themselves, before or after this. */
  readonly configs: readonly (readonly [id: number, to: string])[];
}

/** @throws CacheError BAD_VIEW */
export function renameHosts(state: StateParts, { configs, hosts, token }: RenameHosts): Partial<StateParts> {
  if (token === state.renaming) return {};
  const names = new Map(hosts);
  const machines = state.machines?.filter((each) => !isGone(each) || !hosts.some(([, to]) => to === each.host));
  const taken = allHosts({ ...state, machines, configs: [] }).filter((host) => !names.has(host));
  for (const to of names.values()) {
    requireHostName(to);
    if (taken.includes(to)) refuse(`there is a machine ${to} already`);
    taken.push(to);
  }
  const nameOf = (host: string): string => names.get(host) ?? host;
  const at = (host: string, address: string): string => address && addressText({ host, port: addressOf(address).port });
  const idOf = (id: string): string => at(nameOf(hostOf(id)), id);
  const groups = state.view.groups.map((group) => ({
    ...group,
    members: group.members.map((member) => ({ ...member, host: nameOf(member.host) })),
  }));
  return {
    renaming: token,
    view: state.view.with({ groups }),
    machines: machines?.map((each) => ({ ...each, host: nameOf(each.host) })),
    members: new Map(Array.from(state.members, ([id, record]) => [idOf(id), { ...record, id: idOf(id) }])),
    formerMembers: state.formerMembers?.map((each) => ({ ...each, id: idOf(each.id) })),
    failovers: new Map(
      Array.from(state.failovers, ([group, each]) => [
        group,
        { ...each, formerMaster: idOf(each.formerMaster), target: idOf(each.target) },
      ]),
    ),
    // A proxy registers again at its start.
    proxies: new Map([...state.proxies].filter(([address]) => !names.has(hostOf(address)))),
    configs: state.configs.map((each) => {
      const to = new Map(configs).get(each.id);
      return to === undefined
        ? each
        : { ...each, address: at(to, each.address), peerAddress: at(to, each.peerAddress) };
    }),
  };
}
