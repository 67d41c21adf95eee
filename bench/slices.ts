/**
 * Lets the loads of several servers take turns in slices of a few milliseconds.
 *
 * The speed of a shared machine can change by a factor of 1.7 within a second. With whole runs of 0.3 s in turns, the
 * ratio of two equal servers was 0.76 to 1.12 in single rounds. With slices it was 0.90 to 1.01 (measured).
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { Child } from '../test/harness/child';
import { failureOf, RUN_MS_MAX } from './processes';

/** Long enough that refilling the processor's caches is a small part of it. */
export const SLICE_MS = 25;

let lastInQueue: Promise<unknown> = Promise.resolve();

/** Runs `work` after all work that was passed here before, and before all later work. */
export function exclusively<T>(work: () => Promise<T>): Promise<T> {
  const result = lastInQueue.then(work);
  lastInQueue = result.catch(() => undefined);
  return result;
}

/**
 * Runs a program to its end, and keeps it stopped outside of its slices. Resolves with the duration of these in ms.
 * @param afterSlice is called while the program is stopped, before the next program continues
 * @throws BenchError if it fails
 */
export async function runInSlices(
  command: string,
  args: readonly string[],
  remedy: string,
  afterSlice?: () => Promise<void>,
): Promise<number> {
  const child = await exclusively(async () => {
    const started = new Child([command, ...args]);
    void started.kill('SIGSTOP');
    return started;
  });
  let runningMs = 0;
  const slice = async (): Promise<void> => {
    const startMs = performance.now();
    void child.kill(runningMs > RUN_MS_MAX ? 'SIGKILL' : 'SIGCONT');
    await Promise.race([sleep(SLICE_MS), child.ended]);
    runningMs += performance.now() - startMs;
    if (!child.isAlive) return;
    void child.kill('SIGSTOP');
    await afterSlice?.();
  };
  while (child.isAlive) await exclusively(slice);
  if ((await child.ended).code !== 0) throw failureOf(command, child, remedy);
  return runningMs;
}
