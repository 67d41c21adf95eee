/**
 * The metrics of cache-admin about its tasks, placement and backups.
 */
import { groupBy } from '../../base';
import type { Sample } from '../../parts/prometheus';
import { lastBackupOf } from './backups/schedule';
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
  for (const record of store.all(CLUSTERS)) {
    const { nodes, spec } = record;
    const cluster = spec.name;
    const backup = lastBackupOf(store, record, world.clock.wallMs());
    if (backup !== undefined)
      yield ['slotcache_admin_backup_last_success_timestamp_seconds', backup.createdAtMs / 1000, { cluster }];
    for (const [rule, { length }] of groupBy(auditPlacement(platform, spec, nodes).violations, (each) => each.rule))
      yield ['slotcache_admin_placement_violations', length, { cluster, rule }];
  }
}
