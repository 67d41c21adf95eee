/**
 * Scraped: the readings of one node or agent in one round, by name.
 */
import { appendTo, groupBy } from '../../../base';
import type { ExternalMetricName, MetricName } from '../../../parts/prometheus';
import type { Labels } from '../alerts/promql';
import type { Reading } from '../alerts/series';
import { sumOf } from './arithmetic';

const NAMES = [
  'up',
  'slotcache_node_up',
  'slotcache_node_restarts_total',
  'slotcache_build_info',
  'slotcache_uptime_seconds',
  'process_cpu_seconds_total',
  'nodejs_gc_duration_seconds_sum',
  'nodejs_eventloop_lag_p99_seconds',

  'redis_instance_info',
  'redis_loading_dump_file',
  'redis_commands_processed_total',
  'redis_total_error_replies',
  'redis_evicted_keys_total',
  'redis_keyspace_hits_total',
  'redis_keyspace_misses_total',
  'redis_slowlog_last_id',
  'redis_slowlog_length',
  'redis_memory_used_dataset_bytes',
  'redis_memory_max_bytes',
  'redis_db_keys',
  'redis_connected_clients',
  'redis_net_input_bytes_total',
  'redis_net_output_bytes_total',
  'redis_config_maxclients',
  'redis_master_repl_offset',
  'redis_connected_slave_offset_bytes',
  'redis_connected_slave_lag_seconds',
  'slotcache_server_command_latency_seconds',
  'slotcache_server_compression_saved_bytes',
  'slotcache_server_compression_cpu_seconds_total',
  'slotcache_server_direct_commands_total',
  'slotcache_server_estimated_hit_ratio',

  'slotcache_proxy_commands_total',
  'slotcache_proxy_commands_by_duration_total',
  'slotcache_proxy_backend_duration_seconds_count',
  'slotcache_proxy_connections_active',
  'slotcache_proxy_connections_max',
  'slotcache_proxy_net_input_bytes_total',
  'slotcache_proxy_net_output_bytes_total',
  'haproxy_backend_active_servers',
  'haproxy_server_status',

  'slotcache_config_is_leader',
  'slotcache_config_raft_term',
  'slotcache_config_failure_tolerance',
  'slotcache_config_failover_paused',
  'slotcache_config_node_state',
  'slotcache_config_last_failover_timestamp_seconds',

  'node_cpu_seconds_total',
  'node_load5',
  'node_memory_MemTotal_bytes',
  'node_memory_MemAvailable_bytes',
  'node_filesystem_size_bytes',
  'node_filesystem_avail_bytes',
  'node_network_receive_bytes_total',
  'node_network_transmit_bytes_total',
  'node_network_speed_bytes',
  'node_netstat_Tcp_OutSegs',
  'node_netstat_Tcp_RetransSegs',
] as const satisfies readonly (MetricName | ExternalMetricName)[];

export type SampleName = (typeof NAMES)[number];
export const WANTED_SAMPLES: ReadonlySet<string> = new Set(NAMES);

/**
 * `down`: its agent says that it does not answer. `silent`: its agent does not answer. `unseen`: it was not scraped,
 * because it is new or the admin has just started.
 */
export type Presence = 'up' | 'down' | 'silent' | 'unseen';

export class Scraped {
  private readonly byName = new Map<string, Reading[]>();

  /** Leaves out what no sample of these names can be: infinite values and NaN. */
  constructor(readonly readings: readonly Reading[] = []) {
    for (const reading of readings) if (Number.isFinite(reading.value)) appendTo(this.byName, reading.name, reading);
  }

  get presence(): Presence {
    const up = this.sum('up');
    if (up === undefined) return 'unseen';
    return up === 0 ? 'silent' : this.sum('slotcache_node_up') === 0 ? 'down' : 'up';
  }

  /** Returns the readings of this name that have all labels of `having`. */
  all(name: SampleName, having?: Labels): readonly Reading[] {
    const readings = this.byName.get(name) ?? [];
    if (having === undefined) return readings;
    const pairs = Object.entries(having);
    return readings.filter(({ labels }) => pairs.every(([label, text]) => labels[label] === text));
  }

  /** Returns undefined if there is no such reading. */
  sum(name: SampleName, having?: Labels): number | undefined {
    return sumOf(this.all(name, having).map(({ value }) => value));
  }

  label(name: SampleName, label: string): string | undefined {
    return this.all(name)[0]?.labels[label];
  }

  /** Splits the readings by the label `worker`. A node without workers has one process, ''. */
  processes(): Map<string, Scraped> {
    const ofWorkers = groupBy(this.readings, ({ labels }) => labels['worker']);
    if (ofWorkers.size === 0) return new Map([['', this]]);
    return new Map(Array.from(ofWorkers, ([worker, readings]) => [worker, new Scraped(readings)]));
  }
}
