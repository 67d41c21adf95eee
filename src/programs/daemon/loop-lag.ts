/**
 * The gauges `nodejs_eventloop_lag_*`, which describe the intervals of a timer of 10 ms since the last scrape.
 *
 * That timer of prom-client made most wake-ups of an idle cluster (measured). This one runs only while the event loop
 * is busy. Otherwise a tick that shares its wake-up with other tasks stands for ten, so a long stall still shows.
 */
import { createHistogram, performance } from 'node:perf_hooks';
import type { Gauge, Registry } from 'prom-client';
import type { World } from '../../base';

const FINE_MS = 10;
const COARSE_MS = 100;
/** The fine timer runs for so long after a coarse interval that was nearly all work, and after a late tick. */
const BUSY_FOR_MS = 1000;
const LATE_MS = 20;
const BUSY_SHARE = 0.75;
const SKIPPED_MAX = 6000;

export class LoopLag {
  private readonly micros = createHistogram();
  private sampledMs: number;
  private activeMs = performance.eventLoopUtilization().active;
  /** The ticks of the fine timer that were left out. They count as punctual. */
  private skipped = 0;
  private busyUntilMs = 0;
  private cancelFine: (() => void) | null = null;

  constructor(private readonly world: Pick<World, 'clock' | 'timers'>) {
    this.sampledMs = world.clock.monotonicMs();
    world.timers.every(COARSE_MS, () => this.tick());
  }

  /** Makes these gauges of prom-client show our samples. */
  fill(registry: Registry): void {
    const { micros } = this;
    const gaugeOf = (name: string) => registry.getSingleMetric(`nodejs_eventloop_lag_${name}_seconds`) as Gauge;
    const collect = (): void => {
      for (; this.skipped > 0 || micros.count === 0; this.skipped--) micros.record(1000 * FINE_MS);
      for (const name of ['min', 'max', 'mean', 'stddev'] as const) gaugeOf(name).set(micros[name] / 1e6);
      for (const rank of [50, 90, 99]) gaugeOf(`p${rank}`).set(micros.percentile(rank) / 1e6);
      micros.reset();
    };
    // This gauge is read first of the seven, and after prom-client has set its own values. Bun has none of them.
    Object.assign(gaugeOf('min') ?? {}, { collect });
  }

  private tick(): void {
    if (this.cancelFine === null) this.sample(COARSE_MS);
    const { active } = performance.eventLoopUtilization();
    if (active - this.activeMs >= BUSY_SHARE * COARSE_MS) this.busyUntilMs = this.sampledMs + BUSY_FOR_MS;
    this.activeMs = active;
    if (this.sampledMs < this.busyUntilMs) {
      this.cancelFine ??= this.world.timers.every(FINE_MS, () => this.sample(FINE_MS));
    } else {
      this.cancelFine?.();
      this.cancelFine = null;
    }
  }

  private sample(intervalMs: number): void {
    const nowMs = this.world.clock.monotonicMs();
    const lateMs = Math.max(0, nowMs - this.sampledMs - intervalMs);
    this.sampledMs = nowMs;
    if (lateMs >= LATE_MS) this.busyUntilMs = nowMs + BUSY_FOR_MS;
    this.micros.record(Math.round(1000 * (FINE_MS + lateMs)));
    this.skipped = Math.min(SKIPPED_MAX, this.skipped + intervalMs / FINE_MS - 1);
  }
}
