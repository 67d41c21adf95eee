import type { Platform } from './platform';

/**
 * Repeats background work until the admin stops. A round is skipped while the one before still runs.
 * Returns a function that begins a round at once.
 * @param what completes "Cannot …" in the log, where a failure that repeats itself appears once
 */
export function startRounds(
  { stopping, world }: Pick<Platform, 'stopping' | 'world'>,
  everyMs: number,
  what: string,
  work: () => Promise<void> | void,
): () => void {
  let isRunning = false;
  let lastFailure: string | null = null;
  const round = async (): Promise<void> => {
    if (isRunning) return;
    isRunning = true;
    try {
      const working = work();
      // Work that does not wait ends in the same turn, as virtual time needs it.
      if (working !== undefined) await working;
      lastFailure = null;
    } catch (error) {
      const { message } = error as Error;
      if (!stopping.aborted && message !== lastFailure) world.log('warning', `Cannot ${what}: ${message}`);
      lastFailure = message;
    }
    isRunning = false;
  };
  const stop = world.timers.every(everyMs, () => void round());
  stopping.addEventListener('abort', stop);
  return () => void round();
}
