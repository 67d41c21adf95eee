import { constants } from 'node:os';
import * as fc from 'fast-check';
import { expect, test } from 'vitest';
import { DAY_MS, divideDisk, earlySetsOf, fileFailed, GIB, isDiskFull, MIB } from '../../src/base';

const FACTS = {
  totalBytes: 512 * MIB,
  freeBytes: 500 * MIB,
  plainBytes: MIB,
  liveBytes: 0,
  historyBytes: 0,
  copies: 3,
  keepMs: DAY_MS,
};

test('the history follows the size of the data, and four small nodes take under a quarter of their disk', () => {
  const { rewriteBytes, wantedBytes } = divideDisk(FACTS);
  expect(4 * (wantedBytes + 2 * rewriteBytes)).toBeLessThan(FACTS.totalBytes / 4);
  const large = { ...FACTS, totalBytes: 1000 * GIB, freeBytes: 900 * GIB };
  const wanted = (more: object): number => divideDisk({ ...large, ...more }).wantedBytes;
  expect(
    [{}, { plainBytes: GIB }, { plainBytes: GIB, keepMs: 7 * DAY_MS }, { plainBytes: 99 * GIB }].map(wanted),
  ).toEqual([128 * MIB, 16 * GIB, 112 * GIB, 250 * GIB]);
});

test('history counts as room for data', () => {
  const withHistory = { ...FACTS, freeBytes: 300 * MIB, historyBytes: 200 * MIB };
  expect(divideDisk(withHistory).plainBytesMax).toBe(divideDisk(FACTS).plainBytesMax);
});

test('a spared set goes only after all others, and only if writes need its room', async () => {
  const set = fc.record({ bytes: fc.integer({ min: 1, max: 100 * MIB }), isSpared: fc.boolean() });
  await fc.assert(
    fc.property(
      fc.array(set, { maxLength: 6 }),
      fc.nat(400 * MIB),
      fc.nat(100 * MIB),
      (sets, freeBytes, plainBytes) => {
        const bytesOf = (some: typeof sets): number => some.reduce((all, { bytes }) => all + bytes, 0);
        const facts = { ...FACTS, totalBytes: GIB, freeBytes, plainBytes, historyBytes: bytesOf(sets) };
        const early = earlySetsOf(sets, divideDisk(facts));
        const [others, left] = [sets.filter(({ isSpared }) => !isSpared), sets.filter((each) => !early.includes(each))];
        if (early.some(({ isSpared }) => isSpared)) {
          expect(left.filter(({ isSpared }) => !isSpared)).toEqual([]);
          expect(freeBytes + bytesOf(others)).toBeLessThan(GIB / 25);
        }
        if (left.some(({ isSpared }) => !isSpared) && bytesOf(left) > GIB / 40)
          expect(freeBytes + bytesOf(early)).toBeGreaterThanOrEqual(0.15 * GIB);
      },
    ),
    { seed: 1, numRuns: 2000 },
  );
});

test('a quota counts as a full disk, although Node has no name for its error', () => {
  const error = fileFailed(
    'write',
    'a',
    Object.assign(new Error('unknown error'), { code: 'UNKNOWN', errno: -constants.errno.EDQUOT }),
  );
  expect([isDiskFull(error), error.message]).toEqual([true, "cannot write 'a': Disk quota exceeded"]);
});
