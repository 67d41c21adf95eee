/**
 * The sections of INFO of the proxy. Fields that Redis has too have the same names and order, so that tools find
 * them. Fields that do not apply to a proxy (memory of data, offsets) are left out. The last section has the fields
 * that only a proxy has.
 */
import { commands, replyName } from '../../commands';
import {
  byteRateFields,
  clientMemory,
  clientTotals,
  cpuFields,
  errorFields,
  human,
  limitFields,
  ownFields,
  serverFields,
  trafficFields,
  turnFields,
  turnRateFields,
  type Fields,
  type Sections,
} from '../../metrics';
import type { ProxyNode } from '../proxy-node';

export const SECTIONS: Sections<ProxyNode> = {
  server: { title: 'Server', fields: nodeFields },
  clients: { title: 'Clients', fields: clientFields },
  memory: { title: 'Memory', fields: memoryFields },
  persistence: { title: 'Persistence', fields: () => ({ loading: 0 }) },
  stats: { title: 'Stats', fields: statisticsFields },
  // What clients see behind the proxy is one master. Its replicas are not theirs to use.
  replication: { title: 'Replication', fields: () => ({ role: 'master', connected_slaves: 0 }) },
  cpu: { title: 'CPU', fields: cpuFields },
  commandstats: { title: 'Commandstats', onlyOnRequest: true, fields: commandFields },
  errorstats: { title: 'Errorstats', fields: ({ statistics }) => errorFields(statistics.errors) },
  cluster: {
    title: 'Cluster',
    fields: ({ settings }) => ({ cluster_enabled: Number(settings.values['cluster-protocol']) }),
  },
  // Replaced by what the servers say (info-query.ts).
  keyspace: { title: 'Keyspace', fields: () => ({}) },
  slotcache: { title: 'Slotcache', fields: slotcacheFields },
};

/** The fields that are added up over the workers. The others are those of the worker that answers. */
const SUMMED =
  /_(?:clients|connections|disconnections|hits|misses|reads)$|^total_(?!system)|^instantaneous_ops|^used_memory_rss$/;

export function summedFieldsOf(node: ProxyNode): Fields {
  return Object.fromEntries(
    Object.values(SECTIONS)
      .flatMap(({ fields }) => Object.entries(fields(node)))
      .filter(([name]) => SUMMED.test(name)),
  );
}

/** The sections with the fields of other workers added. */
export function sectionsWith(others: readonly Fields[]): Sections<ProxyNode> {
  const add = (own: Fields): Fields => {
    for (const [name, value] of others.flatMap((fields) => Object.entries(fields)))
      if (name in own) own[name] = Number(own[name]) + Number(value);
    return own;
  };
  return Object.fromEntries(
    Object.entries(SECTIONS).map(([name, section]) => [
      name,
      { ...section, fields: (node: ProxyNode) => add(section.fields(node)) },
    ]),
  );
}

function nodeFields(node: ProxyNode): Fields {
  return {
    ...serverFields(node),
    redis_mode: node.mode,
    executable: node.processGauge.executable,
    ...node.serverSockets.infoFields,
  };
}

const totalsOf = clientTotals(({ sessions }: ProxyNode) => {
  let blockedCount = 0;
  let repliesOwed = 0;
  for (const { blocked, owed } of sessions.values()) {
    if (blocked?.isSent === true) blockedCount++;
    repliesOwed += owed;
  }
  return { ...clientMemory(sessions.values()), blockedCount, repliesOwed };
});

function clientFields(node: ProxyNode): Fields {
  const { clientPause, sessions, settings, tracing } = node;
  const { maxInputBytes, maxOutputBytes, blockedCount } = totalsOf(node);
  return {
    connected_clients: sessions.size,
    maxclients: settings.values['maxclients'],
    client_recent_max_input_buffer: maxInputBytes,
    client_recent_max_output_buffer: maxOutputBytes,
    blocked_clients: blockedCount + clientPause.sessions.length,
    tracking_clients: tracing.tracking.clients.size,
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
  };
}

function statisticsFields({ broker, statistics }: ProxyNode): Fields {
  return {
    ...trafficFields(statistics),
    ...byteRateFields(statistics),
    rejected_connections: statistics.connectionsRejected,
    pubsub_channels: broker.topics.channel.size,
    pubsub_patterns: broker.topics.pattern.size,
    total_error_replies: statistics.errors.total,
    total_reads_processed: statistics.reads,
    total_writes_processed: statistics.writes,
    ...limitFields(statistics),
    ...turnFields(statistics),
    ...turnRateFields(statistics),
    acl_access_denied_auth: statistics.deniedAuthentications,
  };
}

function commandFields({ statistics }: ProxyNode): Fields {
  const called = commands.all.filter((spec) => statistics.calls[spec.id] > 0);
  return Object.fromEntries(called.map((spec) => [`cmdstat_${replyName(spec)}`, `calls=${statistics.calls[spec.id]}`]));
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
    slotcache_pubsub_gaps: node.broker.gaps,
    slotcache_replica_reads: statistics.readRoutes.local.replica + statistics.readRoutes.remote.replica,
    slotcache_local_cache_hits: node.localCache.counts.hits,
    slotcache_local_cache_misses: node.localCache.counts.misses,
    slotcache_worker: node.workers.number,
  };
  let count = 0;
  for (const { id, protocol, state, owed, commands: sent, losses, unsentBytes } of backends.all) {
    fields[`slotcache_backend${count++}`] =
      `server=${id},resp=${protocol},state=${state},in_flight=${owed},commands=${sent},losses=${losses},` +
      `unsent_bytes=${unsentBytes}`;
  }
  return fields;
}
