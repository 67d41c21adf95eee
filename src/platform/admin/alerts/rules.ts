/**
 * The alert rules: the one source for the built-in evaluator and for the rule file of Prometheus.
 *
 * Expressions keep to the PromQL of promql.ts. `{label}` in a summary stands for the value of that label. Each cluster has
 * its own config servers, so nothing is aggregated across clusters.
 *
 * What is wrong with a cluster is decided by its config servers (nodes/config/health). The rules give those findings a name and
 * the labels of their node, and the score takes them from the alerts (health/faults.ts).
 */
import type { FindingKind } from '../../../parts/views';
import { ADVICE } from './advice';
import { byInstance } from './promql';

export const SEVERITIES = ['critical', 'warning', 'info'] as const;

export interface Rule {
  readonly name: string;
  readonly group: string;
  readonly severity: (typeof SEVERITIES)[number];
  readonly expr: string;
  /** How long the expression must be true before the alert fires. */
  readonly for: string;
  readonly summary: string;
  /** A deployment causes it, so a running task of the cluster inhibits it. */
  readonly isCausedByTasks: boolean;
}

type Declaration = Omit<Rule, 'name' | 'group'>;

const [critical, warning, info] = SEVERITIES.map(
  (severity) =>
    (duration: string, expr: string, summary: string): Declaration => ({
      severity,
      for: duration,
      expr,
      summary,
      isCausedByTasks: false,
    }),
);

function causedByTasks(declaration: Declaration): Declaration {
  return { ...declaration, isCausedByTasks: true };
}

const HOST = '(business, zone, host)';
const CLUSTER = '(business, cluster)';
const GROUP = '(business, cluster, group)';
const NODE = '(business, cluster, host, pod)';

const ON_NODE = 'and on (cluster, instance)';
const SERVERS = 'up{component="server"}';
const finding = (kinds: readonly FindingKind[], more = ''): string =>
  `slotcache_config_problem{kind=~"${kinds.join('|')}"${more}}`;
/** The samples of those nodes about which there is such a finding. */
const withFinding = (samples: string, kinds: readonly FindingKind[], more = ''): string =>
  `(${samples} ${ON_NODE} ${byInstance(finding(kinds, more))})`;
/** The second expression stands in while the config servers have no leader, and so no findings. */
const orUnjudged = (found: string, standIn: string): string =>
  `${found} or (${standIn}) unless on (cluster) slotcache_config_problems`;
/** Only the platform knows of a node that should run and has never joined, or has left. `up` is 0 if its agent is silent. */
const isDown = (component: string, kind?: FindingKind): string => {
  const up = `up{component="${component}"}`;
  return `slotcache_node_${up} == 0 or ${up} == 0${kind === undefined ? '' : ` or ${withFinding(up, [kind])}`}`;
};
const MEMORY_SHARE = 'redis_memory_used_dataset_bytes / (redis_memory_max_bytes > 0)';
const linkShare = (direction: string): string =>
  `rate(node_network_${direction}_bytes_total[5m]) / (node_network_speed_bytes > 0)`;
const traffic = (offset = ''): string => `sum by ${CLUSTER} (rate(haproxy_backend_bytes_in_total[5m]${offset}))`;
const TRAFFIC_BEFORE = traffic(' offset 15m');
/** A node that loads its files has not been told its role yet, and has only a part of its keys. */
const UNLESS_LOADING = 'unless on (pod) redis_loading_dump_file == 1';
const KEYS = `by ${GROUP} (redis_db_keys{db="db0"} ${UNLESS_LOADING})`;
const reads = (result: string): string => `sum by ${GROUP} (rate(redis_keyspace_${result}_total[5m]))`;
const expiresWithin = (days: number, certificate: string): string =>
  `min by (cluster) (slotcache_admin_certificate_expiry_timestamp_seconds{certificate="${certificate}"}) - time() < ${days * 86_400}`;
/** A cluster with a schedule is judged by that. */
const UNLESS_SCHEDULED = 'unless on (cluster) slotcache_admin_backup_overdue_seconds';
const SESSIONS = `by ${NODE} (haproxy_server_current_sessions)`;

/** These kinds of findings raise alerts with names of their own. All others raise the two of `problemRules`. */
const NAMED_KINDS: readonly FindingKind[] = [
  'down',
  'no-master',
  'failing-over',
  'no-lease',
  'disk-error',
  'saves-fail',
  'no-slots',
  'no-link',
  'syncing',
  'no-failover',
  'failover-paused',
  'memory-full',
  'memory-low',
  'proxy-down',
  'config-down',
  'import-stalled',
];

