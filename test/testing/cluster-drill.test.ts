/**
 * The faults of a test cluster have their real consequences, and `settled` waits for them.
 */
import { expect, test } from 'vitest';
import { Random } from '../../src/base';
import { expiring, startCluster, type NodeName, type TestCluster } from '../../src/public/testing';
import { connectTo } from '../harness/daemon';
import { SEED } from '../compatibility/oracle/oracle-stage';

async function outcomesOf(cluster: TestCluster): Promise<string[]> {
  const reports = (await cluster.control('FAILOVER', 'REPORTS')) as { outcome: string }[];
  return reports.map(({ outcome }) => outcome);
}

test('a master that is cut off refuses writes, is replaced, and returns as a replica', async () => {
  await using cluster = await startCluster({ groups: 1, data: { a: 1 } });
  const direct = await connectTo(cluster.node(1).port);
  await cluster.partition([1]);
  await cluster.settled();
  await expect(direct.command('INCR', 'a')).rejects.toThrow('CLUSTERDOWN');
  expect(await (await connectTo(cluster.port)).command('INCR', 'a')).toBe(2);
  await cluster.heal();
  await cluster.settled();
  expect(await (await connectTo(cluster.node('server 1.1').port)).command('GET', 'a')).toBe('2');
});

test('with write-quorum 0, a crash loses what the replica lacks', async () => {
  await using cluster = await startCluster({ groups: 1, serverSettings: { 'write-quorum': 0 } });
  const client = await connectTo(cluster.port);
  await cluster.partition(['1 master'], ['1 replica']);
  await client.command('SET', 'a', 1);
  await cluster.kill(1);
  await expect(connectTo(cluster.node(1).port)).rejects.toThrow('ECONNREFUSED');
  await cluster.settled();
  expect(await client.command('GET', 'a')).toBeNull();
});

test('without a replica, settled says what is missing, and a restart finds the files', async () => {
  await using cluster = await startCluster({ configs: 1, groups: 1, replicas: 0, data: { a: 1 } });
  expect(() => cluster.node('1 replica')).toThrow("no node '1 replica' now, only: config leader");
  await cluster.kill(1);
  await expect(cluster.settled(50)).rejects.toThrow('the master of group 1 is dead');
  for (const name of ['configs', 'proxy'] as const) await cluster.kill(name);
  await cluster.restart();
  await cluster.settled();
  expect(await (await connectTo(cluster.port)).command('GET', 'a')).toBe('1');
});

test('time, faults, delays and planned switches work through the proxy', async () => {
  await using cluster = await startCluster({ data: { a: expiring(1, 60_000), d: 1 } });
  await cluster.control('GROUP', 'SWITCH', cluster.groupOf('a'));
  const client = await connectTo(cluster.port);
  const popped = client.command('BLPOP', 'jobs', 60);
  await cluster.advance(86_400_000);
  expect([await popped, await client.command('DBSIZE')]).toEqual([null, 1]);
  cluster.fail({ key: 'd' });
  cluster.delay(1500);
  await expect(client.command('GET', 'd')).rejects.toThrow('injected');
  expect((await outcomesOf(cluster)).filter((outcome) => outcome !== 'abandoned')).toEqual(['promoted']);
  await cluster.kill(2);
  await cluster.flush();
  expect(await client.command('GET', 'd')).toBeNull();
});

test('a planned switch is tried again if the whole process was stopped meanwhile', async () => {
  let hasStopped = false;
  const log = (_: string, text: string): void => {
    if (hasStopped || !text.includes('FAILOVER BEGIN')) return;
    hasStopped = true;
    setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 3500));
  };
  await using cluster = await startCluster({ groups: 1, log });
  await cluster.control('GROUP', 'SWITCH', 1);
  expect(new Set(await outcomesOf(cluster))).toEqual(new Set(['abandoned', 'promoted']));
});

test('databases have modes, and the helpers find the keys of a whole one', async () => {
  const data = { a: 1, foo: 2 };
  await using cluster = await startCluster({ data, databases: { 0: 'whole', 2: 'split' } });
  const client = await connectTo(cluster.port);
  for (const group of [1, 2, 1]) {
    await cluster.moveDatabase(0, group);
    expect([cluster.groupOf('a'), cluster.groupOf('foo')]).toEqual([group, group]);
    expect(await client.command('EVAL', "return redis.call('MGET', 'a', 'foo')", 0)).toEqual(['1', '2']);
  }
  await cluster.setMode(1, 'whole');
  for (const database of [1, 2]) {
    cluster.seed(data, { database });
    const replies = await client.pipeline([['SELECT', database], ['MULTI'], ['GET', 'a'], ['GET', 'foo'], ['EXEC']]);
    expect(replies.at(-1)).toEqual(['1', '2']);
  }
  await expect(cluster.setMode(2, 'whole')).rejects.toThrow('database 2');
  await expect(cluster.moveDatabase(2, cluster.groupOf('', { database: 2 }))).rejects.toThrow('whole');
  await expect(startCluster({ databases: { 1: 'hole' as 'whole' } })).rejects.toThrow(/split/i);
});

test(`after any fault and settled, the next commands succeed (seed ${SEED})`, async () => {
  await using cluster = await startCluster({ proxies: 2 });
  const [client, random] = [await connectTo(cluster.port), new Random(SEED)];
  const names: NodeName[] = [1, 2, 1, '1 replica', 'config leader', 'config follower', 'proxy 2'];
  const faults = [
    (name: NodeName) => cluster.kill(name),
    (name: NodeName) => cluster.freeze(name),
    (name: NodeName) => cluster.partition([name]),
    (name: NodeName) => cluster.restart(name),
  ];
  for (let step = 1; step <= 50; step++) {
    if (step % 2 === 1) await faults[random.below(faults.length)](names[random.below(names.length)]);
    else await cluster.heal().then(() => cluster.restart());
    await cluster.settled();
    expect([await client.command('INCR', 'a'), await client.command('INCR', 'd')]).toEqual([step, step]);
    await cluster.settled();
  }
});
