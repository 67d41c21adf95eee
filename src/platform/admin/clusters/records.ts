/**
 * What cache-admin stores about a cluster: what its owner asked for, and which nodes should run where.
 *
 * Roles and slots are not here. The config servers of the cluster decide them, and are asked each time.
 *
 * spec.ts checks what a user asks for. node-spec.ts and ports.ts turn a record into the settings with which an agent
 * runs a node. control.ts sends commands to the running nodes, and readiness.ts tells a task when they work.
 */
import type { NodeKind } from '../../agent';
import type { ClusterCertificates } from '../certificates/records';
import type { Credentials } from '../credentials/records';
import { Table } from '../store';
import type { SpecInput } from './spec';

/** Every cluster has at least so many databases. */
export const DATABASE_COUNT = 16;

/** The contents of a cluster's YAML file. */
export type ClusterSpec = SpecInput &
  Required<Pick<SpecInput, 'business' | 'groups' | 'replicas' | 'maxmemory' | 'proxies' | 'workers' | 'configs'>> &
  Required<Pick<SpecInput, 'balancer' | 'balancers' | 'release' | 'drills' | 'settings'>>;

export interface NodeRecord {
  /** `<cluster>-<kind>-<number>` */
  readonly id: string;
  readonly kind: NodeKind;
  /** Never used twice for a kind in a cluster. For a config server it is the id in Raft. */
  readonly number: number;
  /** The group of a data node. Other nodes have 0. */
  readonly group: number;
  readonly host: string;
  /** The zone and the address are copied from its host. */
  readonly zone: string;
  readonly address: string;
  readonly port: number;
  /** A load balancer has this once it is replaced or no longer wanted. It runs until its clients have left. */
  readonly retiredAtMs?: number;
}

export interface ClusterRecord extends Credentials {
  readonly spec: ClusterSpec;
  /** Grows with each task. A plan is valid for one generation. */
  readonly generation: number;
  readonly createdAtMs: number;
  readonly createdBy: string;
  /** Only a cluster with TLS has them. */
  readonly certificates?: ClusterCertificates;
  /** A node is listed from before its start until after its removal, so this also reserves its ports and memory. */
  readonly nodes: readonly NodeRecord[];
  /** The ids of the proxies to which the load balancers send clients. */
  readonly bound: readonly string[];
  /** The highest number that each kind has had. */
  readonly lastNumbers: Readonly<Partial<Record<NodeKind, number>>>;
  /** The login at the other server, sealed with `secret`, while a task begins an import. Then the view has it. */
  readonly importAccess?: string | undefined;
}

/** What is enough to show a cluster. `cachectl console` makes one without a store. */
export type ClusterOutline = Pick<ClusterRecord, 'spec' | 'createdAtMs' | 'nodes' | 'bound'>;

export const CLUSTERS = new Table<ClusterRecord>('clusters');

/** Whether the cluster is a cache that makes room for new keys, so that full memory is its normal state. */
export function evicts({ settings }: Pick<ClusterSpec, 'settings'>): boolean {
  return (settings['maxmemory-policy'] ?? 'noeviction').toLowerCase() !== 'noeviction';
}

export function databaseCountOf(spec: ClusterSpec): number {
  return spec['database-count'] ?? DATABASE_COUNT;
}

export function nodesOf({ nodes }: Pick<ClusterRecord, 'nodes'>, kind: NodeKind): NodeRecord[] {
  return nodes.filter((node) => node.kind === kind);
}

/** `host:port`, as the config servers name a member. */
export function endpointOf({ address, port }: Pick<NodeRecord, 'address' | 'port'>): string {
  return `${address}:${port}`;
}

export function isRetiring({ retiredAtMs }: NodeRecord): boolean {
  return retiredAtMs !== undefined;
}

/** All nodes but the load balancers that only wait for their clients to leave. */
export function activeNodesOf({ nodes }: Pick<ClusterRecord, 'nodes'>): NodeRecord[] {
  return nodes.filter((node) => !isRetiring(node));
}

/** The nodes to which applications should connect: the load balancers, or the proxies if there is none. */
export function entrancesOf(cluster: Pick<ClusterRecord, 'nodes'>): NodeRecord[] {
  const balancers = nodesOf(cluster, 'balancer').filter((node) => !isRetiring(node));
  return balancers.length > 0 ? balancers : nodesOf(cluster, 'proxy');
}

/** The DNS name without its port, or null. */
export function dnsHostOf(spec: ClusterSpec): string | null {
  return spec['dns-name']?.split(':')[0] || null;
}

/** What the URLs of a cluster name: its DNS name, or else each entrance. */
export function clientEndpointsOf(cluster: ClusterRecord): Pick<NodeRecord, 'address' | 'port'>[] {
  const entrances = entrancesOf(cluster);
  const [address, port] = (cluster.spec['dns-name'] ?? '').split(':');
  if (address === '' || entrances.length === 0) return entrances;
  return [{ address, port: Number(port ?? entrances[0].port) }];
}
