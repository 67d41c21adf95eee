/**
 * Synthetic series for every rule. Each is calm, then in trouble, then calm again. The calm values are close to the limit.
 */
import type { Labels } from '../../../../src/platform/admin/alerts/promql';
import type { Reading } from '../../../../src/platform/admin/alerts/series';
import { Random } from '../../../../src/base';

/** No range or offset is a multiple of it. Versions of Prometheus differ about a sample at the very start of a range. */
export const STEP_SECONDS = 13;
export const TROUBLE = { from: 100, to: 180 };
export const STEPS = 290;

/** The value at each step; null if the series is missing. */
type Values = (number | null)[];
type Line = readonly [name: string, values: Values, labels?: Labels];

export interface TestSeries {
  readonly name: string;
  readonly labels: Labels;
  readonly values: Values;
}

const steps = Array.from({ length: STEPS }, (_, step) => step);

function gauge(calm: number | null, trouble = calm): Values {
  return steps.map((step) => (step >= TROUBLE.from && step < TROUBLE.to ? trouble : calm));
}

/** The arguments are per second. */
function counter(calm: number, trouble = calm): Values {
  let total = 0;
  return gauge(calm, trouble).map((rate) => (total += rate! * STEP_SECONDS));
}

/** A timestamp that is so many seconds old. */
function age(calm: number, trouble = calm): Values {
  return gauge(calm, trouble).map((seconds, step) => step * STEP_SECONDS - seconds!);
}

const down = (component: string): Line[] => [
  ['slotcache_node_up', gauge(1, 0).map((up, step) => (step >= 140 && step < 160 ? null : up)), { component }],
  ['up', steps.map((step) => (step >= 140 && step < 160 ? 0 : 1)), { component }],
];
const [first, second] = [{ instance: 'first' }, { instance: 'second' }];
const loading = { pod: 'loading' };
const expiry = (certificate: string, days: number): Line[] => [
  ['slotcache_admin_certificate_expiry_timestamp_seconds', age(-days * 86_400, 1 - days * 86_400), { certificate }],
];

