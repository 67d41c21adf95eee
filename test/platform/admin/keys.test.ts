/**
 * Finding and viewing keys, through a real proxy in front of three data nodes in this process.
 */
import * as fc from 'fast-check';
import * as v from 'valibot';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { FoundKeys, KeyDescription } from '../../../src/platform/admin';
import { KEY_TEXT, nameOf, nameText } from '../../../src/platform/admin/keys/names';
import { findKeys, readFacts, type Search } from '../../../src/platform/admin/keys/search';
import { readLevel } from '../../../src/platform/admin/keys/tree';
import { readValue, VALUE_CURSOR, type WantedPage } from '../../../src/platform/admin/keys/value-view';
import { decoded } from '../../../console/core/value-text';
import { MIB, realClock } from '../../../src/base';
import { Client } from '../../../src/net';
import { memoryClient } from '../../harness/memory-client';
import { TestCluster } from '../../nodes/proxy/cluster';

let cluster: TestCluster;
let client: Client;

beforeAll(async () => {
  cluster = new TestCluster();
  client = memoryClient(cluster.proxy, { binary: true });
  await client.command('HELLO', 3);
});
beforeEach(() => client.pipeline([['SELECT', 0], ['FLUSHALL']]));
afterAll(() => client.close().then(() => cluster.stop()));

const say = (line: string) => client.command(...line.split(' '));
const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

test('each name has a text that survives a form, and gives its bytes back', async () => {
  const piece = fc.oneof(
    fc.uint8Array({ maxLength: 4 }),
    fc.constantFrom(' ', '…', '""', '\\', 'x41', '*', '名', '\ufeff').map((text) => Buffer.from(text)),
  );
  const property = fc.property(fc.array(piece, { maxLength: 4 }), (pieces) => {
    const name = Buffer.concat(pieces);
    const text = v.parse(KEY_TEXT, nameText(name));
    expect(text).not.toMatch(/\p{C}|…$/u);
    expect(nameOf(text.trim())).toEqual(name);
  });
  await fc.assert(property, { numRuns: 300 });
  expect(['', 'App\\User', 'a\\', '\\xf'].filter((text) => v.is(KEY_TEXT, text))).toEqual([]);
});

describe('a search', () => {
  type Wanted = Omit<Search, 'databaseCount'>;
  async function pagesOf(search: Wanted, monotonicMs = () => 0): Promise<FoundKeys[]> {
    const pages: FoundKeys[] = [];
    while (pages.at(-1)?.cursor !== null)
      pages.push(
        await findKeys(
          client,
          { ...realClock, monotonicMs },
          { ...search, databaseCount: 16, cursor: pages.at(-1)?.cursor ?? undefined },
        ),
      );
    return pages;
  }
  const namesIn = (pages: FoundKeys[]): string[] =>
    pages.flatMap(({ keys }) => keys.map(({ database, key }) => `${database} ${key}`)).sort();

  test.each<[Wanted, string[]]>([
    [{ pattern: 'a1' }, ['0 a1', '15 a1']],
    [{ pattern: 'a*', database: 15 }, ['15 a1']],
    [{ pattern: 'a[1]', database: 0 }, ['0 a1', '0 a[1]']],
    [{ pattern: 'a\\[1\\]' }, ['0 a[1]']],
    [{ pattern: '\\xff\\x2a*' }, ['0 \\xff*\\x00']],
    [{ pattern: '*[\\x00-\\x1f]' }, ['0 \\xff*\\x00']],
    [{ pattern: '""' }, ['0 ""']],
  ])('for %j finds %j', async (search, found) => {
    await client.pipeline(
      ['a1', 'a[1]', '\xff*\0', '\xffb', ''].map((name) => ['SET', Buffer.from(name, 'latin1'), 1]),
    );
    await say('SELECT 15');
    await say('SET a1 1');
    expect(namesIn(await pagesOf(search))).toEqual(found);
    expect(cluster.proxy.statistics.errors.total).toBe(0);
  });

  test('pauses when it has enough keys or no time left, and misses none', async () => {
    for (const database of [0, 7]) {
      await client.command('SELECT', database);
      await client.command('MSET', ...numbers(400).flatMap((i) => [`k${i}`, i]));
    }
    const pages = await pagesOf({ pattern: 'k*' });
    expect(new Set(namesIn(pages)).size).toBe(800);
    expect(pages[0].keys.length).toBeLessThan(250);

    let nowMs = 0;
    const hurried = await pagesOf({ pattern: '?399' }, () => (nowMs += 60_000));
    expect(namesIn(hurried)).toEqual(['0 k399', '7 k399']);
    expect(hurried.filter(({ cursor }) => cursor?.startsWith('0-')).length).toBeGreaterThan(1);
  });
});

