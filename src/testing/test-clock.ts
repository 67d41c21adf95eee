/**
 * TestClock: the time that clients can observe: expiries, TIME, ids of streams, and timeouts of blocked commands.
 *
 * Everything internal (leases, heartbeats, slices of work) stays on real time. So a jump causes no failover, and a clock
 * that stands still stops nothing.
 */
import { CacheError, realClock, realTimers } from '../base';
import { fakedWallMs } from './faked-globals';

/** A faked clock gives no notice when it jumps. */
const POLL_MS = 2;

export class TestClock {
  /** The time that is added to the wall clock. */
  offsetMs = 0;
  /** The sum of all advances. Unlike the offset, it is never reset. */
  private advancedMs = 0;
  private readonly checks = new Set<() => void>();

  constructor(private readonly followsFakeTimers = false) {}

  readonly wallMs = (): number => (this.followsFakeTimers ? fakedWallMs() : realClock.wallMs()) + this.offsetMs;

  advance(durationMs: number): void {
    if (!Number.isSafeInteger(durationMs) || durationMs < 0)
      throw new CacheError('BAD_SETTING', `time advances by whole milliseconds, not by ${durationMs}`);
    this.offsetMs += durationMs;
    this.advancedMs += durationMs;
    for (const check of Array.from(this.checks)) check();
  }

  after(delayMs: number, task: () => void): () => void {
    const dueMs = this.elapsedMs + delayMs;
    const plan = (): (() => void) =>
      realTimers.after(this.followsFakeTimers ? POLL_MS : Math.ceil(dueMs - this.elapsedMs), check);
    const check = (): void => {
      cancelTimer();
      if (this.elapsedMs < dueMs) cancelTimer = plan();
      else if (this.checks.delete(check)) task();
    };
    let cancelTimer = plan();
    this.checks.add(check);
    return () => {
      cancelTimer();
      this.checks.delete(check);
    };
  }

  private get elapsedMs(): number {
    return (this.followsFakeTimers ? fakedWallMs() : realClock.monotonicMs()) + this.advancedMs;
  }
}
