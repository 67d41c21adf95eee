/** The state of compression, by the facts. */
import { expect, test } from 'vitest';
import { stateOf, type CompressionState, type Facts } from '../../../src/storage/compression/policy';

const FRESH: Facts = {
  mode: 'auto',
  before: 'off',
  occasion: 'decision',
  isInherited: false,
  plainShare: 0.1,
  hasCompressed: false,
  savedBytes: 0,
  allowedBytes: 1000,
  reachedBytes: 0,
  lacksTime: false,
  insists: false,
};
/** These data fit only compressed. */
const DENSE = { before: 'on', plainShare: 2, hasCompressed: true, savedBytes: 100, reachedBytes: 100 } as const;

test.each<[string, Partial<Facts>, CompressionState]>([
  ['ample memory', { plainShare: 0.75 }, 'off'],
  ['three quarters full', { plainShare: 0.76 }, 'on'],
  ['the same at a replica', { plainShare: 0.76, occasion: 'review' }, 'off'],
  ['a write needs room', { occasion: 'shortage' }, 'on'],
  ['shrunk to over a half', { ...DENSE, plainShare: 0.51 }, 'on'],
  ['shrunk to a half', { ...DENSE, plainShare: 0.5 }, 'expanding'],
  ['all is plain again', { before: 'expanding', plainShare: 0.5 }, 'off'],
  ['busy', { ...DENSE, lacksTime: true }, 'paused'],
  ['busy, and a pause would lose data', { ...DENSE, lacksTime: true, insists: true }, 'on'],
  ['as much is saved as the disk allows', { ...DENSE, allowedBytes: 100 }, 'capped'],
  ['the disk has shrunk, and values were deleted', { ...DENSE, allowedBytes: 10, savedBytes: 90 }, 'on'],
  ['an obstacle before the beginning', { plainShare: 1, allowedBytes: 0, occasion: 'shortage' }, 'off'],
  ['an obstacle, and the data need it', { ...DENSE, allowedBytes: 0 }, 'capped'],
  ['the same after a deletion', { ...DENSE, allowedBytes: 0, savedBytes: 90 }, 'on'],
  ['an obstacle, and the data barely fit plain', { ...DENSE, allowedBytes: 0, plainShare: 0.9 }, 'expanding'],
  ['inherited despite an obstacle', { ...DENSE, allowedBytes: 0, isInherited: true }, 'on'],
  ['inherited despite no', { mode: false, isInherited: true }, 'on'],
  ['yes', { mode: true, lacksTime: true, allowedBytes: 0 }, 'on'],
  ['no', { mode: false, plainShare: 1, occasion: 'shortage' }, 'off'],
  ['no, and the data would not fit', { ...DENSE, mode: false }, 'kept'],
  ['no, and they would', { ...DENSE, mode: false, plainShare: 0.75 }, 'expanding'],
])('%s', (_, facts, state) => {
  expect(stateOf({ ...FRESH, ...facts })).toBe(state);
});
