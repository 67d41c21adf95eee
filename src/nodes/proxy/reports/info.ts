/**
 * The sections of INFO of the proxy. Fields that Redis has too have the same names and order, so that tools find
 * them. What is about clients, their commands and the process is the proxy's own. What is about the data comes from
 * the masters (server-totals.ts). The last section has the fields that only a proxy has.
 */
import { sum } from '../../../base';
import { commands, MODULE_FIELDS, replyName } from '../../../commands';
import {
  accountFields,
  byteRateFields,
  clientMemory,
  clientTotals,
  cpuFields,
  errorFields,
  fixed,
  human,
  infoCounts,
  limitFields,
  ownFields,
  serverFields,
  trafficFields,
  turnFields,
  turnRateFields,
  type Fields,
  type Sections,
} from '../../../parts/metrics';
import type { ProxyNode } from '../proxy-node';
import { CHECK_EVERY_MS } from '../servers/patience';
import { combineCounts } from './server-totals';

export const SECTIONS: Sections<ProxyNode> = {
  server: { title: 'Server', fields: nodeFields },
  clients: { title: 'Clients', fields: clientFields },
  memory: { title: 'Memory', fields: memoryFields },
  persistence: { title: 'Persistence', fields: () => ({ loading: 0, async_loading: 0 }) },
  stats: { title: 'Stats', fields: statisticsFields },
  replication: { title: 'Replication', fields: () => ({ role: 'master' }) },
  cpu: { title: 'CPU', fields: cpuFields },
  hotkeys: { title: 'Hotkeys', fields: () => ({}) },
  modules: { title: 'Modules', fields: () => MODULE_FIELDS },
  commandstats: { title: 'Commandstats', onlyOnRequest: true, fields: commandFields },
  errorstats: { title: 'Errorstats', fields: allErrorFields },
  latencystats: { title: 'Latencystats', onlyOnRequest: true, fields: () => ({}) },
  cluster: {
    title: 'Cluster',
    fields: ({ settings }) => ({ cluster_enabled: Number(settings.values['cluster-protocol']) }),
  },
  keyspace: { title: 'Keyspace', fields: () => ({}) },
  keysizes: { title: 'Keysizes', onlyOnRequest: true, fields: () => ({}) },
  slotcache: { title: 'Slotcache', fields: slotcacheFields },
};

/** The fields that are added up over the workers. The others are those of the worker that answers. */
const SUMMED =
  /_(?:clients|connections|disconnections|hits|misses|reads)$|^total_(?!system)|^instantaneous_(?!eventloop)|^used_memory_rss$|^(?:acl_access|used_cpu|slotcache_interrupted)_/;
/** The sections whose lines of counts are added up over the workers. */
const COUNTED = ['commandstats', 'errorstats'];

/** What another worker adds to INFO. */
export function summedFieldsOf(node: ProxyNode): Fields {
  return Object.fromEntries(
    Object.entries(SECTIONS).flatMap(([section, { fields }]) => {
      const entries = Object.entries(fields(node));
      // A worker of 0.6.0 expects the section before the name of such a line.
      if (COUNTED.includes(section)) return entries.map(([name, line]) => [`${section} ${name}`, line]);
      return entries.filter(([name]) => SUMMED.test(name));
    }),
  );
}

/** The fields of a section, with those of the other workers and the totals of the servers. */
export function completeFields(
  node: ProxyNode,
  section: string,
  ofWorkers: readonly Fields[],
  ofServers: Fields,
): Fields {
  const own = SECTIONS[section].fields(node);
  for (const [name, value] of ofWorkers.flatMap((fields) => Object.entries(fields))) {
    if (name.startsWith(`${section} `)) addCounts(own, name.slice(section.length + 1), value);
    else if (name in own)
      own[name] = fixed(Number(own[name]) + Number(value), String(value).split('.')[1]?.length ?? 0);
  }
  if (section === 'memory') own['used_memory_rss_human'] = human(Number(own['used_memory_rss']));
  if (section === 'replication') return { ...own, ...ofServers };
  return section === 'commandstats' ? withDurations(own, ofServers) : Object.assign(ofServers, own);
}

function addCounts(fields: Fields, name: string, line: string | number): void {
  fields[name] = name in fields ? combineCounts([String(fields[name]), String(line)], ([a, b]) => a + b) : line;
}

/** A proxy does not time each command. So a call counts with the mean time that the servers need for one. */
function withDurations(own: Fields, ofServers: Fields): Fields {
  for (const [name, line] of Object.entries(own)) {
    const served = infoCounts(String(ofServers[name] ?? ''));
    const perCall = (served.get('usec') ?? 0) / (served.get('calls') || 1);
    const microseconds = Math.round(perCall * infoCounts(String(line)).get('calls')!);
    own[name] = String(line).replace(',', `,usec=${microseconds},usec_per_call=${fixed(perCall)},`);
  }
  return own;
}

function nodeFields(node: ProxyNode): Fields {
  return {
    ...serverFields(node),
    hz: 1000 / CHECK_EVERY_MS,
    configured_hz: 1000 / CHECK_EVERY_MS,
    lru_clock: Math.floor(node.world.clock.wallMs() / 1000) % 2 ** 24,
    executable: node.processGauge.executable,
    config_file: node.configFile ?? '',
    io_threads_active: 0,
    availability_zone: node.settings.values['availability-zone'],
    ...node.serverSockets.infoFields,
  };
}

