import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { hasCertainDigits } from '../../../../src/values/geo/decimal';
import { distanceBetween, ESTIMATE_ERROR, estimateDistance } from '../../../../src/values/geo/distance';
import { decode, encode, LATITUDE_MAX, Place } from '../../../../src/values/geo/geohash';

const degrees = (max: number) => fc.integer({ min: -1e9, max: 1e9 }).map((part) => (part / 1e9) * max);
const step = fc.tuple(degrees(1), fc.constantFrom(0, 1e-5, 1e-2, 1, 360)).map(([part, size]) => part * size);
const within = (value: number, max: number): number => Math.max(-max, Math.min(max, value));
const placeAt = (longitude: number, latitude: number): Place =>
  decode(encode(within(longitude, 180), within(latitude, LATITUDE_MAX)), new Place());

test('an estimate is at least ten times as exact as it promises', async () => {
  let estimates = 0;
  await fc.assert(
    fc.property(degrees(180), degrees(LATITUDE_MAX), step, step, (longitude, latitude, east, north) => {
      const [from, to] = [placeAt(longitude, latitude), placeAt(longitude + east, latitude + north)];
      const estimate = estimateDistance(from, to);
      if (Number.isNaN(estimate)) return true;
      estimates++;
      const exact = distanceBetween(from.longitude, from.latitude, to.longitude, to.latitude);
      return Math.abs(estimate - exact) <= (estimate * ESTIMATE_ERROR) / 10;
    }),
    { numRuns: 20_000 },
  );
  expect(estimates).toBeGreaterThan(15_000);
});

test('opposite places have no estimate', () => {
  expect(estimateDistance(placeAt(10, 20), placeAt(-170, -20))).toBeNaN();
});

test('digits are not certain near the middle between two texts', () => {
  const distances = [0, 1.00004, 1.00005, 1.00005 + 1e-14, 1.00005 + 1e-12, NaN];
  expect(distances.map((each) => hasCertainDigits(each, 1e-13))).toEqual([true, true, false, false, true, false]);
});