describe('a level of the tree', () => {
  const read = (prefix?: string, cursor?: string, monotonicMs = () => 0) =>
    readLevel(client, { ...realClock, monotonicMs }, { database: 0, prefix, cursor });
  const store = (names: string[]) =>
    client.command('MSET', ...names.flatMap((name) => [Buffer.from(name, 'latin1'), 1]));

  test('opens down to each key, whatever its bytes are', async () => {
    const names = [
      '',
      ':',
      '::a',
      'a',
      'a:',
      'a:b',
      'a:b:c',
      'a*:x',
      'ab:x',
      'a?:x',
      '[a]:x',
      '\\:x',
      '\xff\0:\n',
      ' : ',
      '<b>:x',
    ];
    await store(names);
    async function keysUnder(prefix?: string): Promise<string[]> {
      const { cursor, found, keys, prefixes } = await read(prefix && v.parse(KEY_TEXT, prefix));
      const all = [...keys];
      for (const each of prefixes) {
        const inner = await keysUnder(each.prefix);
        expect(inner, each.prefix).toHaveLength(each.count);
        all.push(...inner);
      }
      expect([cursor, found]).toEqual([null, all.length]);
      return all;
    }
    expect((await keysUnder()).map((key) => nameOf(key).toString('latin1')).sort()).toEqual(names.sort());
  });

  test('has no prefix that is too long to be opened', async () => {
    await store([`${'x'.repeat(5000)}:a`]);
    expect(await read()).toMatchObject({ prefixes: [], keys: [`${'x'.repeat(200)}…`] });
  });

  test('has the memory of each prefix and key, and can be filtered', async () => {
    await store(['user:17:cart', 'user:170:cart', 'user:2:a17', 'user:3:cart', 'user:17', 'user17:x']);
    await client.command('SET', 'user:17:photo', Buffer.alloc(50_000));
    const usage = async (key: string) => Number(await client.command('MEMORY', 'USAGE', key));
    const filtered = (filter: string) => readLevel(client, realClock, { database: 0, prefix: 'user:', filter });
    const level = await filtered('17');
    expect(level).toMatchObject({ found: 5, keys: ['user:17'], keyBytes: [await usage('user:17')] });
    const bytes = (await usage('user:17:cart')) + (await usage('user:17:photo'));
    expect(level.prefixes).toContainEqual({ prefix: 'user:17:', count: 2, bytes });
    const counts = [];
    for (const filter of ['user:17:', 'ser', '*']) counts.push((await filtered(filter)).found);
    expect(counts).toEqual([2, 0, 0]);
  });

  test('is read in bounded parts, which list each key once', async () => {
    await store(numbers(3000).flatMap((i) => [`user:${i}:${'x'.repeat(1500)}`, `user:${i}`]));
    const parts = [await read('user:')];
    while (parts.at(-1)!.cursor !== null) parts.push(await read('user:', parts.at(-1)!.cursor!));
    const names = parts.flatMap(({ keys, prefixes }) => [...keys, ...prefixes.map(({ prefix }) => prefix)]);
    expect([parts.length > 1, names.length, new Set(names).size]).toEqual([true, 6000, 6000]);

    let nowMs = 0;
    expect(await read('none:', undefined, () => (nowMs += 60_000))).toMatchObject({
      found: 0,
      cursor: expect.any(String),
    });
  });
});

