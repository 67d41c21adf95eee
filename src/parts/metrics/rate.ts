/**
 * Figures that are computed from samples at regular intervals, like Redis' `instantaneous_…` fields.
 */

/** The interval at which all rates must be sampled, as in Redis. */
export const RATE_SAMPLE_EVERY_MS = 100;
const RATE_SAMPLES = 16;

/** A counter's rate per second over the last 1.6 s. */
export class Rate {
  private readonly samples = new Float64Array(RATE_SAMPLES);
  private at = 0;
  private lastCount = 0;
  private lastMs = 0;

  /** `nowMs` is a time of the monotonic clock. */
  sample(count: number, nowMs: number): void {
    if (nowMs > this.lastMs) this.samples[this.at] = ((count - this.lastCount) * 1000) / (nowMs - this.lastMs);
    this.at = (this.at + 1) % RATE_SAMPLES;
    this.lastCount = count;
    this.lastMs = nowMs;
  }

  get perSecond(): number {
    return sumOfDoubles(this.samples) / RATE_SAMPLES;
  }

  /** Call this when the counter was reset to 0. */
  reset(): void {
    this.samples.fill(0);
    this.lastCount = 0;
  }
}

/** Measures for how long a condition has held. */
export class Stopwatch {
  totalMs = 0;
  /** The time since the condition began. It is 0 while the condition does not hold. */
  currentMs = 0;
  private lastHeldMs: number | null = null;

  sample(holds: boolean, nowMs: number): void {
    const passedMs = Math.floor(nowMs) - Math.floor(this.lastHeldMs ?? nowMs);
    this.totalMs += passedMs;
    this.currentMs = holds ? this.currentMs + passedMs : 0;
    this.lastHeldMs = holds ? nowMs : null;
  }
}

/** V8 does not inline `reduce` of a typed array, which therefore allocates each number. */
export function sumOfDoubles(values: Float64Array): number {
  let sum = 0;
  for (let i = 0; i < values.length; i++) sum += values[i];
  return sum;
}
