/**
 * The counters of a proxy, in addition to what all nodes count.
 */
import { Histogram, TrafficStatistics } from '../../metrics';

/** How long commands waited for a server, from the turn that sent them to the turn that read the reply. */
export class Durations {
  readonly histogram = new Histogram();
  totalMs = 0;

  add(durationMs: number, count: number): void {
    this.histogram.counts[Histogram.bucketOf(durationMs * 1000)] += count;
    this.totalMs += durationMs * count;
  }
}

export class ProxyStatistics extends TrafficStatistics {
  readonly failedCalls = new Float64Array(this.calls.length);
  readonly denials = { command: 0, key: 0, channel: 0 };
  /** Commands that were to be sent again, by the reason. */
  readonly retries = { lost: 0, refused: 0, noscript: 0 };
  readonly readRoutes = { local: { master: 0, replica: 0 }, remote: { master: 0, replica: 0 } };
  /** By group; null unless metrics are collected. */
  durations: Map<number, Durations> | null = null;

  durationsOf(group: number): Durations | null {
    if (this.durations?.has(group) === false) this.durations.set(group, new Durations());
    return this.durations?.get(group) ?? null;
  }

  override reset(): void {
    super.reset();
    this.failedCalls.fill(0);
  }
}
