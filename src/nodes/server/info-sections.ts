/**
 * The sections of INFO. Names, order and format of the fields are those of Redis, because dashboards and exporters
 * expect them. The last section is our own.
 *
 * Fields that have a meaning here are filled. Others (forks, cluster links) have the value of a fresh Redis, nearly
 * always 0. `used_memory` is the memory of the data plus the used part of V8's heap. The data alone are
 * `used_memory_dataset` (exactly: see MemoryGauge), which `maxmemory` limits. The allocator's fields describe arena
 * and heap together. `used_memory_rss` is the whole process.
 */
import { commands, MODULE_FIELDS, replyName } from '../../commands';
import {
  accountFields,
  byteRateFields,
  clientMemory,
  clientTotals,
  cpuFields,
  errorFields,
  fixed,
  human,
  limitFields,
  ownFields,
  sectionInParts,
  serverFields,
  sumOfDoubles,
  trafficFields,
  turnFields,
  turnRateFields,
  type Fields,
  type Sections,
} from '../../parts/metrics';
import { controlPlaneFields } from './control/info';
import type { DataNode } from './data-node';
import { compressionFields } from './memory/compression';
import { moveFields } from './moves/info';
import { fileStateFields, persistenceFields, progressFields } from './persistence/info';
import { replicationFields, replicationMemoryFields } from './replication/info';
import type { Session } from './session';

export const SECTIONS: Sections<DataNode> = {
  server: sectionInParts('Server', nodeFields),
  clients: { title: 'Clients', fields: clientFields },
  memory: sectionInParts('Memory', memoryFields),
  persistence: { title: 'Persistence', fields: persistenceFields },
  stats: sectionInParts('Stats', (node) => [...statisticsFields(node), node.hitEstimator.fields()]),
  replication: sectionInParts('Replication', (node) => [replicationFields(node), controlPlaneFields(node)]),
  cpu: { title: 'CPU', fields: cpuFields },
  hotkeys: { title: 'Hotkeys', fields: hotKeysFields },
  modules: { title: 'Modules', fields: () => MODULE_FIELDS },
  commandstats: { title: 'Commandstats', onlyOnRequest: true, fields: commandFields },
  errorstats: { title: 'Errorstats', fields: ({ statistics }) => errorFields(statistics.errors) },
  latencystats: { title: 'Latencystats', onlyOnRequest: true, fields: latencyFields },
  cluster: { title: 'Cluster', fields: ({ clusterClients }) => ({ cluster_enabled: Number(clusterClients !== null) }) },
  keyspace: { title: 'Keyspace', fields: keyspaceFields },
  keysizes: { title: 'Keysizes', onlyOnRequest: true, fields: ({ keySizes }) => keySizes.fields() },
  slotcache: sectionInParts('Slotcache', slotcacheFields),
};

/** All that a config server reads. Each asks up to four times a second, and most of the cost of an INFO is in the other fields. */
export const MEMBER_SECTION = sectionInParts('Member', (node: DataNode) => [
  {
    run_id: node.runId,
    server_time_usec: Math.floor(node.clock.wallMs() * 1000),
    used_memory_dataset: node.memory.usedBytes(),
    maxmemory: node.settings.values['maxmemory'],
    maxmemory_policy: node.settings.values['maxmemory-policy'],
    number_of_libraries: node.scripting.functions.libraries.length,
    ...(node.deletions.infoText !== '' && { slotcache_deletions: node.deletions.infoText }),
  },
  node.evictable.fields,
  compressionFields(node),
  fileStateFields(node),
  progressFields(node),
  replicationFields(node),
  controlPlaneFields(node),
  keyspaceFields(node),
]);

function nodeFields(node: DataNode): Fields[] {
  const { values } = node.settings;
  return [
    serverFields(node),
    {
      hz: values['hz'],
      configured_hz: values['hz'],
      lru_clock: node.keyspace.accessClock,
      executable: node.processGauge.executable,
      config_file: node.configFile ?? '',
      io_threads_active: 0,
      availability_zone: values['availability-zone'] || node.zone,
      ...node.controlPlane?.localOverrides.infoFields,
      ...node.controlPlane?.sharedSettings.infoFields,
    },
    node.isShuttingDown ? { shutdown_in_milliseconds: node.gracefulShutdown.remainingMs } : {},
    node.serverSockets.infoFields,
  ];
}

