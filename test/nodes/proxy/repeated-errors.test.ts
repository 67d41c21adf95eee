/**
 * No reply makes a client library send a write again that has run.
 */
import { expect, test } from 'vitest';
import { startCluster } from '../../../src/public/testing';
import { connect, IN_FIRST, IN_SECOND } from '../server/direct/cluster';

const CALM = { clusterClients: true, configs: 1, settings: { 'down-after-ms': 60_000 } };
const codeOf = (reply: unknown) => (reply instanceof Error ? reply.message.split(' ')[0] : reply);

test('the timeout of a quorum is UNKNOWNOUTCOME, and closes no client of a whole database', async () => {
  await using cluster = await startCluster({ ...CALM, groups: 1, databases: { 1: 'whole' } });
  const [direct, proxied] = [await connect(cluster.node(1)), await connect(cluster.node('proxy'))];
  await direct.ask('CONFIG SET write-quorum 1 write-quorum-timeout 50');
  await proxied.ask('SELECT 1');
  await cluster.freeze('1 replica');
  for (const { ask } of [direct, proxied]) expect(await ask('INCR count')).toMatch(/^-UNKNOWNOUTCOME Done here/);
  for (const line of ['WATCH other', 'MULTI', 'INCR count']) await proxied.ask(line);
  expect(await proxied.ask('EXEC')).toMatch(/^-UNKNOWNOUTCOME Done here/);
  expect(await proxied.ask('GET count')).toMatch(/^-UNKNOWNOUTCOME .* has made or seen/);
  await cluster.heal();
  await expect.poll(() => proxied.ask('GET count')).toBe('2');
});

test('a pipeline that has run in another group is not repeated', async () => {
  await using cluster = await startCluster({ ...CALM, replicas: 0, proxySettings: { 'hold-timeout': 50 } });
  const [go, other] = [await connect(cluster.node('proxy')), await connect(cluster.node('proxy'))];
  const codesAt = async ({ client }: typeof go, ...lines: string[]) =>
    (await client.pipeline(lines.map((line) => line.split(' ')))).map(codeOf);
  const writes = [`SET ${IN_FIRST} 1`, `SET ${IN_SECOND} 1`];
  await go.ask('CLIENT SETINFO LIB-NAME go-redis(,go1.24)');
  await (await connect(cluster.node(1))).ask('CONFIG SET min-replicas-to-write 1');
  expect(await codesAt(go, ...writes)).toEqual(['NOTRUN', 'OK']);
  expect(await codesAt(go, writes[0])).toEqual(['NOREPLICAS']);
  await cluster.kill(1);
  await expect.poll(() => codesAt(other, ...writes)).toEqual(['CLUSTERDOWN', 'OK']);
  for (const first of [writes[0], `MGET ${IN_FIRST} ${IN_SECOND}`, `BLPOP ${IN_FIRST} 1`, 'DBSIZE'])
    expect(await codesAt(go, first, writes[1]), first).toEqual(['NOTRUN', 'OK']);
  expect(await codesAt(go, writes[0])).toEqual(['CLUSTERDOWN']);
});

test('WAIT is no write, so it does not wait for the quorum', async () => {
  await using cluster = await startCluster({ ...CALM, groups: 1 });
  const [direct, proxied] = [await connect(cluster.node(1)), await connect(cluster.node('proxy'))];
  await direct.ask('CONFIG SET write-quorum 1 write-quorum-timeout 60000');
  expect(await proxied.ask('SET a 1')).toBe('OK');
  await direct.ask('CONFIG SET write-quorum-timeout 200');
  await cluster.kill('1 replica');
  await expect.poll(() => direct.ask('WAIT 1 20')).toBe(0);
  expect(await proxied.ask('WAIT 1 20')).toBe(0);
});
