/**
 * Facts: what a machine reads from the config servers in each round, and cachectl before it changes machines or their shape.
 */
import { addressOf } from '../../net';
import type { MachineListRow, NodeListRow } from '../../nodes/config';
import { memberProblem } from '../../parts/views';
import type { ClusterView, Group } from '../../slots';
import type { ConfigClient } from '../control/client';
import type { GroupSize, Layout, PlacedMember } from './layout';

export interface Facts extends Omit<Layout, 'hosts' | 'lost'> {
  readonly view: ClusterView;
  readonly isFormed: boolean;
  /** The addresses that may not join until they are admitted again. */
  readonly removed: readonly string[];
  /** It is empty until all config servers know machines. */
  readonly machines: readonly MachineListRow[];
  /** Each machine that is listed or has a daemon in the cluster, unless it is gone. */
  readonly hosts: readonly string[];
}

type Counts = Pick<Layout, 'groups' | 'replicas' | 'configCount'>;

/** @param initial what to assume if the cluster does not say */
export async function readFacts(
  control: ConfigClient,
  initial: Counts = { groups: 1, replicas: 0, configCount: 1 },
): Promise<Facts> {
  const view = await control.view();
  // Reads that are sent together share one round of Raft's heartbeats.
  const [shape, nodeRows, configRows, proxyRows, machines] = await Promise.all([
    control.read('SHAPE GET'),
    control.read('NODE LIST'),
    control.read('CONFIG LIST'),
    control.read('PROXY LIST'),
    control.read('MACHINE LIST'),
  ]);
  const rows = new Map(nodeRows.map((row) => [row.id, row]));
  const configs = configRows.map(({ health, id, role, 'peer-address': address }) => ({
    host: addressOf(address).host,
    id,
    isUp: health !== 'down',
    votes: role === 'leader' || role === 'voter',
  }));
  // The workers of a proxy are listed as `host:port/number`.
  const proxies = proxyRows.map(({ id }) => ({
    host: addressOf(id.split('/')[0]).host,
    address: id,
  }));
  const namesOf = (...states: string[]): string[] =>
    machines.filter(({ state }) => states.includes(state)).map(({ host }) => host);
  // A machine that was removed while it was down may return with the only copy of a group, which must then move.
  const returned = machines.filter((row) => row.state === 'removed' && row.health === 'up' && row.masters.length > 0);
  const draining = [...namesOf('draining'), ...returned.map(({ host }) => host)];
  const gone = namesOf('replaced', 'removed').filter((host) => !draining.includes(host));
  const members = membersIn(view, rows);
  const masters = members.filter(({ isMaster, state }) => isMaster && state === 'fit');
  const groups = shape.groups ?? initial.groups;
  const hosts = new Set([...members, ...configs, ...proxies, ...machines].map(({ host }) => host));
  return {
    view,
    isFormed: shape.formed === 'yes',
    groups,
    replicas: shape.replicas ?? initial.replicas,
    configCount: shape.configs ?? initial.configCount,
    isMoving:
      shape['needs-rebalance'] === 'yes' || view.leftovers.length > 0 || view.groups.some(({ id }) => id > groups),
    mayEvict: view.settings['move-may-evict'] === 1,
    restoresPlacement: view.settings['restore-placement'] === 1,
    members,
    sizes: new Map(masters.flatMap(({ id }) => sizeIn(rows.get(id)!))),
    configs,
    proxies,
    removed: shape.removed.map(({ id }) => id),
    machines,
    draining,
    gone,
    hosts: [...hosts].filter((host) => !gone.includes(host)),
  };
}

function membersIn(view: ClusterView, rows: ReadonlyMap<string, NodeListRow>): PlacedMember[] {
  const bestPriorityOf = ({ members }: Group): number =>
    Math.min(...members.map(({ id, role }) => (role === 'replica' && rows.get(id)?.priority) || Infinity));
  return view.groups.flatMap((group) =>
    group.members.map(({ host, id, role }): PlacedMember => {
      const row = rows.get(id);
      const isFit = row !== undefined && group.state === 'serving' && memberProblem(row) === null;
      const state = isFit ? 'fit' : row?.health === 'down' ? 'down' : 'unfit';
      const master = rows.get(group.master!.id);
      const mayLead =
        isFit && row.priority > 0 && row.priority <= bestPriorityOf(group) && !row.clock && !master?.clock;
      return { id, host, group: group.id, isMaster: role === 'master', state, mayLead };
    }),
  );
}

/** A master that has restarted may not have all its data yet. */
function sizeIn(row: NodeListRow): [number, GroupSize][] {
  const { duty, evicts, group, 'max-bytes': maxBytes, 'used-bytes': usedBytes } = row;
  if (usedBytes == null || maxBytes == null || duty !== 'serve') return [];
  // A cache gives way to any change.
  const keptShare = Math.max(0, 1 - (row['cache-bytes'] ?? 0) / Math.max(1, usedBytes));
  const compressedBytes = row['compressed-bytes'] && row['compressed-bytes'] * keptShare;
  return [[group, { usedBytes: usedBytes * keptShare, compressedBytes, maxBytes, evicts: evicts === 'yes' }]];
}

/** The layout as if all machines answered. Returns null if one of them is not listed, as in other setups. */
export function wantedLayoutOf(facts: Facts): Layout | null {
  const rows = facts.machines.filter(({ host }) => !facts.gone.includes(host));
  if (rows.length === 0 || rows.some((row) => row['planned-bytes'] === null)) return null;
  const hosts = rows.map(({ groups, host, zone, 'planned-bytes': bytes }) => ({
    host,
    zone: zone || host,
    dataBytes: bytes!,
    groups,
  }));
  return { ...facts, hosts, lost: [] };
}
