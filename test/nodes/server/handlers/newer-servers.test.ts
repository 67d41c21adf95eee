/**
 * What follows newer versions of Redis and Valkey, and needs files or replicas, so that no transcript can show it.
 */
import { existsSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { analyse } from '../../../platform/analysis/analyse';
import { follow, OwnPeer, stopAll, stopLater } from '../replicas';

afterEach(stopAll);

test('BGSAVE CANCEL ends a scheduled or running save, which leaves no file and is no failure', async () => {
  const peer = stopLater(await OwnPeer.start());
  await peer.say('SET', 'a', '1');
  for (const line of ['MULTI', 'BGSAVE', 'BGSAVE CANCEL']) await peer.say(...line.split(' '));
  expect(await peer.say('EXEC')).toEqual(['Background saving scheduled', 'Scheduled background saving cancelled']);
  const replies = await Promise.all([peer.say('BGSAVE'), peer.say('BGSAVE', 'CANCEL')]);
  expect(replies).toEqual(['Background saving started', 'Background saving cancelled']);
  expect(await peer.say('INFO', 'persistence')).toMatch(/rdb_bgsave_in_progress:0.*rdb_last_bgsave_status:ok/s);
  expect(existsSync(join(peer.directory, 'dump.rdb'))).toBe(false);
});

test('a replica redirects the writes of a client that has that capability', async () => {
  const [master, replica] = [stopLater(await OwnPeer.start()), stopLater(await OwnPeer.start())];
  await follow(replica, master);
  await expect(replica.say('SET', 'a', '1')).rejects.toThrow('READONLY');
  await replica.say('CLIENT', 'CAPA', 'redirect');
  await expect(replica.say('SET', 'a', '1')).rejects.toThrow(`REDIRECT 127.0.0.1:${master.port}`);
  expect(await replica.say('GET', 'a')).toBeNull();
  expect(await replica.say('CLIENT', 'INFO')).toContain(' capa=r ');
});

test('the default version spells the scores of a digest as Redis 7.0 does', async () => {
  const peer = stopLater(await OwnPeer.start());
  await peer.say('ZADD', 'z', '0.1', 'a');
  const usual = await peer.say('DEBUG', 'DIGEST');
  for (const [version, isSame] of Object.entries({ '7.0.15': true, '7.2.5': false, '8.8.0': false })) {
    await peer.say('CONFIG', 'SET', 'redis-version', version);
    expect((await peer.say('DEBUG', 'DIGEST')) === usual, version).toBe(isSame);
  }
});

test('the analysis knows our file in an RDB version that Redis 8 writes too', async () => {
  const peer = stopLater(await OwnPeer.start());
  await peer.say('HSETEX', 'h', 'EX', '1000', 'FIELDS', '1', 'a', 'b');
  await peer.say('SAVE');
  const file = readFileSync(join(peer.directory, 'dump.rdb'));
  expect(file.toString('latin1', 0, 9)).toBe('REDIS0012');
  expect(analyse(file).models).toEqual(['slotcache']);
});
