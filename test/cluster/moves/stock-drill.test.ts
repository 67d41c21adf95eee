/**
 * Slots move from and to groups of stock servers.
 */
import { afterEach, describe, expect, test } from 'vitest';
import { Bytes } from '../../../src/base';
import { slotOf } from '../../../src/slots';
import { NO_EXPIRY } from '../../../src/storage';
import { addressOf, startWriters } from '../../nodes/mirror/stage';
import { oracleVersion, SEED } from '../../compatibility/oracle/oracle-stage';
import { installedPeers } from '../../compatibility/peers/installed';
import { contentsOf, write } from '../../compatibility/peers/workload';
import { RedisPeer, stopAll, stopLater, type Peer } from '../../nodes/server/replicas';
import { fill, startMoveStage } from './stage';

const SLOT = slotOf('t');
const AT_ONCE = ['--repl-diskless-sync-delay', '0'];
const redis = async (...settings: string[]): Promise<Peer> =>
  stopLater(await RedisPeer.start([...AT_ONCE, ...settings]));
const KINDS = [
  { name: 'redis-server', level: 7, start: () => redis() },
  ...installedPeers().map((peer) => ({
    name: peer.name,
    level: Math.min(7, peer.level),
    start: (): Promise<Peer> => peer.start(AT_ONCE),
  })),
].filter(({ level }) => level >= 6.2);

afterEach(stopAll);

/** Without the keys that the random commands have given a short life, and without the times of consumers. */
async function lastingContentsOf(peer: Peer, level: number): Promise<Record<string, string>> {
  const isLasting = ([, text]: [string, string]) =>
    !(text.startsWith('true') || (Number.parseInt(text) > 0 && Number.parseInt(text) < Date.now() + 600_000));
  const entries = Object.entries(await contentsOf(peer, level)).filter(isLasting);
  return Object.fromEntries(entries.map(([key, text]) => [key, text.replaceAll(/\d{13,}/g, 'time')]));
}