const totalsOf = clientTotals(({ sessions }: ProxyNode) => {
  let blockedCount = 0;
  let repliesOwed = 0;
  let subscribers = 0;
  let watchers = 0;
  for (const { blocked, isSubscriber, owed, watch } of sessions.values()) {
    if (blocked?.isSent === true) blockedCount++;
    if (isSubscriber) subscribers++;
    if (watch !== null) watchers++;
    repliesOwed += owed;
  }
  return { ...clientMemory(sessions.values()), blockedCount, repliesOwed, subscribers, watchers };
});

function clientFields(node: ProxyNode): Fields {
  const { clientPause, sessions, settings, tracing } = node;
  const { maxInputBytes, maxOutputBytes, blockedCount, subscribers, watchers } = totalsOf(node);
  return {
    connected_clients: sessions.size,
    cluster_connections: 0,
    maxclients: settings.values['maxclients'],
    client_recent_max_input_buffer: maxInputBytes,
    client_recent_max_output_buffer: maxOutputBytes,
    blocked_clients: blockedCount + clientPause.sessions.length,
    tracking_clients: tracing.tracking.clients.size,
    pubsub_clients: subscribers,
    watching_clients: watchers,
    // The servers keep the timeouts of blocked commands.
    clients_in_timeout_table: 0,
  };
}

function memoryFields(node: ProxyNode): Fields {
  const { residentBytes, machineBytes } = node.processGauge.memory();
  return {
    used_memory_rss: residentBytes,
    used_memory_rss_human: human(residentBytes),
    total_system_memory: machineBytes,
    total_system_memory_human: human(machineBytes),
    mem_clients_normal: totalsOf(node).totalBytes,
    ...accountFields(node),
  };
}

function statisticsFields({ broker, statistics }: ProxyNode): Fields {
  return {
    ...trafficFields(statistics),
    ...byteRateFields(statistics),
    rejected_connections: statistics.connectionsRejected,
    pubsub_channels: broker.topics.channel.size,
    pubsub_patterns: broker.topics.pattern.size,
    pubsubshard_channels: broker.topics.shard.size,
    total_error_replies: statistics.errors.total,
    total_reads_processed: statistics.reads,
    total_writes_processed: statistics.writes,
    ...limitFields(statistics),
    ...turnFields(statistics),
    ...turnRateFields(statistics),
    acl_access_denied_auth: statistics.deniedAuthentications,
    acl_access_denied_cmd: statistics.denials.command,
    acl_access_denied_key: statistics.denials.key,
    acl_access_denied_channel: statistics.denials.channel,
  };
}

function commandFields({ statistics: { calls, failedCalls, rejectedCalls } }: ProxyNode): Fields {
  const fields: Fields = {};
  for (const spec of commands.all.filter(({ id }) => calls[id] + rejectedCalls[id] > 0)) {
    fields[`cmdstat_${replyName(spec)}`] =
      `calls=${calls[spec.id]},rejected_calls=${rejectedCalls[spec.id]},failed_calls=${failedCalls[spec.id]}`;
  }
  return fields;
}

function allErrorFields({ statistics }: ProxyNode): Fields {
  const fields = errorFields(statistics.errors);
  for (const [name, line] of Object.entries(errorFields(statistics.serverErrors))) addCounts(fields, name, line);
  return fields;
}

function slotcacheFields(node: ProxyNode): Fields {
  const { router, backends, settings, statistics, controlPlane, parkedSessions } = node;
  const { view } = router;
  const fields: Fields = {
    ...ownFields(node, statistics),
    slotcache_role: 'proxy',
    slotcache_zone: settings.values['zone'],
    slotcache_view_version: view.version,
    slotcache_view_in_force: controlPlane?.versionInForce ?? view.version,
    slotcache_config_server: controlPlane?.connectedTo ?? '',
    slotcache_cluster: view.cluster,
    slotcache_foreign_cluster: controlPlane?.foreignCluster ?? '',
    slotcache_lease_ms: Math.floor(controlPlane?.lease.leftMs(node.world.clock.monotonicMs()) ?? 0),
    slotcache_held_sessions: parkedSessions.sessionCount,
    slotcache_held_bytes: parkedSessions.bytesKept,
    slotcache_held_slots: view.heldSlots.length,
    slotcache_hold_ms_last: Math.round(node.heldSlots.lastMs),
    slotcache_hold_ms_max: Math.round(node.heldSlots.longestMs),
    slotcache_groups: view.groups.length,
    slotcache_replies_owed: totalsOf(node).repliesOwed,
    slotcache_pinned_connections: node.pinned.all.length,
    slotcache_isolated_clients: node.lanes.tenants.size,
    slotcache_evicted_clients: statistics.evictedClients,
    slotcache_pubsub_gaps: node.broker.gaps,
    slotcache_replica_reads: sum(Object.values(statistics.readRoutes), ({ replica }) => replica),
    slotcache_local_cache_hits: node.localCache.counts.hits,
    slotcache_local_cache_misses: node.localCache.counts.misses,
    slotcache_interrupted_writes_resent: statistics.interruptedWrites.resent,
    slotcache_interrupted_writes_answered: statistics.interruptedWrites.answered,
    slotcache_interrupted_writes_unknown: statistics.interruptedWrites.unknown,
    slotcache_worker: node.workers.number,
  };
  let count = 0;
  for (const { id, isShared, protocol, state, owed, commands: sent, losses, unsentBytes } of backends.all) {
    if (!isShared && state === 'idle') continue;
    fields[`slotcache_backend${count++}`] =
      `server=${id},resp=${protocol},state=${state},in_flight=${owed},commands=${sent},losses=${losses},` +
      `unsent_bytes=${unsentBytes}`;
  }
  return fields;
}
