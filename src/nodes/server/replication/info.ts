/**
 * What a node reports about its replication: the section "replication" of INFO, fields of other sections, and ROLE.
 *
 * Names, order and format are those of Redis 7.2. Sentinels, proxies and exporters use them to find masters, replicas
 * and their lag.
 */
import type { Fields } from '../../../parts/metrics';
import { moduleTypesIn, NO_OFFSET, type FeedState, type ReplicaFeed } from '../../../parts/replication';
import type { ReplyWriter } from '../../../resp';
import type { DataNode } from '../data-node';
import type { Replication } from './replication';

/** States of replicas in INFO. */
const STATE_WORDS: Readonly<Record<FeedState, string>> = {
  greeting: '',
  waiting: 'wait_bgsave',
  saving: 'wait_bgsave',
  receiving: 'wait_bgsave',
  fetching: 'send_bulk',
  received: 'online',
  online: 'online',
  gone: '',
};

/** Config servers ignore longer values. */
const ERROR_CHARS_MAX = 250;

export function replicationFields(node: DataNode): Fields {
  const { replication, settings } = node;
  const { feeds, history, offset } = replication;
  const isReplica = shownLink(replication).master !== null;
  const { values } = settings;
  const { backlog } = feeds;
  const fields: Fields = { role: isReplica ? 'slave' : 'master', ...(isReplica ? linkFields(node) : {}) };
  replication.replicaRole.noteAsked();
  fields.connected_slaves = feeds.all.length;
  if (values['min-replicas-to-write'] > 0 && values['min-replicas-max-lag'] > 0) {
    fields.min_slaves_good_slaves = feeds.countGood(values['min-replicas-max-lag']);
  }
  feeds.all.forEach((feed, i) => (fields[`slave${i}`] = replicaText(feed, secondsSince(node, feed.ackedAtMs))));
  const moduleTypes = moduleTypesIn(node.keyspace);
  if (moduleTypes.length > 0) fields.slotcache_module_types = moduleTypes.join();
  return Object.assign(fields, {
    master_failover_state: replication.manualFailover.state,
    master_replid: history.id,
    master_replid2: history.formerId,
    master_repl_offset: offset,
    second_repl_offset: history.formerEnd === NO_OFFSET ? NO_OFFSET : history.formerEnd + 1,
    repl_backlog_active: backlog === null ? 0 : 1,
    repl_backlog_size: values['repl-backlog-size'],
    repl_backlog_first_byte_offset: backlog === null ? 0 : backlog.start + 1,
    repl_backlog_histlen: backlog === null ? 0 : backlog.end - backlog.start,
    slotcache_backlog_disk_bytes: replication.diskBacklog.bytes,
  });
}

/** The state of a replica in INFO and in the log. */
export function stateWord({ state }: ReplicaFeed): string {
  return STATE_WORDS[state];
}

function replicaText(feed: ReplicaFeed, lagSeconds: number): string {
  return (
    `ip=${feed.address},port=${feed.listeningPort},state=${stateWord(feed)},` +
    `offset=${feed.ackedOffset},lag=${feed.isServed ? lagSeconds : 0}`
  );
}

/** The master and the link to it. A role that a transaction has asked for is shown before the node takes it. */
function shownLink({ master, replicaRole, requestedRole }: Replication) {
  if (requestedRole !== null) return { master: requestedRole.master, linkState: 'connect', isConnected: false };
  // Tools take a link that is up for a small lag, so catching up counts as the last phase of the synchronisation.
  const isCatchingUp = replicaRole.isConnected && !replicaRole.isSynchronised;
  const linkState = isCatchingUp ? 'sync' : replicaRole.linkState;
  return { master, linkState, isConnected: replicaRole.isSynchronised, isCatchingUp };
}

/** Fields that only a replica has, about its master. */
function linkFields(node: DataNode): Fields {
  const { replication, settings } = node;
  const { values } = settings;
  const { replicaRole, offset } = replication;
  const { master, linkState, isConnected, isCatchingUp } = shownLink(replication);
  const { lastIoAtMs, syncedBytes, totalBytes } = replicaRole;
  const isSyncing = linkState === 'sync';
  const lastIoSeconds = lastIoAtMs === null ? -1 : secondsSince(node, lastIoAtMs);
  const fields: Fields = {
    master_host: master!.host,
    master_port: master!.port,
    master_link_status: isConnected ? 'up' : 'down',
    master_last_io_seconds_ago: isConnected ? lastIoSeconds : -1,
    master_sync_in_progress: isSyncing ? 1 : 0,
    slave_read_repl_offset: replicaRole.readOffset,
    slave_repl_offset: offset,
  };
  if (isSyncing) {
    Object.assign(fields, {
      master_sync_total_bytes: totalBytes,
      master_sync_read_bytes: syncedBytes,
      master_sync_left_bytes: totalBytes - syncedBytes,
      master_sync_perc: totalBytes === 0 ? '0.00' : ((syncedBytes * 100) / totalBytes).toFixed(2),
      master_sync_last_io_seconds_ago: Math.max(0, lastIoSeconds),
      slotcache_sync_checked_bytes: replicaRole.checkedBytes,
    });
  }
  if (isCatchingUp) fields.slotcache_catching_up = 1;
  if (!isConnected)
    fields.master_link_down_since_seconds = replicaRole.wasConnected ? secondsSince(node, replicaRole.downSinceMs) : -1;
  // Priority 0 tells config servers and sentinels not to promote this replica by themselves.
  fields.slave_priority = replicaRole.error === '' && !node.isShuttingDown ? values['replica-priority'] : 0;
  if (replicaRole.error !== '') fields.slotcache_replication_error = oneLine(replicaRole.error);
  fields.slave_read_only = values['replica-read-only'] ? 1 : 0;
  fields.replica_announced = values['replica-announced'] ? 1 : 0;
  return fields;
}

/** Fields of the section "memory". */
export function replicationMemoryFields({ replication, settings }: DataNode): Fields {
  const { backlog } = replication.feeds;
  const bytes = backlog?.memoryBytes ?? 0;
  const kept = backlog === null ? 0 : backlog.end - backlog.start;
  return {
    mem_replication_backlog: bytes,
    mem_total_replication_buffers: bytes,
    // The part of the backlog that is kept only because a replica has not received it yet.
    mem_clients_slaves: Math.max(0, kept - settings.values['repl-backlog-size']),
  };
}

/** ROLE. */
export function replyRole({ replication }: DataNode, reply: ReplyWriter): void {
  const { feeds, offset } = replication;
  const { master, linkState, isConnected } = shownLink(replication);
  if (master !== null) {
    reply.array(5);
    reply.text('slave');
    reply.text(master.host);
    reply.integer(master.port);
    reply.text(linkState);
    reply.integer(isConnected ? offset : -1);
    return;
  }
  const served = feeds.all.filter(({ isServed }) => isServed);
  reply.array(3);
  reply.text('master');
  reply.integer(offset);
  reply.array(served.length);
  for (const feed of served) {
    reply.array(3);
    reply.text(feed.address);
    reply.text(String(feed.listeningPort));
    reply.text(String(feed.ackedOffset));
  }
}

/** INFO has one field per line. */
export function oneLine(text: string): string {
  return text.replace(/[^\x20-\x7e]+/g, ' ').slice(0, ERROR_CHARS_MAX);
}

function secondsSince({ world }: DataNode, thenMs: number): number {
  return Math.floor((world.clock.monotonicMs() - thenMs) / 1000);
}
