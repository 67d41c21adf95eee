/**
 * Tests what clients of Sentinel and of Redis Cluster are told when there are several proxies.
 */
import { readFileSync } from 'node:fs';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { parseCard } from '../../../src/nodes/proxy/discovery/card';
import { connectTo } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { freePort } from '../../harness/ports';
import { TextClient } from '../../net/text-client';
import { Authority, hasOpenssl } from '../../net/authority';
import { startStage } from '../mirror/stage';
import { rounds } from '../../rounds';
import { startPeers, startProxy, viewOver, type Settings } from './over-tcp';

const HOST = '127.0.0.1';
const PATIENTLY = { timeout: 8000, interval: 10 };

async function startSiblings(count: number, portNames: readonly string[] = [], given: Settings = {}) {
  const peers = await startPeers(1);
  const start = async () => {
    const settings = { ...given };
    for (const name of portNames) settings[name] = String(freePort());
    const proxy = await startProxy(peers, settings);
    if ('requirepass' in given) await proxy.say(`AUTH ${given['requirepass']}`);
    return { ...proxy, values: proxy.node.settings.values };
  };
  const proxies = await Promise.all(Array.from({ length: count }, start));
  const siblings = proxies.map(({ port }) => `${HOST}:${port}`).join(' ');
  for (const { node } of proxies) node.settings.assign({ siblings });
  return proxies;
}

type Proxy = Awaited<ReturnType<typeof startSiblings>>[number];

async function masterOf(proxies: readonly Proxy[], name = 'mymaster'): Promise<Proxy> {
  const answers = await Promise.all(proxies.map(({ say }) => say(`SENTINEL get-master-addr-by-name ${name}`)));
  expect(new Set(answers.map(String)).size).toBe(1);
  return proxies.find(({ port }) => String(answers[0]) === `${HOST},${port}`)!;
}

function closedLater(client: Redis): Redis {
  onTestFinished(() => client.disconnect());
  return client.on('error', () => undefined);
}

test('all proxies name one master, and publish the next under the name that a client has used', async () => {
  const proxies = await startSiblings(3, [], { requirepass: 'pw' });
  const master = await masterOf(proxies, 'orders');
  const rest = proxies.filter((each) => each !== master);
  const [jedis, lettuce] = rest.map(({ text }) => text());
  await jedis.ask('PROXY CARD wrong id', 'NOAUTH');
  await jedis.ask('PROXY READY', '+OK');
  await jedis.ask('AUTH pw; SUBSCRIBE +switch-master', ':1');
  await lettuce.ask('HELLO 3 AUTH default pw; PSUBSCRIBE *', 'psubscribe');
  const sentinels = [{ host: HOST, port: master.port }];
  const ioredis = closedLater(new Redis({ sentinels, name: 'orders', password: 'pw', sentinelPassword: 'pw' }));
  await ioredis.incr('n');
  await master.node.stop();
  await Promise.all([jedis, lettuce].map((each) => each.ask('PING', `orders ${HOST} ${master.port} ${HOST} `)));
  expect(rest).toContain(await masterOf(rest));
  expect(await ioredis.incr('n')).toBe(2);
  // Redisson starts only if it is told of other sentinels, and leaves out those with this flag.
  expect(String(await rest[0].say('SENTINEL SENTINELS orders'))).toMatch(/flags,s_down,sentinel/);
});

test('a proxy that drains tells its own subscribers, because go-redis listens at one sentinel only', async () => {
  const proxies = await startSiblings(2);
  const master = await masterOf(proxies);
  const { port } = proxies.find((each) => each !== master)!;
  const goRedis = master.text();
  await goRedis.ask('HELLO 3; SUBSCRIBE +switch-master +replica-reconf-done', 'reconf-done');
  await goRedis.ask('PROXY DRAIN', `mymaster ${HOST} ${master.port} ${HOST} ${port}`);
});

