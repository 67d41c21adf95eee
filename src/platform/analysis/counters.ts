/**
 * The histograms of an analysis, and its lists of largest keys.
 */
import { DAY_MS, HOUR_MS } from '../../base';
import { bytesText } from '../../parts/documents';
import type { Bucket, LargeKey } from './results';

/** Each bucket takes the values below its limit that no earlier one has taken. */
type Scale = readonly (readonly [label: string, limit: number])[];

const TIMES: Scale = [
  ['1 h to 4 h', 4 * HOUR_MS],
  ['4 h to 12 h', 12 * HOUR_MS],
  ['12 h to 1 day', DAY_MS],
  ['1 to 7 days', 7 * DAY_MS],
  ['7 to 30 days', 30 * DAY_MS],
  ['30 days or more', Infinity],
];

/** In milliseconds; −1 without an expiry, and 0 if it has passed. */
export const TTLS: Scale = [['no TTL', 0], ['expired', 1], ['under 1 h', HOUR_MS], ...TIMES];
export const IDLE_TIMES: Scale = [['under 1 min', 60_000], ['1 min to 1 h', HOUR_MS], ...TIMES];
export const SIZES: Scale = [
  ...Array.from({ length: 16 }, (_, i) => [`under ${bytesText(64 << i)}`, 64 << i] as const),
  ['2 MiB or more', Infinity],
];
/** The counter is logarithmic. A new key begins with 5. */
export const FREQUENCIES: Scale = [
  ['0 to 4', 5],
  ['5 to 9', 10],
  ['10 to 19', 20],
  ['20 to 49', 50],
  ['50 to 99', 100],
  ['100 to 255', Infinity],
];

export class Histogram {
  private readonly limits: Float64Array;
  /** Keys and bytes of each bucket. */
  private readonly sums: Float64Array;

  constructor(private readonly scale: Scale) {
    this.limits = Float64Array.from(scale, ([, limit]) => limit);
    this.sums = new Float64Array(2 * scale.length);
  }

  add(value: number, bytes: number): void {
    let bucket = 0;
    while (value >= this.limits[bucket]) bucket++;
    this.sums[2 * bucket]++;
    this.sums[2 * bucket + 1] += bytes;
  }

  buckets(): Bucket[] {
    return this.scale.map(([label], i) => ({ label, keys: this.sums[2 * i], bytes: this.sums[2 * i + 1] }));
  }

  bucketsIfUsed(): Bucket[] | null {
    return this.sums.some((sum) => sum > 0) ? this.buckets() : null;
  }
}

export class Ranking {
  /** A key that does not exceed this cannot be in the list, and need not be added. */
  least = -1;
  private keys: LargeKey[] = [];

  constructor(
    private readonly measure: 'bytes' | 'elements',
    private readonly length: number,
  ) {}

  add(key: LargeKey): void {
    if (this.keys.push(key) >= 2 * this.length) this.least = this.list()[this.length - 1][this.measure];
  }

  list(): LargeKey[] {
    const { measure } = this;
    return (this.keys = this.keys.sort((a, b) => b[measure] - a[measure]).slice(0, this.length));
  }
}
