/**
 * `write-quorum auto` in a cluster with default settings: whom a master waits for, and whom a failover waits for.
 */
import { expect, test } from 'vitest';
import { startCluster, type TestCluster } from '../../../src/public/testing';
import { connect } from './direct/cluster';
import { Reply } from './fake-replicas';

const NONE = 'none yet';
const CALM = { 'down-after-ms': 60_000 };
const poll = <Value>(read: () => Value) => expect.poll(read, { timeout: 15_000 });
const fieldOf = async (cluster: TestCluster, name: string) =>
  new RegExp(`${name}:(.*)\r`).exec(String(await (await connect(cluster.node(1))).ask('INFO')))![1];
const confirmersOf = (cluster: TestCluster) => fieldOf(cluster, 'slotcache_confirmers');
const textOf = async (cluster: TestCluster, command: string) =>
  JSON.stringify(await cluster.control(command), (_, value) => (value instanceof Map ? [...value] : value));
const statusOf = (cluster: TestCluster) => textOf(cluster, 'STATUS');

test('a write and its readers wait for the last replica, until the master is recorded as alone', async () => {
  await using cluster = await startCluster({ groups: 1, configs: 1, settings: CALM });
  const [writer, reader, other] = await Promise.all([1, 1, 1].map((name) => connect(cluster.node(name))));
  await writer.ask('CONFIG SET write-quorum-timeout 60000');
  await cluster.freeze('1 replica');
  const write = new Reply(writer.ask('SET a 1'));
  await poll(() => fieldOf(cluster, 'db0')).toMatch(/^keys=1/);
  const read = new Reply(reader.ask('GET a'));
  expect(await other.ask('GET b')).toBe(null);
  await cluster.freeze('config leader');
  await cluster.kill('1 replica');
  await poll(() => fieldOf(cluster, 'connected_slaves')).toBe('0');
  expect([write.value, read.value]).toEqual([NONE, NONE]);
  await cluster.heal();
  await poll(() => [write.value, read.value]).toEqual(['OK', '1']);
  expect(await statusOf(cluster)).toContain('acknowledges writes alone');
  await writer.ask('CONFIG SET repl-diskless-sync-delay 0');
  await cluster.restart();
  await cluster.settled();
  await poll(() => confirmersOf(cluster)).toBe('1');
});

test('at a proxy, the readers of other keys do not wait behind one that is held', async () => {
  await using cluster = await startCluster({ groups: 1, configs: 1, settings: CALM });
  const [writer, reader, other] = await Promise.all([1, 1, 1].map(() => connect(cluster.node('proxy'))));
  await (await connect(cluster.node(1))).ask('CONFIG SET write-quorum-timeout 60000');
  await cluster.freeze('1 replica');
  const write = new Reply(writer.ask('SET a 1'));
  await poll(() => fieldOf(cluster, 'db0')).toMatch(/^keys=1/);
  expect(await other.ask('GET b')).toBe(null);
  const read = new Reply(reader.ask('GET a'));
  for (let i = 0; i < 5; i++) expect(await other.ask('GET b')).toBe(null);
  expect([write.value, read.value]).toEqual([NONE, NONE]);
  await cluster.heal();
  await poll(() => [write.value, read.value]).toEqual(['OK', '1']);
});

test('a master that is cut off acknowledges and shows nothing that its successor lacks', async () => {
  await using cluster = await startCluster({ groups: 1, replicas: 2, settings: CALM });
  const [writer, reader, operator] = await Promise.all([1, 1, 1].map((name) => connect(cluster.node(name))));
  expect(await writer.ask('SET a old')).toBe('OK');
  // The write must run while the master has its lease, so only the replicas are cut off at first.
  await operator.ask('CONFIG SET write-quorum-timeout 60000');
  await cluster.partition(['1 master'], ['server 1.2', 'server 1.3']);
  const write = writer.ask('MSET a new b new');
  await poll(() => fieldOf(cluster, 'db0')).toMatch(/^keys=2/);
  const read = reader.ask('GET a');
  await cluster.partition(['1 master']);
  // Now the master tries to go on without its replicas, and the config servers replace it.
  expect(await operator.ask('CONFIG SET write-quorum-timeout 3000')).toBe('OK');
  await cluster.control('SET', 'down-after-ms', 300);
  await cluster.settled();
  // The client must not be kept for the whole partition.
  expect(await write).toMatch(/closed/);
  await cluster.heal();
  expect(await read).not.toBe('new');
  expect(await (await connect(cluster.node('proxy'))).ask('GET a')).toBe('old');
});

test('either of two replicas confirms a write, and a failover waits for the one that may have it', async () => {
  await using cluster = await startCluster({ groups: 1, replicas: 2, configs: 1, settings: { 'lease-ms': 400 } });
  const [one, two] = ['server 1.2', 'server 1.3'] as const;
  const { ask } = await connect(cluster.node('proxy'));
  await cluster.freeze(one);
  expect(await ask('INCR a')).toBe(1);
  await cluster.heal();
  await cluster.partition([two], ['1 master']);
  expect(await ask('INCR a')).toBe(2);
  await Promise.all([cluster.freeze(one), cluster.kill('1 master')]);
  await poll(() => statusOf(cluster)).toContain('which may have newer data');
  await cluster.heal();
  await cluster.settled();
  expect(await ask('GET a')).toBe('2');
});

test('with 0 the record is dropped, and a replica that is never promoted confirms nothing', async () => {
  await using cluster = await startCluster({ groups: 1, configs: 1, settings: CALM });
  const [master, replica] = [await connect(cluster.node(1)), await connect(cluster.node('1 replica'))];
  await replica.ask('CONFIG SET replica-priority 0');
  await poll(() => confirmersOf(cluster)).toBe('0');
  await replica.ask('CONFIG SET replica-priority 100');
  await poll(() => confirmersOf(cluster)).toBe('1');
  expect(await master.ask('CONFIG SET write-quorum on')).toContain('must be auto, or an integer');
  await master.ask('CONFIG SET write-quorum 0');
  await poll(() => textOf(cluster, 'EVENTS')).toContain('GROUP CONFIRMERS 1 OFF');
  await cluster.freeze('1 replica');
  expect(await master.ask('SET a 1')).toBe('OK');
});

test('the failover itself records a successor without a replica as alone', async () => {
  await using cluster = await startCluster({ groups: 1, configs: 1 });
  const { ask } = await connect(cluster.node('proxy'));
  const timesAlone = async () => (await textOf(cluster, 'EVENTS')).split('GROUP ALONE').length;
  const before = await timesAlone();
  await cluster.kill('1 master');
  expect(await ask('SET a 1')).toBe('OK');
  expect(await timesAlone()).toBe(before);
  expect(await statusOf(cluster)).toContain('acknowledges writes alone');
});
