/**
 * The events that clients of Sentinel get. Their order and format are those that Redis 7.0 has logged for the same changes.
 */
import { Redis } from 'ioredis';
import { createSentinel } from 'redis';
import { expect, onTestFinished, test } from 'vitest';
import type { ProxyNode } from '../../../src/nodes/proxy';
import { startCluster, type NodeName, type TestCluster } from '../../../src/public/testing';
import { freePort } from '../../harness/ports';
import { rounds } from '../../rounds';
import { startPeers, startProxy, viewOver } from './over-tcp';

const HOST = '127.0.0.1';
const NAME = 'mymaster-direct';
const QUESTION = 'SENTINEL GET-MASTER-ADDR-BY-NAME mymaster';
const PATIENTLY = { timeout: 25_000, interval: 10 };

/** The messages about the name are collected without the host. */
async function listen(port: number, name: string) {
  const client = new Redis({ port, retryStrategy: null }).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  const heard: string[] = [];
  await client.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', name);
  client.on('pmessage', (_, channel, text) => {
    if (text.split(' ').includes(name)) heard.push(`${channel} ${text}`.replaceAll(/127\.0\.0\.1[ :]|\w{40} /g, ''));
  });
  await client.psubscribe('*');
  return { client, heard, hears: (line: string) => expect.poll(() => heard, PATIENTLY).toContain(line) };
}

const directPortOf = (cluster: TestCluster, name: NodeName): number =>
  (cluster.node(name).node.settings.values as any)['direct-port'];

test.runIf(rounds(0, 1))('a replica that goes and returns is published under the direct name', async () => {
  await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1, replicas: 2 });
  const { heard, hears } = await listen(cluster.port, NAME);
  const [former, replica] = [directPortOf(cluster, '1 master'), directPortOf(cluster, 'server 1.3')];
  await cluster.kill('server 1.3');
  await hears(`+sdown slave ${replica} ${replica} @ ${NAME} ${former}`);
  await cluster.restart('server 1.3');
  await hears(`-sdown slave ${replica} ${replica} @ ${NAME} ${former}`);
  expect(heard.join()).not.toContain('+switch-master');
});

test('a switch is published under the direct name, also for node-redis and for a late listener', async () => {
  await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1 });
  const { heard } = await listen(cluster.port, NAME);
  const former = directPortOf(cluster, '1 master');
  const nodeRedis = createSentinel({ name: NAME, sentinelRootNodes: [{ host: HOST, port: cluster.port }] });
  await nodeRedis.on('error', () => undefined).connect();
  await cluster.control('GROUP', 'SWITCH', 1);
  await cluster.settled();
  const master = directPortOf(cluster, '1 master');
  // Lettuce may have asked before the switch, and subscribe after it.
  const late = await listen(cluster.port, NAME);
  await expect.poll(() => nodeRedis.getMasterNode()?.port, PATIENTLY).toBe(master);
  await nodeRedis.destroy();
  const found = new RegExp(`(\\+slave|-sdown) slave ${former} ${former} @ ${NAME} ${master}`);
  await expect.poll(() => heard.join(), PATIENTLY).toMatch(found);
  expect(heard).toContain(`+switch-master ${NAME} ${former} ${master}`);
  await late.hears(`+slave slave ${former} ${former} @ ${NAME} ${master}`);
});

test.runIf(rounds(0, 1))('a subscriber of node-redis leaves a direct port that closes', async () => {
  await using cluster = await startCluster({ directClients: true, configs: 1, groups: 2, replicas: 0 });
  await cluster.control('SLOTS', 'MOVE', '512-1023', 1);
  const publisher = new Redis({ port: cluster.port });
  onTestFinished(() => publisher.disconnect());
  const named = () => publisher.call('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', NAME).then(String);
  await expect.poll(named, PATIENTLY).toBe(`${HOST},${directPortOf(cluster, '1 master')}`);
  const subscriber = createSentinel({ name: NAME, sentinelRootNodes: [{ host: HOST, port: cluster.port }] });
  await subscriber.on('error', () => undefined).connect();
  const news: string[] = [];
  await subscriber.subscribe('news', (text) => news.push(text));
  await cluster.control('SLOTS', 'MOVE', '0-511', 2);
  await expect.poll(() => (cluster.node('1 master').node as any).directPort.ports.isOpen, PATIENTLY).toBe(false);
  await expect.poll(() => publisher.publish('news', 'x').then(() => news), PATIENTLY).toContain('x');
  await subscriber.destroy();
});

/** The first proxy is the master, and the second would be the next. Their group has two replicas. */
async function startProxies() {
  const view = viewOver([await startPeers(3)]);
  const start = async () => {
    const [sentinel, replica] = [freePort(), freePort()];
    const ports = { 'sentinel-port': String(sentinel), 'replica-port': String(replica) };
    return { ...(await startProxy(view, { ...ports, 'drain-timeout': '60000' })), sentinel, replica };
  };
  const proxies = await Promise.all([start(), start(), start()]);
  const siblings = proxies.map(({ port }) => `${HOST}:${port}`).join(' ');
  for (const { node } of proxies) node.settings.assign({ siblings });
  const named = async () => new Set(await Promise.all(proxies.map(({ say }) => say(QUESTION).then(String))));
  await expect.poll(async () => (await named()).size, PATIENTLY).toBe(1);
  const [master] = await named();
  const rankOf = ({ node, port }: (typeof proxies)[number]): string => (master === `${HOST},${port}` ? '' : node.runId);
  return proxies.sort((a, b) => (rankOf(a) < rankOf(b) ? -1 : 1));
}

