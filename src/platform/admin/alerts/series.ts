/**
 * SeriesStore: the recent values of the series that the rules select, in memory, for as long as a rule looks back.
 *
 * All targets are scraped in one round, with one timestamp. A series that is missing in a round has no current value, like
 * one that Prometheus has marked as stale.
 */
import type { Labels, Selector } from './promql';

export interface Element {
  readonly labels: Labels;
  readonly value: number;
}

export interface Reading extends Element {
  readonly name: string;
}

export interface Series {
  readonly labels: Labels;
  readonly timesMs: number[];
  readonly values: number[];
}

interface Family {
  readonly selectors: Selector[];
  readonly series: Map<string, Series>;
}

export const SERIES_MAX = 200_000;

/** Equal for equal labels. As in Prometheus, an empty label is the same as none. */
export function keyOf(labels: Labels, names: readonly string[] = Object.keys(labels)): string {
  const present = names.filter((name) => (labels[name] ?? '') !== '').sort();
  return JSON.stringify(present.map((name) => [name, labels[name]]));
}

export function labelsOf(key: string): Labels {
  return Object.fromEntries(JSON.parse(key) as [string, string][]);
}

export function lookbackMsOf(selectors: readonly Selector[]): number {
  return Math.max(...selectors.map(({ rangeMs, offsetMs }) => rangeMs + offsetMs));
}

export class SeriesStore {
  size = 0;
  /** The readings of the last round for which there was no room. */
  dropped = 0;
  private readonly families = new Map<string, Family>();
  private nowMs = 0;

  constructor(selectors: readonly Selector[]) {
    for (const selector of selectors)
      this.families.getOrInsert(selector.name, { selectors: [], series: new Map() }).selectors.push(selector);
  }

  wants(name: string): boolean {
    return this.families.has(name);
  }

  /** `nowMs` is on the monotonic clock. */
  addRound(readings: Iterable<Reading>, nowMs: number): void {
    this.nowMs = nowMs;
    this.dropped = 0;
    for (const reading of readings) this.add(reading);
    for (const { selectors, series } of this.families.values()) {
      const oldestMs = nowMs - lookbackMsOf(selectors);
      for (const [key, { timesMs, values }] of series) {
        while (timesMs[0] < oldestMs) {
          timesMs.shift();
          values.shift();
        }
        if (timesMs.length === 0 && series.delete(key)) this.size--;
      }
    }
  }

  /** The series that have values in the range of the selector, with only those values; and the end of that range. */
  select({ name, matches, rangeMs, offsetMs }: Selector): { found: Series[]; endMs: number } {
    const endMs = this.nowMs - offsetMs;
    const found: Series[] = [];
    for (const { labels, timesMs, values } of this.families.get(name)!.series.values()) {
      if (!matches(labels)) continue;
      const from = timesMs.filter((timeMs) => timeMs < endMs - rangeMs).length;
      const to = timesMs.filter((timeMs) => timeMs <= endMs).length;
      if (from < to) found.push({ labels, timesMs: timesMs.slice(from, to), values: values.slice(from, to) });
    }
    return { found, endMs };
  }

  private add({ name, labels, value }: Reading): void {
    const family = this.families.get(name);
    if (family === undefined || !family.selectors.some(({ matches }) => matches(labels))) return;
    const key = keyOf(labels);
    const series = family.series.get(key);
    if (series === undefined && this.size >= SERIES_MAX) this.dropped++;
    else if (series === undefined) {
      // The labels are copied, because as slices of the scraped text they would keep all of it in memory.
      family.series.set(key, { labels: labelsOf(key), timesMs: [this.nowMs], values: [value] });
      this.size++;
    } else if (series.timesMs.at(-1) !== this.nowMs) {
      series.timesMs.push(this.nowMs);
      series.values.push(value);
    }
  }
}
