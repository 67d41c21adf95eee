/** Scheduled dumps in a directory, with a clock that the test sets. */
import { mkdirSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { describe, expect, test, vi } from 'vitest';
import { DAY_MS, fileFailed, realFiles, realWorld, silentLog } from '../../src/base';
import { DirectoryDestination, Dumps, lastDropOf, pack, retentionOf, seriesShelf } from '../../src/operations';
import { MACHINE_SHELF, type Shelf } from '../../src/operations/backup/shelves';
import { makeFolder } from '../harness/folder';

const START_MS = Date.UTC(2030, 0);
const CLUSTER = '1'.repeat(40);
const WEEK = retentionOf(DAY_MS, 7 * DAY_MS);

function dumpsOn(shelf: Shelf) {
  let nowMs = START_MS;
  const folder = makeFolder();
  const world = realWorld({ log: silentLog, clock: { wallMs: () => nowMs, monotonicMs: () => 0 } });
  const destination = new DirectoryDestination(realFiles, folder);
  const context = { world, signal: new AbortController().signal, report: () => undefined };
  const dumps = new Dumps(destination, context, shelf);
  const daysOf = (all: readonly { atMs: number }[]): number[] => all.map(({ atMs }) => (atMs - START_MS) / DAY_MS);
  /** Takes a dump on each of these days. Resolves with the days of all that are left. */
  const take = async (days: readonly number[], { cluster = CLUSTER, keys = 1000, retention = WEEK } = {}) => {
    for (const day of days) {
      nowMs = START_MS + day * DAY_MS;
      context.signal = new AbortController().signal;
      const pieces = () => pack([[Buffer.from('{}')], [Buffer.alloc(10 * keys + 1)]]);
      await dumps.add(cluster, 'a', async () => ({ pieces: pieces(), keys: () => keys }), retention);
    }
    return daysOf(await dumps.list()).reverse();
  };
  const latest = async () => {
    const { name } = await dumps.find('latest');
    return daysOf((await dumps.list()).filter((dump) => dump.name === name))[0];
  };
  return { destination, dumps, folder, latest, take, setDay: (day: number) => (nowMs = START_MS + day * DAY_MS) };
}

const from = (first: number, last: number): number[] => Array.from({ length: last - first + 1 }, (_, i) => first + i);

describe.each([
  ['machines', MACHINE_SHELF],
  ['a series', seriesShelf('cache')],
])('the dumps of %s', (_, shelf) => {
  test('expire after their time, a few at once, and never below the minimum', async () => {
    const { dumps, take } = dumpsOn(shelf);
    expect(await take(from(1, 9))).toEqual(from(3, 9));
    expect((await dumps.list())[0]).toMatchObject({ keys: 1000, bytes: expect.closeTo(10_000, -3), sequence: 9 });
    const retention = retentionOf(DAY_MS, DAY_MS);
    expect(await take([10], { retention })).toEqual(from(6, 10));
    expect(await take([11, 12], { retention })).toEqual(from(10, 12));
  });

  test('outlast a clock that is ahead for one run, even when its date comes', async () => {
    const { latest, setDay, take } = dumpsOn(shelf);
    expect(await take([...from(1, 6), 36, 7])).toEqual([...from(1, 7), 36]);
    expect(await latest()).toBe(7);
    setDay(37);
    expect(await latest()).toBe(7);
  });

  test.each([100, -100])('outlast a clock that is off by %i days for weeks', async (days) => {
    const { latest, take } = dumpsOn(shelf);
    await take([...from(1, 7), ...from(8 + days, 21 + days)]);
    expect(await take([22])).toEqual(expect.arrayContaining([...from(16 + days, 21 + days), 22]));
    expect(await latest()).toBe(22);
  });

  test.each([0, 400])('keep the one before a drop to %i keys until that is accepted', async (keys) => {
    const { dumps, take } = dumpsOn(shelf);
    await take([1, 2]);
    expect(await take(from(3, 12), { keys })).toEqual([2, ...from(6, 12)]);
    expect(await dumps.find('latest')).toMatchObject({
      warnings: [expect.stringContaining('has 1000 keys')],
      doubt: 'is much smaller than an earlier one',
    });
    await dumps.acceptDrops(CLUSTER);
    expect(lastDropOf(await dumps.history(CLUSTER))).toBeNull();
    expect(await take([13], { keys })).toEqual(from(7, 13));
  });

  test('show a drop by their size if an older version has made them', async () => {
    const { dumps, folder, take } = dumpsOn(shelf);
    await take([1]);
    rmSync(join(folder, shelf.pathOf((await dumps.list())[0].name, 'number-1-keys-1000')));
    expect(await take(from(2, 10), { keys: 0 })).toEqual([1, ...from(4, 10)]);
  });

  test('make room on a full disk, but only from expired ones above the minimum', async () => {
    const { destination, dumps, take } = dumpsOn(shelf);
    await take([1, 2, 3, 20]);
    const write = destination.write.bind(destination);
    let room = 4;
    vi.spyOn(destination, 'write').mockImplementation(async (path, ...rest) => {
      const isFull = path.endsWith('.dump') && (await dumps.list()).length >= room;
      return isFull ? Promise.reject(fileFailed('write', path, { code: 'ENOSPC' })) : write(path, ...rest);
    });
    expect(await take([21])).toEqual([2, 3, 20, 21]);
    room = 1;
    await expect(take([22])).rejects.toThrow('cannot write');
    expect(await take([])).toEqual([3, 20, 21]);
  });

  test('are listed as often, however many there are', async () => {
    const { destination, take } = dumpsOn(shelf);
    await take(from(1, 5));
    const listings = [vi.spyOn(destination, 'list'), vi.spyOn(destination, 'listFiles')];
    await take([6]);
    expect(listings.map(({ mock }) => mock.calls.length)).toEqual([0, 3]);
  });
});

test('a dump goes only for a good one of its own cluster', async () => {
  const { dumps, folder, latest, setDay, take } = dumpsOn(MACHINE_SHELF);
  const retention = retentionOf(DAY_MS, DAY_MS, 1);
  await expect(latest()).rejects.toThrow('has no backup');
  await take([2], { retention });
  mkdirSync(join(folder, 'dumps', '2099-01-01T000000Z_11111111_crashed'));
  expect(await latest()).toBe(2);
  setDay(1);
  await expect(latest()).rejects.toThrow('only backups from the future');
  setDay(4);
  const cut = async () => ({ pieces: [Buffer.from('SLOTCACHE-DUMP 1\n')] });
  await expect(dumps.add(CLUSTER, 'a', cut, retention)).rejects.toThrow('incomplete');
  expect(await take([6], { cluster: '2'.repeat(40), retention })).toEqual([2, 6]);
  expect(readdirSync(join(folder, 'dumps'))).toHaveLength(2);
  await expect(latest()).rejects.toThrow(/several clusters.*2030-01-03/s);
  expect(await take([8], { retention })).toEqual([6, 8]);
});

test('a series continues that of an older chart, and leaves other files alone', async () => {
  const { folder, take } = dumpsOn(seriesShelf('cache'));
  const others = ['cache-20290101T000000Z.dump.gz', 'cache-two-20290101T000000Z.dump'];
  for (const name of [...others, 'cache-20290101T000000Z.dump', 'cache-20290102T000000Z.dump.part'])
    writeFileSync(join(folder, name), '');
  await take([0], { retention: { keepMs: 0, count: 1, countMin: 1 } });
  expect(readdirSync(folder).filter((name) => !name.startsWith('.'))).toEqual([
    others[0],
    'cache-20300101T000000Z.dump',
    others[1],
  ]);
});
