/**
 * The tiers of the history, its clock and its file.
 */
import { mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Figures, Lines } from '../../../../src/platform/admin';
import { CLUSTERS, type ClusterRecord } from '../../../../src/platform/admin/clusters/records';
import { meanOf, pairCell, peakOf, singleCell, singleOf } from '../../../../src/platform/admin/history/cells';
import { Fleet } from './fleet';

const [MINUTE_MS, HOUR_MS, DAY_MS] = [60_000, 3_600_000, 86_400_000];
const SHOP = { kind: 'cluster', name: 'shop' } as const;

let fleet: Fleet;
let shop: ClusterRecord;

beforeEach(() => {
  fleet = new Fleet();
  shop = fleet.create('shop');
});
afterEach(() => fleet.close());

function add(figures: Figures, afterMs = 10_000): void {
  fleet.pass(afterMs);
  fleet.history.add(SHOP, shop, figures, fleet.monotonicMs);
  fleet.history.endRound(fleet.monotonicMs);
}

function read(rangeMs: number, pointsMax = 5000, merge?: 'mean' | 'peak'): Lines {
  return fleet.history.read([SHOP], ['keys'], { fromMs: fleet.wallMs - rangeMs, toMs: fleet.wallMs, pointsMax }, merge);
}

const valuesOf = ({ lines }: Lines): readonly (number | null)[] => lines[0].values;
const addKeys = (...counts: number[]): void => counts.forEach((keys) => add({ keys }));

test('a cell keeps four digits of a value, or three of a mean and a peak', async () => {
  await fc.assert(
    fc.property(fc.integer({ min: 0, max: 9999 }), fc.integer({ min: -9, max: 15 }), (digits, exponent) => {
      const [four, three] = [digits, digits % 1000].map((each) => Number(`${each}e${exponent}`));
      expect(singleOf(singleCell(four))).toBe(four);
      expect([meanOf(pairCell(three, 7)), peakOf(pairCell(7, three))]).toEqual([three, three]);
    }),
  );
  expect([9999.7, 1e-30, -1, 1e300].map((value) => singleOf(singleCell(value)))).toEqual([10_000, 0, 0, 1e20]);
});

test('a longer range comes from a coarser tier, with mean and peak', () => {
  for (let i = 0; i < 3 * 8640; i++) add({ keys: i % 6 === 0 ? 70 : 10 });
  expect([3 * HOUR_MS, 2 * DAY_MS, 90 * DAY_MS].map((rangeMs) => read(rangeMs).stepMs)).toEqual([
    10_000,
    MINUTE_MS,
    30 * MINUTE_MS,
  ]);
  expect(valuesOf(read(MINUTE_MS))).toEqual([70, 10, 10, 10, 10, 10]);
  for (const rangeMs of [2 * DAY_MS, 3 * DAY_MS]) {
    expect(new Set(valuesOf(read(rangeMs)))).toEqual(new Set([20]));
    expect(new Set(valuesOf(read(rangeMs, 100, 'peak')))).toEqual(new Set([70]));
  }
  expect(valuesOf(read(90 * DAY_MS)).filter((value) => value !== null)).toHaveLength(3 * 48);
  expect(valuesOf(read(7 * DAY_MS, 1))).toEqual([20]);
});

test('merged steps stay where they are, and the last has the newest round', () => {
  addKeys(...Array.from({ length: 100 }, (_, i) => i));
  const before = read(10 * MINUTE_MS, 20);
  expect(valuesOf(before).slice(-2)).toEqual([97, 99]);
  add({ keys: 101 });
  fleet.pass(9000);
  const after = read(10 * MINUTE_MS, 20);
  expect([after.startMs, after.stepMs]).toEqual([before.startMs, 30_000]);
  expect(valuesOf(after)).toEqual([...valuesOf(before).slice(0, -1), 100]);
});