/** The rules for the findings of `cachectl status`, except for those of some kinds. */
export function problemRules(
  exceptKinds: readonly FindingKind[],
): Record<`SlotcacheProblem${'Critical' | 'Warning'}`, Declaration> {
  const others = exceptKinds.length === 0 ? '' : `, kind!~"${exceptKinds.join('|')}"`;
  const found = (severity: string): string =>
    `max by (business, cluster, kind, node) (slotcache_config_problem{severity="${severity}"${others}}) > 0`;
  const summary = '{cluster} has the problem {kind} at {node}.';
  return {
    SlotcacheProblemCritical: causedByTasks(critical('30s', found('critical'), summary)),
    SlotcacheProblemWarning: causedByTasks(warning('2m', found('warning'), summary)),
  };
}

const SATURATION = {
  SlotcacheHostCpuHigh: warning(
    '10m',
    `sum by ${HOST} (rate(node_cpu_seconds_total{mode!~"idle|iowait"}[5m])) / sum by ${HOST} (rate(node_cpu_seconds_total[5m])) > 0.8`,
    'Host {host} uses more than 80 % of its CPU.',
  ),
  SlotcacheHostLoadHigh: warning(
    '10m',
    'node_load5 / on (host) group_left () count by (host) (node_cpu_seconds_total{mode="idle"}) > 2',
    'The load of host {host} is above 2 per core.',
  ),
  SlotcacheHostMemoryHigh: critical(
    '2m',
    '1 - node_memory_MemAvailable_bytes / node_memory_MemTotal_bytes > 0.9',
    'Host {host} uses more than 90 % of its memory.',
  ),
  SlotcacheHostOverbooked: warning(
    '2m',
    'slotcache_agent_memory_reserved_bytes / node_memory_MemTotal_bytes > 0.9',
    'The nodes of host {host} may grow to more than 90 % of its memory.',
  ),
  SlotcacheHostOomKill: critical(
    '0s',
    'increase(node_vmstat_oom_kill[10m]) > 0',
    'The kernel of host {host} has killed a process for lack of memory.',
  ),
  SlotcacheHostDiskAlmostFull: critical(
    '2m',
    'node_filesystem_avail_bytes / node_filesystem_size_bytes < 0.1',
    'Less than 10 % of {mountpoint} on host {host} is free.',
  ),
  SlotcacheHostDiskBusy: warning(
    '5m',
    'rate(node_disk_io_time_seconds_total[5m]) > 0.8',
    'Disk {device} of host {host} is busy more than 80 % of the time.',
  ),
  SlotcacheHostNetworkSaturated: warning(
    '5m',
    `${linkShare('receive')} > 0.8 or ${linkShare('transmit')} > 0.8`,
    'Interface {device} of host {host} runs at more than 80 % of its speed.',
  ),
  SlotcacheHostPacketLoss: warning(
    '5m',
    'rate(node_netstat_Tcp_RetransSegs[5m]) / (rate(node_netstat_Tcp_OutSegs[5m]) > 100) > 0.02',
    'Host {host} sends more than 2 % of its TCP segments again.',
  ),
  // A node that may evict is full in normal operation. `used_memory` has V8's heap too, which `maxmemory` does not limit.
  SlotcacheServerMemoryHigh: critical(
    '1m',
    orUnjudged(
      withFinding(MEMORY_SHARE, ['memory-low', 'memory-full']),
      `${MEMORY_SHARE} > 0.9 and on (pod) redis_instance_info{maxmemory_policy="noeviction"}`,
    ),
    'Keys that cannot be evicted take more than 90 % of the maxmemory of {pod}, which will refuse writes at 100 %.',
  ),
  SlotcacheServerEvicting: warning(
    '5m',
    `rate(redis_evicted_keys_total[5m]) > 100 and on (cluster, group) ${reads('hits')} < 4 * ${reads('misses')}`,
    '{pod} evicts over 100 keys per second, and its group finds less than 80 % of the keys that are read.',
  ),
  SlotcacheServerCpuHigh: warning(
    '5m',
    'rate(redis_cpu_user_seconds_total[2m]) + rate(redis_cpu_sys_seconds_total[2m]) > 0.85',
    '{pod} uses more than 85 % of a core.',
  ),
  SlotcacheServerSlowCommands: warning(
    '5m',
    'rate(redis_slowlog_last_id[5m]) > 1',
    '{pod} logs more than one slow command per second.',
  ),
  SlotcacheServerLatencyHigh: warning(
    '5m',
    'rate(slotcache_server_stalled_seconds_total[2m]) > 0.01',
    'For more than 1 % of the time, a command at {pod} has to wait over 50 ms.',
  ),
  SlotcacheServerConnectionsHigh: warning(
    '2m',
    'redis_connected_clients / redis_config_maxclients > 0.8',
    '{pod} has more than 80 % of maxclients.',
  ),
  SlotcacheProxyCpuHigh: warning(
    '5m',
    `max by ${NODE} (rate(process_cpu_seconds_total{component="proxy"}[2m])) > 0.85`,
    'A process of {pod} uses more than 85 % of a core.',
  ),
  SlotcacheProxyConnectionsHigh: warning(
    '2m',
    `max by ${NODE} (slotcache_proxy_connections_active / slotcache_proxy_connections_max) > 0.8`,
    'A process of {pod} has more than 80 % of maxclients.',
  ),
  SlotcacheProxyLatencyHigh: warning(
    '5m',
    `max by ${NODE} (slotcache_proxy_command_latency_seconds{quantile="0.99"}) > 0.05`,
    'More than 1 % of the commands at {pod} take over 50 ms.',
  ),
  SlotcacheHotKey: warning(
    '1m',
    'sum by (business, cluster, key) (slotcache_proxy_hot_key_qps or slotcache_server_hot_key_qps) > 5000',
    'Key {key} of {cluster} gets more than 5,000 requests per second.',
  ),
};

