/**
 * Fleet: History and Health with a real store, a clock that the test moves, and readings that it makes up.
 *
 * Each cluster has two groups (server-1 and -3 are the masters), two proxies, three config servers and a load balancer.
 */
import type { NodeKind } from '../../../../src/platform/agent';
import { adminSettings, type ClusterHealthDetail, type Metric, type RouteName } from '../../../../src/platform/admin';
import type { AlertView } from '../../../../src/platform/admin/alerts/alert-book';
import { Evaluator } from '../../../../src/platform/admin/alerts/evaluator';
import type { Labels } from '../../../../src/platform/admin/alerts/promql';
import type { Reading } from '../../../../src/platform/admin/alerts/series';
import {
  CLUSTERS,
  endpointOf,
  type ClusterRecord,
  type NodeRecord,
} from '../../../../src/platform/admin/clusters/records';
import { Health } from '../../../../src/platform/admin/health/health';
import { History } from '../../../../src/platform/admin/history/history';
import { historyHandlers } from '../../../../src/platform/admin/history/handlers';
import { Agents } from '../../../../src/platform/admin/hosts/agents';
import { HOSTS, type HostRecord } from '../../../../src/platform/admin/hosts/records';
import type { Platform } from '../../../../src/platform/admin/platform';
import { Store } from '../../../../src/platform/admin/store';
import { realFiles, realWorld } from '../../../../src/base';
import { makeFolder } from '../../../harness/folder';
import { handle } from '../handlers';

export type Row = [name: string, value: number, labels?: Labels | undefined];

const KINDS: readonly [NodeKind, number][] = [
  ['server', 4],
  ['proxy', 2],
  ['config', 3],
  ['balancer', 1],
];

export class Fleet {
  wallMs = Date.UTC(2030, 0);
  monotonicMs = 0;
  alerts: Partial<AlertView>[] = [];
  /** By the id of a node: changes its rows. */
  readonly edits = new Map<string, (rows: Row[]) => Row[]>();
  /** What the leaders find: the id of a node, the kind and the severity. Null for a version without findings. */
  findings: [string, string, string][] | null = [];
  readonly log: string[] = [];
  readonly directory = makeFolder();
  readonly store = new Store(realFiles, this.directory, () => {});
  platform!: Platform;
  history!: History;
  health!: Health;
  private readonly evaluator = new Evaluator([], 0);
  private uptimeSeconds = 1000;

  constructor(private readonly hostCount = 6) {
    for (let i = 0; i < hostCount; i++) {
      const host = { name: `h${i}`, zone: 'abc'[i % 3], business: 'shared', address: `127.0.0.${i + 1}` };
      this.store.commit(HOSTS.put(host.name, host as HostRecord));
    }
    this.start();
  }

  /** Like a start of the admin. */
  start(intervalMs = 10_000): void {
    const clock = { wallMs: () => this.wallMs, monotonicMs: () => this.monotonicMs };
    const world = realWorld({ clock, log: (_, message) => void this.log.push(message) });
    const settings = { ...adminSettings().values, dir: this.directory, 'scrape-interval-ms': intervalMs };
    this.platform = {
      world,
      settings,
      store: this.store,
      agents: new Agents(world),
      stopping: new AbortController().signal,
    };
    this.history = new History(this.platform);
    this.health = new Health(this.platform, this.history);
  }

  close(): void {
    this.store.close();
  }

  create(name: string, business = 'shared'): ClusterRecord {
    const before = 10 * this.store.all(CLUSTERS).length;
    const nodes = KINDS.flatMap(([kind, count]) => Array.from({ length: count }, (_, i) => [kind, i + 1] as const)).map(
      ([kind, number], i): NodeRecord => {
        const { address, name: host, zone } = this.store.get(HOSTS, `h${(before + i) % this.hostCount}`)!;
        const group = kind === 'server' ? Math.ceil(number / 2) : 0;
        return { id: `${name}-${kind}-${number}`, kind, number, group, host, zone, address, port: 16_000 + before + i };
      },
    );
    const spec = { name, business, maxmemory: 1e8, workers: 0 };
    const cluster = { spec, nodes, createdAtMs: this.wallMs } as unknown as ClusterRecord;
    this.store.commit(CLUSTERS.put(name, cluster));
    return cluster;
  }

