/**
 * TestClock: the time that clients can observe: expiries, TIME, ids of streams, and timeouts of blocked commands.
 *
 * Everything internal (leases, heartbeats, slices of work) stays on real time. So a jump causes no failover, and a clock
 * that stands still stops nothing.
 */
import { CacheError } from '../errors';
import { realClock, realTimers } from '../world';

/** A faked clock gives no notice when it jumps. */
const POLL_MS = 2;

/** The time that the test itself sees. */
export function fakedWallMs(): number {
  // After a test file, Jest 30 deletes the members of a global that was ever faked, or puts getters with a warning there.
  const date = globalThis.Date as Partial<DateConstructor> | undefined;
  const isGone = date === undefined || Object.getOwnPropertyDescriptor(date, 'now')?.get !== undefined;
  if (isGone || date.now === undefined) return realClock.wallMs();
  // A call of a spy would count, and would use up a value that the test has meant for its own code.
  const spy = date.now as { getMockImplementation?(): (() => number) | undefined };
  const nowMs = spy.getMockImplementation === undefined ? date.now() : spy.getMockImplementation()?.call(date);
  return nowMs ?? (date as { clock?: { now: number } }).clock?.now ?? realClock.wallMs();
}

export class TestClock {
  /** The time that is added to the wall clock. */
  offsetMs = 0;
  /** The sum of all advances. Unlike the offset, it is never reset. */
  private advancedMs = 0;
  private readonly checks = new Set<() => void>();

  /** @param fakedMs gives the time that a test has faked; null follows the real one */
  constructor(private readonly fakedMs: (() => number) | null) {}

  readonly wallMs = (): number => (this.fakedMs?.() ?? realClock.wallMs()) + this.offsetMs;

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
      realTimers.after(this.fakedMs !== null ? POLL_MS : Math.ceil(dueMs - this.elapsedMs), check);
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
    return (this.fakedMs?.() ?? realClock.monotonicMs()) + this.advancedMs;
  }
}
