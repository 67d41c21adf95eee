/**
 * The operations that list and delete backups. Plans make and restore them.
 */
import { operation, type AnyOperation, type Call } from '../api/operation';
import type { Platform } from '../platform';
import { notFound } from '../problem';
import type { Store } from '../store';
import { BACKUPS, deleteBackup, type Backup } from './records';

/** @throws Problem not-found */
export function backupOf(store: Store, call: Call<unknown>, id: string): Backup {
  const backup = store.get(BACKUPS, id);
  return backup !== undefined && call.sees(backup.spec.business) ? backup : notFound('backup', id);
}

export function backupOperations(platform: Platform): AnyOperation[] {
  const { store } = platform;
  return [
    operation({
      route: 'GET /backups',
      role: 'viewer',
      run: (call) => store.all(BACKUPS).filter(({ spec }) => call.sees(spec.business)),
    }),
    operation({
      route: 'DELETE /backups/{id}',
      role: 'operator',
      async run(call) {
        const backup = backupOf(store, call, call.params.id);
        await deleteBackup(platform, backup.id);
        return backup;
      },
    }),
  ];
}
