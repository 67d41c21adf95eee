/**
 * The metrics of a data node. They have the names of redis_exporter, so that its dashboards and alerts work.
 */
import { commands, replyName } from '../../commands';
import { accountSamples, Histogram, type Fields, type MetricsSource } from '../../parts/metrics';
import type { MetricName, Sample, ShortName } from '../../parts/prometheus';
import { usageSamples } from '../../parts/sessions';
import { certificateSamples } from '../../parts/views';
import type { DataNode } from './data-node';
import { SECTIONS } from './info-sections';
import { compressionSamples } from './memory/compression';
import { usageOf } from './quotas/reports';

/** Fields of INFO whose metric has the same name after `redis_`. */
const SAME_NAME = `uptime_in_seconds process_id connected_clients blocked_clients tracking_clients connected_slaves
  mem_fragmentation_ratio mem_fragmentation_bytes mem_clients_normal mem_clients_slaves lazyfree_pending_objects
  total_error_replies pubsub_channels pubsub_patterns master_repl_offset cluster_enabled rdb_changes_since_last_save
  rdb_bgsave_in_progress rdb_last_bgsave_status aof_enabled aof_rewrite_in_progress aof_last_write_status
  aof_delayed_fsync`.split(/\s+/);

/** The field of INFO for each other metric. */
const RENAMED: { readonly [Name in ShortName<'redis_'>]?: string } = {
  allocator_active_bytes: 'allocator_active',
  allocator_allocated_bytes: 'allocator_allocated',
  allocator_resident_bytes: 'allocator_resident',
  aof_current_size_bytes: 'aof_current_size',
  aof_last_rewrite_duration_sec: 'aof_last_rewrite_time_sec',
  client_recent_max_input_buffer_bytes: 'client_recent_max_input_buffer',
  client_recent_max_output_buffer_bytes: 'client_recent_max_output_buffer',
  commands_processed_total: 'total_commands_processed',
  config_maxclients: 'maxclients',
  config_maxmemory: 'maxmemory',
  connections_received_total: 'total_connections_received',
  cpu_sys_seconds_total: 'used_cpu_sys',
  cpu_user_seconds_total: 'used_cpu_user',
  evicted_keys_total: 'evicted_keys',
  expired_keys_total: 'expired_keys',
  keyspace_hits_total: 'keyspace_hits',
  keyspace_misses_total: 'keyspace_misses',
  loading_dump_file: 'loading',
  memory_max_bytes: 'maxmemory',
  memory_used_bytes: 'used_memory',
  memory_used_dataset_bytes: 'used_memory_dataset',
  memory_used_overhead_bytes: 'used_memory_overhead',
  memory_used_peak_bytes: 'used_memory_peak',
  memory_used_rss_bytes: 'used_memory_rss',
  memory_used_scripts_bytes: 'used_memory_scripts',
  net_input_bytes_total: 'total_net_input_bytes',
  net_output_bytes_total: 'total_net_output_bytes',
  net_repl_input_bytes_total: 'total_net_repl_input_bytes',
  net_repl_output_bytes_total: 'total_net_repl_output_bytes',
  rdb_last_bgsave_duration_sec: 'rdb_last_bgsave_time_sec',
  rdb_last_cow_size_bytes: 'rdb_last_cow_size',
  rdb_last_save_timestamp_seconds: 'rdb_last_save_time',
  rejected_connections_total: 'rejected_connections',
  repl_backlog_disk_bytes: 'slotcache_backlog_disk_bytes',
  repl_backlog_history_bytes: 'repl_backlog_histlen',
  repl_backlog_is_active: 'repl_backlog_active',
  replica_partial_resync_accepted: 'sync_partial_ok',
  replica_partial_resync_denied: 'sync_partial_err',
  replica_resyncs_full: 'sync_full',
  replication_backlog_bytes: 'repl_backlog_size',
  total_system_memory_bytes: 'total_system_memory',
};

/** In requests per second. It is the default of `hot-key-rate` at a proxy. */
const HOT_KEY_RATE = 1000;

const INSTANCE_LABELS = `role redis_version redis_build_id redis_mode os maxmemory_policy tcp_port run_id process_id
  master_replid`.split(/\s+/);

export function serverMetrics(node: DataNode): MetricsSource {
  return {
    isReady: () => isReady(node),
    samples: () => [
      ...infoSamples(node),
      ...labelledSamples(node),
      ...estimateSamples(node),
      ...compressionSamples(node),
      ...usageSamples(usageOf(node), node.quotas !== null && !node.isReplica),
      ...node.diskSpace.samples(),
      ...accountSamples(node.memory.account),
      ...certificateSamples(node.serverSockets),
    ],
    latency: {
      name: 'slotcache_server_command_latency_seconds' satisfies MetricName,
      read: () =>
        node.statistics.histograms.reduce(
          (all: Histogram, one) => (one === null ? all : all.add(one)),
          new Histogram(),
        ),
    },
  };
}

