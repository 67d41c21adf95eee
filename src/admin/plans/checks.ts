/**
 * What a plan refuses, and what it warns of. The functions are pure.
 */
import { shortageOf } from '../../config';
import { chargeOf } from '../clusters/node-spec';
import type { ClusterSpec, NodeRecord } from '../clusters/records';
import type { Host } from '../hosts/inventory';
import { Problem } from '../problem';
import type { Plan } from './plan';

const HOST_FILL_MAX = 0.9;
const FIXED = ['business', 'configs', 'balancer'] as const;

export function requireChangeable(before: ClusterSpec, spec: ClusterSpec): void {
  const fixed = FIXED.find((name) => before[name] !== spec[name]);
  if (fixed === undefined) return;
  const hints = ['back it up, and restore the backup as a new cluster'];
  throw new Problem('refused', `'${fixed}' of a cluster cannot be changed`, { hints });
}

/** @param groupBytes what the fullest group will hold */
export function requireRoom(spec: ClusterSpec, groupBytes: number): void {
  const shortage = shortageOf(groupBytes, spec.maxmemory);
  if (shortage !== null)
    throw new Problem('refused', `a group ${shortage.text}`, { hints: [`use maxmemory ${shortage.needed}`] });
}

/** Returns why a host cannot run a kind of node of this spec, or null. */
export function whyUnfit({ name, report }: Host, spec: ClusterSpec, kind: NodeRecord['kind']): string | null {
  if (report === null) return null;
  if (spec.release !== '' && !report.releases.includes(spec.release)) return `${name} lacks release ${spec.release}`;
  return kind === 'balancer' && spec.balancer === 'haproxy' && !report.hasHaproxy ? `${name} lacks HAProxy` : null;
}

/**
 * The ids of nodes that must move, because their hosts lack the memory to let them grow.
 * @param hosts with the charges of `before`
 */
export function outgrown(
  hosts: readonly Host[],
  nodes: readonly NodeRecord[],
  before: ClusterSpec,
  spec: ClusterSpec,
): string[] {
  const added = new Map<string, number>();
  return nodes.flatMap(({ host: name, id, kind }) => {
    const growth = chargeOf(spec, kind) - chargeOf(before, kind);
    const host = hosts.find((each) => each.name === name);
    if (growth <= 0 || host?.report == null) return [];
    const sum = (added.get(name) ?? 0) + growth;
    if (Math.max(host.chargedBytes, host.usedBytes) + sum > HOST_FILL_MAX * host.memoryBytes) return [id];
    added.set(name, sum);
    return [];
  });
}

/** What clients will notice. */
export function warningsOf(
  { before, spec, steps }: Pick<Plan, 'before' | 'spec' | 'steps'>,
  leaving: readonly NodeRecord[],
): string[] {
  const restarts = steps.some(({ does }) => does === 'restart');
  const isEntrance = ({ kind }: NodeRecord): boolean =>
    kind === 'balancer' || (kind === 'proxy' && spec.balancers === 0);
  return [
    ...steps.flatMap((step) =>
      step.does === 'set-mode' && step.from !== (before?.databases?.[step.database] ?? 'spread')
        ? `database ${step.database} was made ${step.from} with 'databases set', and this plan undoes that`
        : [],
    ),
    ...leaving.filter(isEntrance).map(({ address, port }) => `clients must stop using ${address}:${port}`),
    ...(restarts && spec.replicas === 0 ? ['a group without a replica is unavailable while it restarts'] : []),
    ...(restarts && spec.proxies === 1 ? ['the cluster is unavailable while its only proxy restarts'] : []),
    ...(restarts && spec.configs === 1 ? ['no group can fail over while the only config server restarts'] : []),
  ];
}