const FAILURES = {
  SlotcacheHostDown: critical('15s', 'up{component="agent"} == 0', 'The agent of host {host} does not answer.'),
  SlotcacheServerDown: causedByTasks(
    critical('15s', isDown('server', 'down'), 'Data node {pod} on {host} does not answer.'),
  ),
  SlotcacheProxyDown: causedByTasks(
    critical('15s', isDown('proxy', 'proxy-down'), 'Proxy {pod} on {host} does not answer.'),
  ),
  SlotcacheConfigDown: causedByTasks(
    critical('15s', isDown('config', 'config-down'), 'Config server {pod} on {host} does not answer.'),
  ),
  SlotcacheBalancerDown: causedByTasks(
    critical('15s', isDown('balancer'), 'Load balancer {pod} on {host} does not answer.'),
  ),
  SlotcacheNodeCrashed: warning(
    '0s',
    'increase(slotcache_node_restarts_total[10m]) > 0',
    '{pod} has ended unexpectedly in the last 10 minutes.',
  ),
  SlotcacheKeysDropped: warning(
    '0s',
    'increase(slotcache_server_key_drops_total[10m]) > 0',
    'Clients have deleted a fifth or more of the keys of {pod}.',
  ),
  SlotcacheGroupNoMaster: causedByTasks(
    critical(
      '15s',
      orUnjudged(
        `max by ${GROUP} ${withFinding(SERVERS, ['down', 'no-master', 'failing-over', 'wrong-node', 'no-lease', 'disk-error'], ', severity="critical"')}`,
        `max by ${GROUP} (slotcache_config_group_masters) == 0`,
      ),
      'Group {group} of {cluster} has no master.',
    ),
  ),
  SlotcacheServerUnfit: causedByTasks(
    critical(
      '15s',
      'max by (business, cluster, group, node, state) (slotcache_config_node_state{state!~"up|busy|sdown|odown"}) > 0',
      'The server at {node} in group {group} of {cluster} answers, but cannot do its work: {state}.',
    ),
  ),
  ...problemRules(NAMED_KINDS),
  SlotcachePersistenceFailing: critical(
    '1m',
    orUnjudged(
      withFinding(SERVERS, ['disk-error', 'saves-fail']),
      'redis_rdb_last_bgsave_status == 0 or redis_aof_last_write_status == 0',
    ),
    '{pod} cannot write its snapshot or its append-only file.',
  ),
  SlotcacheProbeFailing: critical(
    '30s',
    'min by (cluster) (slotcache_admin_probe_success) == 0',
    'A client of {cluster} cannot log in and write.',
  ),
  SlotcacheProxyErrors: critical(
    '2m',
    `sum by ${CLUSTER} (rate(slotcache_proxy_errors_total{err=~"CLUSTERDOWN|UNKNOWNOUTCOME"}[2m])) > 1`,
    'The proxies of {cluster} fail more than one command per second.',
  ),
};

