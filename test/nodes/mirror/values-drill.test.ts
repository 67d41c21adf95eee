/**
 * Values that DUMP and RESTORE cannot move: large ones, and those of a type or form that the other side lacks.
 */
import { afterEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { Transfer } from '../../../src/nodes/mirror/pieces/transfer';
import { NEWEST_REDIS, RedisCluster, startRedis, without } from '../../parts/external/servers';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { installedPeers } from '../../compatibility/peers/installed';
import { startPeers } from '../proxy/over-tcp';
import { infoOf, stopAll, type Peer } from '../server/replicas';
import { digestsOf, fill, keepChanging, LARGE_VALUES } from './large-values';
import { addressOf, startStage } from './stage';

const KEYS = Object.keys(LARGE_VALUES);
const IS_REDIS_8 = installedPeers().some(({ level, server }) => server === NEWEST_REDIS && level >= 8);
const OLDEST = installedPeers().find(({ level }) => level === 6.2);
/** The check before a start tries commands with a key that does not exist. */
const PROBES_MAX = 2;
const PATIENTLY = { timeout: 30_000 };

afterEach(stopAll);

async function callsOf(command: string, ...peers: Peer[]): Promise<number> {
  const texts = await Promise.all(peers.map((peer) => peer.say('INFO', 'commandstats')));
  return texts.reduce(
    (sum: number, text) => sum + Number(RegExp(`_${command}:calls=(\\d+)`).exec(String(text))?.[1] ?? 0),
    0,
  );
}

/** Runs `before` whenever the mirror is about to read a piece. */
function beforeEachPiece(before: (transfer: Transfer) => Promise<unknown>): void {
  const read = Reflect.get(Transfer.prototype, 'read');
  const spy = vi.spyOn(Transfer.prototype, 'read').mockImplementation(async function (this: Transfer, commands) {
    await before(this);
    return read.call(this, commands);
  });
  onTestFinished(() => spy.mockRestore());
}

describe.skipIf(oracleVersion === null)('large values that are written all the time', () => {
  test.each(['from', 'to'] as const)('are copied once %s a Redis, and not again after a switch', async (direction) => {
    const external = await startRedis();
    const { begin, ctl, proxies, servers, shows } = await startStage({ isPatient: true });
    const masters = servers.slice(0, 2);
    await fill(direction === 'from' ? external : proxies[0], KEYS);
    let stop = await keepChanging(direction === 'from' ? external : proxies[0], KEYS, IS_REDIS_8);
    await begin(direction, external);
    await stop();
    await shows({ queued: 0 });
    const built = await callsOf('rename', external, ...masters);
    stop = await keepChanging(proxies[0], KEYS, IS_REDIS_8);
    for (const mode of ['target-first', 'source-first', ...(direction === 'from' ? ['target-first'] : [])])
      await expect.poll(() => ctl(`dualwrite set-mode ${mode}`), PATIENTLY).toMatch(/^0 /);
    await stop();
    await shows({ queued: 0, failed: 0 });
    expect(await ctl('dualwrite verify')).toMatch(/^0 (?:.*\n)*0 differing keys of \d+$/);
    expect(await digestsOf(external, KEYS, IS_REDIS_8)).toEqual(await digestsOf(proxies[0], KEYS, IS_REDIS_8));
    expect(built).toBeGreaterThanOrEqual(KEYS.length);
    expect(await callsOf('rename', external, ...masters)).toBe(built);
    expect([await external.say('KEYS', '*draft*'), await proxies[0].say('KEYS', '*draft*')]).toEqual([[], []]);
  });

  test('allow a switch if the feed has only names, and the server no MEMORY', async () => {
    const external = await startRedis({ settings: without('PSYNC', 'SYNC', 'MEMORY') });
    const { begin, ctl, isVerified, proxies, shows } = await startStage({ isPatient: true });
    const keys = ['bull:mail:wait', 'ranks', 'stream'];
    await fill(external, keys);
    await begin('from', external);
    const stop = await keepChanging(proxies[0], keys);
    await isVerified();
    await expect.poll(() => ctl('dualwrite set-mode target-first'), PATIENTLY).toMatch(/^0 /);
    await stop();
    await shows({ queued: 0, failed: 0 });
    await isVerified();
    expect(await digestsOf(external, keys)).toEqual(await digestsOf(proxies[0], keys));
    expect(await callsOf('dump', external)).toBeLessThanOrEqual(PROBES_MAX);
  });

  test('reach a Redis Cluster, whatever their names are', async () => {
    const cluster = await RedisCluster.start();
    const { begin, isVerified, proxies, shows } = await startStage({ isPatient: true });
    const keys = ['odd}string', 'bull:mail:wait', '{s}set'];
    await fill(proxies[0], keys);
    const stop = await keepChanging(proxies[0], keys);
    await begin('to', cluster);
    await stop();
    await shows({ queued: 0, failed: 0 });
    await isVerified();
  });

  test.skipIf(OLDEST === undefined)('reach a Redis 6.2 that takes only short arguments', async () => {
    const external = await OLDEST!.start(['--proto-max-bulk-len', '1mb']);
    const { begin, isVerified, proxies, shows } = await startStage({ isPatient: true });
    const keys = ['hash', 'stream'];
    await fill(proxies[0], keys);
    const stop = await keepChanging(proxies[0], keys);
    await begin('to', external);
    await stop();
    await shows({ queued: 0, failed: 0 });
    await isVerified();
    expect(await digestsOf(external, keys)).toEqual(await digestsOf(proxies[0], keys));
    await proxies[0].say('HSETEX', 'session', 'EX', '1000', 'FIELDS', '1', 'a', 'b');
    await shows({ problem: expect.stringMatching(/lacks hash fields that expire.*"session"/) });
  });
});

test('the verifier finds one wrong element in a large value of each type, without DUMP', async () => {
  const [[external], { begin, ctl, isVerified, proxies, servers }] = [
    await startPeers(1),
    await startStage({ isPatient: true }),
  ];
  await fill(proxies[0], KEYS);
  await proxies[0].say('HSET', 'hash', 'field', 'text');
  await begin('to', external);
  const lines = ['SETBIT odd}string 70000007 1', 'LSET {q}ring -1 x', 'SPOP {s}set', 'SADD {s}set x', 'ZPOPMAX ranks'];
  for (const line of [...lines, 'ZADD ranks 4999 x', 'HEXPIRE hash 999 FIELDS 1 field', 'XCLAIM stream g b 0 1-4999'])
    await external.say(...line.split(' '));
  expect(await ctl('dualwrite verify')).toContain('6 differing keys of 8');
  await isVerified();
  for (const command of ['dump', 'restore'])
    expect(await callsOf(command, external, ...servers)).toBeLessThanOrEqual(PROBES_MAX);
});

test('a mirror that ends leaves only a draft that expires, and the next one removes it', async () => {
  const [[external], stage] = [await startPeers(1), await startStage({ mirror: { 'shutdown-timeout': '0' } })];
  await stage.begin('to', external);
  let stopped: Promise<void> | undefined;
  await fill(stage.proxies[0], ['{q}ring']);
  await stage.shows({ queued: 0 });
  beforeEachPiece(async ({ size }) => size.count > 1000 && (stopped ??= stage.mirror.stop()));
  await stage.proxies[0].say('RENAME', '{q}ring', '{q}new');
  await expect.poll(() => stopped !== undefined, PATIENTLY).toBe(true);
  await stopped;
  const left = (await external.say('KEYS', '{q}new*')) as string[];
  expect(left).toEqual([expect.stringContaining('draft')]);
  expect(await external.say('PERSIST', left[0])).toBe(1);
  await stage.proxies[0].say('DEL', '{q}new');
  await stage.startMirror();
  await expect.poll(() => external.say('KEYS', '*'), PATIENTLY).toEqual([]);
});

test('a copy in pieces outlasts gaps of the lease', async () => {
  const [[external], { begin, mirror, proxies, shows }] = [await startPeers(1), await startStage()];
  await fill(proxies[0], ['scores']);
  beforeEachPiece(async () => mirror['lease'].lapse(mirror.world.clock.monotonicMs()));
  await begin('to', external);
  await shows({ copied: 1, failed: 0 });
});

test('a switch is refused with the name of a key whose changes are unknown and whose copy is too slow', async () => {
  const [[external], stage] = [
    await startPeers(1),
    await startStage({ mirror: { 'mirror-feed': 'tracking', 'mirror-watch-writers': 'no' } }),
  ];
  await fill(external, ['scores']);
  let isRestless = true;
  beforeEachPiece(async () => {
    if (!isRestless) return;
    await external.say('ZINCRBY', 'scores', '1', 'a');
    await new Promise((resolve) => setTimeout(resolve, 300));
  });
  await stage.begin('from', external);
  expect(await stage.ctl('dualwrite set-mode target-first')).toMatch(/^1 .*"scores" keeps changing/s);
  isRestless = false;
  await expect.poll(() => stage.ctl('dualwrite set-mode target-first'), PATIENTLY).toMatch(/^0 /);
  expect(await digestsOf(stage.proxies[0], ['scores'])).toEqual(await digestsOf(external, ['scores']));
});

test.skipIf(!IS_REDIS_8)('keys of unknown types are named, or skipped and then never deleted', async () => {
  const external = await startRedis({ settings: ['--databases', '64'] });
  const stage = await startStage();
  const { isVerified, must, proxies, shows } = stage;
  await stage.begin('from', external);
  for (const line of ['SELECT 40', 'SET far 1', 'SELECT 0', 'SET plain 1']) await external.say(...line.split(' '));
  await shows({ copied: 1, problem: expect.stringMatching(/database 40.*"far"/) });
  for (const line of ['SELECT 40', 'DEL far', 'SELECT 0', 'ARSET a 0 x', 'ARSET b 0 x'])
    await external.say(...line.split(' '));
  await shows({ problem: expect.stringMatching(/type array.*--skip-unknown-keys.*"[ab]"/) });
  await must('dualwrite stop --force');
  await must(`dualwrite start --force --skip-unknown-keys --from ${addressOf(external)}`);
  await external.say('ARSET', 'a', '1', 'y');
  await isVerified();
  expect(stage.mirror.mirror!.report().skipped).toEqual({ array: 2 });
  await must('dualwrite set-mode target-first');
  await proxies[0].say('SET', 'a', '1');
  await shows({ problem: expect.stringMatching(/skipped key of the type array.*"a"/) });
  await proxies[0].say('DEL', 'a');
  await stage.mirror.stop();
  const next = await stage.startMirror();
  await expect.poll(() => next.mirror?.report().state, PATIENTLY).toBe('following');
  await isVerified();
  expect(await external.say('EXISTS', 'a', 'b')).toBe(2);
  expect(next.mirror!.report().skipped).toEqual({ array: 2 });
});

test.skipIf(oracleVersion === null)('values go as plain commands to a server that takes no payloads', async () => {
  const external = await startRedis({ settings: without('RESTORE') });
  const { begin, isVerified, proxies } = await startStage();
  await begin('to', external);
  for (const line of [
    'HSET h a 1',
    'ZADD z -inf a 0.1 b',
    'RPUSH l a',
    'SADD s 1',
    'XADD x MAXLEN 0 5-5 a b',
    'SET e ',
  ])
    await proxies[0].say(...line.split(' '));
  await expect.poll(() => infoOf(external, 'db0'), PATIENTLY).toMatch(/^keys=6,expires=0/);
  await isVerified();
});

test.each(['SET @ #', 'HSET @ f #'])('many keys like %s take the shortcut, and are compared exactly', async (line) => {
  const [[external], { begin, ctl, isVerified, proxies }] = [await startPeers(1), await startStage()];
  const say = (peer: Peer, text: string) => peer.say(...text.split(' '));
  const writeOf = (i: number, value = i) => line.replace('@', `k${i}`).replace('#', `${value}`);
  const lines = Array.from({ length: 3000 }, (_, i) => [writeOf(i), `EXPIRE k${i - (i % 3)} 1000`]).flat();
  const unusual = ['SET empty ', 'SETRANGE long 9000 x', 'XADD stream * a b', 'SADD set a'];
  await Promise.all([...lines, ...unusual].map((each) => say(proxies[0], each)));
  await begin('to', external);
  expect(await infoOf(external, 'db0')).toMatch(/^keys=3004,expires=1000,/);
  expect(await external.say('STRLEN', 'long')).toBe(9001);
  await isVerified();
  expect(await callsOf('type', external)).toBeLessThan(500);
  for (const each of [writeOf(1, 2), 'PERSIST k3', 'EXPIRE k6 990', 'DEL k7', 'SET surplus 1', 'SETRANGE long 9000 y'])
    await say(external, each);
  expect(await ctl('dualwrite verify')).toContain('6 differing keys of 3005');
});

test('strings without expiries need no PTTL and go by MSET, and a later expiry is kept', async () => {
  const [[external], { begin, isVerified, servers, shows }] = [await startPeers(1), await startStage()];
  const words = Array.from({ length: 10_000 }, (_, i) => `k${i}`);
  await external.say('MSET', ...words);
  await begin('from', external);
  expect(await callsOf('pttl', external)).toBeLessThan(1000);
  expect(await callsOf('set', ...servers.slice(0, 2))).toBeLessThan(1000);
  await isVerified();
  await Promise.all([external.say('MSET', ...words), external.say('EXPIRE', 'k4000', '1000')]);
  await shows({ queued: 0 });
  await isVerified();
});