describe.skipIf(oracleVersion === null)('stock servers', () => {
  test('a whole database moves to a stock group, and back through a relay', async () => {
    const { addGroup, must, ours, proxies } = await startMoveStage();
    const masters = [await addGroup(await ours()), await addGroup([await redis()])];
    const sizes = () => Promise.all(masters.map((master) => master.say('DBSIZE')));
    const via = `--via ${addressOf((await ours())[0])}`;
    await fill(proxies[0], 500);
    await must('databases set 0 whole');
    await must('databases move 0 2');
    await expect.poll(sizes).toEqual([0, 500]);
    await must(`databases move 0 1 ${via}`);
    await expect.poll(sizes).toEqual([500, 0]);
  });

  test.each(KINDS)('$name gives slots to ours and to its own kind, and takes them back', async ({ level, start }) => {
    const { addGroup, ctl, must, ours, proxies } = await startMoveStage();
    const masters = [
      await addGroup([await start()]),
      await addGroup(await ours(2)),
      await addGroup([await start(), await start()]),
    ];
    const via = `--via ${addressOf((await ours())[0])}`;
    await must('settings set move-batch-slots 256');
    await write(proxies[0], SEED, level);
    for (const database of [0, 1, 2]) await must(`databases divide ${database}`);
    const before = await lastingContentsOf(proxies[0], level);
    expect(Object.keys(before).length).toBeGreaterThan(20);
    const writers = startWriters(proxies.slice(1));
    expect(await ctl('slots move 0-511 2')).toMatch(/^1 .*group 1 is of stock servers.*--via/);
    await must(`slots move 0-511 2 ${via}`);
    if (level < 7) {
      expect(await ctl('slots move 0-511 3')).toMatch(/^1 [^]*a target needs 7.0 or later/);
      await must(`slots move 512-1023 2 ${via}`);
    } else {
      await must(`slots move 0-1023 3 ${via}`);
      await must(`rebalance --yes ${via}`);
    }
    await writers.check(proxies[1]);
    expect(await lastingContentsOf(proxies[0], level)).toMatchObject(before);
    const keys = await Promise.all(masters.map((master) => master.say('KEYS', '*') as Promise<string[]>));
    expect(new Set(keys.flat()).size).toBe(keys.flat().length);
  });

  test.each(KINDS.filter(({ level }) => level >= 7))(
    '$name gets all pending entries of a large stream',
    async (kind) => {
      const { addGroup, must, ours, proxies } = await startMoveStage();
      await addGroup(await ours(1, { 'stream-node-max-entries': '1' }));
      const target = await addGroup([await kind.start()]);
      const adds = Array.from({ length: 300 }, (_, i) => `XADD t ${i + 1} f v`);
      const reads = [
        'XGROUP CREATE t g 0',
        'XREADGROUP GROUP g c COUNT 9 STREAMS t >',
        'XGROUP CREATECONSUMER t g idle',
      ];
      const lines = [...adds, ...reads, 'XTRIM t MINID 4', 'XDEL t 6'];
      await Promise.all(lines.map((line) => proxies[0].say(...line.split(' '))));
      await must(`slots move ${SLOT} 2`);
      expect(await target.say('XPENDING', 't', 'g')).toEqual([9, '1-0', '9-0', [['c', '9']]]);
      expect(await target.say('XLEN', 't')).toBe(296);
    },
  );

  async function toStock(...settings: string[]) {
    const stage = await startMoveStage();
    await stage.addGroup(await stage.ours());
    await stage.must('settings set move-may-evict 1');
    return { ...stage, target: await stage.addGroup([await redis(...settings)]) };
  }

  /** The hand-over waits for a replica, until `finish`. */
  async function copying(prepare: (proxy: Peer) => Promise<unknown>) {
    const stage = await toStock();
    await stage.must(`slots move ${SLOT + 1} 2`);
    await prepare(stage.proxies[0]);
    await stage.must('groups add 2 127.0.0.1:1 --no-check');
    await stage.must(`slots move ${SLOT} 2 --no-wait`);
    await stage.waitsBecause(/no replica of group 2 confirms/);
    async function finish(): Promise<void> {
      await stage.must('groups remove 2 127.0.0.1:1');
      await stage.must('moves wait');
    }
    return { ...stage, finish };
  }

  test('keys that a target has in the slots already are removed only with --clear', async () => {
    const { ctl, must, proxies, target } = await toStock();
    await Promise.all([
      target.say('SET', '{t}stray', 'v'),
      target.say('SET', 'other', 'v'),
      proxies[0].say('SET', '{t}own', 'v'),
    ]);
    expect(await ctl(`slots move ${SLOT} 2`)).toMatch(`it has keys in slot ${SLOT} already; --clear removes them`);
    expect(await target.say('EXISTS', '{t}stray')).toBe(1);
    await must(`slots move ${SLOT} 2 --clear`);
    expect(((await target.say('KEYS', '*')) as string[]).sort()).toEqual(['other', '{t}own']);
  });

  test.each([
    [['--databases', '2'], /DB index is out of range/],
    [['--maxmemory', '2mb', '--maxmemory-policy', 'allkeys-lru'], /it evicts keys/],
  ])('a target with %j fails the move, and is emptied', async (settings, reason) => {
    const { ctl, ownerOf, proxies, target } = await toStock(...settings);
    await proxies[0].say('SELECT', '5');
    await fill(proxies[0], 3000, '{t}', 'v'.repeat(1000));
    expect(await ctl(`slots move ${SLOT} 2`)).toMatch(reason);
    expect([ownerOf('t'), await proxies[0].say('DBSIZE')]).toEqual([1, 3000]);
    expect(await target.say('INFO', 'keyspace')).not.toMatch(/db\d/);
  });

  test('KEYS and SCAN do not show arriving keys twice, and a flush of the target begins the copy again', async () => {
    const { finish, proxies, target } = await copying((proxy) => fill(proxy, 100, '{t}'));
    expect([await target.say('DBSIZE'), ((await proxies[0].say('KEYS', '*')) as string[]).length]).toEqual([100, 100]);
    const [next] = (await proxies[0].say('SCAN', '0', 'COUNT', '1000')) as [string];
    expect(await proxies[0].say('SCAN', next, 'COUNT', '1000')).toEqual(['0', []]);
    await target.say('FLUSHALL');
    await finish();
    expect(await proxies[0].say('DBSIZE')).toBe(100);
  });

  test('a key that the target has expired too early is not lost, and not left in part', async () => {
    const { finish, proxies, target } = await copying((proxy) => proxy.say('HSET', '{t}hash', 'a', '1'));
    await proxies[0].say('PEXPIRE', '{t}hash', '1900');
    await expect.poll(() => target.say('PTTL', '{t}hash')).toBeGreaterThan(0);
    await target.say('DEL', '{t}hash');
    await Promise.all([proxies[0].say('HSET', '{t}hash', 'b', '2'), proxies[0].say('PERSIST', '{t}hash')]);
    await finish();
    expect([await target.say('HGETALL', '{t}hash'), await target.say('TTL', '{t}hash')]).toEqual([
      ['a', '1', 'b', '2'],
      -1,
    ]);
  });

  test('a relay must be empty, in no group, and allowed to replicate', async () => {
    const { addGroup, ctl, must, ours, waitsBecause } = await startMoveStage();
    await addGroup([await redis('--rename-command', 'PSYNC', '', '--rename-command', 'SYNC', '')]);
    const [member, [relay, used]] = [await addGroup(await ours()), await ours(2)];
    expect(await ctl(`slots move 1 2 --via ${addressOf(member)}`)).toMatch(/is in a group/);
    used.node.strings.set(used.node.keyspace.database(0), Bytes.of('key'), Bytes.of('v'), NO_EXPIRY);
    expect(await ctl(`slots move 1 2 --via ${addressOf(used)}`)).toMatch(/the relay has keys/);
    await must(`slots move 1 2 --no-wait --via ${addressOf(relay)}`);
    await waitsBecause(/the relay is not yet a replica/);
  });
});
