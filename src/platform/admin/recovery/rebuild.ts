/**
 * Builds the record of a cluster from the specs of its nodes and the lists of its config servers. The functions are pure.
 *
 * This is for clusters whose admin or agents were too old to keep a copy. A member on a missing host is known only by its
 * address. It gets a stand-in, so that it can be replaced as on any lost host, or exchanged for the real node later.
 */
import type { NodeKind, NodeSpec } from '../../agent';
import { groupBy } from '../../../base';
import { chosenDirectivesOf } from '../clusters/directives';
import { nodeSpecOf } from '../clusters/node-spec';
import { activeNodesOf, endpointOf, nodesOf, type ClusterRecord, type NodeRecord } from '../clusters/records';
import { DEFAULT_SPEC } from '../clusters/spec';
import type { HostRecord } from '../hosts/records';
import { NO_NODES } from '../plans/planner';
import type { Finding } from './records';

export interface FoundNode {
  readonly host: Pick<HostRecord, 'name' | 'zone' | 'business' | 'address'>;
  readonly spec: NodeSpec;
}

/** A node as the config servers list it. */
export type Member = Pick<NodeRecord, 'kind' | 'group' | 'zone' | 'address' | 'port'>;

/** A missing host may have higher numbers than any that was found, and a number must not be used twice. */
const NUMBERS_SKIPPED = 100;
const CREDENTIAL = /pass|secret|auth|user$|acl|tls/;

export function standInHostOf(address: string): string {
  return `missing-${address.replaceAll('.', '-')}`;
}

/** A record with all the nodes that were found. It is enough to log in; its groups and counts are not known yet. */
export function sketchOf(name: string, found: readonly FoundNode[], createdBy: string, nowMs: number): ClusterRecord {
  const specsOf = (kind: NodeKind): NodeSpec[] => found.flatMap(({ spec }) => (spec.kind === kind ? [spec] : []));
  const [config, server, proxy] = (['config', 'server', 'proxy'] as const).map((kind) =>
    Object.fromEntries(Object.entries(specsOf(kind)[0]?.settings ?? {}).map(([key, words]) => [key, words.join(' ')])),
  );
  const ofProxies = chosenDirectivesOf('proxy-settings', proxy);
  const sizes = specsOf('server').map((spec) => Number(spec.settings['maxmemory']));
  const spec = {
    name,
    business: found[0].host.business,
    groups: 1,
    replicas: 0,
    maxmemory: sizes.length > 0 ? Math.max(...sizes) : DEFAULT_SPEC.maxmemory,
    proxies: 1,
    workers: Number(proxy['workers'] ?? 0),
    configs: 1,
    balancer: specsOf('balancer')[0]?.balancer?.engine ?? 'builtin',
    balancers: 0,
    release: (specsOf('config')[0] ?? found[0].spec).release,
    drills: found.some((each) => 'fault-file' in each.spec.settings),
    settings: chosenDirectivesOf('settings', server),
    ...(Object.keys(ofProxies).length > 0 && { 'proxy-settings': ofProxies }),
    ...('cluster-clients' in config && { 'cluster-clients': true }),
    ...('databases' in server && { 'database-count': Number(server['databases']) }),
  };
  return {
    ...NO_NODES,
    spec,
    generation: nowMs,
    createdAtMs: nowMs,
    createdBy,
    password: proxy['requirepass'] ?? '',
    // The password of the URL is then only in the view, as a hash.
    ...('admin-user' in proxy && { password: '', hasAdminUser: true, isUrlOff: true }),
    secret: config['requirepass'] ?? server['requirepass'] ?? '',
    nodes: found.map(recordOf),
    bound: [],
  };
}

