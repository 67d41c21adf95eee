/**
 * The feeds of a mirror, at real servers that refuse what managed services refuse.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { Endpoint, Topology } from '../../../src/parts/external';
import { probeFeeds } from '../../../src/nodes/mirror/feeds/probe';
import type { FeedName } from '../../../src/slots';
import { CLOUDS, startRedis, startSentinels, without } from '../../parts/external/servers';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { stopAll, type Peer } from '../server/replicas';
import { HOST, SOON, startBareMirror, startCloudProxy } from './bare-mirror';
import { startStage, startWriters } from './stage';

const events = (letters: string) => ['--notify-keyspace-events', letters];
const HIDDEN_CONFIG = [...without('PSYNC', 'CLIENT'), '--rename-command', 'CONFIG', 'HIDDEN'];
const sparse = (text: string) => text.replaceAll(/cmdstat_|db\d+:|rdb_|run_id/g, (name) => 'x'.repeat(name.length));
const has = (peer: Peer, key: string, value: string | null) =>
  expect.poll(() => peer.say('GET', key), SOON).toBe(value);

function probe({ port }: { port: number }, wanted?: FeedName) {
  const world = realWorld();
  const address = { host: HOST, port };
  return probeFeeds(world, Endpoint.with(world, address, null), Topology.single(address), wanted);
}

afterEach(stopAll);

describe.skipIf(oracleVersion === null)('a whole move', () => {
  test.each([
    ['Memorystore', 'KA'],
    ['Tencent', 'EA'],
    ['Tair', 'AKEm'],
    ['Sentinel', ''],
  ] as const)('from %s and back loses no write', async (name, letters) => {
    const sentinel = name === 'Sentinel' ? await startSentinels() : null;
    const external =
      name === 'Sentinel' ? sentinel!.replica : await startRedis({ settings: [...CLOUDS[name], ...events(letters)] });
    const { begin, isVerified, must, proxies, shows } = await startStage({ isPatient: true });
    await begin('from', sentinel ?? external);
    await shows({ feed: sentinel ? 'replication' : 'notifications' });
    const writers = startWriters(proxies);
    await writers.advance();
    await must('dualwrite set-mode target-first');
    await sentinel?.failOver('kill');
    await writers.advance();
    await shows({ state: 'following', problem: '' });
    await isVerified();
    await must('dualwrite set-mode source-first');
    await writers.check(external);
    await isVerified();
  });
});

describe.skipIf(oracleVersion === null)('a feed', () => {
  test('is probed by events that really arrive, however it is refused', async () => {
    const open = await startRedis({ settings: events('EA') });
    const narrow = await startRedis({ settings: [...CLOUDS.Tair, ...events('Eg$lsht')] });
    const answering = (word: string, reply: string | null) =>
      startCloudProxy(open.port, (text, client) => {
        if (!text.includes(word)) return text;
        if (reply === null) client.destroy();
        else client.write(reply);
        return '';
      });
    const refusing = await Promise.all([null, '', '-DENIED no\r\n', '+OK\r\n'].map((each) => answering('PSYNC', each)));
    const oneShardMute = await startCloudProxy(open.port, String, (text) => text.replaceAll('marker:{a', 'marker:{b'));
    const results = await Promise.all([
      probe(open),
      ...refusing.map((each) => probe(each)),
      probe(await answering('TRACKING', '+OK\r\n'), 'tracking'),
      probe(await answering('HELLO', ''), 'tracking'),
      probe(oneShardMute, 'notifications'),
      probe(oneShardMute, 'replication'),
      probe(narrow),
    ]);
    expect(results.map((each) => each.at(-1)!).map(({ feed, reason, works }) => (works ? feed : reason))).toEqual([
      'replication',
      ...refusing.map(() => 'tracking'),
      ...['not arrive', 'does not answer', 'not arrive', 'not arrive', '(classes z)'].map((text) =>
        expect.stringContaining(text),
      ),
    ]);
    expect([await open.say('DBSIZE'), await narrow.say('DBSIZE')]).toEqual([0, 0]);
  });

  test.each([
    ['full', String],
    ['sparse', sparse],
  ])('by notifications covers changes without events, with a %s INFO', async (_, back) => {
    const source = await startRedis({ settings: [...CLOUDS.Tair, ...without('TIME'), ...events('EA')] });
    for (const line of ['SELECT 3', 'SET a three', 'SELECT 0', 'SET a zero']) await source.say(...line.split(' '));
    const { follows, mirror, own, switchTo } = await startBareMirror(await startCloudProxy(source.port, String, back));
    await follows({ feed: 'notifications' });
    await source.say('SWAPDB', '0', '3');
    await has(own, 'a', 'three');
    for (const line of ['FLUSHALL', 'XADD s 1-0 f v', 'XGROUP CREATE s g 0', 'XREADGROUP GROUP g c STREAMS s >'])
      await source.say(...line.split(' '));
    await expect.poll(() => own.say('KEYS', '*'), SOON).toEqual(['s']);
    await follows();
    await source.say('XACK', 's', 'g', '1-0');
    await switchTo('target-first');
    expect(await own.say('XPENDING', 's', 'g', '-', '+', '9')).toEqual([]);
    mirror.stop();
    await expect.poll(() => source.say('KEYS', '*'), SOON).toEqual(['s']);
  });

  test('by notifications that are narrowed is a problem until they are complete again', async () => {
    const source = await startRedis({ settings: [...HIDDEN_CONFIG, ...events('EA')] });
    const { follows, own, reports, switchTo } = await startBareMirror({ port: source.port });
    const set = (letters: string) => source.say('HIDDEN', 'SET', 'notify-keyspace-events', letters);
    await follows();
    await set('Egx');
    await source.say('SET', 'a', '1');
    await reports({ problem: expect.stringContaining('classes $lshzt') });
    await set('EA');
    await follows({ total: 1 });
    await Promise.all([set(''), source.say('SET', 'b', '2'), set('EA')]);
    await switchTo('target-first');
    expect(await own.say('MGET', 'a', 'b')).toEqual(['1', '2']);
  });

  test.each([
    ['full', String],
    ['sparse', sparse],
  ])('none loses no write at a switch, with a %s INFO', async (kind, back) => {
    const source = await startRedis({ settings: CLOUDS.Tair });
    await source.say('MSET', 'a', '1', 'b', '1');
    const { port } = await startCloudProxy(source.port, String, back);
    const { follows, log, own, switchTo } = await startBareMirror({ port, feed: 'none' });
    await follows({ feed: 'none', total: 2 });
    await Promise.all([source.say('INCR', 'a'), source.say('DEL', 'b')]);
    await switchTo('target-first');
    expect([await own.say('INCR', 'a'), await own.say('GET', 'b')]).toEqual([3, null]);
    await switchTo('source-first');
    expect(await source.say('GET', 'a')).toBe('3');
    log.length = 0;
    await switchTo('target-first');
    expect(log.join().includes('compared again')).toBe(kind === 'sparse');
  });

  test('by notifications notices evictions that have no event', async () => {
    const limits = ['--maxmemory', '6mb', '--maxmemory-policy', 'volatile-ttl'];
    const source = await startRedis({ settings: [...CLOUDS.Tair, ...events('Eg$lshzt'), ...limits] });
    await source.say('SET', 'a', '1', 'EX', '50');
    const { follows, log, own } = await startBareMirror({ port: source.port });
    await follows({ copied: 1 });
    await Promise.all([source.say('SETRANGE', 'large', '8000000', 'x'), source.say('DEL', 'large')]);
    await has(own, 'a', null);
    expect(log.join()).toContain('add e to its notify-keyspace-events');
  });

  test('is needed at a source, but not at a target', async () => {
    const external = await startRedis({ settings: without('PSYNC', 'CLIENT', 'SELECT') });
    const problem = expect.stringMatching(/set notify-keyspace-events.*--feed none/);
    const refused = await startBareMirror({ port: external.port, phase: 'starting' });
    await refused.reports({ state: 'refused', problem });
    const { follows, own, reports, switchTo } = await startBareMirror({ port: external.port, external: 'target' });
    await follows();
    for (const line of ['SET a 1', 'COPY a a DB 2']) await own.say(...line.split(' '));
    await reports({ problem: expect.stringContaining('has no database 2') });
    for (const line of ['SELECT 2', 'DEL a', 'SELECT 0']) await own.say(...line.split(' '));
    await external.say('FLUSHALL');
    await switchTo('target-first');
    expect(await external.say('INCR', 'a')).toBe(2);
    await reports({ problem });
    await external.say('CONFIG', 'SET', 'notify-keyspace-events', 'AKE');
    await has(own, 'a', '2');
  });
});

test.skipIf(oracleVersion === null).each(['without CLIENT', 'that kills only by address'])(
  'a late write does not overtake at a server %s',
  async (kind) => {
    const target = await startRedis({ settings: kind === 'without CLIENT' ? without('CLIENT') : [] });
    let deliver: (() => void) | undefined;
    const { port } = await startCloudProxy(target.port, (text, _, server) => {
      if (deliver !== undefined || !text.includes('older')) return text.replace('\r\nID\r\n', '\r\nXX\r\n');
      deliver = () => server.write(text, 'latin1');
      return '';
    });
    const { follows, own, reports } = await startBareMirror({ port, external: 'target' }, { 'server-timeout': '500' });
    await follows();
    await own.say('SET', 'a', 'older');
    await expect.poll(() => deliver, SOON).toBeDefined();
    await own.say('SET', 'a', 'newer');
    if (kind === 'without CLIENT') await reports({ problem: expect.stringContaining('earlier connection') });
    else await has(target, 'a', 'newer');
    deliver!();
    await own.say('SET', 'b', '1');
    await has(target, 'b', '1');
    expect(await target.say('GET', 'a')).toBe('newer');
  },
);
