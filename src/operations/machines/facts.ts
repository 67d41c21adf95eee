/**
 * Facts: what a machine reads from the config servers in each round.
 */
import { addressOf } from '../../net';
import type { ConfigClient } from '../../operations';
import type { User } from '../../parts/acl';
import { memberProblem } from '../../parts/views';
import type { ClusterView } from '../../slots';
import { applicationUserOf } from '../ctl/url';
import type { Layout, PlacedMember } from './placement';

export interface Facts extends Pick<Layout, 'groups' | 'replicas' | 'isMoving' | 'members' | 'configs' | 'proxies'> {
  readonly view: ClusterView;
  readonly isFormed: boolean;
  /** The addresses that may not join until they are admitted again. */
  readonly removed: readonly string[];
  /** The user of the applications; null if it does not exist yet. */
  readonly user: User | null;
  /** Each machine that has a daemon in the cluster. */
  readonly hosts: readonly string[];
}

/** @param initial the shape to assume if the cluster has none */
export async function readFacts(control: ConfigClient, initial: Pick<Layout, 'groups' | 'replicas'>): Promise<Facts> {
  const view = await control.view();
  const shape = await control.read('SHAPE GET');
  const rows = new Map((await control.read('NODE LIST')).map((row) => [row.id, row]));
  const configs = (await control.read('CONFIG LIST')).map(({ health, id, 'peer-address': address }) => ({
    host: addressOf(address).host,
    id,
    isUp: health !== 'down',
  }));
  // The workers of a proxy are listed as `host:port/number`.
  const proxies = (await control.read('PROXY LIST')).map(({ id }) => ({
    host: addressOf(id.split('/')[0]).host,
    address: id,
  }));
  const members = view.groups.flatMap((group) =>
    group.members.map(({ host, id, role }): PlacedMember => {
      const row = rows.get(id);
      const isFit = row !== undefined && group.state === 'serving' && memberProblem(row) === null;
      const state = isFit ? 'fit' : row?.health === 'down' ? 'down' : 'unfit';
      return { id, host, group: group.id, isMaster: role === 'master', state };
    }),
  );
  const groups = shape.groups ?? initial.groups;
  return {
    view,
    isFormed: shape.formed === 'yes',
    groups,
    replicas: shape.replicas ?? initial.replicas,
    isMoving:
      shape['needs-rebalance'] === 'yes' || view.leftovers.length > 0 || view.groups.some(({ id }) => id > groups),
    members,
    configs,
    proxies,
    removed: shape.removed.map(({ id }) => id),
    user: applicationUserOf(view),
    hosts: [...new Set([...members, ...configs, ...proxies].map(({ host }) => host))],
  };
}