const NO_FAILOVER = orUnjudged(
  `max by ${GROUP} ${withFinding(SERVERS, ['no-failover'])}`,
  `max by ${GROUP} (slotcache_config_group_replicas_in_sync) == 0`,
);
const NO_LINK = orUnjudged(withFinding('redis_master_link_up', ['no-link', 'syncing']), 'redis_master_link_up == 0');

const REPLICATION = {
  SlotcacheGroupTwoMasters: causedByTasks(
    critical(
      '30s',
      `count by ${GROUP} (redis_instance_info{role="master"} ${UNLESS_LOADING}) > 1`,
      'Several nodes of group {group} of {cluster} have the role master.',
    ),
  ),
  SlotcacheGroupNoReplica: causedByTasks(
    critical(
      '1m',
      `(${NO_FAILOVER}) and on (cluster, group) slotcache_config_group_members > 1`,
      'No replica of group {group} of {cluster} could replace its master.',
    ),
  ),
  SlotcacheReplicaLinkDown: causedByTasks(
    critical('30s', `(${NO_LINK}) ${UNLESS_LOADING}`, '{pod} has no link to its master.'),
  ),
  // Both offsets are from the master, so that they are of the same moment.
  SlotcacheReplicaLagging: causedByTasks(
    warning(
      '1m',
      `redis_master_repl_offset - on ${NODE} min by ${NODE} (redis_connected_slave_offset_bytes) > 50e6`,
      'A replica of {pod} is more than 50 MB behind.',
    ),
  ),
  SlotcacheReplicaKeysDiffer: causedByTasks(
    warning(
      '10m',
      `1 - min ${KEYS} / (max ${KEYS} > 1000) > 0.05`,
      'The key counts in group {group} of {cluster} differ by more than 5 %.',
    ),
  ),
  SlotcacheFullResyncs: causedByTasks(
    warning(
      '0s',
      'increase(redis_replica_resyncs_full[10m]) > 2 * redis_connected_slaves + 2',
      '{pod} sends its whole data to replicas again and again.',
    ),
  ),
};

const BALANCER = {
  SlotcacheBalancerNoBackend: causedByTasks(
    critical('10s', 'haproxy_backend_active_servers == 0', '{pod} reaches no proxy.'),
  ),
  SlotcacheBalancerBackendDown: causedByTasks(
    warning('30s', 'haproxy_server_status{state="DOWN"} == 1', '{pod} does not reach {server}.'),
  ),
  SlotcacheBalancerRetiring: warning(
    '0s',
    'max by (cluster, node) (slotcache_admin_balancer_retiring_seconds) > 3600',
    '{node} was replaced over an hour ago, and still waits.',
  ),
  SlotcacheAddressHookFailing: warning(
    '0s',
    'max by (cluster) (slotcache_admin_address_hook_pending_seconds) > 120',
    'The address hook has not accepted the load balancers of {cluster}.',
  ),
  SlotcacheTrafficDrop: warning(
    '3m',
    `${traffic()} / (${TRAFFIC_BEFORE} > 10000) < 0.4`,
    'The traffic into {cluster} is below 40 % of that 15 minutes ago.',
  ),
  SlotcacheTrafficSurge: warning(
    '3m',
    `(${traffic()} > 100000) / ${TRAFFIC_BEFORE} > 3`,
    'The traffic into {cluster} is above three times that of 15 minutes ago.',
  ),
  SlotcacheBalancerUneven: causedByTasks(
    warning(
      '10m',
      `max ${SESSIONS} / (avg ${SESSIONS} > 20) > 1.8`,
      'One proxy behind {pod} has far more connections than the average.',
    ),
  ),
};

