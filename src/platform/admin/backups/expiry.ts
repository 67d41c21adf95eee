/**
 * Deletes the backups that schedule.ts lets go.
 */
import { PLANS, TASKS } from '../tasks/engine';
import { isOpen } from '../tasks/machine';
import type { Store } from '../store';
import { BACKUPS } from './records';
import { expiriesOf } from './schedule';
import { checkFiles, deleteBackup, verify, type Storage } from './storage';

/** The id of the open task that makes or restores a backup, or null. */
export function taskUsing(store: Store, backup: string): string | null {
  const restores = (id: string) =>
    store.get(PLANS, id)!.steps.some((step) => 'backup' in step && step.backup === backup);
  return store.all(TASKS).find((task) => isOpen(task) && (task.id === backup || restores(task.id)))?.id ?? null;
}

/**
 * Before a backup goes, its successor is read. Returns how many have gone.
 * @param isFull whether a new backup has just found no room
 */
export async function expire(storage: Storage, isFull = false): Promise<number> {
  const { stopping, store, world } = storage;
  const expiries = () => expiriesOf(store, world.clock.wallMs(), isFull);
  const due = [...expiries()].filter(([id, { isDue }]) => isDue && taskUsing(store, id) === null);
  let count = 0;
  for (const successor of new Set(due.map(([, expiry]) => expiry.successor))) {
    await checkFiles(storage, successor);
    if (store.get(BACKUPS, successor.id) !== successor) continue;
    await verify(storage, successor);
    for (const [id] of due.filter(([, expiry]) => expiry.successor === successor)) {
      // An operator may have deleted the successor, or changed the spec, meanwhile.
      const expiry = expiries().get(id);
      if (stopping.aborted || expiry?.successor !== successor || !expiry.isDue || taskUsing(store, id) !== null)
        continue;
      world.log('notice', `Backup ${id} of ${successor.spec.name} has expired`);
      await deleteBackup(storage, store.get(BACKUPS, id)!);
      count++;
    }
  }
  return count;
}