  /** Gives all samples of this name of a node one value. */
  set(node: string, name: string, value: number): void {
    this.edits.set(node, (rows) => rows.map((row) => (row[0] === name ? [name, value, row[2]] : row)));
  }

  stop(node: string): void {
    this.edits.set(node, () => [
      ['up', 1],
      ['slotcache_node_up', 0],
    ]);
  }

  pass(ms: number): void {
    this.wallMs += ms;
    this.monotonicMs += ms;
    this.uptimeSeconds += ms / 1000;
  }

  async rounds(count = 1): Promise<void> {
    for (let i = 0; i < count; i++) {
      this.pass(10_000);
      const readings = this.readings();
      const active = this.evaluator.step(readings, this.monotonicMs, this.wallMs);
      const pending = active.map(({ labels, value }) => ({ labels, value, state: 'pending' }));
      await this.health.onRound({
        startMs: this.monotonicMs,
        readings,
        alerts: [...pending, ...this.alerts] as AlertView[],
      });
    }
  }

  of(cluster: string): ClusterHealthDetail {
    return this.health.ofCluster(cluster)!;
  }

  /** Runs a handler for an account that sees one business, or all. */
  get<Name extends RouteName>(route: Name, query: Labels = {}, business = '') {
    const handlers = { ...historyHandlers(this.platform, this.history), ...this.health.handlers() };
    return handle(handlers, route, query, {
      params: { cluster: 'shop', host: 'h0' },
      sees: (each: string) => business === '' || each === business,
      cluster: (name: string) => this.store.get(CLUSTERS, name),
    });
  }

  /** Of the cluster `shop`, for each round of the last ten minutes. */
  line(metric: Metric): (number | null)[] {
    return [...this.get('GET /clusters/{cluster}/series', { metrics: metric, rangeMs: '600000' }).lines[0].values];
  }

  private findingRows(all: readonly NodeRecord[]): Row[] {
    if (this.findings === null) return [];
    const rows = this.findings.flatMap(([id, kind, severity]) =>
      all
        .filter((node) => node.id === id)
        .map((node): Row => ['slotcache_config_problem', 1, { kind, severity, node: endpointOf(node) }]),
    );
    return [['slotcache_config_problems', rows.length], ...rows];
  }

  find(node: string, kind: string, severity = 'warning'): void {
    this.findings!.push([node, kind, severity]);
  }

  readings(): Reading[] {
    const of = (rows: readonly Row[], target: Labels): Reading[] =>
      rows.map(([name, value, labels]) => ({ name, value, labels: { ...labels, ...target } }));
    const hosts = this.store
      .all(HOSTS)
      .flatMap(({ name }) => of(hostRows(this.uptimeSeconds), { component: 'agent', host: name }));
    const nodes = this.store.all(CLUSTERS).flatMap(({ nodes: all, spec }) =>
      all.flatMap((node) => {
        const rows = nodeRows(node, all, this.uptimeSeconds);
        if (node.id.endsWith('config-1')) rows.push(...this.findingRows(all));
        return of(this.edits.get(node.id)?.(rows) ?? rows, {
          cluster: spec.name,
          component: node.kind,
          host: node.host,
          pod: node.id,
          instance: endpointOf(node),
          ...(node.kind === 'server' && { group: String(node.group) }),
        });
      }),
    );
    return [...hosts, ...nodes];
  }
}

function hostRows(seconds: number): Row[] {
  return [
    ['up', 1],
    ['node_cpu_seconds_total', 0.75 * seconds, { cpu: '0', mode: 'idle' }],
    ['node_cpu_seconds_total', 0.25 * seconds, { cpu: '0', mode: 'user' }],
    ['node_memory_MemTotal_bytes', 4e9],
    ['node_memory_MemAvailable_bytes', 3e9],
    ['node_filesystem_size_bytes', 100],
    ['node_filesystem_avail_bytes', 50],
  ];
}