export const SCENARIOS: Readonly<Record<string, readonly Line[]>> = {
  HostCpuHigh: [
    ['node_cpu_seconds_total', counter(0.75, 0.97), { mode: 'user' }],
    ['node_cpu_seconds_total', counter(0.15, 0.01), { mode: 'iowait' }],
    ['node_cpu_seconds_total', counter(0.1, 0.02), { mode: 'idle' }],
  ],
  HostLoadHigh: [
    ['node_load5', gauge(3.9, 4.1)],
    ['node_cpu_seconds_total', counter(1), { mode: 'idle', cpu: '0' }],
    ['node_cpu_seconds_total', counter(1), { mode: 'idle', cpu: '1' }],
  ],
  HostMemoryHigh: [
    ['node_memory_MemAvailable_bytes', gauge(11, 9)],
    ['node_memory_MemTotal_bytes', gauge(100)],
  ],
  HostOverbooked: [
    ['slotcache_agent_memory_reserved_bytes', gauge(90, 91)],
    ['node_memory_MemTotal_bytes', gauge(100)],
  ],
  HostOomKill: [['node_vmstat_oom_kill', counter(0, 0.01)]],
  HostDiskAlmostFull: [
    ['node_filesystem_avail_bytes', gauge(11, 9), { mountpoint: '/a "b" {{c}}' }],
    ['node_filesystem_size_bytes', gauge(100), { mountpoint: '/a "b" {{c}}' }],
  ],
  HostDiskBusy: [['node_disk_io_time_seconds_total', counter(0.75, 0.9), { device: 'sda' }]],
  HostNetworkSaturated: [
    ['node_network_receive_bytes_total', counter(75, 90), { device: 'eth0' }],
    ['node_network_transmit_bytes_total', counter(75, 99), { device: 'eth0' }],
    ['node_network_speed_bytes', gauge(100), { device: 'eth0' }],
    ['node_network_transmit_bytes_total', counter(1000), { device: 'eth1' }],
    ['node_network_speed_bytes', gauge(0), { device: 'eth1' }],
  ],
  HostPacketLoss: [
    ['node_netstat_Tcp_RetransSegs', counter(19, 31)],
    ['node_netstat_Tcp_OutSegs', counter(1000)],
  ],
  ServerMemoryHigh: ['noeviction', 'allkeys-lru'].flatMap((policy): Line[] => [
    ['redis_memory_used_dataset_bytes', policy === 'noeviction' ? gauge(89, 91) : gauge(100), { pod: policy }],
    ['redis_memory_max_bytes', gauge(100), { pod: policy }],
    ['redis_instance_info', gauge(1), { pod: policy, maxmemory_policy: policy }],
  ]),
  ServerEvicting: [
    ['redis_evicted_keys_total', counter(95, 150)],
    ['redis_keyspace_hits_total', counter(79)],
    ['redis_keyspace_misses_total', counter(21)],
    ['redis_evicted_keys_total', counter(5000), { group: '2' }],
    ['redis_keyspace_hits_total', counter(81), { group: '2' }],
    ['redis_keyspace_misses_total', counter(19), { group: '2' }],
  ],
  ServerCpuHigh: [
    ['redis_cpu_user_seconds_total', counter(0.5)],
    ['redis_cpu_sys_seconds_total', counter(0.3, 0.4)],
  ],
  ServerSlowCommands: [['redis_slowlog_last_id', counter(0.9, 2)]],
  ServerConnectionsHigh: [
    ['redis_connected_clients', gauge(80, 81)],
    ['redis_config_maxclients', gauge(100)],
  ],
  ProxyCpuHigh: [
    ['process_cpu_seconds_total', counter(0.8, 0.9), { component: 'proxy', worker: '1' }],
    ['process_cpu_seconds_total', counter(0.8), { component: 'proxy', worker: '2' }],
    ['process_cpu_seconds_total', counter(1), { component: 'config' }],
  ],
  ProxyConnectionsHigh: [
    ['slotcache_proxy_connections_active', gauge(80, 81)],
    ['slotcache_proxy_connections_max', gauge(100)],
  ],
  ProxyLatencyHigh: [
    ['slotcache_proxy_command_latency_seconds', gauge(0.04, 0.06), { quantile: '0.99' }],
    ['slotcache_proxy_command_latency_seconds', gauge(1), { quantile: '1' }],
  ],
  ServerLatencyHigh: [['slotcache_server_stalled_seconds_total', counter(0.005, 0.02)]],
  HotKey: [
    ['slotcache_proxy_hot_key_qps', gauge(null, 2600), { ...first, key: 'ab12' }],
    ['slotcache_server_hot_key_qps', gauge(null, 2600), { ...second, key: 'ab12' }],
  ],
  HostDown: [['up', gauge(1, 0), { component: 'agent' }]],
  ServerDown: down('server'),
  ProxyDown: down('proxy'),
  ConfigDown: down('config'),
  BalancerDown: down('balancer'),
  NodeCrashed: [['slotcache_node_restarts_total', counter(0, 0.01)]],
  GroupNoMaster: [['slotcache_config_group_masters', gauge(1, 0)]],
  ServerUnfit: [['slotcache_config_node_state', gauge(0, 1), { node: 'a:7001', state: 'no-lease' }]],
  ...Object.fromEntries(
    ['Critical', 'Warning'].map((name): [string, Line[]] => [
      `Problem${name}`,
      [
        [
          'slotcache_config_problem',
          gauge(null, 1),
          { severity: name.toLowerCase(), kind: 'unreachable', node: 'a:6380' },
        ],
        ['slotcache_config_problem', gauge(1), { severity: name.toLowerCase(), kind: 'down', node: 'a:7001' }],
      ],
    ]),
  ),
  PersistenceFailing: [
    ['redis_rdb_last_bgsave_status', gauge(1)],
    ['redis_aof_last_write_status', gauge(1, 0)],
  ],
  ProxyErrors: [
    ['slotcache_proxy_errors_total', counter(0.4), { err: 'CLUSTERDOWN' }],
    ['slotcache_proxy_errors_total', counter(0.4, 0.8), { err: 'UNKNOWNOUTCOME' }],
    ['slotcache_proxy_errors_total', counter(50), { err: 'WRONGTYPE' }],
  ],
  ProbeFailing: [
    ['slotcache_admin_probe_success', gauge(1, 0), { node: 'a' }],
    ['slotcache_admin_probe_success', gauge(1), { node: 'b' }],
  ],
  GroupTwoMasters: [
    ['redis_loading_dump_file', gauge(1), loading],
    ['redis_instance_info', gauge(1), { ...loading, role: 'master' }],
    ['redis_instance_info', gauge(1), { ...first, role: 'master' }],
    ['redis_instance_info', gauge(1, null), { ...second, role: 'slave' }],
    ['redis_instance_info', gauge(null, 1), { ...second, role: 'master' }],
  ],
  GroupNoReplica: [
    ['slotcache_config_group_replicas_in_sync', gauge(1, 0)],
    ['slotcache_config_group_members', gauge(2)],
    ['slotcache_config_group_replicas_in_sync', gauge(0), { group: '2' }],
    ['slotcache_config_group_members', gauge(1), { group: '2' }],
  ],
  ReplicaLinkDown: [
    ['redis_master_link_up', gauge(1, 0)],
    ['redis_master_link_up', gauge(0), loading],
  ],
  ReplicaLagging: [
    ['redis_master_repl_offset', gauge(100e6)],
    ['redis_connected_slave_offset_bytes', gauge(100e6), { slave_port: '1' }],
    ['redis_connected_slave_offset_bytes', gauge(51e6, 49e6), { slave_port: '2' }],
  ],
  ReplicaKeysDiffer: [
    ['redis_db_keys', gauge(5), { ...loading, db: 'db0' }],
    ['redis_db_keys', gauge(10_000), { ...first, db: 'db0' }],
    ['redis_db_keys', gauge(9600, 9400), { ...second, db: 'db0' }],
  ],
  KeysDropped: [['slotcache_server_key_drops_total', counter(0, 0.01)]],
  FullResyncs: [
    ['redis_replica_resyncs_full', counter(0.005, 0.02)],
    ['redis_connected_slaves', gauge(1)],
  ],
  BalancerNoBackend: [['haproxy_backend_active_servers', gauge(1, 0)]],
  BalancerBackendDown: [
    ['haproxy_server_status', gauge(0, 1), { server: 'a', state: 'DOWN' }],
    ['haproxy_server_status', gauge(1, 0), { server: 'a', state: 'UP' }],
  ],
  BalancerRetiring: [['slotcache_admin_balancer_retiring_seconds', gauge(3600, 3601), { node: 'a' }]],
  AddressHookFailing: [['slotcache_admin_address_hook_pending_seconds', gauge(120, 121)]],
  TrafficDrop: [['haproxy_backend_bytes_in_total', counter(50_000, 10_000)]],
  TrafficSurge: [['haproxy_backend_bytes_in_total', counter(9000, 200_000)]],
  BalancerUneven: [
    ['haproxy_server_current_sessions', gauge(85, 95), { server: 'a' }],
    ['haproxy_server_current_sessions', gauge(15, 5), { server: 'b' }],
  ],
  ConfigNoLeader: [
    ['slotcache_config_has_leader', gauge(1, 0), first],
    ['slotcache_config_has_leader', gauge(0), second],
  ],
  ConfigNoTolerance: [
    ['slotcache_config_failure_tolerance', gauge(1, 0)],
    ['slotcache_config_raft_peers', gauge(3)],
    ['slotcache_config_failure_tolerance', gauge(0), { cluster: 'single' }],
    ['slotcache_config_raft_peers', gauge(1), { cluster: 'single' }],
  ],
  ConfigElections: [['slotcache_config_raft_term', counter(0.003, 0.02).map((term) => Math.floor(term!))]],
  // The leader changes, and for three steps there is none.
  Failover: [
    [
      'slotcache_config_last_failover_timestamp_seconds',
      steps.map((step) => (step < 100 ? -300 : step < 108 ? 1300 : null)),
      first,
    ],
    ['slotcache_config_last_failover_timestamp_seconds', steps.map((step) => (step < 111 ? null : 1300)), second],
  ],
  FailoverPaused: [
    ['slotcache_config_failover_paused', gauge(0, 1), first],
    ['slotcache_config_failover_paused', gauge(0, 1), second],
    ['slotcache_config_failover_paused', gauge(1, 0), { instance: 'cut off' }],
  ],
  SlotsUnassigned: [
    ['slotcache_config_slots', gauge(0, 1), { state: 'unassigned' }],
    ['slotcache_config_slots', gauge(1024, 1023), { state: 'assigned' }],
  ],
  MovesStalled: [
    ['slotcache_config_moves_left', gauge(3), { state: 'moving' }],
    ['slotcache_config_moves_keys', counter(1, 0)],
  ],
  ProxyViewStale: [['slotcache_proxy_route_stale_seconds', gauge(29, 31)]],
  MirrorDown: down('mirror'),
  ImportStalled: [['slotcache_proxy_dualwrite_stalled', gauge(0, 1)]],
  ImportLagging: [
    ['slotcache_proxy_dualwrite_lag_seconds', gauge(500, 11)],
    ['slotcache_proxy_dualwrite_following', gauge(0, 1)],
  ],
  MirrorIdle: [['slotcache_proxy_dualwrite_mode', gauge(null, 1), { mode: 'off' }]],
  AdminDown: [['up', gauge(1, 0), { job: 'slotcache-admin' }]],
  ClusterUnmanaged: [['slotcache_admin_orphan_nodes', gauge(null, 9)]],
  AdminUnreachable: [['slotcache_agent_heartbeat_age_seconds', gauge(29, 31)]],
  PlacementViolated: [['slotcache_admin_placement_violations', gauge(0, 1), { rule: 'zones' }]],
  TaskStuck: [['slotcache_admin_task_running_seconds', gauge(3599, 3601), { task: '7' }]],
  TaskFailed: [['slotcache_admin_task_failed', gauge(0, 1), { task: '8' }]],
  TaskRolledBack: [['slotcache_admin_task_rolled_back_timestamp_seconds', age(3601, 3599), { task: '9' }]],
  BackupMissing: [['slotcache_admin_backup_missing_seconds', gauge(86_400, 86_401)]],
  // This cluster has a weekly schedule, so an old or missing backup alone is no alert.
  BackupOverdue: [
    ['slotcache_admin_backup_overdue_seconds', gauge(3600, 3601)],
    ['slotcache_admin_backup_last_success_timestamp_seconds', age(600_000)],
    ['slotcache_admin_backup_missing_seconds', gauge(600_000)],
  ],
  BackupShrunk: [['slotcache_admin_backup_shrunk', gauge(0, 1)]],
  BackupDestinationDown: [['slotcache_admin_backup_destination_up', gauge(1, 0)]],
  StateBackupFailing: [['slotcache_admin_state_backup_failing', gauge(0, 1)]],
  BackupOld: [['slotcache_admin_backup_last_success_timestamp_seconds', age(172_000, 173_000)]],
  CertificateExpiring: expiry('nodes', 30),
  AuthorityExpiring: expiry('authority', 180),
  AdminCertificateExpiring: expiry('admin', 14),
  DrillOverrun: [
    ['slotcache_admin_drill_started_timestamp_seconds', age(5000), { drill: 'zone' }],
    ['slotcache_admin_drill_active', gauge(0, 1), { drill: 'zone' }],
  ],
  DeliveryFailing: [['slotcache_admin_alert_delivery_failing', gauge(0, 1), { receiver: 'webhook' }]],
  EvaluationIncomplete: [['slotcache_admin_evaluation_omissions', gauge(0, 1), { reason: 'a rule fails' }]],
};

