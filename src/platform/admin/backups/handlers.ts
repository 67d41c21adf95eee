/**
 * The handlers that list, find, export, import and delete backups. Plans make and restore them.
 */
import { notFound, Problem } from '../../../operations';
import type { Requester } from '../api/route';
import type { Handlers } from '../api/routes';
import { CLUSTERS } from '../clusters/records';
import type { Store } from '../store';
import { taskUsing } from './expiry';
import type { BackupKeeper } from './keeper';
import { BACKUPS, type Backup } from './records';
import { backupDueAtMs, expiriesOf, lastBackupOf, reportedDropOf } from './schedule';
import { checkFiles, deleteBackup, type Storage } from './storage';

export interface ListedBackup extends Backup {
  /** It is null for a backup that stays. */
  readonly expiresAtMs: number | null;
}

export interface BackupStatus {
  /** It is null if backups are kept in the admin's directory. */
  readonly destination: string | null;
  readonly failure: string | null;
  readonly schedules: readonly {
    readonly cluster: string;
    readonly every: string;
    readonly keep: string;
    readonly lastAtMs: number | null;
    readonly dueAtMs: number | null;
    /** The id of the backup that is kept because the later ones are much smaller. */
    readonly beforeDrop: string | null;
  }[];
}

/** @throws Problem not-found, or refused if its files are missing */
export function backupOf(store: Store, call: Requester, id: string): Backup {
  const backup = visibleBackup(store, call, id);
  if (backup.fault !== 'missing') return backup;
  throw new Problem('refused', `a file of backup ${id} is missing`, {
    hints: ['put it back, and use `clusters backups scan`'],
  });
}

function visibleBackup(store: Store, call: Requester, id: string): Backup {
  const backup = store.get(BACKUPS, id);
  return backup !== undefined && call.sees(backup.spec.business) ? backup : notFound('backup', id);
}

export function backupHandlers(storage: Storage, keeper: BackupKeeper) {
  const { settings, store, world } = storage;
  return {
    'GET /backups'(call) {
      const expiries = expiriesOf(store, world.clock.wallMs());
      return store
        .all(BACKUPS)
        .filter(({ spec }) => call.sees(spec.business))
        .sort((a, b) => a.createdAtMs - b.createdAtMs)
        .map((backup) => ({ ...backup, expiresAtMs: expiries.get(backup.id)?.atMs ?? null }));
    },
    'GET /backups/status': (call) => ({
      destination: settings['backup-destination'] === '' ? null : keeper.destination,
      failure: keeper.failure,
      schedules: store
        .all(CLUSTERS)
        .filter(({ spec }) => call.sees(spec.business))
        .map((cluster) => ({
          cluster: cluster.spec.name,
          every: cluster.spec['backup-every'] ?? 'never',
          keep: cluster.spec['backup-keep'] ?? 'forever',
          lastAtMs: lastBackupOf(store, cluster, world.clock.wallMs())?.createdAtMs ?? null,
          dueAtMs: backupDueAtMs(store, cluster, world.clock.wallMs()),
          beforeDrop: reportedDropOf(store, cluster, world.clock.wallMs())?.id ?? null,
        })),
    }),
    'POST /backups/scan': () => keeper.scan(),
    async 'POST /backups/{id}/export'(call) {
      await checkFiles(storage, visibleBackup(store, call, call.params.id));
      return keeper.transfers.exportTicket(backupOf(store, call, call.params.id));
    },
    'POST /backups/import': (call) => keeper.transfers.importTicket(call, call.input.business),
    async 'DELETE /backups/{id}'(call) {
      const backup = visibleBackup(store, call, call.params.id);
      const task = taskUsing(store, backup.id);
      if (task !== null) throw new Problem('conflict', `task ${task} uses backup ${backup.id}`);
      await deleteBackup(storage, backup);
      return backup;
    },
  } satisfies Partial<Handlers>;
}
