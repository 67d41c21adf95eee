/**
 * What the redis-server on the PATH may be too old to show, with the installed versions (installed.ts): scripts as in
 * Redis 7.2 and types that we lack. MIGRATE is tried with all versions.
 */
import { afterEach, describe, expect, onTestFinished, test } from 'vitest';
import { LuaTrial, SUBJECTS } from '../../fuzz/lua/trial';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { SEED } from '../oracle/oracle-stage';
import { follow, infoOf, OwnPeer, stopAll, stopLater, untilEqual, type Peer } from '../../nodes/server/replicas';
import { installedPeers } from './installed';

const KEYS = Array.from({ length: 600 }, (_, i) => `{k}${i}`);

const migrate = (from: Peer, to: Peer): Promise<unknown> =>
  from.say('MIGRATE', '127.0.0.1', String(to.port), '', '0', '9000', 'KEYS', ...KEYS);

afterEach(stopAll);

test('a script reads a million elements with the default settings', async () => {
  const ours = stopLater(await OwnPeer.start({ 'busy-reply-threshold': '0' }));
  await ours.say('EVAL', "for i = 1, 1e6 do redis.call('HSET', 'h', ('m'):rep(44) .. 1e6 + i, i) end", '0');
  expect(await ours.say('EVAL', "return #redis.call('HGETALL', 'h')", '0')).toBe(2e6);
  await ours.say('CONFIG', 'SET', 'lua-memory-limit', '1mb');
  await expect(ours.say('EVAL', "return ('x'):rep(1e7)", '0')).rejects.toThrow("raise 'lua-memory-limit'");
  expect(ours.log.join()).toContain("raise 'lua-memory-limit'");
});

describe.each(installedPeers())('$name', (installed) => {
  const { level, name } = installed;

  test.runIf(level >= 7.2)('scores have the same texts and digests', async () => {
    const peers = [stopLater(await OwnPeer.start({ 'redis-version': '7.2.0' })), await installed.start()];
    for (const score of [
      '0.1',
      '3',
      '1e8',
      '1766e15',
      '-4611686018427387904',
      '5e18',
      '1e-7',
      '123456.7890123',
      'inf',
    ]) {
      const ask = (peer: Peer): Promise<unknown> =>
        Promise.all([peer.say('ZADD', 'z', score, 'a'), peer.say('ZSCORE', 'z', 'a'), peer.say('DEBUG', 'DIGEST')]);
      expect(await ask(peers[0]), score).toEqual(await ask(peers[1]));
    }
  });

  test.each(level < 7 ? ['no'] : ['no', 'yes'])('MIGRATE there and back, cluster-enabled %s', async (cluster) => {
    const ours = stopLater(await OwnPeer.start({ 'rdb-version': level < 7 ? '9' : '10' }));
    const replica = stopLater(await OwnPeer.start());
    const theirs = await installed.start(
      cluster === 'no' ? [] : ['--cluster-enabled', 'yes', '--cluster-port', String(freePort())],
    );
    if (cluster === 'yes') {
      await theirs.say('CLUSTER', 'ADDSLOTSRANGE', '0', '16383');
      await until(async () => String(await theirs.say('CLUSTER', 'INFO')).includes('cluster_state:ok'));
    }
    await follow(replica, ours);
    await Promise.all(KEYS.map((key, i) => ours.say(['HSET', 'RPUSH', 'SADD', 'ZADD'][i % 4], key, '1.5', key)));
    await ours.say('EXPIRE', KEYS[0], '1000');
    const digest = await ours.say('DEBUG', 'DIGEST');
    expect([await migrate(ours, theirs), await ours.say('DBSIZE')]).toEqual(['OK', 0]);
    expect([await migrate(theirs, ours), await theirs.say('DBSIZE')]).toEqual(['OK', 0]);
    await untilEqual(ours, replica);
    expect(await replica.say('DEBUG', 'DIGEST')).toBe(digest);
  });

  test.runIf(name.startsWith('redis-7.2'))('random scripts have the same replies', async () => {
    const trial = new LuaTrial((await installed.start()).port);
    onTestFinished(() => trial.close());
    for (let seed = SEED; seed < SEED + 4 * SUBJECTS.length; seed++) {
      if (SUBJECTS[seed % SUBJECTS.length].runs !== 'in lua5.1') expect.soft(await trial.round(seed, 300)).toBeNull();
    }
  });

  test.runIf(level >= 8.8).each(['disabled', 'swapdb'])(
    'a replica skips unknown types, diskless load %s',
    async (mode) => {
      const master = await installed.start();
      const replica = stopLater(await OwnPeer.start({ 'skip-unknown-keys': 'yes', 'repl-diskless-load': mode }));
      const write = async (id: number): Promise<void> => {
        const lines = [
          `VADD v VALUES 2 1 ${id} e${id}`,
          'MULTI',
          `ARINSERT a x 5 1.5 ${'y'.repeat(99)}`,
          'INCR n',
          'EXEC',
        ];
        for (const line of lines) await master.say(...line.split(' '));
      };
      await replica.say('SET', 'old', '1');
      await write(1);
      await follow(replica, master);
      await write(2);
      await until(async () => (await replica.say('GET', 'n')) === '2');
      expect(await infoOf(replica, 'slotcache_skipped_keys')).toBe('2');
      expect(await infoOf(replica, 'slotcache_skipped_commands')).toBe('2');
    },
  );
});
