# `npm run generate` writes this file.
groups:
  - name: slotcache-saturation
    rules:
      - alert: SlotcacheServerMemoryHigh
        expr: redis_memory_used_dataset_bytes{cluster="$CLUSTER"} / (redis_memory_max_bytes{cluster="$CLUSTER"} > 0) > 0.9 and on (pod) redis_instance_info{cluster="$CLUSTER", maxmemory_policy="noeviction"}
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: Keys that cannot be evicted take more than 90 % of the maxmemory of {{ $labels.pod }}, which will refuse writes at 100 %. Run `slotcache users usage` to see whose keys fill it.
      - alert: SlotcacheServerEvicting
        expr: rate(redis_evicted_keys_total{cluster="$CLUSTER"}[5m]) > 100 and on (cluster, group) sum by (cluster, group) (rate(redis_keyspace_hits_total{cluster="$CLUSTER"}[5m])) < 4 * sum by (cluster, group) (rate(redis_keyspace_misses_total{cluster="$CLUSTER"}[5m]))
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} evicts over 100 keys per second, and its group finds less than 80 % of the keys that are read. Run `slotcache users usage` to see whose keys go."
      - alert: SlotcacheServerCpuHigh
        expr: rate(redis_cpu_user_seconds_total{cluster="$CLUSTER"}[2m]) + rate(redis_cpu_sys_seconds_total{cluster="$CLUSTER"}[2m]) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} uses more than 85 % of a core. Run `slotcache top` to see who causes it."
      - alert: SlotcacheServerSlowCommands
        expr: rate(redis_slowlog_last_id{cluster="$CLUSTER"}[5m]) > 1
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} logs more than one slow command per second. Run `slotcache top` to see who causes it."
      - alert: SlotcacheServerLatencyHigh
        expr: rate(slotcache_server_stalled_seconds_total{cluster="$CLUSTER"}[2m]) > 0.01
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: For more than 1 % of the time, a command at {{ $labels.pod }} has to wait over 50 ms. Run `slotcache top` to see who causes it.
      - alert: SlotcacheServerConnectionsHigh
        expr: redis_connected_clients{cluster="$CLUSTER"} / redis_config_maxclients{cluster="$CLUSTER"} > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} has more than 80 % of maxclients. Run `slotcache clients` to see who holds them."
      - alert: SlotcacheProxyCpuHigh
        expr: max by (cluster, host, pod) (rate(process_cpu_seconds_total{cluster="$CLUSTER", component="proxy"}[2m])) > 0.85
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: A process of {{ $labels.pod }} uses more than 85 % of a core. Run `slotcache top` to see who causes it.
      - alert: SlotcacheProxyConnectionsHigh
        expr: max by (cluster, host, pod) (slotcache_proxy_connections_active{cluster="$CLUSTER"} / slotcache_proxy_connections_max{cluster="$CLUSTER"}) > 0.8
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: A process of {{ $labels.pod }} has more than 80 % of maxclients. Run `slotcache clients` to see who holds them.
      - alert: SlotcacheProxyLatencyHigh
        expr: max by (cluster, host, pod) (slotcache_proxy_command_latency_seconds{cluster="$CLUSTER", quantile="0.99"}) > 0.05
        for: 5m
        labels:
          severity: warning
        annotations:
          summary: More than 1 % of the commands at {{ $labels.pod }} take over 50 ms. Run `slotcache top` to see who causes it.
      - alert: SlotcacheHotKey
        expr: sum by (cluster, key) (slotcache_proxy_hot_key_qps{cluster="$CLUSTER"} or slotcache_server_hot_key_qps{cluster="$CLUSTER"}) > 5000
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: Key {{ $labels.key }} of {{ $labels.cluster }} gets more than 5,000 requests per second. Run `slotcache top` to see its name and who asks for it.
  - name: slotcache-failures
    rules:
      - alert: SlotcacheServerDown
        expr: up{cluster="$CLUSTER", component="server"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Data node {{ $labels.pod }} on {{ $labels.host }} does not answer. Run `kubectl logs {{ $labels.pod }}` to see why.
      - alert: SlotcacheProxyDown
        expr: up{cluster="$CLUSTER", component="proxy"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Proxy {{ $labels.pod }} on {{ $labels.host }} does not answer. Run `kubectl logs {{ $labels.pod }}` to see why.
      - alert: SlotcacheConfigDown
        expr: up{cluster="$CLUSTER", component="config"} == 0
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: Config server {{ $labels.pod }} on {{ $labels.host }} does not answer. Run `kubectl logs {{ $labels.pod }}` to see why.
      - alert: SlotcacheKeysDropped
        expr: increase(slotcache_server_key_drops_total{cluster="$CLUSTER"}[10m]) > 0
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: Clients have deleted a fifth or more of the keys of {{ $labels.pod }}. Run `slotcache events` to see who, and how to undo it.
      - alert: SlotcacheGroupNoMaster
        expr: max by (cluster, group) (slotcache_config_group_masters{cluster="$CLUSTER"}) == 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.cluster }} has no master. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheServerUnfit
        expr: max by (cluster, group, node, state) (slotcache_config_node_state{cluster="$CLUSTER", state!~"up|busy|sdown|odown"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: "The server at {{ $labels.node }} in group {{ $labels.group }} of {{ $labels.cluster }} answers, but cannot do its work: {{ $labels.state }}. Run `slotcache status` for the cause and its remedy."
      - alert: SlotcacheProblemCritical
        expr: max by (cluster, kind, node) (slotcache_config_problem{cluster="$CLUSTER", severity="critical", kind!~"down|no-master|failing-over|no-lease|disk-error|saves-fail|no-slots|no-link|syncing|no-failover|failover-paused|memory-full|memory-low|proxy-down|config-down|import-stalled"}) > 0
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.cluster }} has the problem {{ $labels.kind }} at {{ $labels.node }}. Run `slotcache status` for the cause and its remedy."
      - alert: SlotcacheProblemWarning
        expr: max by (cluster, kind, node) (slotcache_config_problem{cluster="$CLUSTER", severity="warning", kind!~"down|no-master|failing-over|no-lease|disk-error|saves-fail|no-slots|no-link|syncing|no-failover|failover-paused|memory-full|memory-low|proxy-down|config-down|import-stalled"}) > 0
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.cluster }} has the problem {{ $labels.kind }} at {{ $labels.node }}. Run `slotcache status` for the cause and its remedy."
      - alert: SlotcachePersistenceFailing
        expr: redis_rdb_last_bgsave_status{cluster="$CLUSTER"} == 0 or redis_aof_last_write_status{cluster="$CLUSTER"} == 0
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.pod }} cannot write its snapshot or its append-only file. Run `kubectl logs {{ $labels.pod }}` to see why."
      - alert: SlotcacheProxyErrors
        expr: sum by (cluster) (rate(slotcache_proxy_errors_total{cluster="$CLUSTER", err=~"CLUSTERDOWN|UNKNOWNOUTCOME"}[2m])) > 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: The proxies of {{ $labels.cluster }} fail more than one command per second. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheAllDown
        expr: max by (cluster) (up{cluster="$CLUSTER"}) == 0 or count by (cluster) (max_over_time(redis_up{cluster="$CLUSTER"}[24h])) unless count by (cluster) (redis_up{cluster="$CLUSTER"}) or count by (cluster) (max_over_time(slotcache_config_has_leader{cluster="$CLUSTER"}[24h])) unless count by (cluster) (slotcache_config_has_leader{cluster="$CLUSTER"})
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: No data node or no config server of {{ $labels.cluster }} answers Prometheus. Run `slotcache status` to see which still run.
      - alert: SlotcacheGroupOnOneMachine
        expr: max by (cluster, group) (sum by (cluster, group, host) (redis_up{cluster="$CLUSTER"}) > 1) == sum by (cluster, group) (redis_up{cluster="$CLUSTER"})
        for: 15m
        labels:
          severity: warning
        annotations:
          summary: All pods of group {{ $labels.group }} of {{ $labels.cluster }} are on one machine; delete one, or set spread.hosts=required
  - name: slotcache-replication
    rules:
      - alert: SlotcacheGroupTwoMasters
        expr: count by (cluster, group) (redis_instance_info{cluster="$CLUSTER", role="master"} unless on (pod) redis_loading_dump_file{cluster="$CLUSTER"} == 1) > 1
        for: 30s
        labels:
          severity: critical
        annotations:
          summary: Several nodes of group {{ $labels.group }} of {{ $labels.cluster }} have the role master. Run `slotcache nodes list` to see which of them the cluster uses.
      - alert: SlotcacheGroupNoReplica
        expr: max by (cluster, group) (slotcache_config_group_replicas_in_sync{cluster="$CLUSTER"}) == 0 and on (cluster, group) slotcache_config_group_members{cluster="$CLUSTER"} > 1
        for: 1m
        labels:
          severity: critical
        annotations:
          summary: No replica of group {{ $labels.group }} of {{ $labels.cluster }} could replace its master. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheReplicaLinkDown
        expr: redis_master_link_up{cluster="$CLUSTER"} == 0 unless on (pod) redis_loading_dump_file{cluster="$CLUSTER"} == 1
        for: 2m
        labels:
          severity: critical
        annotations:
          summary: "{{ $labels.pod }} has no link to its master. Run `slotcache status` for the cause and its remedy."
      - alert: SlotcacheReplicaLagging
        expr: redis_master_repl_offset{cluster="$CLUSTER"} - on (cluster, host, pod) min by (cluster, host, pod) (redis_connected_slave_offset_bytes{cluster="$CLUSTER"}) > 50e6
        for: 1m
        labels:
          severity: warning
        annotations:
          summary: A replica of {{ $labels.pod }} is more than 50 MB behind. Run `slotcache top` to see the lag and who writes.
      - alert: SlotcacheReplicaKeysDiffer
        expr: 1 - min by (cluster, group) (redis_db_keys{cluster="$CLUSTER", db="db0"} unless on (pod) redis_loading_dump_file{cluster="$CLUSTER"} == 1) / (max by (cluster, group) (redis_db_keys{cluster="$CLUSTER", db="db0"} unless on (pod) redis_loading_dump_file{cluster="$CLUSTER"} == 1) > 1000) > 0.05
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The key counts in group {{ $labels.group }} of {{ $labels.cluster }} differ by more than 5 %. Run `slotcache nodes list` to see which member is behind.
      - alert: SlotcacheFullResyncs
        expr: increase(redis_replica_resyncs_full{cluster="$CLUSTER"}[10m]) > 2 * redis_connected_slaves{cluster="$CLUSTER"} + 2
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: "{{ $labels.pod }} sends its whole data to replicas again and again. Run `slotcache status` for the cause and its remedy."
  - name: slotcache-control
    rules:
      - alert: SlotcacheConfigNoLeader
        expr: max by (cluster) (slotcache_config_has_leader{cluster="$CLUSTER"}) == 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: The config servers of {{ $labels.cluster }} have no leader. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheConfigNoTolerance
        expr: max by (cluster) (slotcache_config_failure_tolerance{cluster="$CLUSTER"}) < 1 and on (cluster) slotcache_config_raft_peers{cluster="$CLUSTER"} > 2
        for: 2m
        labels:
          severity: warning
        annotations:
          summary: If one more config server of {{ $labels.cluster }} fails, the others have no majority. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheConfigElections
        expr: max by (cluster) (changes(slotcache_config_raft_term{cluster="$CLUSTER"}[10m])) > 3
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: The config servers of {{ $labels.cluster }} have held more than three elections in 10 minutes. Run `slotcache configs list` to see which of them is unwell.
      - alert: SlotcacheFailover
        expr: time() - max by (cluster, group) (max_over_time(slotcache_config_last_failover_timestamp_seconds{cluster="$CLUSTER"}[5m])) < 300
        for: 0s
        labels:
          severity: info
        annotations:
          summary: Group {{ $labels.group }} of {{ $labels.cluster }} has failed over in the last 5 minutes. Run `slotcache failover reports` to see why.
      - alert: SlotcacheFailoverPaused
        expr: count by (cluster) (avg by (cluster, group) (slotcache_config_failover_paused{cluster="$CLUSTER"}) > 0.5)
        for: 0s
        labels:
          severity: warning
        annotations:
          summary: Automatic failover is paused in {{ $labels.cluster }}, so a master that fails is not replaced. Run `slotcache failover resume` when the reason is over.
      - alert: SlotcacheSlotsUnassigned
        expr: max by (cluster) (slotcache_config_slots{cluster="$CLUSTER", state="unassigned"}) > 0
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: Some slots of {{ $labels.cluster }} belong to no group. Run `slotcache status` for the cause and its remedy.
      - alert: SlotcacheMovesStalled
        expr: max by (cluster) (slotcache_config_moves_left{cluster="$CLUSTER", state="moving"}) > 0 and max by (cluster) (changes(slotcache_config_moves_keys{cluster="$CLUSTER"}[2m])) == 0
        for: 10m
        labels:
          severity: warning
        annotations:
          summary: The moves of {{ $labels.cluster }} have copied no key for 10 minutes. Run `slotcache moves list` to see what they wait for.
      - alert: SlotcacheProxyViewStale
        expr: max by (cluster, host, pod) (slotcache_proxy_route_stale_seconds{cluster="$CLUSTER"}) > 30
        for: 15s
        labels:
          severity: critical
        annotations:
          summary: No config server has confirmed the view of {{ $labels.pod }} for 30 seconds. Run `slotcache status` for the cause and its remedy.
