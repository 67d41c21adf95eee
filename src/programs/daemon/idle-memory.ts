import { discardCollected, type Timers } from '../../base';

const CHECK_EVERY_MS = 10_000;
const IDLE_SHARE_MAX = 0.05;

/**
 * Returns to the system what malloc keeps of the memory that V8 has needed to parse and compile. That can take
 * milliseconds, so it waits until the daemon has nearly nothing to do.
 */
export function trimWhenIdle(timers: Timers): void {
  let before = process.cpuUsage();
  timers.every(CHECK_EVERY_MS, () => {
    const { system, user } = process.cpuUsage(before);
    before = process.cpuUsage();
    if ((system + user) / 1000 < IDLE_SHARE_MAX * CHECK_EVERY_MS) discardCollected();
  });
}
