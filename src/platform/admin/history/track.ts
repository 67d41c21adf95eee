/**
 * Track: the history of one subject, in three tiers. The first has each round, and the others have the mean and the peak
 * of each minute and each half hour.
 *
 * Step `n` of a tier ends at `n * stepMs`. A tier is a ring, which has its newest steps. Each metric gets one array for all
 * three rings when its first value comes.
 */
import { meanOf, pairCell, peakOf, singleCell, singleOf } from './cells';
import { METRICS, type Figures, type Metric, type Subject } from './metrics';

export type Merge = 'mean' | 'peak';

export interface Tier {
  readonly stepMs: number;
  readonly steps: number;
  /** When it was emptied, if ever. */
  readonly emptiedAtMs?: number;
}

/** All of a track but its cells. */
export interface TrackHead extends Subject {
  /** The cluster to which it belongs, and the time of its creation. '' and 0 for a host. */
  readonly cluster: string;
  readonly createdAtMs: number;
  readonly tiers: readonly Tier[];
  /** The times of its first and its last round. */
  readonly firstMs: number;
  lastMs: number;
}

/** For each tier, `totals` has the sum, the count and the peak of the values in its newest step. */
export interface Column {
  readonly cells: Uint32Array;
  readonly totals: number[];
}

/**
 * With rounds of 10 s, clusters and hosts have 3 hours, 2 days and 90 days, and the others 1 hour, 6 hours and 7 days.
 * That is 33 kB and 4 kB for each metric. The spare steps let a chart of exactly such a range use the tier.
 */
export function tiersOf(kind: Subject['kind'], intervalMs: number): Tier[] {
  const lengths = kind === 'cluster' || kind === 'host' ? [1080, 2880, 4320] : [360, 360, 336];
  return [intervalMs, 60_000, 1_800_000].map((stepMs, i) => ({ stepMs, steps: lengths[i] + 4 }));
}

export class Track {
  readonly columns = new Map<Metric, Column>();
  /** Where each ring begins in the cells, and last their number. */
  readonly offsets = [0];

  constructor(readonly head: TrackHead) {
    for (const { steps } of head.tiers) this.offsets.push(this.offsets.at(-1)! + steps);
  }

  /**
   * @param atMs not before the last round
   * @param fillMs if the last round is at most so long ago, the steps since then get these figures too
   */
  add(figures: Figures, atMs: number, fillMs: number): void {
    const { head, offsets } = this;
    for (const metric of METRICS) {
      if (figures[metric] === undefined || this.columns.has(metric)) continue;
      const totals = Array.from({ length: 3 * head.tiers.length }, () => 0);
      this.columns.set(metric, { cells: new Uint32Array(offsets.at(-1)!), totals });
    }
    const isFilled = atMs - head.lastMs <= fillMs;
    for (const [tier, { stepMs, steps }] of head.tiers.entries()) {
      const step = Math.ceil(atMs / stepMs);
      const newSteps = Math.min(steps, step - Math.ceil(head.lastMs / stepMs));
      const [sum, count, peak] = [3 * tier, 3 * tier + 1, 3 * tier + 2];
      this.columns.forEach(({ cells, totals }, metric) => {
        if (newSteps > 0) totals[sum] = totals[count] = totals[peak] = 0;
        const value = figures[metric];
        if (value !== undefined) {
          totals[sum] += value;
          totals[count]++;
          totals[peak] = Math.max(totals[peak], value);
        }
        const mean = totals[sum] / totals[count];
        const cell = totals[count] === 0 ? 0 : tier === 0 ? singleCell(mean) : pairCell(mean, totals[peak]);
        cells[offsets[tier] + ringIndex(step, steps)] = cell;
        for (let i = 1; i < newSteps; i++) cells[offsets[tier] + ringIndex(step - i, steps)] = isFilled ? cell : 0;
      });
    }
    head.lastMs = atMs;
  }

  /** Whether the tier still has all that was added since that time. */
  reaches(tier: number, fromMs: number): boolean {
    const { firstMs, lastMs, tiers } = this.head;
    const { emptiedAtMs = -Infinity, stepMs, steps } = tiers[tier];
    return Math.max(fromMs, firstMs) > Math.max(emptiedAtMs, lastMs - (steps - 1) * stepMs);
  }

  /** Merges the steps from `first` to `last`. Null if none of them has a value. */
  merged(metric: Metric, tier: number, first: number, last: number, merge: Merge): number | null {
    const cells = this.columns.get(metric)?.cells;
    if (cells === undefined) return null;
    const { stepMs, steps } = this.head.tiers[tier];
    const newest = Math.ceil(this.head.lastMs / stepMs);
    const from = Math.max(first, newest - steps + 1);
    const start = ringIndex(from, steps);
    const end = start + Math.min(last, newest) - from;
    const offset = this.offsets[tier];
    const isMean = merge === 'mean';
    let result = 0;
    let count = 0;
    for (let i = start; i <= end; i++) {
      const cell = cells[offset + (i < steps ? i : i - steps)];
      if (cell === 0) continue;
      const value = tier === 0 ? singleOf(cell) : isMean ? meanOf(cell) : peakOf(cell);
      result = isMean ? result + value : Math.max(result, value);
      count++;
    }
    return count === 0 ? null : isMean ? result / count : result;
  }

  /** Empties the first tier if the scrape interval has changed. */
  withInterval(stepMs: number): Track {
    const [first, ...others] = this.head.tiers;
    if (first.stepMs === stepMs) return this;
    const track = new Track({ ...this.head, tiers: [{ ...first, stepMs, emptiedAtMs: this.head.lastMs }, ...others] });
    for (const [metric, { cells, totals }] of this.columns)
      track.columns.set(metric, { cells: cells.fill(0, 0, first.steps), totals: totals.fill(0, 0, 3) });
    return track;
  }
}

function ringIndex(step: number, steps: number): number {
  return step - steps * Math.floor(step / steps);
}
