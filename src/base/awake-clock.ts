/**
 * AwakeClock: monotonic time without the periods in which this process did not run.
 *
 * A process that was paused, starved or busy finds that much time has passed, while the answers for which it waits may
 * already be in its sockets. A limit on waiting must not blame a peer for that time. Leases must not use this clock,
 * because they end for the others in any case.
 */
import type { Clock } from './world';

export class AwakeClock {
  private readMs: number;
  private skippedMs = 0;

  /** @param gapMsMax the most that counts between two readings, so the owner must read the clock more often than that */
  constructor(
    private readonly clock: Pick<Clock, 'monotonicMs'>,
    private readonly gapMsMax: number,
  ) {
    this.readMs = clock.monotonicMs();
  }

  /** @param monotonicMs the present monotonic time, if the caller has it already */
  nowMs(monotonicMs = this.clock.monotonicMs()): number {
    this.skippedMs += Math.max(0, monotonicMs - this.readMs - this.gapMsMax);
    this.readMs = Math.max(this.readMs, monotonicMs);
    return this.readMs - this.skippedMs;
  }
}
