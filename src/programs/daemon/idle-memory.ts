/**
 * Makes a daemon small while it has nearly nothing to do.
 *
 * Loading the code grows the young generation of the heap to 8 or 16 MB, and leaves garbage in the old one and in malloc.
 * Giving that back takes milliseconds, and a small heap is collected more often. So it is done only while the daemon is idle.
 */
import { discardCollected, HEAP, type Timers } from '../../base';
import { preferSmallHeap } from './node-flags';

const CHECK_EVERY_MS = 1000;
const IDLE_SHARE_MAX = 0.08;
const IDLE_CHECKS_MIN = 5;
const CHECKS_PER_TRIM = 10;

export function trimWhenIdle(timers: Timers): void {
  let beforeMs = cpuMs();
  let idleChecks = 0;
  timers.every(CHECK_EVERY_MS, () => {
    const usedMs = cpuMs() - beforeMs;
    const isIdle = usedMs < IDLE_SHARE_MAX * CHECK_EVERY_MS;
    beforeMs += usedMs;
    if (!isIdle && idleChecks >= IDLE_CHECKS_MIN) preferSmallHeap(false);
    idleChecks = isIdle ? idleChecks + 1 : 0;
    if (idleChecks === IDLE_CHECKS_MIN) preferSmallHeap(true);
    if (idleChecks % CHECKS_PER_TRIM === IDLE_CHECKS_MIN) discardCollected();
  });
}

/** For a process that only waits from now on, so that a pause harms nobody. */
export function trimForGood(): void {
  preferSmallHeap(true);
  HEAP.collect();
}

function cpuMs(): number {
  const { system, user } = process.cpuUsage();
  return (system + user) / 1000;
}
