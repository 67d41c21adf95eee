/**
 * Whole moves by dual write, with each kind of server on the other side.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { connectTo } from '../../harness/daemon';
import { oracleVersion, SEED } from '../../compatibility/oracle/oracle-stage';
import { installedPeers } from '../../compatibility/peers/installed';
import { contentsOf, write } from '../../compatibility/peers/workload';
import { startPeers } from '../proxy/over-tcp';
import { infoOf, RedisPeer, stopAll, stopLater, type Peer } from '../server/replicas';
import { addressOf, startControl, startMirror, startStage, startWriters } from './stage';

const MANAGED = ['PSYNC', 'SYNC', 'CONFIG'].flatMap((name) => ['--rename-command', name, '']);
const LIBRARY = "#!lua name=answers\nredis.register_function('answer', function() return 42 end)";
const KINDS: { name: string; level: number; feed: string; start: () => Promise<Peer> }[] = [
  { name: 'cache-server', level: 7.4, feed: 'replication', start: async () => (await startPeers(1))[0] },
  {
    name: 'another cluster',
    level: 7.4,
    feed: 'tracking',
    start: async () => (await startStage({ isPatient: true })).proxies[0],
  },
  { name: 'redis-server', level: 7, feed: 'replication', start: async () => stopLater(await RedisPeer.start()) },
  {
    name: 'redis-server without PSYNC',
    level: 7,
    feed: 'tracking',
    start: async () => stopLater(await RedisPeer.start(MANAGED)),
  },
  ...installedPeers()
    .filter(({ level }) => level >= 6.2)
    .flatMap((peer) => [
      { name: peer.name, level: peer.level, feed: 'replication', start: () => peer.start() },
      { name: `${peer.name} without PSYNC`, level: peer.level, feed: 'tracking', start: () => peer.start(MANAGED) },
    ]),
];

afterEach(stopAll);

for (const { feed, level, name, start } of KINDS) {
  describe.skipIf(name.startsWith('redis-server') && oracleVersion === null)(name, () => {
    test('values of all types move in, and back again', async () => {
      const [external, { begin, isVerified, must, proxies, shows }] = [
        await start(),
        await startStage({ isPatient: true }),
      ];
      const expectSame = async (direct: Peer) => {
        const difference = async () => {
          const [a, b] = [await contentsOf(proxies[0], level), await contentsOf(direct, level)].map(withoutTimes);
          return Object.keys({ ...a, ...b })
            .filter((key) => a[key] !== b[key])
            .map((key) => [key, a[key]?.slice(0, 400), b[key]?.slice(0, 400)]);
        };
        await expect.poll(difference).toEqual([]);
      };
      await write(external, SEED, level);
      await begin('from', external);
      await shows({ feed });
      await write(external, SEED + 1, level);
      await isVerified();
      if (level >= 7) await proxies[0].say('FUNCTION', 'LOAD', LIBRARY);
      await must('dualwrite set-mode target-first');
      await expectSame(external);
      if (level >= 7) expect(await proxies[0].say('FCALL', 'answer', '1', 'a')).toBe(42);
      await write(proxies[1], SEED + 2, level);
      await isVerified();
      await expectSame(external);
    });

    test('clients get no error and lose no write while the mode changes', async () => {
      const [external, { begin, isVerified, must, proxies }] = [await start(), await startStage()];
      const writers = startWriters(proxies);
      const popped = (await connectTo(proxies[0].port)).command('BLPOP', 'jobs', 0);
      await begin('to', external);
      await proxies[0].say('XGROUP', 'CREATE', 'events', 'g', '$', 'MKSTREAM');
      for (let i = 1; i <= 6; i++) {
        await proxies[0].say('XADD', 'events', `${i}-0`, 'f', 'v');
        await writers.advance();
        await isVerified();
        expect(String(await proxies[0].say('XREADGROUP', 'GROUP', 'g', 'c', 'STREAMS', 'events', '>'))).toBe(
          `events,${i}-0,f,v`,
        );
        await must(`dualwrite set-mode ${i % 2 === 1 ? 'target' : 'source'}-first`);
      }
      await proxies[1].say('RPUSH', 'jobs', 'job');
      expect(await popped).toEqual(['jobs', 'job']);
      await writers.check(external);
      await must('dualwrite stop');
      await writers.check(proxies[0]);
    });
  });
}

/** The verifier compares them, within its tolerance. */
function withoutTimes(contents: Record<string, string>): Record<string, string> {
  return Object.fromEntries(Object.entries(contents).map(([key, text]) => [key, text.replaceAll(/\d{13,}/g, 'time')]));
}