/** The rules that take a finding of this kind where the config servers give findings, with the kind of its node. */
const FOUND = {
  ServerDown: ['down', 'server'],
  ProxyDown: ['proxy-down', 'proxy'],
  ConfigDown: ['config-down', 'config'],
  GroupNoMaster: ['no-master', 'server'],
  GroupNoReplica: ['no-failover', 'server'],
  ReplicaLinkDown: ['no-link', 'server'],
  PersistenceFailing: ['saves-fail', 'server'],
  ServerMemoryHigh: ['memory-low', 'server'],
  FailoverPaused: ['failover-paused', 'server'],
  ImportStalled: ['import-stalled', 'mirror'],
};

/** The metrics of the node stay calm, so only the finding can raise the alert. */
export const JUDGED: typeof SCENARIOS = Object.fromEntries(
  Object.entries(FOUND).map(([name, [kind, component]]): [string, Line[]] => {
    const node = { instance: 'a:1', component };
    const severity = name === 'GroupNoMaster' ? 'critical' : 'warning';
    const lines: Line[] = [
      ['slotcache_config_problems', gauge(0, 1)],
      ['slotcache_config_problem', gauge(null, 1), { kind, severity, node: component === 'proxy' ? 'a:1/2' : 'a:1' }],
      ['slotcache_config_group_members', gauge(2)],
      ['up', gauge(1), { instance: 'b:1', component, group: '2' }],
      ...['up', 'redis_master_link_up', 'redis_memory_used_dataset_bytes', 'redis_memory_max_bytes'].map(
        (metric): Line => [metric, gauge(1), node],
      ),
    ];
    return [`${name}Judged`, lines];
  }),
);