test('behind load balancers, clients are told those, and a proxy that drains redirects nobody', async () => {
  const [{ node, say }] = await startSiblings(2, [], { 'cluster-protocol': 'yes' });
  node.settings.assign({ 'announce-balancers': `other.example:7001 ${HOST}:7002` });
  expect(String(await say('CLUSTER SLOTS'))).toMatch(/^0,16383,127.0.0.1,7002,\w+,,other.example,7001,\w+,$/);
  expect(String(await say('SENTINEL get-master-addr-by-name orders'))).toBe(`${HOST},7002`);
  expect(String(await say('SENTINEL SENTINELS orders'))).toContain('ip,other.example,port,7001');
  await say('PROXY DRAIN');
  expect(String(await say('INCR n'))).toBe('1');
});

test('a proxy that comes later takes over the choice, although its id is the least', async () => {
  const proxies = await startSiblings(2);
  const master = await masterOf(proxies);
  const [late] = await startSiblings(1);
  Object.assign(late.node, { runId: '0' });
  late.node.settings.assign({ siblings: master.values.siblings.join(' ') });
  expect(await masterOf([...proxies, late])).toBe(master);
});

test('the Sentinel port answers as StackExchange.Redis and redis-py expect', async () => {
  const proxies = await startSiblings(2, ['sentinel-port'], { 'sentinel-master-name': 'a b' });
  const [own, other] = proxies.map(({ values }) => values['sentinel-port']);
  const client = await connectTo(own);
  const say = (line: string) => client.command(...line.split(' ')).then(String, String);
  const master = await masterOf(proxies);
  expect(await say('SENTINEL MASTERS')).toMatch(
    new RegExp(`name,b,ip,${HOST},port,${master.port},.*flags,master,.*num-other-sentinels,1`),
  );
  expect(await say('INFO server')).toContain('redis_mode:sentinel');
  expect([await say('INFO replication'), await say('ROLE')]).toEqual(['', 'sentinel,a,b']);
  expect(await say('HELLO')).toContain('mode,sentinel');
  expect(await say('SENTINEL SENTINELS a')).toContain(`port,${other},`);
  expect(await say('GET a')).toContain('unknown command');
  const subscriber = new TextClient(own);
  await subscriber.ask('PSUBSCRIBE *', ':1');
  expect(await master.say('PUBLISH news x')).toBe(0);
  await master.say('PROXY DRAIN');
  await subscriber.ask('PING', `b ${HOST} ${master.port} ${HOST} `);
});

test.skipIf(!hasOpenssl).each(['port', 'tls-port'] as const)(
  'TLS clients get TLS ports, if `siblings` has each %s',
  async (listed) => {
    const folder = makeFolder();
    const authority = new Authority(folder, 'authority');
    const { cert, key } = authority.issue('node');
    const files = { 'tls-cert-file': cert, 'tls-key-file': key, 'tls-ca-cert-file': authority.cert };
    const [own, other] = await startSiblings(2, ['tls-port', 'sentinel-tls-port'], {
      ...files,
      'cluster-protocol': 'yes',
    });
    own.node.settings.assign({ siblings: `${HOST}:${other.values[listed]}`, announce: `${HOST}:${own.port}` });
    const tls = { cert: readFileSync(cert), key: readFileSync(key), rejectUnauthorized: false };
    const [client, sentinel] = [own.values['tls-port'], own.values['sentinel-tls-port']].map((port) =>
      closedLater(new Redis({ host: HOST, port, tls })),
    );
    const port = other.values['tls-port'];
    await expect.poll(() => client.cluster('NODES'), PATIENTLY).toContain(`:${port}@`);
    expect(String(await client.cluster('SLOTS'))).toMatch(new RegExp(`,${own.values['tls-port']},.*,${port},`));
    expect(String(await client.cluster('SHARDS'))).toContain(`port,${other.port},tls-port,${port},`);
    expect(String(await client.call('SENTINEL', 'SENTINELS', 'x'))).toContain(`port,${port},`);
    expect(String(await sentinel.call('SENTINEL', 'SENTINELS', 'x'))).toContain(
      `,${other.values['sentinel-tls-port']},`,
    );
    expect(await own.say('CLUSTER NODES')).toContain(`:${other.port}@`);
    own.node.drain.begin();
    await expect(client.get('foo')).rejects.toThrow(`MOVED 12182 ${HOST}:${port}`);
    expect(await sentinel.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'x')).toEqual([HOST, String(port)]);
  },
);

