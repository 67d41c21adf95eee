/**
 * A flush leaves a trace through each way into a cluster, and at a single server.
 */
import { Cluster, Redis } from 'ioredis';
import { expect, onTestFinished, test, vi } from 'vitest';
import { connect, keyPrefix, realWorld, startGateway, startServer } from 'slotcache';
import { startCluster, type TestCluster } from 'slotcache/testing';
import { makeFolder } from '../harness/folder';
import { ctlOf } from '../nodes/mirror/stage';

async function eventsOf(cluster: TestCluster): Promise<string[]> {
  const out = await ctlOf(`127.0.0.1:${cluster.node('config leader').port}`)('events');
  return out.split('\n').filter((line) => line.includes('deleted keys'));
}

const expectEvent = (cluster: TestCluster, line: RegExp) =>
  expect.poll(() => eventsOf(cluster), { timeout: 20_000 }).toEqual([expect.stringMatching(line)]);

test('a cluster client that flushes each master makes one event', async () => {
  await using cluster = await startCluster({ groups: 2, replicas: 0, configs: 1, clusterClients: true });
  const client = new Cluster(cluster.seeds(), { redisOptions: { connectionName: 'job' } });
  onTestFinished(() => client.disconnect());
  await Promise.all(Array.from({ length: 50 }, (_, i) => client.set(`k${i}`, 'v')));
  await Promise.all(client.nodes('master').map((master) => master.flushall()));
  await expectEvent(
    cluster,
    /FLUSHALL deleted keys, 50 in all\. \(user "default" at 127\.0\.0\.1:\d+, named "job"\) .* --at \S+Z$/,
  );
});

test('a client of the direct name is named', async () => {
  await using cluster = await startCluster({ groups: 1, replicas: 0, configs: 1, directClients: true });
  const client = new Redis(cluster.sentinelOptions());
  onTestFinished(() => client.disconnect());
  await client.multi().set('k', 'v').flushdb().exec();
  await expectEvent(
    cluster,
    new RegExp(`FLUSHDB 0 deleted keys, 1 in all.* at 127.0.0.1:${client.stream.localPort}\\) .* --database 0$`),
  );
});

test('the undo of a tenant concerns only its keys', async () => {
  await using cluster = await startCluster({
    groups: 2,
    replicas: 0,
    configs: 1,
    serverSettings: { appendonly: true },
  });
  await cluster.control('USER', 'SET', 'ada', 'on', '>secret', '~*', '+@all');
  const use = [keyPrefix(({ user }) => `${user}:`, { transparent: true })];
  await using gateway = await startGateway({ configServers: [cluster.node('config 1')], use });
  await gateway.node.viewKnown();
  const client = new Redis(`redis://ada:secret@127.0.0.1:${gateway.port}`);
  onTestFinished(() => client.disconnect());
  await client.mset('a', 1, 'b', 2, 'c', 3);
  await client.flushall();
  const by = `\\(user "ada" at 127.0.0.1:${client.stream.localPort}\\)`;
  await expectEvent(cluster, new RegExp(`FLUSHALL deleted keys, 3 in all. ${by} .* --at \\S+Z --match "ada:\\*"$`));
});

test('a single server logs a flush with its undo', async () => {
  const log = vi.fn();
  const server = await startServer({ port: 0, dir: makeFolder(), appendonly: true }, realWorld({ log }));
  onTestFinished(() => server.stop());
  const client = await connect(server.url);
  onTestFinished(() => client.close());
  for (const words of [['FLUSHALL'], ['SET', 'k', 'v'], ['FLUSHALL']]) await client.command(...words);
  expect(log.mock.calls.map(([, line]) => line).filter((line) => line.includes('deleted keys'))).toEqual([
    expect.stringMatching(`^From user "default" at 127.* --at \\S+Z --standalone 127.0.0.1:${server.port}$`),
  ]);
});
