/**
 * Lets a container wait for the one that it replaces, instead of failing at the lock of their directory.
 *
 * Kubernetes starts the successor of a pod that was deleted by force at once, and on the same machine both have the volume.
 */
import { createHash } from 'node:crypto';
import { resolve } from 'node:path';
import { sleep, tryLock, type World } from '../../base';

const RETRY_MS = 100;

/**
 * Resolves when no other process with this role uses the directory.
 * @param role the same text for a process and its successor, and another one for each daemon that may share the directory
 * @returns a function that gives the directory up
 */
export async function awaitPredecessor(
  { log, timers }: Pick<World, 'log' | 'timers'>,
  directory: string,
  role: string,
): Promise<() => void> {
  const path = resolve(directory, `slotcache.lock.${createHash('sha256').update(role).digest('hex').slice(0, 8)}`);
  for (let attempt = 0; ; attempt++) {
    try {
      const unlock = tryLock(path);
      if (unlock !== null) return unlock;
    } catch {
      // A daemon that stores nothing may have a directory that it cannot write.
      return () => undefined;
    }
    if (attempt === 0) log('warning', 'Another container with this host name uses the directory. Waiting for its end');
    await sleep(timers, RETRY_MS);
  }
}