const CONTROL = {
  SlotcacheConfigNoLeader: causedByTasks(
    critical(
      '15s',
      `max by ${CLUSTER} (slotcache_config_has_leader) == 0`,
      'The config servers of {cluster} have no leader.',
    ),
  ),
  SlotcacheConfigNoTolerance: causedByTasks(
    warning(
      '30s',
      `max by ${CLUSTER} (slotcache_config_failure_tolerance) < 1 and on (cluster) slotcache_config_raft_peers > 2`,
      'If one more config server of {cluster} fails, the others have no majority.',
    ),
  ),
  SlotcacheConfigElections: causedByTasks(
    warning(
      '0s',
      `max by ${CLUSTER} (changes(slotcache_config_raft_term[10m])) > 3`,
      'The config servers of {cluster} have held more than three elections in 10 minutes.',
    ),
  ),
  // Only the leader reports the time. Without the range, an election would end the alert, and it would fire again.
  SlotcacheFailover: info(
    '0s',
    `time() - max by ${GROUP} (max_over_time(slotcache_config_last_failover_timestamp_seconds[5m])) < 300`,
    'Group {group} of {cluster} has failed over in the last 5 minutes.',
  ),
  // Without a leader the majority decides, because a config server that is cut off has an old state.
  SlotcacheFailoverPaused: warning(
    '0s',
    orUnjudged(
      `count by ${CLUSTER} (${finding(['failover-paused'])})`,
      `count by ${CLUSTER} (avg by ${GROUP} (slotcache_config_failover_paused) > 0.5)`,
    ),
    'Automatic failover is paused in {cluster}, so a master that fails is not replaced.',
  ),
  SlotcacheSlotsUnassigned: causedByTasks(
    critical(
      '15s',
      `max by ${CLUSTER} (slotcache_config_slots{state="unassigned"}) > 0`,
      'Some slots of {cluster} belong to no group.',
    ),
  ),
  SlotcacheMovesStalled: warning(
    '10m',
    `max by ${CLUSTER} (slotcache_config_moves_left{state="moving"}) > 0 and max by ${CLUSTER} (changes(slotcache_config_moves_keys[2m])) == 0`,
    'The moves of {cluster} have copied no key for 10 minutes.',
  ),
  SlotcacheProxyViewStale: causedByTasks(
    critical(
      '15s',
      `max by ${NODE} (slotcache_proxy_route_stale_seconds) > 30`,
      'No config server has confirmed the view of {pod} for 30 seconds.',
    ),
  ),
};

const IMPORTS = {
  SlotcacheMirrorDown: causedByTasks(
    critical('30s', isDown('mirror'), 'Mirror {pod} on {host} does not answer, so the import copies nothing.'),
  ),
  SlotcacheImportStalled: critical(
    '1m',
    orUnjudged(
      `max by ${CLUSTER} (${finding(['import-stalled'])})`,
      `max by ${CLUSTER} (slotcache_proxy_dualwrite_stalled) == 1`,
    ),
    'The import of {cluster} cannot copy.',
  ),
  SlotcacheImportLagging: warning(
    '5m',
    `max by ${CLUSTER} (slotcache_proxy_dualwrite_lag_seconds and slotcache_proxy_dualwrite_following == 1) > 10`,
    'The copy in the import of {cluster} is more than 10 seconds behind.',
  ),
  SlotcacheMirrorIdle: warning(
    '15m',
    `max by ${CLUSTER} (slotcache_proxy_dualwrite_mode{mode="off"}) == 1`,
    'The mirror of {cluster} has nothing to copy.',
  ),
};