function clientFields(node: DataNode): Fields {
  const { memory, subscribers, watchers } = totalsOf(node);
  return {
    connected_clients: node.sessions.size - node.replication.feeds.all.length,
    cluster_connections: 0,
    maxclients: node.settings.values['maxclients'],
    client_recent_max_input_buffer: memory.maxInputBytes,
    client_recent_max_output_buffer: memory.maxOutputBytes,
    blocked_clients: node.paused.size + node.blocking.count,
    tracking_clients: node.tracing.tracking.clients.size,
    pubsub_clients: subscribers,
    watching_clients: watchers,
    clients_in_timeout_table: node.blocking.timedCount,
    total_watched_keys: node.watches.keyCount,
    total_blocking_keys: node.blocking.keyCount,
    total_blocking_keys_on_nokey: node.blocking.deletionKeyCount,
    paused_actions: node.pauses.mode === 'writes' ? 'write' : node.pauses.mode,
    paused_timeout_milliseconds: node.pauses.remainingMs,
    slotcache_throttled_commands: node.throttle.waits,
    // A proxy then gives its readers other connections than its writers.
    slotcache_delays_writes: Number(
      node.quorum !== null ||
        node.throttle.level !== 'nobody' ||
        node.pauses.mode === 'writes' ||
        !node.diskHold.isEmpty,
    ),
  };
}

const totalsOf = clientTotals(({ sessions }: DataNode) => {
  const clients: Session[] = [];
  let subscribers = 0;
  let watchers = 0;
  for (const session of sessions.values()) {
    if (session.isReplica) continue;
    clients.push(session);
    if (session.isSubscriber) subscribers++;
    // A change of a watched key ends all watches of its client.
    if (session.watcher?.isTouched === false) watchers++;
  }
  return { memory: clientMemory(clients), subscribers, watchers };
});

function memoryFields(node: DataNode): Fields[] {
  const { values } = node.settings;
  const { residentBytes, heapUsedBytes, heapTotalBytes, machineBytes } = node.processGauge.memory();
  const dataset = node.memory.usedBytes();
  const used = dataset + heapUsedBytes;
  const peak = node.memory.peakBytes() + heapUsedBytes;
  const active = node.keyspace.arena.committedBytes + heapTotalBytes;
  const { cache, functions } = node.scripting;
  const libraryBytes = functions.libraries.reduce((sum, { code }) => sum + code.length, 0);
  return [
    {
      used_memory: used,
      used_memory_human: human(used),
      used_memory_rss: residentBytes,
      used_memory_rss_human: human(residentBytes),
      used_memory_peak: peak,
      used_memory_peak_human: human(peak),
      used_memory_peak_time: Math.floor(node.memory.peakAtMs / 1000),
      used_memory_peak_perc: percent(used, peak),
      used_memory_overhead: heapUsedBytes,
      used_memory_startup: Math.min(node.memory.startupBytes, heapUsedBytes),
      used_memory_dataset: dataset,
      used_memory_dataset_perc: percent(dataset, used),
      allocator_allocated: used,
      allocator_active: active,
      allocator_resident: active,
      total_system_memory: machineBytes,
      total_system_memory_human: human(machineBytes),
      used_memory_lua: 0,
      used_memory_vm_eval: 0,
      used_memory_lua_human: human(0),
      used_memory_scripts_eval: cache.sourceBytes,
      number_of_cached_scripts: cache.size,
      number_of_functions: functions.functionCount,
      number_of_libraries: functions.libraries.length,
      used_memory_vm_functions: 0,
      used_memory_vm_total: 0,
      used_memory_vm_total_human: human(0),
      used_memory_functions: libraryBytes,
      used_memory_scripts: cache.sourceBytes + libraryBytes,
      used_memory_scripts_human: human(cache.sourceBytes + libraryBytes),
      maxmemory: values['maxmemory'],
      maxmemory_human: human(values['maxmemory']),
      maxmemory_policy: values['maxmemory-policy'],
      allocator_frag_ratio: ratio(active, used),
      allocator_frag_bytes: active - used,
      allocator_rss_ratio: ratio(active, active),
      allocator_rss_bytes: 0,
      rss_overhead_ratio: ratio(residentBytes, active),
      rss_overhead_bytes: residentBytes - active,
      mem_fragmentation_ratio: ratio(residentBytes, used),
      mem_fragmentation_bytes: residentBytes - used,
      mem_not_counted_for_evict: 0,
    },
    replicationMemoryFields(node),
    node.evictable.fields,
    {
      mem_clients_normal: totalsOf(node).memory.totalBytes,
      mem_cluster_links: 0,
      mem_aof_buffer: node.persistence.appendOnly.pendingBytes,
      mem_allocator: 'arena',
      active_defrag_running: node.keyspace.compactor.isRunning ? 1 : 0,
      lazyfree_pending_objects: node.keyspace.lazyFrees.pending,
      lazyfreed_objects: node.keyspace.lazyFrees.freed,
    },
    accountFields(node),
    compressionFields(node),
  ];
}

