/**
 * What a score remembers: the means of the last five minutes, and the events of the last day.
 */
import { DAY_MS } from '../../../base';
import type { Values } from './scoring';

const SLICE_MS = 30_000;
const SLICES = 10;
/** More events than this do not change a score. */
const EVENTS_MAX = 100;

/** Keeps sums for each half minute, so its size does not depend on the scrape interval. */
export class RecentMeans {
  /** Each name has three numbers for each slice: the number of the slice, a sum and a count. */
  private readonly slices = new Map<string, number[]>();

  /** Adds the values at a monotonic time, and returns the means of the names that have had a value in the window. */
  step<Name extends string>(values: Values<Name>, nowMs: number): Values<Name> {
    const slice = Math.floor(nowMs / SLICE_MS);
    const means: Partial<Record<Name, number>> = {};
    for (const name of Object.keys(values) as Name[]) {
      const slices = this.slices.get(name) ?? Array.from({ length: 3 * SLICES }, () => 0);
      this.slices.set(name, slices);
      const at = 3 * (slice % SLICES);
      if (slices[at] !== slice) slices.fill(0, at, at + 3)[at] = slice;
      slices[at + 1] += values[name] ?? 0;
      slices[at + 2] += Number(values[name] !== undefined);
      let [sum, count] = [0, 0];
      for (let i = 0; i < slices.length; i += 3) {
        if (slices[i] <= slice - SLICES) continue;
        sum += slices[i + 1];
        count += slices[i + 2];
      }
      if (count > 0) means[name] = sum / count;
    }
    return means;
  }
}

export class RecentEvents {
  private timesMs: number[] = [];

  add(atMs: number, count = 1): void {
    for (let i = 0; i < Math.min(count, EVENTS_MAX); i++) this.timesMs.push(atMs);
  }

  countAt(nowMs: number): number {
    this.timesMs = this.timesMs.filter((atMs) => nowMs - atMs < DAY_MS).slice(-EVENTS_MAX);
    return this.timesMs.length;
  }
}
