/**
 * The addon native/threads.c, which changes the scheduling policy of threads.
 */
import { openAddon, systemError } from './addon';

interface ThreadsAddon {
  /** Returns 0, or a negative errno. */
  makeBatch(threadId: number): number;
}

/**
 * Gives these threads of the process Linux's policy SCHED_BATCH, unless they have another one than the default.
 * @throws Error if the addon does not run here, or the system refuses
 */
export function makeBatchThreads(threadIds: readonly number[]): void {
  const addon = openAddon<ThreadsAddon>('threads');
  const errno = threadIds.map((id) => addon.makeBatch(id)).find((result) => result < 0);
  if (errno !== undefined) throw systemError('sched_setscheduler', errno);
}
