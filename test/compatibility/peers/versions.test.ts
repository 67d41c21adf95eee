/**
 * Our nodes with each installed version of Redis and Valkey (installed.ts): the table of versions in docs/reference/compatibility.md.
 */
import { execFile } from 'node:child_process';
import { cpSync } from 'node:fs';
import { promisify } from 'node:util';
import { afterEach, describe, expect, test } from 'vitest';
import { Client, ConfigNode, configSettings, ProxyNode, proxySettings, realWorld } from '../../../src/public';
import { realTimers } from '../../../src/base';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { until } from '../../harness/until';
import { Authority } from '../../net/authority';
import { SEED } from '../oracle/oracle-stage';
import {
  follow,
  infoOf,
  OwnPeer,
  stopAll,
  stopLater,
  untilEqual,
  untilLinked,
  type Peer,
  type RedisPeer,
} from '../../nodes/server/replicas';
import { installedPeers } from './installed';
import { contentsOf, write } from './workload';

const HOST = '127.0.0.1';
const PEERS = installedPeers();
const LIBRARY =
  "#!lua name=answers\nredis.register_function{function_name='answer', callback=function() return 42 end, flags={'no-writes'}}";

afterEach(stopAll);

test.skipIf(process.env['SLOTCACHE_PEERS'] === undefined)('SLOTCACHE_PEERS has versions of Redis or Valkey', () => {
  expect(PEERS).not.toEqual([]);
});

describe.each(PEERS)('$name', (installed) => {
  const { level } = installed;

  /** Compares again if a key has expired between the two readings. */
  async function expectSame(original: Peer, copy: Peer): Promise<void> {
    const differences = async (): Promise<string[]> => {
      const [should, is] = [await contentsOf(original, level), await contentsOf(copy, level)];
      expect(Object.keys(should).length).toBeGreaterThan(50);
      return Object.keys({ ...should, ...is })
        .filter((key) => should[key] !== is[key])
        .map((key) => `${key}: ${is[key]?.slice(0, 300)} instead of ${should[key]?.slice(0, 300)}`);
    };
    await expect.poll(differences).toEqual([]);
  }

  async function expectInSync(master: Peer, replica: Peer): Promise<void> {
    await untilEqual(master, replica).catch(async (error: Error) => {
      throw new Error(String(await replica.say('INFO', 'replication')), { cause: error });
    });
    await expectSame(master, replica);
  }

  /** A full sync, the stream, a partial sync, and the same with exchanged roles. */
  async function replicate(master: Peer, replica: Peer, seed: number): Promise<void> {
    await write(master, seed, level);
    await follow(replica, master);
    await expectInSync(master, replica);
    await write(master, seed + 1, level);
    await expectInSync(master, replica);
    await master.say('CLIENT', 'KILL', 'TYPE', 'slave');
    await write(master, seed + 2, level);
    await expectInSync(master, replica);
    expect([await infoOf(master, 'sync_full'), await infoOf(master, 'sync_partial_ok')]).toEqual(['1', '1']);

    await replica.say('REPLICAOF', 'NO', 'ONE');
    await follow(master, replica);
    await write(replica, seed + 3, level);
    await expectInSync(replica, master);
  }

  async function startPair(diskless: string): Promise<{ ours: Peer; stock: Peer }> {
    const settings = { 'repl-diskless-sync': diskless, 'repl-backlog-size': '30mb' };
    const ours = await startOurs({ ...settings, 'repl-diskless-load': diskless === 'yes' ? 'swapdb' : 'disabled' });
    return { ours, stock: await installed.start(flagsOf(settings)) };
  }

  describe.each([
    ['yes', SEED],
    ['no', SEED + 10],
  ])('repl-diskless-sync %s', (diskless, seed) => {
    test('is our master', async () => {
      const { ours, stock } = await startPair(diskless);
      await replicate(stock, ours, seed);
    });

    test('is our replica', async () => {
      const { ours, stock } = await startPair(diskless);
      await replicate(ours, stock, seed);
    });
  });

  test('its scripts, functions and payloads pass through our node', async () => {
    const [first, ours, last] = [await installed.start(), await startOurs(), await installed.start()];
    await follow(ours, first);
    await write(first, SEED, level);
    const sha = await first.say('SCRIPT', 'LOAD', "return redis.call('INCR', KEYS[1])");
    await first.say('EVALSHA', String(sha), '1', 'counted');
    if (level >= 7) await first.say('FUNCTION', 'LOAD', LIBRARY);
    const binary = await Client.connect({ host: HOST, port: first.port }, realTimers, {}, { binary: true });
    for (const key of (await first.say('KEYS', '0:*')) as string[]) {
      await first.say(
        'RESTORE',
        `restored:${key}`,
        '0',
        Buffer.from((await binary.command('DUMP', key)) as Uint8Array),
      );
    }
    await binary.close();
    await expectInSync(first, ours);
    await follow(last, ours);
    await expectInSync(first, last);
    for (const peer of level >= 7 ? [ours, last] : []) expect(await peer.say('FCALL_RO', 'answer', '0')).toBe(42);
  });

  test('it follows the scripts and functions of our node', async () => {
    const [ours, stock] = [await startOurs(), await installed.start()];
    await follow(stock, ours);
    await ours.say('EVAL', "for i = 1, 20000 do redis.call('SET', 'k' .. i % 99, i, 'EX', 1000) end", '0');
    await expectInSync(ours, stock);
    await ours.say('FUNCTION', 'LOAD', LIBRARY);
    await ours.say('SET', 'after', 'v');
    await expectInSync(ours, stock);
    if (level >= 7) expect(await stock.say('FCALL_RO', 'answer', '0')).toBe(42);
  });

  test.each(['no', 'yes'])('our node starts from its files, appendonly %s', async (appendonly) => {
    // With `everysec`, Redis postpones its write during a slow fsync, and the copy would lack commands.
    const stock = await installed.start(['--appendonly', appendonly, '--appendfsync', 'no']);
    await write(stock, SEED, level);
    if (level >= 7) await stock.say('FUNCTION', 'LOAD', LIBRARY);
    if (appendonly === 'no') await stock.say('SAVE');
    const ours = await startOurs({ appendonly }, copyOf(stock.directory));
    await expectSame(stock, ours);
    expect(ours.node.persistence.functions).toHaveLength(level >= 7 ? 1 : 0);
  });

  // Append-only files of several parts came with Redis 7.
  test.each(level >= 7 ? ['no', 'yes'] : ['no'])('starts from our files, appendonly %s', async (appendonly) => {
    const ours = await startOurs({ appendonly, 'rdb-version': level >= 7 ? '10' : '9' });
    // Valkey does not read RDB version 12.
    await write(ours, SEED, installed.name.startsWith('valkey') ? 7.2 : level);
    if (appendonly === 'no') await ours.say('SAVE');
    await expectSame(ours, await installed.start(['--appendonly', appendonly], copyOf(ours.directory)));
  });

  test.skipIf(level < 6)('continues after each cut under TLS', async () => {
    const folder = makeFolder();
    const authority = new Authority(folder, 'authority');
    const { cert, key } = authority.issue('node');
    const tls = {
      'tls-cert-file': cert,
      'tls-key-file': key,
      'tls-ca-cert-file': authority.cert,
      'tls-replication': 'yes',
    };
    const port = String(freePort());
    const ours = await startOurs({ ...tls, 'tls-port': port });
    const stock = await installed.start(flagsOf({ ...tls, 'tls-port': String(freePort()) }));
    await stock.say('REPLICAOF', HOST, port);
    await untilLinked(stock);
    for (let cut = 1; cut <= (level >= 6.2 ? 100 : 3); cut++) {
      await ours.say('INCR', 'cuts');
      await untilEqual(ours, stock);
      await ours.say('CLIENT', 'KILL', 'TYPE', 'slave');
      await until(`partial sync ${cut}`, async () => Number(await infoOf(ours, 'sync_partial_ok')) === cut);
    }
    expect(await infoOf(ours, 'sync_full')).toBe('1');
  });

  test('is a group of the control plane: a planned switch, a failover, and its cli through the proxy', async () => {
    const [first, second] = [await installed.start(), await installed.start()];
    const { config, proxy } = await startControlPlane();
    await config.say('GROUP', 'CREATE', '1');
    for (const { port } of [first, second]) await config.say('GROUP', 'ADD', '1', HOST, String(port));
    await config.say('SLOTS', 'SPREAD', '1');
    await untilInfo(second, 'master_link_status', 'up');
    expect(await proxy.say('INCR', 'n')).toBe(1);
    // Refused until the config server has seen that the replica is connected.
    await expect.poll(() => config.say('GROUP', 'SWITCH', '1')).toBeDefined();
    expect(await proxy.say('INCR', 'n')).toBe(2);
    await untilInfo(first, 'master_link_status', 'up');
    await untilInfo(second, 'role', 'master');
    await untilEqual(second, first);
    await second.stop();
    await untilInfo(first, 'role', 'master');
    expect(await proxy.say('INCR', 'n')).toBe(3);
    const { stdout } = await promisify(execFile)(installed.cli, ['-p', String(proxy.port), '--bigkeys']);
    expect(stdout).toContain('Sampled 1 keys');
  });

  test.each(['--bigkeys', '--memkeys'])('its cli works on our node with %s', async (option) => {
    const ours = await startOurs();
    await ours.say('SET', 'key', 'x'.repeat(1000));
    const { stdout } = await promisify(execFile)(installed.cli, ['-p', String(ours.port), option]);
    expect(stdout).toMatch(/1 strings with 1\d{3} bytes/);
  });
});

