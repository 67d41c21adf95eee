/**
 * Whether nodes do their work: each by its own /ready, and as the config servers and load balancers see it.
 */
import { fetchText } from '../../../net';
import type { ConfigListRow } from '../../../nodes/config';
import { memberProblem } from '../../../parts/views';
import type { Control } from './control';
import { metricsPortOf, peerPortOf } from './ports';
import { endpointOf, isRetiring, type ClusterRecord, type NodeRecord } from './records';

const ANSWER_MS_MAX = 2000;

/** The row of a config server. One that has lost its disk has another number than in the records. */
export function configRowOf(configs: readonly ConfigListRow[], node: NodeRecord): ConfigListRow | undefined {
  if (node.kind !== 'config') return undefined;
  return configs.find((row) => row.id === node.number || row['peer-address'] === `${node.address}:${peerPortOf(node)}`);
}

/**
 * Returns why one of the nodes is not ready, or null.
 * @param balancers those that must send clients to the proxies among the nodes
 */
export async function whyNotReady(
  control: Control,
  cluster: ClusterRecord,
  nodes: readonly NodeRecord[],
  balancers: readonly NodeRecord[],
): Promise<string | null> {
  const [members, configs] = await Promise.all([control.read('NODE LIST'), control.read('CONFIG LIST')]);
  const metrics = await Promise.all(balancers.map((balancer) => pageOf(control, balancer, '/metrics')));
  const whyNot = async (node: NodeRecord): Promise<string | null> => {
    if (isRetiring(node)) return null;
    if (node.kind === 'balancer') return (await pageOf(control, node, '/metrics')) === null ? 'does not answer' : null;
    const member = members.find(({ id }) => id === endpointOf(node));
    if ((await pageOf(control, node, '/ready')) === null) return `is ${member?.progress ?? 'not ready'}`;
    if (node.kind === 'mirror') return null;
    if (node.kind === 'config') {
      const role = configRowOf(configs, node)?.role;
      return role === 'leader' || role === 'voter' ? null : 'does not vote';
    }
    if (node.kind === 'proxy') {
      const isUp = new RegExp(`^haproxy_server_status\\{.*server="${node.id}".*state="UP".*\\} 1$`, 'm');
      // A retiring load balancer that does not answer must not block a task.
      const refuses = (each: NodeRecord, i: number): boolean =>
        metrics[i] === null ? !isRetiring(each) : !isUp.test(metrics[i]);
      const refusing = cluster.bound.includes(node.id) ? balancers.find(refuses) : undefined;
      return refusing === undefined ? null : `gets no clients from ${refusing.id}`;
    }
    return member === undefined ? 'is in no group' : memberProblem(member);
  };
  const reasons = await Promise.all(nodes.map(whyNot));
  const first = reasons.findIndex((reason) => reason !== null);
  return first < 0 ? null : `${nodes[first].id} ${reasons[first]}`;
}

/** For how long none of the nodes has come further with its data; Infinity if none loads or synchronises. */
export async function stalledMsOf(control: Control, nodes: readonly NodeRecord[]): Promise<number> {
  const ids = nodes.map(endpointOf);
  const members = (await control.read('NODE LIST')).filter(({ id }) => ids.includes(id));
  return Math.min(...members.map((member) => member['stalled-ms'] ?? Infinity));
}

/** Resolves with null unless the status is 200. */
export function pageOf({ timers }: Pick<Control, 'timers'>, node: NodeRecord, path: string): Promise<string | null> {
  return fetchText(timers, { host: node.address, port: metricsPortOf(node), path }, ANSWER_MS_MAX);
}
