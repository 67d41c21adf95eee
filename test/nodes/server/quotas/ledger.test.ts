/**
 * The totals of tenants agree with their keys, whatever commands, expiries, snapshots and censuses do in between.
 */
import { expect, onTestFinished, test } from 'vitest';
import { connect } from 'slotcache';
import { commands, FLAG_BLOCKING } from 'slotcache/commands';
import { Bytes, Random, realWorld } from '../../../../src/base';
import { DataNode, serverSettings } from '../../../../src/nodes/server';
import { forEachKey, memoryUsage, plainMemoryUsage } from '../../../../src/storage';
import { randomSentence } from '../../../fuzz/sentences';
import { KEYS } from '../../../fuzz/words';
import { makeFolder } from '../../../harness/folder';
import { until } from '../../../harness/until';
import { rounds } from '../../../rounds';

const WRITES = commands.all.filter(
  ({ firstKey, flags, isWrite, name, subcommands }) =>
    isWrite && firstKey > 0 && subcommands === null && (flags & FLAG_BLOCKING) === 0 && !/MIGRATE|DEBUG/.test(name),
);

async function open(changes: object = {}, dir = makeFolder()) {
  const settings = serverSettings();
  settings.assign({ bind: ['127.0.0.1'], port: 0, save: '', dir, ...changes });
  const node = new DataNode(realWorld(), settings);
  await node.start();
  onTestFinished(() => node.stop());
  const { port } = (await node.listen({ host: '127.0.0.1', port: 0 })) as { port: number };
  const client = await connect(`redis://127.0.0.1:${port}`);
  const count = async (prefix: string) => {
    const account = node.ensureQuotas().tenants.count(prefix)!;
    await until(() => account.isComplete);
    return account;
  };
  const trueTotalsOf = (prefix: string) => {
    const totals = { bytes: 0, keys: 0 };
    for (const database of node.keyspace.usedDatabases())
      forEachKey(database, (record) => {
        if (!node.keyspace.records.key(record, new Bytes()).toLatin1().startsWith(prefix)) return;
        totals.keys++;
        totals.bytes += node.keyspace.records.isCompressed(record)
          ? plainMemoryUsage(node.keyspace, record)
          : memoryUsage(node, database, record, Infinity);
      });
    return totals;
  };
  return { client, count, node, trueTotalsOf };
}

test('strings and packed collections are counted exactly, under random commands', async () => {
  const { client, node, trueTotalsOf } = await open({ 'value-compression': 'yes' });
  const random = new Random(1);
  const accounts = ['k', '{a}', 'b:'].map((prefix) => node.ensureQuotas().tenants.count(prefix)!);
  for (let round = 0; round < rounds(30, 300); round++) {
    await client.pipeline(
      Array.from({ length: 200 }, () => {
        const key = `${['k', '{a}', 'b:', 'other'][random.below(4)]}${random.below(300)}`;
        const text = 'ab'.repeat(random.below(30));
        return [
          ['SET', key, text.repeat(random.below(50)), 'PX', 1 + random.below(200)],
          ['APPEND', key, text],
          ['HSET', key, random.below(9), text],
          ['RENAME', key, `b:${random.below(300)}`],
          ['MOVE', key, random.below(3)],
          ['COPY', key, `{a}${random.below(300)}`, 'REPLACE'],
          ['SELECT', random.below(3)],
          ['PEXPIRE', key, random.below(100)],
          random.below(500) === 0 ? [['FLUSHDB'], ['SWAPDB', 0, 1]][random.below(2)] : ['DEL', key],
        ][random.below(9)];
      }),
    );
    node.keyspace.compression.catchUp(0);
    if (!accounts.every(({ isComplete }) => isComplete))
      await until(() => accounts.every(({ isComplete }) => isComplete));
    for (const account of accounts) expect(account).toMatchObject(trueTotalsOf(account.name));
  }
});

test('a census gives the totals of its end, while keys come and go around it', async () => {
  const { client, node, trueTotalsOf } = await open();
  const random = new Random(2);
  const change = (count: number) =>
    client.pipeline(
      Array.from({ length: count }, () => {
        const key = `${['a:', '{b}:'][random.below(2)]}${random.below(20_000)}`;
        return random.below(3) === 0 ? ['DEL', key] : ['SET', key, 'v'.repeat(random.below(200))];
      }),
    );
  await change(30_000);
  // Only this test continues the census, one page at a time.
  node.periodicWork.stop();
  const { census } = node.ensureQuotas().ledger;
  const accounts = ['a:', '{b}:'].map((prefix) => node.quotas!.tenants.count(prefix)!);
  for (census.begin(); census.isRunning; census.run(() => true)) await change(20);
  for (const account of accounts) expect(account).toMatchObject(trueTotalsOf(account.name));
});

