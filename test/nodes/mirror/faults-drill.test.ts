/**
 * A dual write with wrong requests, over real sockets and with cachectl. Processes that fail are simulated, in
 * test/sim/real-nodes/mirror.
 */
import { afterEach, beforeAll, expect, test } from 'vitest';
import { ConfigState } from '../../../src/nodes/config';
import { build, Daemon, endAll } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { Authority, hasOpenssl } from '../../net/authority';
import { startPeers } from '../proxy/over-tcp';
import { infoOf, OwnPeer } from '../server/replicas';
import { addressOf, startStage, startWriters } from './stage';

const pairs = (count: number, prefix = 'k') => Array.from({ length: 2 * count }, (_, i) => `${prefix}${i}`);

beforeAll(build);
afterEach(endAll);

test('a start that would lose data or cannot work is refused with its reason', async () => {
  const [[external], { ctl, must, proxies, servers, shows }] = [await startPeers(1), await startStage()];
  await external.say('SET', 'theirs', '1');
  await proxies[0].say('SET', 'ours', '1');
  for (const [words, reason] of [
    [`start --to ${addressOf(external)}`, `${addressOf(external)} has keys`],
    [`start --from ${addressOf(external)}`, 'this cluster has keys'],
    [`start --force --to ${addressOf(proxies[1])}`, 'it belongs to this cluster'],
    [`start --force --to ${addressOf(servers[0])}`, 'cannot be a member'],
    [`start --to 127.0.0.1:${freePort()}`, 'ECONNREFUSED'],
    ['start', 'either from or to'],
    [`start --to redis://127.0.0.1:${freePort()}`, 'ECONNREFUSED'],
    ['set-mode cloud', 'source-first or target-first'],
    ['verify', 'there is no dual write'],
  ])
    expect(await ctl(`dualwrite ${words}`)).toMatch(new RegExp(`^1 .*${reason}`));
  await shows({ mode: 'off' });
  expect([await external.say('KEYS', '*'), await proxies[0].say('KEYS', '*')]).toEqual([['theirs'], ['ours']]);
  await must(`dualwrite start --force --to ${addressOf(external)}`);
  await expect.poll(() => external.say('KEYS', '*')).toEqual(['ours']);
});

test('a source that restarts without its data does not empty the cluster, but one that is flushed does', async () => {
  const { begin, must, proxies, servers, shows } = await startStage();
  const keysOfCluster = async () => Number(await servers[0].say('DBSIZE')) + Number(await servers[1].say('DBSIZE'));
  const source = await OwnPeer.start();
  await source.say('MSET', ...pairs(300));
  await begin('from', source);
  await source.say('FLUSHALL');
  await expect.poll(keysOfCluster).toBe(0);
  await source.say('MSET', ...pairs(300));
  await expect.poll(keysOfCluster).toBe(300);
  await source.stop();
  const [emptied] = await startPeers(1, { port: String(source.port) });
  await shows({ problem: expect.stringContaining('restarted without its data') });
  expect(await keysOfCluster()).toBe(300);
  await must('dualwrite set-mode target-first --force');
  await shows({ state: 'following', problem: '' });
  expect([await proxies[0].say('DBSIZE'), await emptied.say('DBSIZE')]).toEqual([300, 300]);
});

test('the verifier names the keys that differ, and repairs them', async () => {
  const [[external], { begin, config, ctl, isVerified, proxies }] = [await startPeers(1), await startStage()];
  await proxies[0].say('MSET', ...pairs(100));
  await begin('to', external);
  for (const line of ['DEL k0', 'SET k2 other', 'EXPIRE k4 100', 'SET \u001b[2J\n x'])
    await external.say(...line.split(' '));
  const result = await ctl('dualwrite verify');
  for (const line of [
    'missing: db0 "k0"',
    'other value: db0 "k2"',
    'other expiry: db0 "k4"',
    'surplus: db0 "\\x1b[2J\\n"',
  ])
    expect(result).toContain(line);
  expect(result).toMatch(/^1 .*4 differing keys of 101/s);
  await isVerified();
  const { state } = config.plane;
  expect(ConfigState.parse(JSON.stringify(state)).view.dualWrite).toEqual(state.view.dualWrite);
});

test('cachectl says why it has not switched, and exits with 1 after its last attempt', async () => {
  const [[external], { begin, ctl, must, proxies, shows }] = [await startPeers(1), await startStage()];
  await begin('to', external);
  await external.say('ACL', 'SETUSER', 'default', 'resetkeys', '~k*');
  await proxies[0].say('SET', 'refused', '1');
  await shows({ problem: expect.stringContaining('NOPERM') });
  expect(await ctl('dualwrite set-mode target-first')).toMatch(/^1 (not switched yet: .*\n){2}.*UNSAFE.*"refused"/);
  await must('dualwrite set-mode target-first --force');
  expect(await ctl('dualwrite stop')).toMatch(/^1 .*UNSAFE/);
  await must('dualwrite stop --force');
});

test('the daemon copies the writes of clients through a switch, and counts them in its metrics', async () => {
  const [[external], stage] = [await startPeers(1), await startStage()];
  await stage.mirror.stop();
  const metricsPort = freePort();
  const daemon = new Daemon('dist/bin/cache-mirror.js', [
    '--config-servers',
    addressOf({ port: stage.configPort }),
    '--metrics-port',
    `${metricsPort}`,
  ]);
  await daemon.says(/Following config server/);
  await stage.begin('to', external);
  const writers = startWriters(stage.proxies);
  await writers.advance();
  await stage.must('dualwrite set-mode target-first');
  await writers.advance();
  await writers.check(external);
  await stage.isVerified();
  expect(await (await fetch(`http://127.0.0.1:${metricsPort}/metrics`)).text()).toMatch(
    /dualwrite_total\{result="ok"\} [1-9]/,
  );
});

test('a mirror counts as no replica', async () => {
  const [[external], { begin }] = [await startPeers(1), await startStage()];
  await begin('from', external);
  await external.say('SET', 'a', '1');
  expect([await infoOf(external, 'connected_slaves'), await external.say('WAIT', '1', '300')]).toEqual(['1', 0]);
  await external.say('CONFIG', 'SET', 'min-replicas-to-write', '1');
  await expect(external.say('SET', 'a', '2')).rejects.toThrow('NOREPLICAS');
});

test.skipIf(!hasOpenssl)('the external server has its own password and TLS, which each proxy must know', async () => {
  const [folder, port] = [makeFolder(), freePort()];
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('node');
  const files = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': authority.cert };
  await startPeers(1, { ...files, 'tls-port': `${port}`, requirepass: 'secret' });
  const access = { ...files, 'tls-dualwrite': 'yes', 'tls-dualwrite-name': 'node', 'dualwrite-password': 'secret' };
  const { begin, ctl, isVerified, proxies } = await startStage({ mirror: access, proxy: access });
  await proxies[1].say('CONFIG', 'SET', 'dualwrite-password', 'wrong');
  expect(await ctl(`dualwrite start --from 127.0.0.1:${port}`)).toMatch(
    new RegExp(`^1 .*proxy ${addressOf(proxies[1])} .*WRONGPASS`),
  );
  await proxies[1].say('CONFIG', 'SET', 'dualwrite-password', 'secret');
  await begin('from', { port });
  await proxies[1].say('SET', 'a', '1');
  await isVerified();
});