function isReady({ controlPlane, isReplica, isShuttingDown, replication, settings, states }: DataNode): boolean {
  if (states.isLoading || isShuttingDown) return false;
  // A removed replica still follows its former master.
  if (settings.values['group'] > 0 && controlPlane?.duty === 'unassigned') return false;
  if (!isReplica) return states.leaseRefusal === null;
  return replication.replicaRole.isSynchronised && controlPlane?.isBehind !== true;
}

function* infoSamples(node: DataNode): Iterable<Sample> {
  const info: Fields = {};
  for (const { fields, onlyOnRequest } of Object.values(SECTIONS))
    if (!onlyOnRequest) Object.assign(info, fields(node));
  const labelsOf = (names: readonly string[]): Fields => Object.fromEntries(names.map((name) => [name, info[name]]));
  yield ['redis_up', 1];
  yield ['redis_instance_info', 1, labelsOf(INSTANCE_LABELS)];
  const uptimeMs = node.world.clock.monotonicMs() - node.startedMs;
  yield ['redis_start_time_seconds', Math.round((node.world.clock.wallMs() - uptimeMs) / 1000)];
  yield ['redis_latest_fork_seconds', Number(info['latest_fork_usec']) / 1e6];
  for (const name of [...SAME_NAME, ...Object.keys(RENAMED)] as ShortName<'redis_'>[]) {
    const value = info[RENAMED[name] ?? name];
    if (value !== undefined) yield [`redis_${name}`, name.endsWith('_status') ? value === 'ok' : Number(value)];
  }
  if (!node.isReplica) return;
  const master = labelsOf(['master_host', 'master_port']);
  yield ['redis_master_link_up', info['master_link_status'] === 'up', master];
  for (const name of ['master_last_io_seconds_ago', 'master_sync_in_progress', 'slave_repl_offset'] as const) {
    yield [`redis_${name}`, Number(info[name]), master];
  }
}

function estimateSamples({ hitEstimator }: DataNode): Sample[] {
  return hitEstimator
    .estimates()
    .map(({ factor, ratio }) => ['slotcache_server_estimated_hit_ratio', ratio, { factor }]);
}

function* labelledSamples({
  clusterClients,
  deletions,
  directPort,
  keyspace,
  moves,
  replication,
  statistics,
  tracing,
  world,
}: DataNode): Iterable<Sample> {
  yield ['redis_slowlog_length', tracing.slowLog.entries.size];
  yield ['redis_slowlog_last_id', tracing.slowLog.last(1)[0]?.id ?? 0];
  yield ['slotcache_server_longest_turn_seconds', statistics.longestTurnMs / 1000];
  yield ['slotcache_server_stalled_seconds_total', statistics.stalledMs / 1000];
  for (const [key, rate] of tracing.load.hotKeyRates(HOT_KEY_RATE, false))
    yield ['slotcache_server_hot_key_qps', rate, { key }];
  yield ['slotcache_server_script_refused_calls_total', moves?.scriptKeys.refusals ?? 0];
  yield ['slotcache_server_direct_commands_total', (clusterClients ?? directPort)?.commandCount ?? 0];
  yield ['slotcache_server_key_drops_total', deletions.sharpDrops];
  yield ['slotcache_server_message_gaps_total', clusterClients?.messages.gaps ?? 0];
  for (const spec of commands.all.filter(({ id }) => statistics.calls[id] + statistics.rejectedCalls[id] > 0)) {
    const labels = { cmd: replyName(spec) };
    yield ['redis_commands_total', statistics.calls[spec.id], labels];
    yield ['redis_commands_duration_seconds_total', statistics.microseconds[spec.id] / 1e6, labels];
    yield ['redis_commands_rejected_calls_total', statistics.rejectedCalls[spec.id], labels];
    yield ['redis_commands_failed_calls_total', statistics.failedCalls[spec.id], labels];
  }
  for (const [err, count] of statistics.errors.byCode) yield ['redis_errors_total', count, { err }];
  for (const database of keyspace.usedDatabases()) {
    const labels = { db: `db${database.index}` };
    yield ['redis_db_keys', database.size, labels];
    yield ['redis_db_keys_expiring', database.expiring, labels];
    yield ['redis_db_avg_ttl_seconds', database.averageTtlMs() / 1000, labels];
  }
  for (const feed of replication.feeds.all.filter((each) => each.state === 'online' && !each.wantsOnlySnapshot)) {
    const labels = { slave_ip: feed.address, slave_port: feed.listeningPort, slave_state: feed.state };
    yield ['redis_connected_slave_offset_bytes', feed.ackedOffset, labels];
    yield ['redis_connected_slave_lag_seconds', (world.clock.monotonicMs() - feed.ackedAtMs) / 1000, labels];
  }
}