test('large collections are charged to their tenant, and give it all back, also during saves', async () => {
  const { client, count, node } = await open({ 'hash-max-listpack-entries': 0, 'zset-max-listpack-entries': 0 });
  const [account, neighbour] = [await count('t:'), await count('n:')];
  await client.pipeline([
    ['SET', 't:anchor', 'v'],
    ['SET', 'n:anchor', 'v'],
  ]);
  const [startBytes, arenaBytes] = [account.bytes, node.keyspace.arena.usedBytes];
  const random = new Random(3);
  const many = (i: number) => Array.from({ length: 4000 }, (_, j) => String(i * 4000 + j));
  for (let round = 0; round < rounds(6, 60); round++) {
    const sentences = Array.from({ length: 300 }, () => {
      const spec = WRITES[random.below(WRITES.length)];
      const words = randomSentence(random, spec);
      return words.map((word) => (KEYS.includes(word) ? `t:${word}` : word));
    });
    const fills = ['HSET', 'SADD', 'ZADD', 'RPUSH'].map((name) => [name, `t:${name}`, ...many(round)]);
    await client.pipeline([...fills, ['BGSAVE'], ...sentences, ['SUNIONSTORE', 't:union', 't:SADD'], ...fills]);
    await client.pipeline([
      ['UNLINK', `t:${fills[round % 4][0]}`],
      ['SET', 'n:anchor', 'w'],
    ]);
    await until(() => !node.keyspace.walks.isAny && !node.keyspace.needsReclaim);
  }
  expect(account.bytes / (node.keyspace.arena.usedBytes - arenaBytes)).toBeCloseTo(1, 1);
  // MOVE and COPY have reached other databases.
  for (let database = 0; database < 16; database++) {
    await client.command('SELECT', database);
    const keys = (await client.command('KEYS', 't:*')) as string[];
    await client.command('DEL', 't:none', ...keys.filter((key) => key !== 't:anchor'));
  }
  await until(() => !node.keyspace.needsReclaim);
  expect(Math.abs(account.bytes - startBytes)).toBeLessThan(8192);
  expect(neighbour.bytes).toBe(startBytes);
});

test('a census is not misled by uneven elements, and may stop between collections', async () => {
  const { client, node, trueTotalsOf } = await open();
  const members = Array.from({ length: 30_000 }, (_, i) => [i, String(i).padEnd(i < 2500 ? 2000 : 5)]);
  await client.command('ZADD', '{t}:z', ...members.flat());
  await client.pipeline(Array.from({ length: 50 }, (_, i) => ['SADD', `{t}:${i}`, 'v'.repeat(100)]));
  node.periodicWork.stop();
  const account = node.ensureQuotas().tenants.count('{t}:')!;
  const { census } = node.quotas!.ledger;
  let steps = 0;
  for (census.begin(); census.isRunning; census.run(() => true)) steps++;
  expect(steps).toBeGreaterThan(50);
  expect(account).toMatchObject(trueTotalsOf('{t}:'));
  expect(account.bytes / node.keyspace.arena.usedBytes).toBeCloseTo(1, 1);
});

test('a value counts the same, whether it is compressed or not', async () => {
  const { client, count, node } = await open({ 'value-compression': 'yes' });
  const account = await count('t:');
  const keys = Array.from({ length: 200 }, (_, i) => `t:${i}`);
  await client.pipeline(keys.map((key, i) => ['SET', key, 'ab'.repeat(100 + 13 * i)]));
  const { bytes } = account;
  node.keyspace.compression.catchUp(0);
  expect(node.keyspace.records.compressed.count).toBe(200);
  expect(account.bytes).toBe(bytes);
  await client.pipeline([['SET', 't:rest', 'v'], ...keys.map((key) => ['EXPIRE', key, 100]), ['DEL', ...keys]]);
  expect(account.bytes).toBe(await client.command('MEMORY', 'USAGE', 't:rest'));
});

test('the keys of hidden slots never count, also if a census finds them', async () => {
  const { client, count, node, trueTotalsOf } = await open();
  const { keyspace } = node;
  const [a, b] = ['a', 'b'].map((tag) => keyspace.slots.of(Buffer.from(tag), 0, 1));
  await client.pipeline(['t:{a}1', 't:{a}2', 't:{b}1', '{b}:1'].map((key) => ['SET', key, 'v']));
  keyspace.hide([a]);
  const [spread, tagged] = [await count('t:'), await count('{b}:')];
  expect([spread.keys, tagged.keys]).toEqual([1, 1]);
  keyspace.hide([]);
  expect(spread).toMatchObject(trueTotalsOf('t:'));
  keyspace.hide([a]);
  expect([spread.keys, spread.bytes, tagged.keys, keyspace.ledger!.isExact]).toEqual([0, 0, 1, false]);
  keyspace.hide([b]);
  expect(tagged.bytes).toBe(0);
  keyspace.hide([]);
  expect([spread, tagged]).toMatchObject([trueTotalsOf('t:'), trueTotalsOf('{b}:')]);
});

test('a census loses a value that it has counted, and that is freed after its end', async () => {
  const { client, node } = await open();
  node.periodicWork.stop();
  node.periodicWork.hurry = node.periodicWork.catchUp = () => undefined;
  await client.command('SADD', '{t}:set', ...Array.from({ length: 5000 }, (_, i) => `member ${i}`));
  const account = node.ensureQuotas().tenants.count('{t}:')!;
  const { census } = node.quotas!.ledger;
  census.begin();
  census.run(() => true);
  const { bytes } = account;
  await client.pipeline([
    ['SET', '{t}:rest', 'v'],
    ['UNLINK', '{t}:set'],
  ]);
  census.run(() => false);
  expect(account).toMatchObject({ isComplete: true, pendingFrees: 1 });
  node.keyspace.reclaim(() => false);
  expect(account.bytes).toBeLessThan(bytes / 5);
});

test('a node that keeps files knows its tenants after a restart', async () => {
  const dir = makeFolder();
  const first = await open({ appendonly: true }, dir);
  await first.client.command('SET', '{ada}:k', 'v');
  const { bytes } = await first.count('{ada}:');
  first.node.quotas!.review();
  await first.node.stop();
  const { node } = await open({ appendonly: true }, dir);
  const tenants = () => [...node.quotas!.all].filter(({ kind }) => kind === 'tenant');
  await expect.poll(() => tenants().map((each) => [each.bytes, each.keys])).toEqual([[bytes, 1]]);
});
