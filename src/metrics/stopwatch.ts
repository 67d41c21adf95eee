/**
 * Stopwatch: for how long a condition has held, from regular samples of it.
 */
export class Stopwatch {
  totalMs = 0;
  /** Since the condition began; 0 while it does not hold. */
  currentMs = 0;
  private lastHeldMs: number | null = null;

  sample(holds: boolean, nowMs: number): void {
    const passedMs = Math.floor(nowMs) - Math.floor(this.lastHeldMs ?? nowMs);
    this.totalMs += passedMs;
    this.currentMs = holds ? this.currentMs + passedMs : 0;
    this.lastHeldMs = holds ? nowMs : null;
  }
}