/** @param seconds since its start. Each proxy gets 500 requests per second, and each master has 1,000 keys. */
export function nodeRows(node: NodeRecord, all: readonly NodeRecord[], seconds: number): Row[] {
  const own = {
    server: serverRows,
    proxy: proxyRows,
    config: configRows,
    balancer: (): Row[] => [['haproxy_backend_active_servers', 2]],
    mirror: (): Row[] => [],
  };
  return [
    ['up', 1],
    ['slotcache_node_up', 1],
    ['slotcache_node_restarts_total', 0],
    ['slotcache_build_info', 1, { version: '1.0.0' }],
    ['slotcache_uptime_seconds', seconds],
    ['process_cpu_seconds_total', 0.25 * seconds],
    ['nodejs_gc_duration_seconds_sum', 0.001 * seconds],
    ...own[node.kind](seconds, node, all),
  ];
}

function serverRows(seconds: number, node: NodeRecord, all: readonly NodeRecord[]): Row[] {
  const isMaster = node.number % 2 === 1;
  const { address, port } = all[node.number];
  const replica = { slave_ip: address, slave_port: String(port) };
  const ofMaster: Row[] = [
    ['redis_connected_slave_offset_bytes', 1000 * seconds - 70, replica],
    ['redis_connected_slave_lag_seconds', 0.5, replica],
  ];
  return [
    ['redis_instance_info', 1, { role: isMaster ? 'master' : 'slave', maxmemory_policy: 'noeviction' }],
    ['redis_commands_processed_total', 500 * seconds],
    ['redis_total_error_replies', 0],
    ['redis_evicted_keys_total', 0],
    ['redis_keyspace_hits_total', 90 * seconds],
    ['redis_keyspace_misses_total', 10 * seconds],
    ['redis_slowlog_last_id', 0],
    ['redis_slowlog_length', 0],
    ['redis_memory_used_dataset_bytes', 1e7],
    ['redis_memory_max_bytes', 1e8],
    ['redis_db_keys', 1000, { db: 'db0' }],
    ['redis_connected_clients', 5],
    ['redis_config_maxclients', 1000],
    ['redis_master_repl_offset', 1000 * seconds],
    ['redis_aof_last_write_status', 1],
    ...['0.5', '0.99', '0.999', '0.9999', '1'].map((quantile): Row => [
      'slotcache_server_command_latency_seconds',
      1e-4,
      { quantile },
    ]),
    ...(isMaster ? ofMaster : [['redis_master_link_up', 1] as Row]),
  ];
}

function proxyRows(seconds: number): Row[] {
  return [
    ['slotcache_proxy_commands_total', 300 * seconds, { cmd: 'get', result: 'ok' }],
    ['slotcache_proxy_commands_total', 199 * seconds, { cmd: 'set', result: 'ok' }],
    ['slotcache_proxy_commands_total', seconds, { cmd: 'set', result: 'err' }],
    ['slotcache_proxy_commands_by_duration_total', 499 * seconds, { seconds: '0.001' }],
    ['slotcache_proxy_commands_by_duration_total', seconds, { seconds: '0.008' }],
    ['slotcache_proxy_backend_duration_seconds_count', 100 * seconds, { group: '1' }],
    ['slotcache_proxy_backend_duration_seconds_count', 400 * seconds, { group: '2' }],
    ['slotcache_proxy_connections_active', 20],
    ['slotcache_proxy_connections_max', 1000],
    ['nodejs_eventloop_lag_p99_seconds', 0.011],
  ];
}

function configRows(_: number, node: NodeRecord, all: readonly NodeRecord[]): Row[] {
  if (node.number > 1) return [['slotcache_config_is_leader', 0]];
  return [
    ['slotcache_config_is_leader', 1],
    ['slotcache_config_failure_tolerance', 1],
    ['slotcache_config_slots', 0, { state: 'unassigned' }],
    ...['1', '2'].flatMap((group): Row[] => [
      ['slotcache_config_group_members', 2, { group }],
      ['slotcache_config_group_masters', 1, { group }],
      ['slotcache_config_group_replicas_in_sync', 1, { group }],
      ['slotcache_config_last_failover_timestamp_seconds', 0, { group }],
    ]),
    ...all.slice(0, 4).map((each): Row => ['slotcache_config_node_state', 1, { node: endpointOf(each), state: 'up' }]),
  ];
}
