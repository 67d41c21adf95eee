/**
 * What tasks mean for alerts: which ones excuse a node that is down, and which ones are an alert themselves.
 */
import type { Sample } from '../../../parts/prometheus';
import { CLUSTERS } from '../clusters/records';
import type { Plan } from '../plans/plan';
import type { Store } from '../store';
import { PLANS, TASKS } from '../tasks/engine';
import { isOpen } from '../tasks/machine';

/** Tasks of these kinds stop no node that serves. */
const HARMLESS_KINDS: readonly Plan['kind'][] = ['backup', 'import', 'end-import'];

/** The clusters in which a task may be starting or stopping nodes now. A failed task may wait for days, and does neither. */
export function busyClustersOf(store: Store): string[] {
  return store
    .all(TASKS)
    .filter((task) => isOpen(task) && task.state !== 'failed')
    .filter(({ id }) => !HARMLESS_KINDS.includes(store.get(PLANS, id)!.kind))
    .map(({ cluster }) => cluster);
}

/** Only the last task of a cluster counts, so an attempt that succeeds ends the alert of the one before. */
export function* taskSamples(store: Store): Iterable<Sample> {
  for (const [cluster, task] of new Map(store.all(TASKS).map((each) => [each.cluster, each]))) {
    if (store.get(CLUSTERS, cluster) === undefined) continue;
    const labels = { cluster, task: task.id };
    const isUndone = task.state === 'rolled-back' && !task.errors.some((error) => error.startsWith('cancelled by '));
    yield ['slotcache_admin_task_failed', task.state === 'failed', labels];
    yield ['slotcache_admin_task_rolled_back_timestamp_seconds', isUndone ? task.endedAtMs / 1000 : 0, labels];
  }
}