function statisticsFields(node: DataNode): Fields[] {
  const { statistics, keyspace, persistence, replication, broker, tracing } = node;
  return [
    trafficFields(statistics),
    {
      total_net_repl_input_bytes: replication.replicaRole.receivedBytes,
      total_net_repl_output_bytes: replication.feeds.sentBytes,
    },
    byteRateFields(statistics),
    {
      instantaneous_input_repl_kbps: fixed(statistics.replicationInputRate.perSecond / 1024),
      instantaneous_output_repl_kbps: fixed(statistics.replicationOutputRate.perSecond / 1024),
      rejected_connections: statistics.connectionsRejected,
      sync_full: statistics.fullSyncs,
      sync_partial_ok: statistics.partialSyncs,
      sync_partial_err: statistics.partialRefusals,
    },
    expiryFields(node),
    evictionFields(node),
    {
      keyspace_hits: statistics.keyspaceHits,
      keyspace_misses: statistics.keyspaceMisses,
      pubsub_channels: broker.topics.channel.size,
      pubsub_patterns: broker.topics.pattern.size,
      pubsubshard_channels: broker.topics.shard.size,
      // No process is forked. These are the time to begin the last snapshot, and the number of snapshots.
      latest_fork_usec: persistence.lastBeginMicroseconds,
      total_forks: persistence.snapshots,
      migrate_cached_sockets: 0,
      slave_expires_tracked_keys: 0,
      active_defrag_hits: keyspace.compactor.movedKeys,
      active_defrag_misses: 0,
      active_defrag_key_hits: keyspace.compactor.movedKeys,
      active_defrag_key_misses: 0,
      total_active_defrag_time: statistics.compacting.totalMs,
      current_active_defrag_time: statistics.compacting.currentMs,
      tracking_total_keys: tracing.tracking.readers.size,
      tracking_total_items: tracing.tracking.readerCount,
      tracking_total_prefixes: tracing.tracking.broadcasts.size,
      unexpected_error_replies: statistics.unexpectedErrors,
      slowlog_commands_count: node.tracing.slowLog.total,
      total_error_replies: statistics.errors.total,
      dump_payload_sanitizations: statistics.checkedPayloads,
      total_reads_processed: statistics.reads,
      total_writes_processed: statistics.writes,
      io_threaded_reads_processed: 0,
      io_threaded_writes_processed: 0,
    },
    limitFields(statistics),
    {
      reply_buffer_shrinks: 0,
      reply_buffer_expands: 0,
    },
    turnFields(statistics),
    {
      eventloop_duration_cmd_sum: Math.round(sumOfDoubles(statistics.microseconds)),
    },
    turnRateFields(statistics),
    {
      acl_access_denied_auth: statistics.deniedAuthentications,
      acl_access_denied_cmd: statistics.denials.command,
      acl_access_denied_key: statistics.denials.key,
      acl_access_denied_channel: statistics.denials.channel,
    },
  ];
}