/** The admin's own metrics are aggregated, to remove the labels that the job in Prometheus gives them. */
const PLATFORM = {
  // Only Prometheus can raise it. The next rule is not enough: without the admin, a new Prometheus finds no agent.
  SlotcacheAdminDown: critical(
    '1m',
    'max by (job) (up{job="slotcache-admin"}) == 0',
    'cache-admin does not answer Prometheus. Without it there are no backups, repairs or alerts of its own.',
  ),
  SlotcacheAdminUnreachable: warning(
    '1m',
    'slotcache_agent_heartbeat_age_seconds > 30',
    'The agent of host {host} gets no answer from cache-admin.',
  ),
  SlotcacheClusterUnmanaged: warning(
    '5m',
    `max by ${CLUSTER} (slotcache_admin_orphan_nodes) > 0`,
    'Nodes of {cluster} run, but cache-admin does not know them.',
  ),
  SlotcachePlacementViolated: causedByTasks(
    warning(
      '1m',
      'max by (cluster, rule) (slotcache_admin_placement_violations) > 0',
      '{cluster} breaks the placement rule {rule}.',
    ),
  ),
  SlotcacheTaskStuck: warning(
    '0s',
    'max by (cluster, task) (slotcache_admin_task_running_seconds) > 3600',
    'Task {task} of {cluster} has been running for more than an hour.',
  ),
  SlotcacheTaskFailed: warning(
    '0s',
    'max by (cluster, task) (slotcache_admin_task_failed) == 1',
    'Task {task} of {cluster} has failed, and blocks other tasks until an operator resolves it.',
  ),
  SlotcacheTaskRolledBack: warning(
    '0s',
    'time() - max by (cluster, task) (slotcache_admin_task_rolled_back_timestamp_seconds) < 3600',
    'Task {task} of {cluster} has failed in the last hour, and was undone.',
  ),
  SlotcacheBackupMissing: warning(
    '0s',
    `max by (cluster) (slotcache_admin_backup_missing_seconds) > 86400 ${UNLESS_SCHEDULED}`,
    '{cluster} is more than a day old, and has neither a backup nor a schedule for one.',
  ),
  SlotcacheBackupOverdue: warning(
    '5m',
    'max by (cluster) (slotcache_admin_backup_overdue_seconds) > 3600',
    'The scheduled backup of {cluster} is more than an hour late.',
  ),
  SlotcacheBackupShrunk: warning(
    '0s',
    'max by (cluster) (slotcache_admin_backup_shrunk) == 1',
    'The backups of {cluster} have dropped to less than half.',
  ),
  SlotcacheBackupDestinationDown: warning(
    '5m',
    'min by () (slotcache_admin_backup_destination_up) == 0',
    'cache-admin cannot use the destination of its backups.',
  ),
  SlotcacheStateBackupFailing: warning(
    '5m',
    'max by () (slotcache_admin_state_backup_failing) == 1',
    'cache-admin cannot back up its own state.',
  ),
  SlotcacheBackupOld: warning(
    '0s',
    `time() - max by (cluster) (slotcache_admin_backup_last_success_timestamp_seconds) > 172800 ${UNLESS_SCHEDULED}`,
    'The last backup of {cluster} is more than 48 hours old.',
  ),
  SlotcacheCertificateExpiring: warning(
    '5m',
    expiresWithin(30, 'nodes'),
    'A node of {cluster} has a certificate with less than 30 days left.',
  ),
  SlotcacheAuthorityExpiring: warning(
    '5m',
    expiresWithin(180, 'authority'),
    'The certificate authority of {cluster} has less than 180 days left.',
  ),
  SlotcacheAdminCertificateExpiring: warning(
    '5m',
    expiresWithin(14, 'admin'),
    'The certificate in tls-cert-file of cache-admin has less than 14 days left.',
  ),
  SlotcacheDrillOverrun: critical(
    '0s',
    'time() - max by (cluster, drill) (slotcache_admin_drill_started_timestamp_seconds and slotcache_admin_drill_active == 1) > 1200',
    'Drill {drill} on {cluster} has not ended after 20 minutes.',
  ),
  SlotcacheDeliveryFailing: critical(
    '30s',
    'max by (business, receiver) (slotcache_admin_alert_delivery_failing) == 1',
    'cache-admin cannot deliver alerts to the receiver {receiver}.',
  ),
  SlotcacheEvaluationIncomplete: warning(
    '1m',
    'max by (reason) (slotcache_admin_evaluation_omissions) > 0',
    'cache-admin may miss alerts: {reason}.',
  ),
};

const RULE_GROUPS = {
  saturation: SATURATION,
  failures: FAILURES,
  replication: REPLICATION,
  balancer: BALANCER,
  control: CONTROL,
  imports: IMPORTS,
  platform: PLATFORM,
};

export type AlertName = {
  [Group in keyof typeof RULE_GROUPS]: keyof (typeof RULE_GROUPS)[Group];
}[keyof typeof RULE_GROUPS];

export const RULES: readonly Rule[] = Object.entries(RULE_GROUPS).flatMap(([group, rules]) =>
  Object.entries<Declaration>(rules).map(([name, rule]) => ({
    ...rule,
    name,
    group,
    summary: `${rule.summary} ${ADVICE[name as AlertName]}`,
  })),
);

/** The summary, with each `{label}` replaced. */
export function summaryOf({ summary }: Rule, valueOf: (label: string) => string | undefined): string {
  return summary.replace(/\{(\w+)\}/g, (_, label: string) => valueOf(label) ?? '');
}
