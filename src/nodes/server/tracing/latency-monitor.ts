/**
 * LatencyMonitor: the times at which something blocked the node for at least `latency-monitor-threshold`.
 */
import type { World } from '../../../base';
import type { ServerSettings } from '../settings';

/** The events, with what LATENCY DOCTOR advises. */
export const LATENCY_EVENTS = {
  command: 'SLOWLOG GET shows the commands. Replace those that read or change many elements at once, such as KEYS.',
  'fast-command': 'Commands of constant cost were slow. Look for a lack of CPU, swapping, or very large values.',
  'expire-cycle': 'Deleting expired keys took long. Look for a lack of CPU, or swapping.',
  'aof-write': 'Writing or syncing the append-only file took long. Check the disk and `appendfsync`.',
  fork: 'Beginning a snapshot took long. No process is forked, so look at the disk.',
} as const;

const SPIKES_MAX = 160;

export interface LatencySeries {
  /** The longest of each second. */
  readonly spikes: { readonly unixSeconds: number; durationMs: number }[];
  longestMs: number;
}

export class LatencyMonitor {
  /** Infinity if the monitor is off. */
  thresholdMs: number;
  readonly events = new Map<string, LatencySeries>();

  constructor(private readonly node: { readonly settings: ServerSettings; readonly world: World }) {
    this.thresholdMs = node.settings.values['latency-monitor-threshold'] || Infinity;
    node.settings.onChange('latency-monitor-threshold', (thresholdMs) => (this.thresholdMs = thresholdMs || Infinity));
  }

  observe(event: keyof typeof LATENCY_EVENTS, durationMs: number): void {
    if (durationMs >= this.thresholdMs) this.record(event, Math.floor(durationMs));
  }

  private record(event: string, durationMs: number): void {
    const series = this.events.get(event) ?? { spikes: [], longestMs: 0 };
    const unixSeconds = Math.floor(this.node.world.clock.wallMs() / 1000);
    const last = series.spikes.at(-1);
    this.events.set(event, series);
    series.longestMs = Math.max(series.longestMs, durationMs);
    if (last?.unixSeconds === unixSeconds) last.durationMs = Math.max(last.durationMs, durationMs);
    else if (series.spikes.push({ unixSeconds, durationMs }) > SPIKES_MAX) series.spikes.shift();
  }
}