/** Adds the found nodes that are members to a record. The others were left by a task, and are to be removed. */
export function withNodes(base: ClusterRecord, found: readonly FoundNode[], members: readonly Member[]): Finding {
  const { name } = base.spec;
  const isMember = (address: string, port: number): boolean => members.some(isAt({ address, port }));
  const real = base.nodes.filter(({ address, host }) => host !== standInHostOf(address));
  const belongs = ({ host: { address }, spec: { balancer, id, port } }: FoundNode): boolean => {
    if (base.nodes.some((node) => node.id === id) || real.some(isAt({ address, port }))) return false;
    return isMember(address, port) || (balancer?.backends ?? []).some((each) => isMember(each.host, each.port));
  };
  const joining = found.filter(belongs);
  const taken = joining.map(recordOf);
  const leftovers = found.filter((each) => !joining.includes(each)).map(recordOf);
  const known = [...base.nodes.filter((node) => !taken.some(isAt(node))), ...taken];

  const lastNumbers = { ...base.lastNumbers };
  for (const { kind, number } of [...taken, ...leftovers]) lastNumbers[kind] = Math.max(lastNumbers[kind] ?? 0, number);
  const standIns: NodeRecord[] = [];
  for (const member of members.filter((each) => !known.some(isAt(each)))) {
    const number = (lastNumbers[member.kind] ?? 0) + NUMBERS_SKIPPED;
    lastNumbers[member.kind] = number;
    standIns.push({ ...member, id: `${name}-${member.kind}-${number}`, number, host: standInHostOf(member.address) });
  }
  const nodes = [...known, ...standIns].map((node) => ({
    ...node,
    group: members.find(isAt(node))?.group ?? node.group,
  }));
  const bound = nodesOf({ nodes }, 'proxy').map(({ id }) => id);
  const cluster = withCounts({ ...base, nodes, bound, lastNumbers, generation: base.generation + 1 });
  const differences = joining.flatMap((each) => differencesOf(cluster, each));
  return {
    cluster,
    open: null,
    deferred: [
      ...leftovers.map((node) => ({ cluster: name, node, does: 'remove' }) as const),
      // The load balancers must know the proxies by the ids of the record.
      ...nodesOf(cluster, 'balancer').map((node) => ({ cluster: name, node, does: 'ensure' }) as const),
    ],
    warnings: differences.flatMap(({ isCredential, text }) => (isCredential ? [] : text)),
    objections: [
      ...leftovers.map(({ host, id }) => `${id} on ${host} is no member of the cluster, and would be removed`),
      ...differences.flatMap(({ isCredential, text }) => (isCredential ? text : [])),
    ],
  };
}

export function isAt(place: Pick<NodeRecord, 'address' | 'port'>): (other: typeof place) => boolean {
  return (other) => endpointOf(other) === endpointOf(place);
}

function recordOf({ host: { address, name, zone }, spec: { id, kind, port } }: FoundNode): NodeRecord {
  const number = Number(id.split('-').at(-1));
  return { id, kind, number, group: kind === 'server' ? 1 : 0, host: name, zone, address, port };
}

function withCounts(cluster: ClusterRecord): ClusterRecord {
  const countOf = (kind: NodeKind): number => nodesOf({ nodes: activeNodesOf(cluster) }, kind).length;
  const groups = [...groupBy(nodesOf(cluster, 'server'), ({ group }) => group).values()];
  const counts = {
    groups: Math.max(1, groups.length),
    replicas: Math.max(1, ...groups.map(({ length }) => length)) - 1,
    proxies: Math.max(1, countOf('proxy')),
    // While a config server is being replaced, there is one more.
    configs: [5, 3].find((count) => count <= countOf('config')) ?? 1,
    balancers: countOf('balancer'),
  };
  return { ...cluster, spec: { ...cluster.spec, ...counts } };
}

/** What the record would change in a node, without the values. */
function differencesOf(cluster: ClusterRecord, found: FoundNode): { text: string; isCredential: boolean }[] {
  const { id, kind, release, settings } = found.spec;
  const wanted = nodeSpecOf(cluster, recordOf(found));
  // Both lists are only read to find the config servers at a start, and may be in any order.
  const names = Object.keys(settings).filter(
    (name) => name !== 'peers' && name !== 'config-servers' && String(settings[name]) !== String(wanted.settings[name]),
  );
  if (kind !== 'balancer' && release !== wanted.release) names.push('release');
  const text = `${id} differs from the record in ${names.join(', ')}, which its next restart by a task would change`;
  return names.length === 0 ? [] : [{ text, isCredential: names.some((name) => CREDENTIAL.test(name)) }];
}