describe('the view of a value', () => {
  const name = Buffer.from('k');
  const view = async (changes = {}, page: Partial<WantedPage> = {}) => {
    const [facts] = await readFacts(client, 0, [name]);
    return readValue(client, { ...realClock, monotonicMs: () => 0 }, { ...facts, ...changes }, { count: 100, ...page });
  };
  async function pagesOf(page: Partial<WantedPage> = {}) {
    const pages: KeyDescription['value'][] = [await view({}, page)];
    for (let { cursor } = pages[0]; cursor !== null; { cursor } = pages.at(-1)!)
      pages.push(await view({}, { ...page, cursor: v.parse(VALUE_CURSOR, cursor) }));
    return pages;
  }
  const textFrom = async (cursor?: string): Promise<string> =>
    (await pagesOf({ cursor })).map(({ isCut, rows: [[text]] }) => (isCut ? text.slice(0, -1) : text)).join('');

  test.each([
    ['SET k größe\n', 8, [['größe\\x0a']]],
    ['SET k ', 0, [['']]],
    ['RPUSH k a', 1, [['0', 'a']]],
    ['SADD k 1 2', 2, [['1'], ['2']]],
    ['ZADD k -inf a', 1, [['a', '-inf']]],
    ['HSET k f v', 1, [['f', 'v']]],
    ['XADD k 1-1 f v', 1, [['1-1', 'f', 'v']]],
    ['XGROUP CREATE k g $ MKSTREAM', 0, []],
    ['JSON.SET k $ {"a\\"":[9007199254740993]}', 26, [['{"a\\"":[9007199254740993]}']]],
    ['BF.INSERT k CAPACITY 50 NONSCALING ITEMS a b', 2, expect.arrayContaining([['Capacity', '50']])],
  ])('after %j is whole', async (line, length, rows) => {
    await say(line);
    expect(await view()).toMatchObject({ length, rows, isCut: false, problem: null });
  });

  test.each(['RPUSH k #', 'SADD k #', 'ZADD k 1 #', 'HSET k # #', 'XADD k * f #'])(
    'after many %j is cut',
    async (line) => {
      await Promise.all(numbers(150).map((i) => say(line.replaceAll('#', String(i).padEnd(600, 'x')))));
      const { isCut, length, rows } = await view();
      expect([isCut, length, new Set(rows.map(String)).size]).toEqual([true, 150, 100]);
      expect(Math.max(...rows.flat().map((cell) => cell.length))).toBe(513);
    },
  );

  test.each([
    ['RPUSH k', '#'],
    ['SADD k', '#'],
    ['ZADD k', '1 #'],
    ['HSET k', '# v'],
    ['XADD k *', '# v'],
  ])('after %j, pages and searches reach each element once', async (command, element) => {
    const elements = numbers(5000).map((i) => element.replace('#', `<${i}>`));
    await Promise.all(numbers(500).map((i) => say(`${command} ${elements.slice(10 * i, 10 * i + 10).join(' ')}`)));
    const reached = async (page: Partial<WantedPage>) =>
      (await pagesOf(page)).flatMap(({ rows }) => rows.map((row) => row.find((cell) => cell.startsWith('<'))!)).sort();
    expect(await reached({ count: 333 })).toEqual(
      numbers(5000)
        .map((i) => `<${i}>`)
        .sort(),
    );
    expect(await reached({ count: 2, filter: '999>' })).toEqual(['<1999>', '<2999>', '<3999>', '<4999>', '<999>']);
  });

  test('opens a cell that was cut, and never another in its place', async () => {
    const long = `a${'名\\\n'.repeat(60_000)}needle`;
    await client.command('RPUSH', 'k', 'a', long, 'b'.repeat(600));
    const { cuts } = await view({}, { filter: 'needle' });
    expect(cuts).toMatchObject([{ row: 0, column: 1, bytes: Buffer.byteLength(long) }]);
    await say('LPUSH k first');
    expect(decoded(await textFrom(cuts[0].cursor))).toBe(long);
    await say('LTRIM k -1 -1');
    expect((await view({}, cuts[0])).problem).toContain('has changed');
  });

  test('is cut in the data node, which reads a very large element only on request', async () => {
    await client.command('RPUSH', 'k', 'a', Buffer.alloc(4 * MIB, 'x'), 'c');
    const before = cluster.proxy.statistics.outputBytes;
    expect(await view()).toMatchObject({ length: 3, rows: { length: 3 }, isCut: true });
    expect(cluster.proxy.statistics.outputBytes - before).toBeLessThan(1000);
    await say('LTRIM k 1 1');
    expect(await view()).toMatchObject({ length: 1, rows: [], problem: expect.stringContaining('so large') });
    expect((await pagesOf())[1].cuts).toMatchObject([{ bytes: 4 * MIB }]);
  });

  test('of a large string or JSON document is the start of its text, and goes on to its end', async () => {
    const text = JSON.stringify({ id: 1, 'a/b': numbers(50).map((i) => String(i).padEnd(100_000, 'x')) });
    const start = { rows: [[`${text.slice(0, 16_384)}…`]], isCut: true };
    await client.command('JSON.SET', 'k', '$', text);
    expect(await view()).toMatchObject(start);
    expect((await textFrom()) === text).toBe(true);
    await client.command('SET', 'k', text.slice(0, 20_000));
    expect(await view()).toMatchObject({ ...start, length: 20_000 });
    expect(await textFrom()).toBe(text.slice(0, 20_000));
  });

  test('says why it is missing, if the type is unknown or has just changed', async () => {
    await say('SET k v');
    expect((await view({ type: 'TSDB-TYPE' })).problem).toBe('there is no view of the type TSDB-TYPE');
    expect((await view({ type: 'hash' })).problem).toContain('WRONGTYPE');
  });
});
