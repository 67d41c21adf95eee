/**
 * The section "persistence" of INFO, with Redis' fields.
 *
 * This server never forks. Fields about forks and copy-on-write describe snapshots and all the extra memory
 * that they take.
 */
import { fixed, type Fields } from '../../../parts/metrics';
import type { DataNode } from '../data-node';
import { oneLine } from '../replication/info';

/** The fields that say whether the node loads, and whether its files work. */
export function fileStateFields({ persistence, states }: DataNode) {
  const { appendOnly, saves, rewrites } = persistence;
  const { summary } = persistence.setAside;
  return {
    loading: Number(persistence.isLoading),
    async_loading: Number(states.isAsyncLoading),
    rdb_last_bgsave_status: status(!saves.hasFailed),
    ...(summary !== '' && { slotcache_set_aside: oneLine(summary) }),
    aof_enabled: Number(appendOnly.state !== 'off'),
    aof_last_bgrewrite_status: status(!rewrites.hasFailed),
    aof_last_write_status: status(appendOnly.health.failure === null),
    slotcache_history_since: persistence.history.since,
    ...(persistence.history.isWhole && { slotcache_history_whole: 1 }),
  };
}

export function persistenceFields(node: DataNode): Fields {
  const { persistence } = node;
  const { appendOnly, saves, rewrites } = persistence;
  const run = saves.running ?? rewrites.running ?? node.replication.syncs.run;
  const state = fileStateFields(node);
  const secondsOf = (beganMs: number): number => Math.floor((node.world.clock.monotonicMs() - beganMs) / 1000);
  const memoryBytes = run?.memoryBytes ?? 0;
  return {
    loading: state.loading,
    async_loading: state.async_loading,
    current_cow_peak: Math.max(run?.preImageBytes ?? 0, memoryBytes),
    current_cow_size: memoryBytes,
    current_cow_size_age: 0,
    current_fork_perc: fixed(run === null || run.keysTotal === 0 ? 0 : (run.keysDone * 100) / run.keysTotal),
    current_save_keys_processed: run?.keysDone ?? 0,
    current_save_keys_total: run?.keysTotal ?? 0,
    rdb_changes_since_last_save: saves.unsavedChanges,
    rdb_bgsave_in_progress: Number(saves.isInProgress),
    rdb_last_save_time: saves.lastSavedAt,
    rdb_last_bgsave_status: state.rdb_last_bgsave_status,
    rdb_last_bgsave_time_sec: saves.lastSeconds,
    rdb_current_bgsave_time_sec: saves.running === null ? -1 : secondsOf(saves.running.beganMs),
    rdb_saves: saves.count,
    rdb_saves_consecutive_failures: saves.consecutiveFailures,
    rdb_last_cow_size: saves.lastPreImageBytes,
    rdb_last_load_keys_expired: persistence.lastKeysExpired,
    rdb_last_load_keys_loaded: persistence.lastKeysLoaded,
    aof_enabled: state.aof_enabled,
    aof_rewrite_in_progress: Number(rewrites.isBusy),
    aof_rewrite_scheduled: Number(rewrites.isScheduled),
    aof_last_rewrite_time_sec: rewrites.lastSeconds,
    aof_current_rewrite_time_sec: rewrites.beganMs === null ? -1 : secondsOf(rewrites.beganMs),
    aof_last_bgrewrite_status: state.aof_last_bgrewrite_status,
    aof_rewrites: rewrites.count,
    aof_rewrites_consecutive_failures: rewrites.consecutiveFailures,
    aof_last_write_status: state.aof_last_write_status,
    aof_last_cow_size: rewrites.lastPreImageBytes,
    module_fork_in_progress: 0,
    module_fork_last_cow_size: 0,
    ...(state.slotcache_set_aside !== undefined && { slotcache_set_aside: state.slotcache_set_aside }),
    slotcache_history_since: state.slotcache_history_since,
    ...(appendOnly.state === 'off' ? {} : appendOnlyFields(node)),
    ...loadingFields(node),
  };
}

function appendOnlyFields({ persistence }: DataNode): Fields {
  const { appendOnly, rewrites } = persistence;
  return {
    aof_current_size: appendOnly.currentBytes,
    aof_base_size: appendOnly.baseBytes,
    aof_pending_rewrite: Number(rewrites.isScheduled),
    aof_buffer_length: appendOnly.pendingBytes,
    aof_pending_bio_fsync: Number(appendOnly.isSyncUnderWay),
    aof_delayed_fsync: appendOnly.delayedSyncs,
  };
}

/** How far a snapshot for replicas is, and a load. Config servers derive the progress of a member from these. */
export function progressFields(node: DataNode): Fields {
  const { run } = node.replication.syncs;
  const saved = run && { current_save_keys_processed: run.keysDone, current_save_keys_total: run.keysTotal };
  return { ...saved, ...loadingFields(node) };
}

function loadingFields({ persistence }: DataNode): Fields {
  const { loading } = persistence;
  if (loading === null) return {};
  const { loadedBytes, totalBytes } = loading;
  return {
    loading_start_time: loading.startedAt,
    loading_total_bytes: totalBytes,
    loading_rdb_used_mem: loading.rdbUsedBytes,
    loading_loaded_bytes: loadedBytes,
    loading_loaded_perc: fixed(totalBytes === 0 ? 0 : (loadedBytes * 100) / totalBytes),
    loading_eta_seconds: loading.etaSeconds,
  };
}

function status(isGood: boolean): string {
  return isGood ? 'ok' : 'err';
}
