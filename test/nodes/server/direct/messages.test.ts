/**
 * A subscriber gets every message, or is closed.
 */
import { expect, onTestFinished, test } from 'vitest';
import { MIB, realTimers } from '../../../../src/base';
import { Client } from '../../../../src/net';
import { startCluster, startServer, type TestCluster } from '../../../../src/public/testing';
import { until } from '../../../harness/until';
import { connect, IN_FIRST } from './cluster';

const upTo = (length: number) => Array.from({ length }, (_, i) => i);
const publish = (i: number) => ['PUBLISH', IN_FIRST, i];
const start = () => startCluster({ clusterClients: true, configs: 1, proxies: 2 });

async function subscribe({ host, port }: { host: string; port: number }) {
  const seen = { numbers: [] as number[], isClosed: false };
  const client = await Client.connect({ host, port }, realTimers, {
    push: ({ values }) => void seen.numbers.push(parseInt(String(values[2]))),
    closed: () => void (seen.isClosed = true),
  });
  onTestFinished(() => client.close());
  await client.command('HELLO', 3);
  client.tell('SUBSCRIBE', IN_FIRST);
  await until(() => seen.numbers.pop() !== undefined);
  return seen;
}

async function expectAll(subscribers: Awaited<ReturnType<typeof subscribe>>[], count: number): Promise<void> {
  await until(() => subscribers.every(({ isClosed, numbers }) => isClosed || numbers.includes(count - 1)));
  expect(subscribers.map(({ isClosed }) => isClosed)).toEqual(subscribers.map(() => false));
  for (const { numbers } of subscribers) expect(numbers).toEqual(upTo(count));
}

const everywhere = (cluster: TestCluster) =>
  Promise.all(
    (['1 replica', 2, '2 replica', 'proxy 1', 'proxy 2'] as const).map((name) => subscribe(cluster.node(name))),
  );

test.each(['a pipeline', 'a transaction'])('%s of 80 MiB on another channel displaces no message', async (kind) => {
  await using cluster = await start();
  const subscribers = await everywhere(cluster);
  const { client } = await connect(cluster.node(1));
  const commands = upTo(80).flatMap((i) => [['PUBLISH', 'other', Buffer.alloc(MIB)], publish(i)]);
  await client.pipeline(kind === 'a pipeline' ? commands : [['MULTI'], ...commands, ['EXEC']]);
  await client.pipeline([publish(80)]);
  await expectAll(subscribers, 81);
});

test.each(['proxy 1', 1, '1 replica', 2] as const)(
  'a switch costs no message from %s, and no connection',
  async (name) => {
    await using cluster = await start();
    const subscribers = await everywhere(cluster);
    const { client } = await connect(cluster.node(name));
    const state = { count: 0, isOver: false };
    const publishing = (async () => {
      while (!state.isOver) await client.command(...publish(state.count++));
    })();
    for (let i = 0; i < 2; i++) {
      await cluster.control('GROUP', 'SWITCH', 1);
      await cluster.settled();
    }
    state.isOver = true;
    await publishing;
    await expectAll(subscribers, state.count);
  },
);

test('publishers do not wait for a frozen member, and its subscribers are closed', async () => {
  await using cluster = await start();
  const [frozen, healthy] = [await subscribe(cluster.node('2 replica')), await subscribe(cluster.node(2))];
  const { client } = await connect(cluster.node(1));
  await client.pipeline([publish(0)]);
  await expectAll([frozen], 1);
  await cluster.freeze('2 replica');
  for (let i = 1; i < 200; i++) await client.pipeline([['PUBLISH', 'other', Buffer.alloc(MIB)], publish(i)]);
  await expectAll([healthy], 200);
  await cluster.heal();
  await until(() => frozen.isClosed || frozen.numbers.length === 200);
  expect(frozen.numbers).toEqual(upTo(frozen.numbers.length));
});

test('a failover closes the subscribers of its replicas and of the proxies', async () => {
  await using cluster = await start();
  const subscribers = await everywhere(cluster);
  await cluster.kill(1);
  await cluster.settled();
  await expect.poll(() => subscribers.map(({ isClosed }) => isClosed)).toEqual([true, false, false, true, true]);
});

test('a proxy closes its subscribers in a failover, whatever the settings of 0.5.0 say', async () => {
  const former = { settings: { 'strict-subscribers': 0 }, proxySettings: { 'pubsub-gap': 'ignore' } };
  await using cluster = await startCluster({ configs: 1, groups: 1, ...former });
  const subscriber = await subscribe(cluster.node('proxy 1'));
  await cluster.kill(1);
  await until(() => subscriber.isClosed);
});

test('the first messages of a node arrive although it dies before their receiver wakes', async () => {
  await using cluster = await start();
  const subscriber = await subscribe(cluster.node('2 replica'));
  const [{ client }, { ask }] = [await connect(cluster.node('1 replica')), await connect(cluster.node('2 replica'))];
  await expect.poll(() => ask('INFO commandstats')).toContain('slotcache|missed:calls=3');
  await cluster.freeze('2 replica');
  await client.pipeline([publish(0)]);
  await client.command('PING');
  await cluster.kill('1 replica');
  await cluster.heal();
  await until(() => subscriber.isClosed || subscriber.numbers.length === 1);
});

test('a broken link closes the subscribers behind it before they get a later message', async () => {
  await using cluster = await start();
  const [behind, beside] = [await subscribe(cluster.node('2 replica')), await subscribe(cluster.node(2))];
  const [{ client }, { ask }] = [await connect(cluster.node(1)), await connect(cluster.node('2 replica'))];
  await ask('CONFIG SET requirepass other');
  await ask('CLIENT KILL TYPE normal');
  await client.pipeline([publish(0)]);
  await until(async () => String(await client.command('INFO', 'everything')).includes('slotcache_message_gaps:1'));
  await ask('ACL SETUSER default nopass');
  await client.pipeline([publish(1)]);
  await expectAll([beside], 2);
  await expect.poll(() => behind).toEqual({ isClosed: true, numbers: [] });
});

test('a full synchronisation closes the subscribers of a replica', async () => {
  await using first = await startServer();
  await using second = await startServer();
  await using replica = await startServer();
  const { ask } = await connect(replica);
  await ask(`REPLICAOF ${first.host} ${first.port}`);
  await until(async () => String(await ask('ROLE')).includes('connected'));
  const subscriber = await subscribe(replica);
  await ask(`REPLICAOF ${second.host} ${second.port}`);
  await until(() => subscriber.isClosed);
});
