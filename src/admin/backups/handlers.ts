/**
 * The handlers that list and delete backups. Plans make and restore them.
 */
import type { Requester } from '../api/route';
import type { Handlers } from '../api/routes';
import type { Platform } from '../platform';
import { notFound } from '../problem';
import type { Store } from '../store';
import { BACKUPS, deleteBackup, type Backup } from './records';

/** @throws Problem not-found */
export function backupOf(store: Store, call: Requester, id: string): Backup {
  const backup = store.get(BACKUPS, id);
  return backup !== undefined && call.sees(backup.spec.business) ? backup : notFound('backup', id);
}

export function backupHandlers(platform: Platform) {
  const { store } = platform;
  return {
    'GET /backups': (call) => store.all(BACKUPS).filter(({ spec }) => call.sees(spec.business)),
    async 'DELETE /backups/{id}'(call) {
      const backup = backupOf(store, call, call.params.id);
      await deleteBackup(platform, backup.id);
      return backup;
    },
  } satisfies Partial<Handlers>;
}