test('what is not a card is ignored', () => {
  const card = { id: 'a', health: 8, ports: { plain: 1 }, isAlone: false, askerHost: null, choice: null, names: [] };
  expect(parseCard(JSON.stringify(card))).toEqual({ ...card, zone: '', zoneChoices: [] });
  for (const change of [{ id: 1 }, { ports: null }, { ports: { tls: 'x' } }, { choice: {} }, { askerHost: 'a b' }])
    expect(parseCard(JSON.stringify({ ...card, ...change }))).toBeNull();
});

test.runIf(rounds(0, 1))('a lost proxy is followed while no config server answers', async () => {
  const { config, proxies } = await startStage();
  const ask = async (i: number) => String(await proxies[i].say('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'x'));
  const named = await ask(0);
  expect(await ask(1)).toBe(named);
  const [master, other] = named.endsWith(`,${proxies[0].port}`) ? proxies : [...proxies].reverse();
  const jedis = new TextClient(other.port);
  await jedis.ask('SUBSCRIBE +switch-master', ':1');
  await config.stop();
  await expect.poll(() => other.node.mayServe, PATIENTLY).toBe(false);
  expect(await ask(1)).toBe(named);
  await master.stop();
  await jedis.until(`x ${HOST} ${master.port} ${HOST} ${other.port}`);
});

test('a Sentinel counts the replicas, but lists none without a replica port', async () => {
  const { say } = await startProxy(viewOver([await startPeers(2)]));
  expect(String(await say('SENTINEL MASTER a'))).toContain('num-slaves,1');
  expect(await say('SENTINEL REPLICAS a')).toEqual([]);
});

test('a listed replica says that it is one, serves reads, and refuses every kind of write', async () => {
  const replicaPort = freePort();
  const { port, say } = await startProxy(viewOver([await startPeers(2)]), { 'replica-port': String(replicaPort) });
  expect(String(await say('SENTINEL REPLICAS a'))).toMatch(new RegExp(`^name,[^,]*,ip,${HOST},port,${replicaPort},`));
  await say('SET k 1');
  const client = await connectTo(replicaPort);
  const ask = (...words: (string | number)[]) => client.command(...words).then(String, String);
  expect(await ask('ROLE')).toBe(`slave,${HOST},${port},connected,0`);
  expect(await ask('INFO')).toMatch(new RegExp(`role:slave\r\n.*master_port:${port}\r\nmaster_link_status:up`, 's'));
  expect(await ask('HELLO')).toContain('mode,standalone,role,replica');
  expect(await ask('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'a')).toBe(`${HOST},${port}`);
  const script = 'return redis.call(ARGV[1], KEYS[1])';
  const digest = await ask('SCRIPT', 'LOAD', script);
  const reads = [ask('GET', 'k'), ask('EVAL', script, 1, 'k', 'get'), ask('EVALSHA', digest, 1, 'k', 'get')];
  expect(await Promise.all(reads)).toEqual(['1', '1', '1']);
  for (const line of ['INCR k', 'DEL k other', 'FLUSHALL', 'BLPOP list 0', 'FUNCTION FLUSH'])
    expect(await ask(...line.split(' ')), line).toContain('READONLY');
  expect(await ask('EVAL', script, 1, 'k', 'incr')).toContain('Write commands are not allowed');
  const transaction = await Promise.all([ask('MULTI'), ask('INCR', 'k'), ask('EXEC')]);
  expect(transaction.join()).toMatch(/READONLY.*EXECABORT/);
  await Promise.all([ask('MULTI'), ask('EVAL', script, 1, 'k', 'incr'), ask('EXEC'), ask('RESET'), ask('INCR', 'k')]);
  expect(await say('GET k')).toBe('1');

  const ioredis = closedLater(new Redis({ sentinels: [{ host: HOST, port }], name: 'a', role: 'slave' }));
  expect(await ioredis.get('k')).toBe('1');
});
