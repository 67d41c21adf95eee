/**
 * The console's list of scheduled backups, with a destination that hangs, fails, or has the backups of others.
 */
import { expect, test, vi } from 'vitest';
import { realWorld } from '../../../src/base';
import { Dumps } from '../../../src/operations';
import type { Destination } from '../../../src/operations/backup/destinations/destination';
import { backupLister } from '../../../src/platform/admin/single/backup-list';
import { VirtualTime } from '../../sim/virtual-time';

const CLUSTER = 'aaaaaaaa-1234';

function listerOf(listFiles: Destination['listFiles']) {
  const time = new VirtualTime(Date.parse('2027-01-04T00:00:00Z'));
  const context = { world: realWorld(), signal: new AbortController().signal, report: () => undefined };
  const dumps = new Dumps({ name: '/mnt/backups', listFiles } as Destination, context);
  return { time, list: backupLister(time, async () => dumps) };
}

test('the last backup is neither that of another cluster nor one from the future', async () => {
  const names = ['2030-01-01T000000Z_aaaaaaaa_a', '2027-01-03T000000Z_bbbbbbbb_a', '2027-01-02T000000Z_aaaaaaaa_a'];
  const files = names.map((entry) => ({ entry, path: `dumps/${entry}/cache.dump`, bytes: 99 }));
  const note = { entry: names[2], path: `dumps/${names[2]}/number-1-keys-7`, bytes: 0 };
  expect(await listerOf(async () => [...files, note]).list(CLUSTER)).toMatchObject({
    lastAtMs: Date.parse('2027-01-02T00:00:00Z'),
    backups: [{ isOwn: true }, { isOwn: false, keys: null }, { name: names[2], isOwn: true, keys: 7, bytes: 99 }],
  });
});

test('a destination that hangs is asked once, and its late answer serves the next request', async () => {
  let answer = (): void => undefined;
  const listFiles = vi.fn(() => new Promise<never[]>((resolve) => (answer = () => resolve([]))));
  const { list, time } = listerOf(listFiles);
  for (let i = 0; i < 3; i++) {
    const listing = list(CLUSTER);
    time.run(60_000);
    await expect(listing).rejects.toThrow('the destination did not answer in time');
  }
  answer();
  await new Promise(setImmediate);
  expect(await list(CLUSTER)).toMatchObject({ backups: [], lastAtMs: null });
  expect(listFiles).toHaveBeenCalledTimes(1);
});

test('a destination that has failed is asked again', async () => {
  const { list, time } = listerOf(vi.fn().mockRejectedValueOnce(new Error('no such bucket')).mockResolvedValue([]));
  await expect(list(CLUSTER)).rejects.toMatchObject({
    code: 'unavailable',
    message: expect.stringContaining('no such bucket'),
  });
  time.run(60_000);
  expect(await list(CLUSTER)).toMatchObject({ backups: [] });
});
