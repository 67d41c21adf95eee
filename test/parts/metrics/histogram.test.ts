import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { Histogram } from '../../../src/parts/metrics';

test('a duration is in the first bucket whose upper bound it does not exceed', async () => {
  await fc.assert(
    fc.property(fc.double({ min: -3.9, max: 31.8, noNaN: true }), (exponent) => {
      const histogram = new Histogram();
      histogram.counts[Histogram.bucketOf(2 ** exponent)]++;
      expect(histogram.quantile(1)).toBeGreaterThanOrEqual(2 ** exponent);
      expect(histogram.quantile(1)).toBeLessThan(2 ** exponent * 1.091);
    }),
    { numRuns: 2000 },
  );
});

test('powers of two are bounds, and durations outside of the range go to the first or last bucket', () => {
  const durations = [NaN, -1, 0, 1 / 16, 1, 1024, 2 ** 31, 2 ** 40, Infinity];
  expect(durations.map((each) => Histogram.bucketOf(each))).toEqual([0, 0, 0, 0, 32, 112, 280, 287, 287]);
});