const shedAll = ({ drain }: ProxyNode): void => (drain as any).shed(0, true);

test('a proxy that drains is published as a master, a replica and a Sentinel, and takes no listener back', async () => {
  const [first, second, third] = await startProxies();
  const [{ heard, hears }, atSentinelPort, atUsualPort] = await Promise.all(
    [third.sentinel, first.sentinel, first.port].map((port) => listen(port, 'mymaster')),
  );
  const nodeRedis = createSentinel({ name: 'mymaster', sentinelRootNodes: [{ host: HOST, port: third.sentinel }] });
  await nodeRedis.on('error', () => undefined).connect();
  first.node.drain.begin();
  await hears(`+sdown sentinel ${first.sentinel} @ mymaster ${second.port}`);
  expect(heard).toContain(`+switch-master mymaster ${first.port} ${second.port}`);
  expect(heard).toContain(`+slave slave ${third.replica} ${third.replica} @ mymaster ${second.port}`);
  expect(heard).toContain(`+sdown slave ${first.port} ${first.port} @ mymaster ${second.port}`);
  shedAll(first.node);
  await expect.poll(() => atSentinelPort.client.status).toBe('end');
  await expect(listen(first.sentinel, 'mymaster')).rejects.toThrow('closed');
  await atUsualPort.client.ping();

  // node-redis would send its unanswered commands again, so it is called away only from a proxy that has ended.
  expect(nodeRedis.getMasterNode()?.port).toBe(first.port);
  await first.node.stop();
  await expect.poll(() => nodeRedis.getMasterNode()?.port, PATIENTLY).toBe(second.port);
  await nodeRedis.destroy();
});

test('a lost master is published as down, and a proxy that joins as new', async () => {
  const [first, second, third] = await startProxies();
  const { siblings } = second.node.settings.values;
  second.node.settings.assign({ siblings: `${HOST}:${first.port}` });
  await second.say('SENTINEL REPLICAS mymaster');
  const { heard, hears } = await listen(second.sentinel, 'mymaster');
  second.node.settings.assign({ siblings: siblings.join(' ') });
  await hears(`+sentinel sentinel ${third.sentinel} @ mymaster ${first.port}`);
  expect(heard.splice(0)).toContain(`+slave slave ${third.replica} ${third.replica} @ mymaster ${first.port}`);
  await first.node.stop();
  await hears(`+switch-master mymaster ${first.port} ${second.port}`);
  expect(heard.join()).toContain(
    `+sdown master mymaster ${first.port},+odown master mymaster ${first.port} #quorum 1/1`,
  );
});

test('the name of a zone leads to its proxy, to another while that is away, and then back', async () => {
  const view = viewOver([(await startPeers(2)).map(({ port }, i) => ({ port, zone: 'ab'[i] }))]);
  const [ports, zonePorts] = [0, 1].map(() => [freePort(), freePort()]);
  const siblings = ports.map((port) => `${HOST}:${port}`).join(' ');
  const start = (i: number) =>
    startProxy(view, { port: String(ports[i]), 'zone-port': String(zonePorts[i]), zone: 'ab'[i], siblings });
  const [far, near] = await Promise.all([start(0), start(1)]);
  const named = (zone: string) => far.say(`${QUESTION}-zone-${zone}`).then(String);
  for (const i of [0, 1]) await expect.poll(() => named('ab'[i]), PATIENTLY).toBe(`${HOST},${zonePorts[i]}`);
  expect(await named('unknown')).toBe(String(await far.say(QUESTION)));
  expect(String(await far.say('SENTINEL MASTERS'))).toContain('mymaster-zone-b');
  const { hears } = await listen(ports[0], 'mymaster-zone-b');
  const client = new Redis({ sentinels: [{ host: HOST, port: ports[0] }], name: 'mymaster-zone-b' }).on(
    'error',
    () => undefined,
  );
  onTestFinished(() => client.disconnect());
  const portInUse = () => client.ping().then(() => client.stream.remotePort);
  expect(await portInUse()).toBe(zonePorts[1]);

  await near.node.stop();
  await hears(`+switch-master mymaster-zone-b ${zonePorts[1]} ${zonePorts[0]}`);
  await expect.poll(portInUse, PATIENTLY).toBe(zonePorts[0]);
  await client.readonly();
  await client.get('k');
  expect(far.node.statistics.readRoutes).toMatchObject({ local: { master: 0 }, unknown: { master: 1 } });
  await start(1);
  await expect.poll(portInUse, PATIENTLY).toBe(zonePorts[1]);
});
