/**
 * The metrics of cache-admin about its tasks, placement and backups.
 */
import { groupBy } from '../base';
import type { Sample } from '../prometheus';
import { BACKUPS } from './backups/records';
import { CLUSTERS } from './clusters/records';
import { auditPlacement } from './plans/host-assignment';
import type { Platform } from './platform';
import { PLANS, TASKS } from './tasks/engine';
import { isOpen } from './tasks/machine';

export function* adminSamples(platform: Platform): Iterable<Sample> {
  const { store, world } = platform;
  yield ['slotcache_admin_journal_bytes', store.bytes];
  const tasks = store.all(TASKS);
  for (const [key, { length }] of groupBy(tasks, ({ id, state }) => `${store.get(PLANS, id)!.kind} ${state}`)) {
    const [kind, state] = key.split(' ');
    yield ['slotcache_admin_tasks', length, { kind, state }];
  }
  for (const { cluster, createdAtMs, id: task } of tasks.filter(isOpen))
    yield ['slotcache_admin_task_running_seconds', (world.clock.wallMs() - createdAtMs) / 1000, { task, cluster }];
  const lastBackups = new Map(store.all(BACKUPS).map(({ createdAtMs, spec }) => [spec.name, createdAtMs / 1000]));
  for (const { nodes, spec } of store.all(CLUSTERS)) {
    const cluster = spec.name;
    const backedUp = lastBackups.get(cluster);
    if (backedUp !== undefined) yield ['slotcache_admin_backup_last_success_timestamp_seconds', backedUp, { cluster }];
    for (const [rule, { length }] of groupBy(auditPlacement(platform, spec, nodes).violations, (each) => each.rule))
      yield ['slotcache_admin_placement_violations', length, { cluster, rule }];
  }
}