test('a late round leaves no gap, but a pause does, also in a ring that was full', () => {
  addKeys(...Array.from({ length: 1100 }, () => 1));
  add({ keys: 2 }, 20_000);
  add({ keys: 3 }, 30_000);
  add({});
  expect(valuesOf(read(70_000))).toEqual([1, 2, 2, null, null, 3, null]);
});

test.each([400 * DAY_MS, -400 * DAY_MS])('nothing is lost if the wall clock jumps by %i ms', (jumpMs) => {
  addKeys(1, 2);
  fleet.wallMs += jumpMs;
  addKeys(3);
  expect(read(30_000)).toMatchObject({ startMs: fleet.wallMs - 20_000, lines: [{ values: [1, 2, 3] }] });
});

test('it survives restarts: with a pause, with a clock that went back, and with another interval', async () => {
  const restart = async (pauseMs: number, intervalMs?: number): Promise<void> => {
    await fleet.history.save();
    fleet.wallMs += pauseMs;
    fleet.monotonicMs = 0;
    fleet.start(intervalMs);
  };
  addKeys(1, 2);
  await restart(20_000);
  addKeys(3);
  await restart(-DAY_MS);
  addKeys(6);
  expect(valuesOf(read(MINUTE_MS))).toEqual([1, 2, null, null, 3, 6]);
  await restart(0, 1000);
  add({ keys: 9 }, 1000);
  expect(valuesOf(read(5 * MINUTE_MS)).slice(-2)).toEqual([3, 9]);
  expect(fleet.log).toEqual([]);
});

test('a damaged file is reported, and the history starts empty', async () => {
  addKeys(1);
  await fleet.history.save();
  const path = join(fleet.directory, 'history.bin');
  const whole = readFileSync(path);
  const flipped = whole.map((byte, i) => (i === whole.readUInt32LE() + 100 ? byte ^ 1 : byte));
  for (const bytes of [flipped, whole.subarray(0, -1), whole.subarray(0, 4 + whole.readUInt32LE()), '', 'some text']) {
    writeFileSync(path, bytes);
    fleet.start();
    expect(fleet.log.splice(0)).toEqual([expect.stringContaining('The history starts empty')]);
    expect(valuesOf(read(10_000))).toEqual([null]);
  }
});

test('a failure to save is reported, and keeps the earlier file', async () => {
  addKeys(1);
  await fleet.history.save();
  mkdirSync(join(fleet.directory, 'history.bin.part'));
  await fleet.history.save();
  fleet.start();
  expect(fleet.log).toEqual([expect.stringContaining('The history cannot be saved')]);
  expect(valuesOf(read(10_000))).toEqual([1]);
});

test('a new cluster with an old name has no history, and what is gone is dropped', () => {
  addKeys(1, 2);
  shop = fleet.create('shop');
  expect(valuesOf(read(20_000))).toEqual([null, null]);
  addKeys(3);
  expect(valuesOf(read(20_000))).toEqual([null, 3]);
  fleet.pass(10_000);
  fleet.history.endRound(fleet.monotonicMs);
  expect(fleet.store.get(CLUSTERS, 'shop')).toBe(shop);
  expect(valuesOf(read(20_000))).toEqual([null, null]);
});

test.each([
  [{}, 'metrics: is missing'],
  [{ metrics: 'keys,nonsense' }, 'must be one of requests, errors'],
  [{ metrics: 'keys', points: '0' }, 'points: must be a whole number'],
  [{ metrics: 'keys', rangeMs: '1e99' }, 'rangeMs: must be a whole number'],
  [{ metrics: 'keys', by: 'group' }, 'by: must be one of all, cluster'],
])('the query %j is refused', (query, message) => {
  expect(() => fleet.get('GET /series', query)).toThrow(message);
});

test('an answer with many lines has fewer points', () => {
  for (let i = 0; i < 19; i++) fleet.create(`more${i}`);
  const { lines } = fleet.get('GET /series', {
    metrics: 'keys,score',
    by: 'cluster',
    points: '5000',
    rangeMs: String(90 * DAY_MS),
  });
  expect([lines.length, lines[0].values.length]).toEqual([40, 2160]);
});
