/**
 * A mirror whose external side changes its masters, or moves slots between them.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { tagOfSlot } from '../../../src/parts/external';
import { RedisCluster, startSentinels } from '../../parts/external/servers';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { installedPeers } from '../../compatibility/peers/installed';
import { stopAll } from '../server/replicas';
import { SOON, startBareMirror } from './bare-mirror';

const settings = ['--notify-keyspace-events', 'EA'];
const keysOf = (slot: number) => Array.from({ length: 20 }, (_, i) => `{${tagOfSlot(slot)}}${i}`);
const FEEDS = ['replication', 'tracking', 'notifications'] as const;

afterEach(stopAll);

test.skipIf(oracleVersion === null)('each feed follows keys to a master that has no slot yet', async () => {
  const cluster = await RedisCluster.start({ settings });
  const added = await cluster.addMaster();
  const keys = keysOf(7);
  for (const key of keys) await cluster.say('SET', key, '0');
  const mirrors = await Promise.all(
    FEEDS.map((feed, i) => startBareMirror({ port: cluster.port, kind: 'cluster', feed, id: `${i}`.repeat(40) })),
  );
  for (const { follows } of mirrors) await follows({ total: 20, topology: { kind: 'cluster' } });
  const [first, ...others] = mirrors;
  // No master with slots has an event for this key.
  await added.say('CLUSTER', 'SETSLOT', '7', 'IMPORTING', cluster.idOf(cluster.masters[0]));
  await cluster.masters[0].say('CLUSTER', 'SETSLOT', '7', 'MIGRATING', cluster.idOf(added));
  keys.push(`${keys[0]}new`);
  await cluster.say('SET', keys.at(-1)!, '0');
  await first.switchTo('target-first');
  expect(await first.own.say('DBSIZE')).toBe(21);

  // The first mirror writes to the cluster while the slot moves, and the others read from it.
  let count = 0;
  const between = async () => {
    const values = keys.map(() => String(count + 1));
    count++;
    for (const key of keys) await first.own.say('INCR', key);
    for (const { own } of others) await expect.poll(() => own.say('MGET', ...keys), SOON).toEqual(values);
  };
  await cluster.moveSlot(7, added, { batch: 5, between });
  await between();
  await first.switchTo('source-first');
});

for (const { name, server } of installedPeers().filter((peer) => /^(redis-8\.[4-9]|valkey-9)/.test(peer.name))) {
  test(`a slot that ${name} moves at once behind a scan is copied, and the copy does not begin again`, async () => {
    const cluster = await RedisCluster.start({ program: server, settings });
    const [to, , from] = cluster.masters;
    for (const [i, feed] of FEEDS.entries()) {
      const slot = String(16_000 + i);
      const keys = keysOf(Number(slot));
      for (const key of keys) await cluster.say('SET', key, 'v');
      const { follows, log, mirror, own } = await startBareMirror({ port: cluster.port, kind: 'cluster', feed });
      await follows();
      await own.say('DEL', ...keys);
      const move = async () => {
        if (name.startsWith('redis')) await to.say('CLUSTER', 'MIGRATION', 'IMPORT', slot, slot);
        else await from.say('CLUSTER', 'MIGRATESLOTS', 'SLOTSRANGE', slot, slot, 'NODE', cluster.idOf(to));
        await expect.poll(() => from.say('GET', keys[0]).catch(String), SOON).toContain('MOVED');
      };
      const { client } = mirror.external.ownerOf(0, Buffer.from(keys[0]))!;
      const send = client.send.bind(client);
      let moved: Promise<void> | undefined;
      vi.spyOn(client, 'send').mockImplementation(async (commands, ...rest) => {
        if (commands.at(0)?.[0] === 'SCAN') await (moved ??= move());
        return send(commands, ...rest);
      });
      // No feed names keys that were imported before it began.
      const muted = mirror.external.servers.map((each) => vi.spyOn(each, 'changed').mockReturnValue());
      mirror.copyAll('the test');
      log.length = 0;
      await follows();
      expect([feed, await own.say('EXISTS', ...keys)]).toEqual([feed, keys.length]);
      for (const spy of muted) spy.mockRestore();
      await to.say('DEL', keys[0]);
      await expect.poll(() => own.say('EXISTS', ...keys), SOON).toBe(keys.length - 1);
      expect(log.filter((line) => line.includes('compared again'))).toEqual([]);
      mirror.stop();
    }
  });
}

test.skipIf(oracleVersion === null)('a switch does not trust a master that Sentinel has just replaced', async () => {
  const { failOver, port, replica } = await startSentinels();
  const { follows, own, switchTo } = await startBareMirror({ port, kind: 'sentinel', masterName: 'shop' });
  await follows();
  await failOver('alive');
  await replica.say('SET', 'a', '1');
  await switchTo('target-first');
  expect(await own.say('GET', 'a')).toBe('1');
});
