/**
 * Finds the nodes of a test cluster by their names or by their present roles.
 */
import { CacheError } from '../../base';
import type { ClusterNode } from './cluster-node';
import type { Formation } from './formation';

/** A number is the master of that group. A plural stands for all such nodes, a singular for the first. */
export type NodeName =
  | number
  | ClusterNode
  | `${number} ${'master' | 'replica' | 'replicas'}`
  | `config ${'leader' | 'follower' | number}`
  | `${'proxy' | 'server'} ${number}`
  | 'proxy'
  | 'proxies'
  | 'configs';

/** @throws CacheError BAD_SETTING if there is none */
export function nodesNamed(formation: Formation, name: NodeName): ClusterNode[] {
  if (typeof name === 'object') return [name];
  const { all, configs, leader, proxies, view } = formation;
  const named = new Map<unknown, ClusterNode[]>([
    ['config leader', configs.filter((config) => config === leader)],
    ['config follower', configs.filter((config) => config !== leader && config.isRunning).slice(0, 1)],
    ['configs', configs],
    ['proxy', proxies.slice(0, 1)],
    ['proxies', proxies],
  ]);
  for (const { id } of view.groups) {
    const [masters, replicas] = [formation.membersOf(id, 'master'), formation.membersOf(id, 'replica')];
    named
      .set(id, masters)
      .set(`${id} master`, masters)
      .set(`${id} replica`, replicas.slice(0, 1))
      .set(`${id} replicas`, replicas);
  }
  for (const node of all) named.set(node.name, [node]);
  const found = named.get(name) ?? [];
  if (found.length > 0) return found;
  const known = [...named].filter(([, nodes]) => nodes.length > 0).map(([each]) => each);
  throw new CacheError('BAD_SETTING', `there is no node '${name}' now, only: ${known.join(', ')}`);
}
