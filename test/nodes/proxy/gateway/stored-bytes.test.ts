/**
 * A gateway asks the masters to free only what was above the limit at one moment.
 */
import { expect, test } from 'vitest';
import { StoredBytes, type Stored } from '../../../../src/nodes/proxy/gateway/tenants/stored-bytes';

const LIMIT = 1000;

/** Each group has its bytes, and the sum of what was added to them. */
type Reports = readonly (readonly [bytes: number, addedBytes: number])[];

const reportsOf = (reports: Reports) =>
  new Map<number, Stored>(
    reports.map(([bytes, addedBytes], group) => [group, { keys: 1, bytes, addedBytes, evictedKeys: 0, removals: 0 }]),
  );

// prettier-ignore
test.for<[string, Reports | null, Reports, number[], number[]]>([
  ['an excess in both counts', [[600, 600], [600, 900]], [[600, 600], [600, 900]], [0, 1], [100, 100]],
  ['an excess that was counted once', null, [[600, 600], [600, 900]], [0, 1], [0, 0]],
  ['bytes that have shifted', [[900, 900], [900, 900]], [[50, 900], [900, 900]], [0, 1], [0, 0]],
  ['bytes that have shifted back', [[900, 900], [900, 900]], [[900, 1800], [900, 1800]], [0, 1], [0, 0]],
  ['a group that is silent, or has doubts', [[600, 600], [600, 600]], [[600, 600], [600, 600]], [1], [0, 0]],
])('%s', ([, first, second, trusted, expected]) => {
  const stored = new StoredBytes();
  for (const [group, report] of reportsOf(second)) stored.byGroup.set(group, report);
  stored.addUp(LIMIT, { trusted, isMoving: false, startMs: 0, endMs: 0 }, first && reportsOf(first));
  const excesses = second.map(([bytes, added], group) => bytes - added - stored.claimFor(LIMIT, group, 2).ceiling);
  expect(excesses.map((bytes) => Math.max(0, bytes))).toEqual(expected);
});