function expiryFields({ keyspace, statistics }: DataNode): Fields {
  return {
    expired_subkeys: keyspace.expiredFields - statistics.expiredFieldsBefore,
    expired_subkeys_active: statistics.activelyExpired.fields,
    expired_keys: keyspace.expiredKeys - statistics.expiredBefore,
    expired_keys_active: statistics.activelyExpired.keys,
    expired_stale_perc: fixed(statistics.staleShare * 100),
    expired_time_cap_reached_count: statistics.unfinishedExpiries,
    expire_cycle_cpu_milliseconds: Math.floor(statistics.expiryMs),
  };
}

function evictionFields({ keyspace, scripting, statistics }: DataNode): Fields {
  return {
    evicted_keys: keyspace.eviction.evictedKeys - statistics.evictedBefore,
    evicted_clients: statistics.evictedClients,
    evicted_scripts: scripting.cache.evictions,
    total_eviction_exceeded_time: statistics.overMemoryLimit.totalMs,
    current_eviction_exceeded_time: statistics.overMemoryLimit.currentMs,
  };
}

function hotKeysFields({ tracing: { hotKeys } }: DataNode): Fields {
  if (hotKeys === null) return {};
  return { 'hotkeys-tracking-active': Number(hotKeys.isActive), 'hotkeys-cmd-cpu-time': Math.floor(hotKeys.ownMs) };
}

function commandFields({ statistics }: DataNode): Fields {
  const fields: Fields = {};
  for (const spec of commands.all) {
    const calls = statistics.calls[spec.id];
    const rejected = statistics.rejectedCalls[spec.id];
    const failed = statistics.failedCalls[spec.id];
    if (calls + rejected + failed === 0) continue;
    const microseconds = statistics.microseconds[spec.id];
    const perCall = calls === 0 ? 0 : microseconds / calls;
    fields[`cmdstat_${replyName(spec)}`] =
      `calls=${calls},usec=${Math.round(microseconds)},usec_per_call=${fixed(perCall)},` +
      `rejected_calls=${rejected},failed_calls=${failed}`;
  }
  return fields;
}

function latencyFields({ settings, statistics }: DataNode): Fields {
  const fields: Fields = {};
  const percentiles = settings.values['latency-tracking-info-percentiles'];
  for (const [id, histogram] of statistics.histograms.entries()) {
    if (histogram === null || !statistics.keepsHistograms) continue;
    const values = percentiles.map((percentile) => `p${percentile}=${fixed(histogram.quantile(percentile / 100), 3)}`);
    fields[`latency_percentiles_usec_${replyName(commands.all[id])}`] = values.join();
  }
  return fields;
}

function keyspaceFields({ keyspace }: DataNode): Fields {
  const fields: Fields = {};
  for (let i = 0; i < keyspace.databaseCount; i++) {
    if (!keyspace.hasDatabase(i)) continue;
    const database = keyspace.database(i);
    if (database.size === 0) continue;
    fields[`db${i}`] =
      `keys=${database.size},expires=${database.expiring},avg_ttl=${database.averageTtlMs()}` +
      (database.expiringHashes > 0 ? `,subexpiry=${database.expiringHashes}` : '');
  }
  return fields;
}

function slotcacheFields(node: DataNode): Fields[] {
  const { usedBytes, committedBytes } = node.keyspace.arena;
  const unproxied = node.clusterClients ?? node.directPort;
  return [
    ownFields(node, node.statistics),
    { slotcache_arena_used_bytes: usedBytes, slotcache_arena_committed_bytes: committedBytes },
    node.skippedData.fields,
    node.moves === null ? {} : moveFields(node.moves),
    unproxied === null ? {} : { slotcache_direct_commands: unproxied.commandCount },
    node.clusterClients === null ? {} : { slotcache_message_gaps: node.clusterClients.messages.gaps },
  ];
}

function ratio(part: number, whole: number): string {
  return fixed(whole === 0 ? 0 : part / whole);
}

function percent(part: number, whole: number): string {
  return `${ratio(part * 100, whole)}%`;
}
