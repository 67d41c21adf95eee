/**
 * What a node reports to Prometheus. The daemons serve it at `metrics-port`.
 */
import type { AnySample } from '../prometheus';
import { Histogram } from './histogram';

export interface MetricsSource {
  /** Whether the node should get clients. */
  isReady(): boolean;
  /** Whether the node is closing its clients before its end. */
  isDraining?(): boolean;
  samples(): Iterable<AnySample>;
  /** The durations of all commands so far, and the name for their quantiles. */
  readonly latency?: { readonly name: string; read(): Histogram };
}

const QUANTILES = [0.5, 0.9, 0.99, 0.999, 0.9999, 1];
const WINDOW_STEPS = 7;

/** The quantiles of the last 60 to 70 seconds. */
export class LatencyWindow {
  static readonly STEP_MS = 10_000;
  private earlier = [new Histogram()];

  constructor(private readonly source: NonNullable<MetricsSource['latency']>) {}

  /** The owner must call this every STEP_MS. */
  step(): void {
    const now = this.read();
    this.earlier = [...this.earlier, now].slice(-WINDOW_STEPS);
  }

  samples(): AnySample[] {
    const recent = this.read().add(this.earlier[0], -1);
    return QUANTILES.map((quantile) => [this.source.name, recent.quantile(quantile) / 1e6, { quantile }]);
  }

  private read(): Histogram {
    const now = new Histogram().add(this.source.read());
    const wasReset = this.earlier.at(-1)!.counts.some((count, bucket) => count > now.counts[bucket]);
    if (wasReset) this.earlier = [new Histogram()];
    return now;
  }
}
