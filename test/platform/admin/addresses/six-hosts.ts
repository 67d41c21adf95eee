/**
 * The admin's planner and records on six hosts, without processes. A test says which hosts and nodes answer.
 */
import { onTestFinished, vi } from 'vitest';
import { adminSettings, type ClusterSpec, type Plan } from '../../../../src/platform/admin';
import { Control } from '../../../../src/platform/admin/clusters/control';
import * as readiness from '../../../../src/platform/admin/clusters/readiness';
import {
  CLUSTERS,
  endpointOf,
  nodesOf,
  type ClusterRecord,
  type NodeRecord,
} from '../../../../src/platform/admin/clusters/records';
import { DEFAULT_SPEC } from '../../../../src/platform/admin/clusters/spec';
import type { Agents } from '../../../../src/platform/admin/hosts/agents';
import { HOSTS, type HostRecord } from '../../../../src/platform/admin/hosts/records';
import { Planner } from '../../../../src/platform/admin/plans/planner';
import type { Platform } from '../../../../src/platform/admin/platform';
import { Store } from '../../../../src/platform/admin/store';
import { GIB, Random, realWorld } from '../../../../src/base';
import { SimulatedDisk } from '../../../../src/testing/disk';
import { ClusterView } from '../../../../src/slots';
import { VirtualTime } from '../../../sim/virtual-time';

export const NAMES = ['a1', 'a2', 'b1', 'b2', 'c1', 'c2'];

export class SixHosts {
  readonly time = new VirtualTime(1_000_000);
  readonly store = new Store(new SimulatedDisk(new Random(1)), '.', () => {});
  /** Hosts whose agents do not poll, whose nodes the admin does not reach, and that the config servers do not reach. */
  readonly silent = new Set<string>();
  readonly unreachable = new Set<string>();
  readonly down = new Set<string>();
  readonly traffic = { connections: 0, bytes: 0 };
  readonly reports: Record<string, object> = {};
  readonly audit = { record: vi.fn() };
  failover = 'on';
  readonly platform: Platform;
  readonly planner: Planner;

  constructor(settings: Partial<Platform['settings']> = {}) {
    const report = { memoryBytes: 4 * GIB, firstEphemeralPort: 32_768, releases: [], nodes: [] };
    const agents = {
      reportOf: (host: string) => ({ ...report, ...this.reports[host] }),
      livenessOf: (host: string) => (this.silent.has(host) ? 'lost' : 'ready'),
      stateOf: ({ host }: NodeRecord) => (this.silent.has(host) ? 'unknown' : 'running'),
      statusOf: () => undefined,
      pollOf: () => null,
      send: async () => [],
    } as unknown as Agents;
    this.platform = {
      world: { ...realWorld(), clock: this.time.clock, timers: this.time.timers, log: () => {} },
      settings: { ...adminSettings().values, ...settings },
      store: this.store,
      agents,
      stopping: new AbortController().signal,
    };
    this.planner = new Planner(this.platform);
    for (const [i, name] of NAMES.entries())
      this.store.commit(
        HOSTS.put(name, { name, zone: name[0], business: 'shared', address: `127.0.1.${i + 1}` } as HostRecord),
      );
    vi.spyOn(readiness, 'pageOf').mockImplementation(async (_, { host }) =>
      this.unreachable.has(host) ? null : this.metrics(),
    );
    vi.spyOn(Control.prototype, 'view').mockResolvedValue(ClusterView.empty);
    vi.spyOn(Control.prototype, 'read').mockImplementation(async (...[noun]) => this.listOf(noun) as never);
    onTestFinished(() => void vi.restoreAllMocks());
  }

  get shop(): ClusterRecord {
    return this.store.get(CLUSTERS, 'shop')!;
  }

  node(name: string): NodeRecord {
    return this.shop.nodes.find(({ id }) => id === `shop-${name}`)!;
  }

  async create(spec: Partial<ClusterSpec> = {}): Promise<Plan> {
    return this.apply(await this.planner.create({ ...DEFAULT_SPEC, name: 'shop', ...spec }, null));
  }

  planDrain(host: string): Promise<Plan> {
    const moving = this.shop.nodes.filter((node) => node.host === host).map(({ id }) => id);
    return this.planner.change(this.shop, this.shop.spec, { moving, avoid: [host] });
  }

  /** Gives the record the state that it has after the task. */
  apply(plan: Plan): Plan {
    this.planner.requireValid(plan);
    const { added, generation, leaving, spec } = plan;
    const nodes = [...(this.store.get(CLUSTERS, spec.name)?.nodes ?? []), ...added.map(({ node }) => node)].flatMap(
      (node) => {
        if (!leaving.includes(node.id)) return node;
        return node.kind === 'balancer' ? { ...node, retiredAtMs: this.time.nowMs } : [];
      },
    );
    const lastNumbers = Object.fromEntries(nodes.map(({ kind, number }) => [kind, number]));
    const bound = nodesOf({ nodes }, 'proxy').map(({ id }) => id);
    const cluster = { spec, nodes, bound, lastNumbers, generation: generation + 1 } as unknown as ClusterRecord;
    this.store.commit(CLUSTERS.put(spec.name, cluster));
    return plan;
  }

  changeHost(name: string, change: Partial<HostRecord>): void {
    this.store.commit(HOSTS.put(name, { ...this.store.get(HOSTS, name)!, ...change }));
  }

  lose(...hosts: string[]): void {
    for (const host of hosts) for (const set of [this.silent, this.unreachable, this.down]) set.add(host);
  }

  /** Runs a round of the part before and after the time. */
  async pass(seconds: number, part: { round(): Promise<void> }): Promise<void> {
    await part.round();
    this.time.run(1000 * seconds);
    await part.round();
  }

  private metrics(): string {
    const { bytes, connections } = this.traffic;
    return `haproxy_backend_active_servers 2\nhaproxy_server_current_sessions ${connections}\nhaproxy_backend_bytes_in_total ${bytes}\n`;
  }

  /** The first member of each group is its master. */
  private listOf(noun: unknown): object[] {
    if (noun === 'GROUP LIST')
      return [1, 2].map((id) => ({ id, state: 'serving', 'automatic-failover': this.failover }));
    return nodesOf(this.shop, noun === 'NODE LIST' ? 'server' : 'proxy').map((node, _, all) => ({
      id: endpointOf(node),
      group: node.group,
      role: all.find(({ group }) => group === node.group) === node ? 'master' : 'replica',
      health: this.down.has(node.host) ? 'down' : 'up',
      'lease-left-ms': this.down.has(node.host) ? 0 : 500,
    }));
  }
}
