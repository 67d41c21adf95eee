/**
 * A Grafana dashboard for one cluster and its hosts, made from a table of panels.
 */
type Panel = readonly [title: string, unit: string, legend: string, expr: string];

const OWN = 'cluster="$cluster"';
const ON_HOSTS = 'host=~"$host"';
const rate = (name: string, matchers = OWN): string => `rate(${name}{${matchers}}[$__rate_interval])`;
const latency = (kind: 'proxy' | 'server', quantile: string): string =>
  `max by (pod) (slotcache_${kind}_command_latency_seconds{${OWN},quantile="${quantile}"})`;
const HOT_KEYS = `slotcache_proxy_hot_key_qps{${OWN}} or slotcache_server_hot_key_qps{${OWN}}`;
const lookups = (result: string): string => `sum by (group) (${rate(`redis_keyspace_${result}_total`)})`;
const IDLE = rate('node_cpu_seconds_total', `${ON_HOSTS},mode="idle"`);

export const PANELS: Readonly<Record<string, readonly Panel[]>> = {
  'All clients': [
    ['Time of a command, 99 %', 's', 'pod', latency('server', '0.99')],
    ['Time of a command, 99.99 %', 's', 'pod', latency('server', '0.9999')],
    ['Time in which commands wait over 50 ms', 'percentunit', 'pod', rate('slotcache_server_stalled_seconds_total')],
    ['Slow commands', 'ops', 'pod', rate('redis_slowlog_last_id')],
    ['Hot keys', 'ops', 'key', `sum by (key) (${HOT_KEYS})`],
    [
      'Connections',
      'short',
      'pod',
      `sum by (pod) (slotcache_proxy_connections_active{${OWN}} or redis_connected_clients{${OWN}})`,
    ],
  ],
  Proxies: [
    ['Commands', 'ops', 'pod', `sum by (pod) (${rate('slotcache_proxy_commands_total')})`],
    ['Errors', 'ops', 'err', `sum by (err) (${rate('slotcache_proxy_errors_total')})`],
    ['Round trip to the data nodes, 99 %', 's', 'pod', latency('proxy', '0.99')],
    ['Traffic into the load balancers', 'Bps', 'pod', `sum by (pod) (${rate('haproxy_backend_bytes_in_total')})`],
  ],
  'Data nodes': [
    ['Commands', 'ops', 'pod', rate('redis_commands_processed_total')],
    ['Memory of maxmemory', 'percentunit', 'pod', `redis_memory_used_dataset_bytes{${OWN}} / redis_memory_max_bytes`],
    ['Keys', 'short', 'pod', `sum by (pod) (redis_db_keys{${OWN}})`],
    ['Hit ratio', 'percentunit', 'group', `${lookups('hits')} / (${lookups('hits')} + ${lookups('misses')})`],
    [
      'Hit ratio with twice the memory',
      'percentunit',
      'pod',
      `slotcache_server_estimated_hit_ratio{${OWN},factor="2"}`,
    ],
    ['Saved by compression', 'bytes', 'pod', `slotcache_server_compression_saved_bytes{${OWN}}`],
    ['CPU of compression', 'percentunit', 'pod', rate('slotcache_server_compression_cpu_seconds_total')],
    ['Evictions', 'ops', 'pod', rate('redis_evicted_keys_total')],
    [
      'Lag of the slowest replica',
      'bytes',
      'group',
      `max by (group) (redis_master_repl_offset{${OWN}} - on (pod) group_right () redis_connected_slave_offset_bytes)`,
    ],
  ],
  Processes: [
    ['Answering', 'short', 'component', `sum by (component) (slotcache_node_up{${OWN}})`],
    ['CPU', 'percentunit', 'pod', `sum by (pod) (${rate('process_cpu_seconds_total')})`],
    ['Garbage collection', 'percentunit', 'pod', `sum by (pod) (${rate('nodejs_gc_duration_seconds_sum')})`],
  ],
  'Control plane': [
    ['Problems', 'short', 'severity', `max by (severity) (slotcache_config_problems{${OWN}})`],
    ['Config servers that may still fail', 'short', 'pod', `slotcache_config_failure_tolerance{${OWN}}`],
    ['Moves left', 'short', 'state', `slotcache_config_moves_left{${OWN}}`],
    ['Duration of the last failover', 's', 'group', `slotcache_config_last_failover_duration_seconds{${OWN}}`],
  ],
  Hosts: [
    ['CPU', 'percentunit', 'host', `1 - avg by (host) (${IDLE})`],
    ['Memory', 'percentunit', 'host', `1 - node_memory_MemAvailable_bytes{${ON_HOSTS}} / node_memory_MemTotal_bytes`],
    ['Free disk space', 'bytes', 'host', `node_filesystem_avail_bytes{${ON_HOSTS}}`],
    ['Sent', 'Bps', 'host', `sum by (host) (${rate('node_network_transmit_bytes_total', ON_HOSTS)})`],
    ['TCP retransmissions', 'pps', 'host', rate('node_netstat_Tcp_RetransSegs', ON_HOSTS)],
    ['Busiest disk', 'percentunit', 'host', `max by (host) (${rate('node_disk_io_time_seconds_total', ON_HOSTS)})`],
  ],
};

const datasource = { type: 'prometheus', uid: '$source' };
/** The grid of Grafana is 24 wide. */
const [COLUMNS, WIDTH, HEIGHT] = [3, 8, 7];

export function dashboard(): object {
  return dashboardOf(PANELS, [
    { name: 'cluster', query: 'label_values(slotcache_node_up, cluster)' },
    { name: 'host', query: `label_values(slotcache_node_up{${OWN}}, host)`, multi: true, includeAll: true },
  ]);
}

/** @param choices the variables that a user sets besides the data source */
export function dashboardOf(rows: typeof PANELS, choices: readonly object[]): object {
  const panels: object[] = [];
  let y = 0;
  for (const [row, list] of Object.entries(rows)) {
    panels.push({ type: 'row', title: row, gridPos: { x: 0, y: y++, w: COLUMNS * WIDTH, h: 1 } });
    for (const [i, [title, unit, legend, expr]] of list.entries()) {
      panels.push({
        type: 'timeseries',
        title,
        datasource,
        gridPos: { x: (i % COLUMNS) * WIDTH, y: y + Math.floor(i / COLUMNS) * HEIGHT, w: WIDTH, h: HEIGHT },
        fieldConfig: { defaults: { unit }, overrides: [] },
        targets: [{ refId: 'A', expr, legendFormat: `{{${legend.replace(', ', '}} {{')}}}` }],
      });
    }
    y += Math.ceil(list.length / COLUMNS) * HEIGHT;
  }
  const variables = [
    { name: 'source', type: 'datasource', query: 'prometheus' },
    ...choices.map((choice) => ({ type: 'query', datasource, refresh: 2, ...choice })),
  ];
  return {
    uid: 'slotcache-cluster',
    title: 'slotcache cluster',
    schemaVersion: 39,
    refresh: '30s',
    time: { from: 'now-1h', to: 'now' },
    templating: { list: variables },
    panels: panels.map((panel, i) => ({ id: i + 1, ...panel })),
  };
}