test('cachectl import copies, verifies and switches, and can be repeated', async () => {
  const [[external], { ctl, proxies }] = [await startPeers(1), await startStage()];
  await Promise.all(Array.from({ length: 3000 }, (_, i) => external.say('SET', `key:${i}`, 'v')));
  const line = `import ${addressOf(external)}`;
  expect(await ctl(line)).toMatch(/^0 (?:.*\n)*0 differing keys of 3000\nThe proxies use .* --switch$/);
  await proxies[0].say('SET', 'later', 'yes');
  // On a fast machine, the direct writes above are so recent that the switch waits for more of them.
  expect(await ctl(`${line} --switch`)).toMatch(
    /0 differing keys of 3001\n(?:waiting whether .*\n)*This cluster answers now/,
  );
  await proxies[0].say('SET', 'last', 'yes');
  expect([await proxies[1].say('DBSIZE'), await external.say('DBSIZE')]).toEqual([3002, 3001]);
  expect(await ctl(line)).toMatch(/^1 .*has keys/);
});

test('a whole database is copied to its one group, and back from it', async () => {
  const [[external], { begin, isVerified, must, servers }] = [await startPeers(1), await startStage()];
  await must('databases set 0 whole --group 2');
  for (const key of 'abcdefgh') await external.say('SET', key, 'v');
  await begin('from', external);
  await must('dualwrite set-mode target-first');
  for (const key of 'abcdefg') expect(await servers[1].say('DEL', key)).toBe(1);
  await expect.poll(() => external.say('KEYS', '*')).toEqual(['h']);
  await isVerified();
});

test('a dual write waits for a mirror that is just starting', async () => {
  const [[external], { follows, must }] = [await startPeers(1), await startControl()];
  const [server] = await startPeers(1, follows);
  for (const line of ['groups create 1', `groups add 1 ${addressOf(server)}`, 'slots spread 1']) await must(line);
  const started = must(`dualwrite start --from ${addressOf(external)}`);
  await new Promise((resolve) => setTimeout(resolve, 300));
  await startMirror(follows);
  await started;
});

test('changes of a large value are replayed, not copied', async () => {
  const [[external], { begin, proxies }] = [await startPeers(1), await startStage()];
  const [proxy] = proxies;
  await proxy.say('RPUSH', '{q}wait', ...Array.from({ length: 5000 }, () => String(Math.random())));
  await begin('to', external);
  const sentBytes = async () => Number(await infoOf(external, 'total_net_input_bytes'));
  const before = await sentBytes();
  for (let i = 0; i < 30; i++) {
    await proxy.say('RPOPLPUSH', '{q}wait', '{q}active');
    await proxy.say('LPUSH', '{q}wait', `job ${i}`);
    await expect.poll(() => external.say('LINDEX', '{q}wait', '0'), { interval: 5 }).toBe(`job ${i}`);
  }
  expect(await external.say('LRANGE', '{q}wait', '0', '-1')).toEqual(await proxy.say('LRANGE', '{q}wait', '0', '-1'));
  expect((await sentBytes()) - before).toBeLessThan(2 * before);
});

test('a SCAN misses no key across a switch in either direction', async () => {
  const [other, { begin, must, proxies }] = [await startStage(), await startStage()];
  await proxies[0].say('MSET', ...Array.from({ length: 1000 }, (_, i) => `k${i}`));
  await begin('to', other.proxies[0]);
  for (const mode of ['target-first', 'source-first']) {
    const seen = new Set<string>();
    for (let page = 0, cursor = '0'; page === 0 || cursor !== '0'; page++) {
      const [next, keys] = (await proxies[0].say('SCAN', cursor)) as [string, string[]];
      for (const key of keys) seen.add(key);
      cursor = next;
      if (page === 30) await must(`dualwrite set-mode ${mode}`);
    }
    expect(seen.size).toBe(500);
  }
});
