/**
 * What transcripts cannot show: commands through several proxies, and with each kind of server behind them.
 */
import { readdirSync } from 'node:fs';
import { Cluster, Redis } from 'ioredis';
import { createCluster } from 'redis';
import { describe, expect, onTestFinished, test } from 'vitest';
import { commands } from '../../../src/commands';
import { connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { startStage } from '../mirror/stage';
import { Authority, hasOpenssl } from '../../net/authority';
import { oracleVersion } from '../../compatibility/oracle/oracle-stage';
import { rounds } from '../../rounds';
import { infoOf, RedisPeer, type Peer } from '../server/replicas';
import { LOWER, UPPER } from './fake-cluster';
import { startPeers, startProxy } from './over-tcp';

const PEERS = process.env['SLOTCACHE_PEERS'];
const others = PEERS === undefined ? [] : readdirSync(PEERS).filter((name) => !/-(5|6\.0)/.test(name));
const programs = [
  'cache-server',
  'redis-server',
  ...others.map((name) => `${PEERS}/${name}/bin/${name.split('-')[0]}-server`),
];

for (const program of rounds(programs.slice(0, 1), programs)) {
  async function start(settings = {}) {
    const stock = async () => {
      const peer = await RedisPeer.start([], undefined, undefined, program);
      onTestFinished(() => peer.stop());
      return peer;
    };
    const peers: Peer[] = program === 'cache-server' ? await startPeers(2) : [await stock(), await stock()];
    return { peers, one: await startProxy(peers, settings), two: await startProxy(peers, settings) };
  }

  describe.skipIf(program === 'redis-server' && oracleVersion === null)(`in front of ${program}`, () => {
    test('NUMSUB counts the clients of all proxies, and each gets a message once', async () => {
      const { one, two } = await start();
      const subscribers = [one, one, one, one, two, two].map((proxy) => proxy.text());
      for (const subscriber of subscribers) await subscriber.ask('SUBSCRIBE news', ':1');
      await subscribers.shift()!.ask('UNSUBSCRIBE', ':0');
      expect([await two.say('PUBSUB NUMSUB news'), await two.say('PUBSUB CHANNELS')]).toEqual([['news', 5], ['news']]);
      for (const key of [LOWER, UPPER]) {
        await one.say(`EVAL redis.call('publish','news',KEYS[1]) 1 ${key}`);
        for (const subscriber of subscribers) expect(await subscriber.until(key)).toBe(`*3 message news ${key}`);
      }
    });

    test('a script runs at a server that has never had it, or has lost it', async () => {
      const { one, peers } = await start();
      const digest = await one.say(`EVAL return(redis.sha1hex(ARGV[1])) 1 ${LOWER} return(redis.sha1hex(ARGV[1]))`);
      for (const line of ['#', '#', 'MULTI; #; EXEC']) {
        expect(await one.text().ask(line.replace('#', `EVALSHA ${digest} 1 ${UPPER} a`), '86f7e437')).not.toContain(
          '-',
        );
        await peers[1].say('SCRIPT', 'FLUSH');
      }
    });

    test('SCRIPT KILL passes the script that stops the shared connection', async () => {
      const { one, peers } = await start();
      await peers[0].say('CONFIG', 'SET', 'lua-time-limit', '20');
      const runner = one.text();
      runner.send('EVAL "while true do end" 0');
      await expect.poll(() => one.say('SCRIPT KILL')).toBe('OK');
      await runner.until('killed');
    });

    test('a watch and a blocked command see the writes of another proxy', async () => {
      const { one, peers, two } = await start();
      const client = one.text();
      client.send(`WATCH ${LOWER}; BLPOP ${LOWER} 0; MULTI; DEL ${LOWER}; EXEC; WAIT 0 0`);
      await expect.poll(() => infoOf(peers[0], 'blocked_clients')).toBe('1');
      await two.say(`RPUSH ${LOWER} x y`);
      expect(await client.until(':0')).toBe(`+OK *2 ${LOWER} x +OK +QUEUED *-1 :0`);
    });

    test.each(['', 'BCAST'])('CLIENT TRACKING ON %s reports changes, and a lost connection', async (mode) => {
      const { one, peers, two } = await start();
      const client = one.text();
      await client.ask(`HELLO 3; CLIENT TRACKING ON ${mode}; MGET ${LOWER} ${UPPER}`, '_ _');
      await two.say(`SET ${UPPER} 1`);
      expect(await client.until(UPPER)).toBe(`>2 invalidate *1 ${UPPER}`);
      await peers[0].say('CLIENT', 'KILL', 'TYPE', 'normal');
      await client.until('invalidate _');
    });

    test('a cached value ends with a write at the server, and with its key', async () => {
      const { one, peers } = await start({ 'local-cache': 'strict', 'hot-key-rate': '1' });
      const read = async () => (await Promise.all(Array.from({ length: 200 }, () => one.say(`GET ${LOWER}`))))[0];
      while (one.node.localCache.counts.hits === 0) await read();
      await peers[0].say('SET', LOWER, 'new');
      expect(await read()).toBe('new');
      await peers[0].say('PEXPIRE', LOWER, '30');
      await Promise.all([read(), new Promise((resolve) => setTimeout(resolve, 35))]);
      expect(await read()).toBeNull();
    });

    test('the local cache holds nothing while memory is tight', async () => {
      const { one } = await start({ 'local-cache': 'bounded', 'hot-key-rate': '1' });
      const { localCache, memory } = one.node;
      const read = async () => new Set(await Promise.all(Array.from({ length: 200 }, () => one.say(`GET ${LOWER}`))));
      await one.say(`SET ${LOWER} hot`);
      while (localCache.bytes === 0) await read();
      // The flag is forced, so it does not follow a measurement.
      Object.assign(memory.account, { isTight: true, checkInvariants: () => undefined });
      memory.measured();
      expect([await read(), localCache.bytes]).toEqual([new Set(['hot']), 0]);
    });
  });
}

test('at most 5 % of the commands of Redis are refused', async () => {
  const { node } = await startProxy(await startPeers(1));
  // SLOTCACHE is the protocol between our own nodes.
  const all = commands.all.filter(({ container, name }) => container === null && !name.startsWith('SLOTCACHE '));
  const refused = all.filter((spec) => node.dispatch.handlingOf(spec) === 'refused').map(({ name }) => name);
  expect(refused.length / all.length, String(refused)).toBeLessThanOrEqual(0.05);
});

test('clients of Redis Cluster and of Sentinel work unchanged', async () => {
  const peers = await startPeers(2);
  const sibling = await startProxy(peers, { 'cluster-protocol': 'yes' });
  const { node, port, say } = await startProxy(peers, {
    'cluster-protocol': 'yes',
    siblings: `127.0.0.1:${sibling.port}`,
  });
  const seed = { host: '127.0.0.1', port };
  const clients = [new Cluster([seed]), new Redis({ sentinels: [seed], name: 'any' })];
  const nodeRedis = await createCluster({ rootNodes: [{ socket: seed }] }).connect();
  for (const client of clients) await client.multi().incr('n').incr('n').exec();
  expect([await nodeRedis.get('n'), await say('CLUSTER KEYSLOT foo')]).toEqual(['4', 12182]);
  nodeRedis.destroy();
  node.drain.begin();
  expect(await clients[0].incr('n')).toBe(5);
  expect(await sibling.say('INFO commandstats')).toContain('cmdstat_incr:calls=1');
  for (const client of clients) client.disconnect();
});

test('a restricted user cannot reach other keys by a script, SORT or a transaction', async () => {
  const { say } = await startProxy(await startPeers(1), { user: 'app on >pw ~{a}own* +@all' });
  await say('AUTH app pw');
  await expect(say("EVAL return(redis.call('get','b')) 0")).rejects.toThrow('ACL failure in script');
  await expect(say('SORT {a}own GET {a}*')).rejects.toThrow('ACL');
  await say('MULTI');
  await expect(say('GET b')).rejects.toThrow('NOPERM');
  await expect(say('EXEC')).rejects.toThrow('EXECABORT');
  expect([await say('CONFIG GET masterauth'), await say('CONFIG GET master*')]).toEqual([[], []]);
});

test('MONITOR, the slow log and the hot keys show the commands of clients', async () => {
  const { say, text } = await startProxy(await startPeers(1), { 'enable-debug-command': 'yes' });
  const monitor = text();
  await monitor.ask('MONITOR', 'OK');
  await say(`SET large ${'x'.repeat(5000)}`);
  await monitor.until('"SET" "large"');
  await say('DEBUG SLEEP 0.03');
  expect(String(await say('PROXY SLOWLOG 1'))).toMatch(/DEBUG,SLEEP.*client-queue-us.*server-us,\d{5,},write-us/);
  const hottest = async (): Promise<string[]> => {
    await Promise.all(Array.from({ length: 3000 }, (_, i) => say(['GET large', 'INCR counter'][i % 6] ?? 'GET often')));
    const top = await Promise.all(['REQUESTS', 'BYTES', 'WRITES'].map((by) => say(`PROXY HOTKEYS ${by} 1`)));
    return top.map((list) => String(list).split(',')[1]);
  };
  // Hot keys are forgotten after half a second, which a busy machine may need for the replies.
  await expect.poll(hottest).toEqual(['often', 'large', 'counter']);
});

test('a client beyond pinned-max is refused, and a subscriber that does not read is closed', async () => {
  const peers = await startPeers(1);
  const { say, text } = await startProxy(peers, {
    'pinned-max': '1',
    'hold-timeout': '300',
    'subscriber-output-limit': '1mb',
  });
  await text().ask('WATCH a', 'OK');
  await expect(say('BLPOP b 0')).rejects.toThrow('pinned-max');
  const slow = text();
  await slow.ask('SUBSCRIBE x', ':1');
  slow.socket.pause();
  await expect.poll(() => say(`PUBLISH x ${'m'.repeat(900_000)}`), { interval: 1, timeout: 8000 }).toBe(0);
  slow.socket.destroy();
});

test.skipIf(!hasOpenssl)('shared and pinned connections use TLS', async () => {
  const [folder, port] = [makeFolder(), freePort()];
  const authority = new Authority(folder, 'authority');
  const { cert, key } = authority.issue('node');
  const files = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': authority.cert };
  await startPeers(1, { ...files, 'tls-port': `${port}` });
  const { say } = await startProxy([{ port }], { ...files, 'tls-servers': 'yes' });
  expect([await say('RPUSH l a'), await say('BLPOP l 0')]).toEqual([1, ['l', 'a']]);
});

test('the port and the zone change while clients stay, and the other proxies learn of it', async () => {
  const { ctl, proxies } = await startStage({ proxy: { 'cluster-protocol': 'yes' } });
  const port = freePort();
  await expect(proxies[0].say('CONFIG', 'SET', 'port', `${proxies[1].port}`)).rejects.toThrow('Unable to listen');
  await proxies[0].say('CONFIG', 'SET', 'port', `${port}`, 'zone', 'east');
  expect([await (await connectTo(port)).command('INCR', 'a'), await proxies[0].say('INCR', 'a')]).toEqual([1, 2]);
  await expect.poll(() => ctl('proxies list')).toMatch(new RegExp(`:${port} +east`));
  await expect.poll(() => proxies[1].say('CLUSTER', 'NODES')).toContain(`127.0.0.1:${port}@`);
});
