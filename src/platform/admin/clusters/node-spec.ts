/**
 * Turns the record of a cluster into what an agent needs to run one of its nodes.
 */
import { loginDirectivesOf, PROXY_DEFAULTS, SERVER_DEFAULTS, type NodeKind, type NodeSpec } from '../../agent';
import { MIB, nodeBytesFor } from '../../../base';
import { bytesOf } from '../../../parts/views';
import { nodeTlsOf } from '../certificates/issuing';
import { tellsAddresses } from './directives';
import { metricsPortOf, peerPortOf } from './ports';
import {
  clientEndpointsOf,
  endpointOf,
  nodesOf,
  type ClusterRecord,
  type ClusterSpec,
  type NodeRecord,
} from './records';

/** An empty daemon has 80 to 100 MB. */
const PROCESS_BYTES = 128 * MIB;
/** The default of `mirror-queue-bytes`, and as much again for large values. */
const MIRROR_QUEUES_BYTES = 128 * MIB;

/** The memory that a node counts for on its host. */
export function chargeOf(
  { maxmemory, 'proxy-settings': ofProxies, settings, workers }: ClusterSpec,
  kind: NodeKind,
): number {
  if (kind === 'server') {
    const given = { ...SERVER_DEFAULTS, ...settings };
    return nodeBytesFor(maxmemory, { ...given, 'repl-backlog-size': bytesOf(given['repl-backlog-size']) });
  }
  if (kind === 'mirror') return PROCESS_BYTES + MIRROR_QUEUES_BYTES;
  if (kind !== 'proxy') return PROCESS_BYTES;
  const cacheBytes = bytesOf(ofProxies?.['local-cache-bytes'] ?? '0');
  return PROCESS_BYTES * (1 + workers) + cacheBytes * Math.max(1, workers);
}

export function nodeSpecOf(cluster: ClusterRecord, node: NodeRecord): NodeSpec {
  const { spec } = cluster;
  const { id, kind, port } = node;
  const chargeBytes = chargeOf(spec, kind);
  const common = { id, kind, port, metricsPort: metricsPortOf(node), release: spec.release, chargeBytes };
  if (kind === 'balancer') {
    const backends = cluster.nodes
      .filter((proxy) => cluster.bound.includes(proxy.id))
      .map((proxy) => ({ name: proxy.id, host: proxy.address, port: proxy.port, checkPort: metricsPortOf(proxy) }));
    return { ...common, settings: {}, balancer: { engine: spec.balancer, backends } };
  }
  const hasFaults = spec.drills && kind !== 'mirror';
  const settings = {
    ...DIRECTIVES[kind](cluster, node),
    ...loginDirectivesOf(cluster, kind),
    ...(hasFaults && { 'fault-file': 'faults.json' }),
  };
  const words = Object.entries(settings).map(([name, value]) => [name, wordsOf(name, String(value))] as const);
  const tls = cluster.certificates && nodeTlsOf(cluster.certificates);
  return { ...common, settings: Object.fromEntries(words), ...(tls && { tls }) };
}

/** The names of the masters are one text with blanks. */
function wordsOf(name: string, value: string): string[] {
  return name === 'sentinel-master-name' ? [value] : value.split(' ');
}

type Directives = Readonly<Record<string, string | number>>;

const DIRECTIVES = {
  config(cluster: ClusterRecord, node: NodeRecord): Directives {
    const { spec } = cluster;
    const founders = nodesOf(cluster, 'config').filter(({ number }) => number <= spec.configs);
    const peers = founders.map((each) => `${each.number}@${each.address}:${peerPortOf(each)}`);
    return {
      id: node.number,
      ...(node.number <= spec.configs ? { peers: peers.join(' ') } : { join: 'yes' }),
      'peer-port': peerPortOf(node),
      'announce-host': node.address,
      zone: node.zone,
      'cluster-name': spec.name,
      ...clientsOf(cluster),
    };
  },
  server: (cluster: ClusterRecord, node: NodeRecord): Directives => ({
    ...SERVER_DEFAULTS,
    ...cluster.spec.settings,
    ...databasesOf(cluster),
    ...clientsOf(cluster),
    maxmemory: cluster.spec.maxmemory,
    ...followerOf(cluster),
    'replica-announce-ip': node.address,
  }),
  proxy: (cluster: ClusterRecord, node: NodeRecord): Directives => ({
    ...followerOf(cluster),
    announce: endpointOf(node),
    zone: node.zone,
    workers: cluster.spec.workers,
    ...PROXY_DEFAULTS,
    ...cluster.spec['proxy-settings'],
    ...databasesOf(cluster),
    ...balancersOf(cluster),
  }),
  mirror: followerOf,
};

function clientsOf({ spec }: ClusterRecord): Directives {
  return spec['cluster-clients'] === true ? { 'cluster-clients': 'yes' } : {};
}

function databasesOf({ spec: { 'database-count': databases } }: ClusterRecord): Directives {
  return databases === undefined ? {} : { databases };
}

/** Older releases lack this directive, so only a cluster that needs it gets it. */
function balancersOf(cluster: ClusterRecord): Directives {
  const { spec } = cluster;
  if (!tellsAddresses(spec)) return {};
  const endpoints = spec.balancers > 0 || spec['dns-name'] ? clientEndpointsOf(cluster) : [];
  return { 'announce-balancers': endpoints.map(endpointOf).join(' ') };
}

function followerOf(cluster: ClusterRecord): Directives {
  return { 'config-servers': nodesOf(cluster, 'config').map(endpointOf).join(' ') };
}