/** The series of all scenarios. Each scenario has its own cluster, host and node, whose name is also its `business`. */
export function calmAndTrouble(): TestSeries[] {
  return Object.entries({ ...SCENARIOS, ...JUDGED }).flatMap(([scenario, lines]) =>
    lines.map(([name, values, own]) => {
      const labels = { business: scenario, cluster: scenario, host: scenario, pod: scenario, group: '1', ...own };
      return { name, values, labels };
    }),
  );
}

/** The same with noise, with gaps of one step up to several minutes, and with counters that restart at 0. */
export function disturbed(seed: number): TestSeries[] {
  const random = new Random(seed);
  return calmAndTrouble().map(({ name, labels, values }) => {
    const isCounter = /_total$|Segs$|_kill$|_id$|_full$/.test(name);
    let [missing, resetAt] = [0, 0];
    const changed = values.map((value) => {
      if (random.below(50) === 0) missing = 1 + random.below(random.below(2) === 0 ? 2 : 30);
      if (value === null || missing-- > 0) return null;
      if (!isCounter) return random.below(40) === 0 ? 2 * value : value;
      if (random.below(40) === 0) resetAt = value * (1 - random.below(100) / 1e4);
      return value - resetAt;
    });
    return { name, labels, values: changed };
  });
}

export function readingsAt(series: readonly TestSeries[], step: number): Reading[] {
  return series.flatMap(({ name, labels, values }) =>
    values[step] === null ? [] : [{ name, labels, value: values[step] }],
  );
}