async function startOurs(settings: Record<string, string> = {}, directory?: string): Promise<OwnPeer> {
  return stopLater(await OwnPeer.start(settings, directory));
}

async function untilInfo(stock: RedisPeer, field: string, value: string): Promise<void> {
  await expect.poll(() => stock.reconnect().then(() => infoOf(stock, field))).toBe(value);
}

function flagsOf(settings: Record<string, string>): string[] {
  return Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
}

function copyOf(directory: string): string {
  const copy = makeFolder();
  cpSync(directory, copy, { recursive: true });
  return copy;
}

async function startControlPlane(): Promise<{ config: Peer; proxy: Peer }> {
  const dir = makeFolder();
  const [ofConfig, ofProxy] = [configSettings(), proxySettings()];
  ofConfig.assign({ bind: HOST, port: freePort(), dir });
  const config = await startNode(new ConfigNode(realWorld(), ofConfig), ofConfig.values.port);
  ofProxy.assign({ bind: HOST, port: freePort(), 'config-servers': `${HOST}:${config.port}` });
  return { config, proxy: await startNode(new ProxyNode(realWorld(), ofProxy), ofProxy.values.port) };
}

async function startNode(node: ConfigNode | ProxyNode, port: number): Promise<Peer> {
  await node.start();
  const client = await Client.connect({ host: HOST, port }, realTimers);
  return stopLater<Peer>({ port, say: (...words) => client.command(...words), stop: () => node.stop() });
}
