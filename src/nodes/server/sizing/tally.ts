/**
 * Tally: how many more reads a model has missed than a cache of the node's own size, and how certain that is.
 *
 * The sampled keys are divided into parts by their hashes. The spread between the parts gives the standard error of
 * their sum. It is large if the sample is small, or if a few keys cause most of the difference.
 */
import { sumOfDoubles } from '../../../parts/metrics';

export const PARTS = 32;

export class Tally {
  /** Reads that the model would perhaps have answered otherwise if it had known the time before its start. */
  doubtfulReads = 0;
  /** Scaled to all keys. */
  readonly parts = new Float64Array(PARTS);

  get extraMisses(): number {
    return sumOfDoubles(this.parts);
  }

  /** `rate` is the share of the keys that are sampled. */
  standardError(rate: number): number {
    const mean = this.extraMisses / PARTS;
    return Math.sqrt((1 - rate) * this.parts.reduce((sum, part) => sum + (part - mean) ** 2, 0));
  }

  scale(factor: number): void {
    this.doubtfulReads *= factor;
    for (let i = 0; i < PARTS; i++) this.parts[i] *= factor;
  }
}
