/**
 * A restore checks first that it fits beside the keys that stay, and does not succeed if keys were evicted.
 */
import { randomBytes } from 'node:crypto';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { loadRdb, Room } from '../../src/operations';
import { connect, realWorld, startServer } from '../../src/public';
import { connectTo } from '../harness/daemon';
import { makeFolder } from '../harness/folder';
import { ctlOf } from '../nodes/mirror/stage';

/** About 250 values fit. */
const SETTINGS = { maxmemory: '1mb' } as const;
const VALUE_BYTES = 4000;
/** Other restores send so many elements in parts. */
const LONG = Array.from({ length: 9000 }, () => 'x');

async function serverWith(policy: 'noeviction' | 'allkeys-lru', settings: object = {}) {
  const dir = makeFolder();
  const server = await startServer({ ...SETTINGS, port: 0, dir, 'maxmemory-policy': policy, ...settings });
  onTestFinished(() => server.stop());
  const client = await connect(server.url);
  const address = `127.0.0.1:${server.port}`;
  return {
    client,
    connectBinary: () => connectTo(server.port),
    fill: (prefix: string, count: number, bytes = VALUE_BYTES) =>
      client.pipeline(Array.from({ length: count }, (_, i) => ['SET', `${prefix}${i}`, randomBytes(bytes)])),
    save: () => client.command('SAVE').then(() => join(dir, 'dump.rdb')),
    restore: (words: string) => ctlOf(address)(`backups restore ${words} --standalone ${address}`),
  };
}

async function backupOf(prefix: string, count: number): Promise<string> {
  const source = await serverWith('noeviction');
  await source.fill(prefix, count);
  return source.save();
}

test.each(['noeviction', 'allkeys-lru'] as const)(
  'the keys that stay count, and each remedy works: %s',
  async (policy) => {
    const file = await backupOf('new', 160);
    const { client, fill, restore } = await serverWith(policy);
    await fill('old', 160);
    const refusal = await restore(`${file} --replace`);
    expect(refusal).toMatch(/^1 .*are keys that stay.*--flush/s);
    expect(refusal.includes('--force')).toBe(policy !== 'noeviction');
    expect(await client.command('DBSIZE')).toBe(160);

    await client.command('CONFIG', 'SET', 'maxmemory', /CONFIG SET maxmemory (\w+)/.exec(refusal)![1]);
    expect(await restore(`${file} --replace`)).toMatch(/^0 /);
    expect(await client.command('DBSIZE')).toBe(320);
    await client.command('CONFIG', 'SET', 'maxmemory', '1mb');
    expect(await restore(`${file} --flush`)).toMatch(/^0 /);
    expect(await client.command('DBSIZE')).toBe(160);
  },
);

test('--only-missing overwrites no key, and needs room only for the missing ones', async () => {
  const source = await serverWith('noeviction');
  await source.fill('key', 150);
  await source.client.pipeline([
    ['SET', 'brief', 'old', 'PXAT', 4e12],
    ['RPUSH', 'gone', ...LONG],
    ['FUNCTION', 'LOAD', "#!lua name=old\nredis.register_function('f', function() end)"],
  ]);
  const file = await source.save();
  const { client, fill, restore } = await serverWith('noeviction');
  await fill('key', 149, 1);
  await fill('other', 150);
  for (const option of ['--flush', '--replace'])
    expect(await restore(`${file} --only-missing ${option} --yes`)).toContain('neither --flush nor --replace');
  expect(await restore(`${file} --only-missing --match key14* --yes`)).toMatch(/^0 .*restored 1 keys/s);
  const printed = await restore(`${file} --only-missing --yes`);
  for (const line of ['2 keys return', '0 keys change', '150 keys exist, and stay', 'restored 2 keys'])
    expect(printed).toContain(line);
  const reads = ['STRLEN key0', 'STRLEN key149', 'PEXPIRETIME brief', 'LLEN gone', 'FUNCTION LIST'];
  expect(await client.pipeline(reads.map((read) => read.split(' ')))).toEqual([1, VALUE_BYTES, 4e12, LONG.length, []]);
});

test('a key that is created after the preview of --only-missing stays, also if its old value is large', async () => {
  const { client, connectBinary, save } = await serverWith('noeviction');
  await client.pipeline([
    ['MSET', 'text', 'old', 'gone', 'old'],
    ['RPUSH', 'queue', ...LONG],
  ]);
  const path = await save();
  await client.pipeline([['FLUSHALL'], ['SET', 'text', 'new'], ['RPUSH', 'queue', 'new']]);
  await loadRdb(realWorld(), { path }, connectBinary, new AbortController().signal, () => {}, { isEmpty: true });
  expect(await client.command('MGET', 'text', 'gone')).toEqual(['new', 'old']);
  expect(await client.command('LRANGE', 'queue', 0, -1)).toEqual(['new']);
});

test('a backup returns over its own keys, but a key of the same name frees only what it has', async () => {
  const file = await backupOf('key', 230);
  const { client, fill, restore } = await serverWith('noeviction');
  await fill('key', 230);
  expect(await restore(`${file} --replace`)).toMatch(/^0 /);
  await fill('key', 230, 10);
  await fill('other', 100);
  expect(await restore(`${file} --replace`)).toMatch(/^1 .*do not fit/s);
  expect(await client.command('STRLEN', 'key0')).toBe(10);
});

test('an empty cache takes the backup of an equal one that was full', async () => {
  const full = await serverWith('allkeys-lru');
  await full.fill('key', 600);
  await full.client.command('SET', 'last', 1);
  const { client, restore } = await serverWith('allkeys-lru');
  expect(await restore(await full.save())).toMatch(/^0 /);
  expect(await client.command('DBSIZE')).toBe(await full.client.command('DBSIZE'));
});

test('evictions that nobody has accepted are no success', async () => {
  const file = await backupOf('new', 160);
  const { fill, restore } = await serverWith('allkeys-lru');
  await fill('old', 160);
  const blind = vi.spyOn(Room.prototype, 'shortage', 'get').mockReturnValue(null);
  onTestFinished(() => blind.mockRestore());
  expect(await restore(`${file} --replace`)).toMatch(/^5 .*keys were evicted/s);
  await fill('old', 160);
  expect(await restore(`${file} --replace --force`)).toMatch(/^0 .*keys were evicted/s);
});

test('lost writes must fit too', async () => {
  const file = join(makeFolder(), 'lost-1.aof');
  const write = (key: string) => `*3\r\n$3\r\nSET\r\n$4\r\n${key}\r\n$${VALUE_BYTES}\r\n${'v'.repeat(VALUE_BYTES)}\r\n`;
  const { client, fill, restore } = await serverWith('allkeys-lru');
  await fill('old', 160);
  writeFileSync(file, Array.from({ length: 160 }, (_, i) => write(String(1000 + i))).join(''));
  expect(await restore(`${file} --replace`)).toMatch(/^1 .*do not fit/s);
  writeFileSync(file, write('same').repeat(160));
  expect(await restore(`${file} --replace`)).toMatch(/^0 /);
  expect(await client.command('DBSIZE')).toBe(161);
});

test('a database that the target lacks is found before --flush deletes', async () => {
  const source = await serverWith('noeviction');
  await source.client.pipeline([
    ['SELECT', 5],
    ['SET', 'key', 1],
  ]);
  const { client, fill, restore } = await serverWith('noeviction', { databases: 2 });
  await fill('old', 1);
  expect(await restore(`${await source.save()} --flush`)).toMatch(/^1 .*database 5/s);
  expect(await client.command('DBSIZE')).toBe(1);
});
