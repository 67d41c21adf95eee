/**
 * BackupKeeper: starts the backups that are due, deletes those that have expired, and compares the state with the
 * destination. Starting has a loop of its own, so that a slow destination delays no backup.
 */
import { HOUR_MS, MINUTE_MS, periodMs } from '../../../base';
import { destinationOf } from '../../../operations';
import type { Sample } from '../../../parts/prometheus';
import { CLUSTERS, type ClusterRecord } from '../clusters/records';
import type { Planner } from '../plans/planner';
import { startRounds } from '../rounds';
import { TASKS, type TaskEngine } from '../tasks/engine';
import { expire } from './expiry';
import { backupDueAtMs, reportedDropOf, SCHEDULER } from './schedule';
import { finishRemoval, REMOVALS, scan, type Scan, type Storage } from './storage';
import { Transfers } from './transfers';

interface Tasks {
  readonly planner: Pick<Planner, 'backUp'>;
  readonly engine: Pick<TaskEngine, 'accept' | 'taskOf'>;
  drillOf(cluster: string): string | null;
}

const START_EVERY_MS = 2000;
const RETRY_MS = 15 * MINUTE_MS;
/** All snapshots pass through the admin. */
const AT_ONCE = 2;

export class BackupKeeper {
  readonly transfers: Transfers;
  readonly destination: string;
  /** Why the destination could not be used the last time, or null. */
  failure: string | null = null;
  private scannedAtMs = -Infinity;

  /** @throws CacheError BAD_SETTING */
  constructor(
    private readonly storage: Storage,
    private readonly tasks: Tasks,
  ) {
    this.destination = destinationOf(storage).name;
    this.transfers = new Transfers(storage);
  }

  start(): void {
    const startNow = startRounds(this.storage, START_EVERY_MS, 'start backups', () => this.startDue());
    const tidyNow = startRounds(this.storage, MINUTE_MS, 'tidy the backups', () => this.tidy());
    startNow();
    tidyNow();
  }

  *samples(): Iterable<Sample> {
    const { store, world } = this.storage;
    yield ['slotcache_admin_backup_destination_up', Number(this.failure === null)];
    for (const cluster of store.all(CLUSTERS)) {
      const nowMs = world.clock.wallMs();
      const dueAtMs = backupDueAtMs(store, cluster, nowMs);
      if (dueAtMs === null) continue;
      const labels = { cluster: cluster.spec.name };
      yield ['slotcache_admin_backup_overdue_seconds', Math.max(0, nowMs - dueAtMs) / 1000, labels];
      yield ['slotcache_admin_backup_shrunk', Number(reportedDropOf(store, cluster, nowMs) !== undefined), labels];
    }
  }

  async scan(): Promise<Scan> {
    const { store, world } = this.storage;
    const isBusy = (id: string): boolean => store.get(TASKS, id)?.endedAtMs === 0;
    const result = await scan(this.storage, isBusy).catch((error: Error) => {
      this.failure = error.message;
      throw error;
    });
    this.failure = null;
    this.scannedAtMs = world.clock.monotonicMs();
    for (const reason of result.skipped) world.log('warning', `Cannot use backup ${reason}`);
    return result;
  }

  async startDue(): Promise<void> {
    const { stopping, store } = this.storage;
    for (const cluster of store.all(CLUSTERS)) {
      if (!this.mayStart(cluster)) continue;
      const plan = await this.tasks.planner.backUp(cluster, true);
      const isUnchanged = store.get(CLUSTERS, cluster.spec.name) === cluster && !stopping.aborted;
      if (isUnchanged && this.mayStart(cluster)) this.tasks.engine.accept(plan, SCHEDULER);
    }
  }

  async tidy(): Promise<void> {
    const { store, world } = this.storage;
    const removals = store.all(REMOVALS).filter(({ id }) => !this.transfers.uploads.has(id));
    const isStale = world.clock.monotonicMs() - this.scannedAtMs >= HOUR_MS;
    if (isStale || removals.length > 0 || this.failure !== null) await this.scan();
    await expire(this.storage);
    for (const removal of removals) await finishRemoval(this.storage, removal);
  }

  private mayStart(cluster: ClusterRecord): boolean {
    const { store, world } = this.storage;
    const { name, 'backup-every': every } = cluster.spec;
    const nowMs = world.clock.wallMs();
    if (nowMs < (backupDueAtMs(store, cluster, nowMs) ?? Infinity)) return false;
    if ((this.tasks.engine.taskOf(name) ?? this.tasks.drillOf(name)) !== null) return false;
    const scheduled = store.all(TASKS).filter(({ createdBy }) => createdBy === SCHEDULER);
    const last = scheduled.filter((task) => task.cluster === name).at(-1);
    const hasFailed = last !== undefined && last.state !== 'succeeded';
    if (hasFailed && Math.abs(nowMs - last.endedAtMs) < Math.min(RETRY_MS, periodMs(every)!)) return false;
    return scheduled.filter(({ state }) => state === 'running').length < AT_ONCE;
  }
}
