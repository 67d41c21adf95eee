/**
 * LocalHealth: what a node concludes from its own late timers (Dadgar, Phillips, Currey: Lifeguard, 2018).
 *
 * A process that was paused or starved has heard nobody, because it could not listen. So the time by which its timer is
 * overdue does not count for Raft. Its peers often suffer from the same cause, so for a while it also waits longer for
 * them. On a machine whose timers are punctual, nothing changes.
 */

/** A timer may be late by this share of the election timeout without any effect. */
const TOLERANCE_SHARE = 1 / 8;
/** The grace is this multiple of the delay, and at most this multiple of the election timeout. */
const GRACE_FACTOR = 8;
const GRACE_HALF_LIFE_MS = 10_000;

export class LocalHealth {
  private skippedMs = 0;
  private last = { atMs: 0, skippedMs: 0, graceMs: 0 };

  constructor(private readonly electionTimeoutMs: number) {}

  /**
   * The time without the delays of this process.
   * @param dueMs when the timer is due, on this same clock
   */
  nowMs(monotonicMs: number, dueMs: number): number {
    this.skippedMs = Math.max(this.skippedMs, monotonicMs - dueMs - TOLERANCE_SHARE * this.electionTimeoutMs);
    return monotonicMs - this.skippedMs;
  }

  /** The timer has run. Returns how much longer than the election timeout the node waits for its peers from here on. */
  nextGraceMs(nowMs: number): number {
    const { last, skippedMs } = this;
    const earnedMs = GRACE_FACTOR * Math.min(skippedMs - last.skippedMs, this.electionTimeoutMs);
    const keptMs = last.graceMs && last.graceMs * 0.5 ** ((nowMs - last.atMs) / GRACE_HALF_LIFE_MS);
    this.last = { atMs: nowMs, skippedMs, graceMs: Math.max(earnedMs, keptMs) };
    return Math.floor(this.last.graceMs);
  }
}
