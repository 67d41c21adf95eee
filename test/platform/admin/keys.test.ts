/**
 * Finding and viewing keys, through a real proxy in front of three data nodes in this process.
 */
import fc from 'fast-check';
import * as v from 'valibot';
import { afterAll, beforeAll, beforeEach, describe, expect, test } from 'vitest';
import type { FoundKeys } from '../../../src/platform/admin';
import { KEY_TEXT, nameOf, nameText } from '../../../src/platform/admin/keys/names';
import { findKeys, readFacts, type Search } from '../../../src/platform/admin/keys/search';
import { readLevel } from '../../../src/platform/admin/keys/tree';
import { readValue } from '../../../src/platform/admin/keys/value-view';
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

test('each name has a text that survives a form, and gives its bytes back', () => {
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
  fc.assert(property, { numRuns: 300 });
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

  test('is read in bounded parts, which count each key once and say what they leave out', async () => {
    await store(numbers(6000).flatMap((i) => [`user:${i}:name`, `user:${i}`]));
    const first = await read('user:');
    expect(first).toMatchObject({
      prefixes: { length: 500 },
      keys: { length: 500 },
      lacksPrefixes: true,
      databaseKeys: 12_000,
    });
    const second = await read('user:', first.cursor!);
    expect([first.found + second.found, second.cursor]).toEqual([12_000, null]);

    let nowMs = 0;
    expect(await read('none:', undefined, () => (nowMs += 60_000))).toMatchObject({
      found: 0,
      cursor: expect.any(String),
    });
  });
});

describe('the view of a value', () => {
  const name = Buffer.from('k');
  const view = async (changes = {}) =>
    readValue(client, name, { ...(await readFacts(client, 0, [name]))[0], ...changes });

  test.each([
    ['SET k größe\n', 8, [['größe\\x0a']]],
    ['SET k ', 0, [['']]],
    ['RPUSH k a', 1, [['0', 'a']]],
    ['SADD k 1 2', 2, [['1'], ['2']]],
    ['ZADD k -inf a', 1, [['a', '-inf']]],
    ['HSET k f v', 1, [['f', 'v']]],
    ['XADD k 1-1 f v', 1, [['1-1', 'f', 'v']]],
    ['XGROUP CREATE k g $ MKSTREAM', 0, []],
    ['JSON.SET k $ {"a\\"":[9007199254740993]}', null, [['{"a\\"":[9007199254740993]}']]],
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

  test('is cut in the data node, which stops after a large element', async () => {
    await client.command('RPUSH', 'k', 'a', Buffer.alloc(4 * MIB, 'x'), 'c');
    const before = cluster.proxy.statistics.outputBytes;
    expect(await view()).toMatchObject({ length: 3, rows: { length: 2 }, isCut: true });
    expect(cluster.proxy.statistics.outputBytes - before).toBeLessThan(1000);
    await say('LTRIM k 1 1');
    expect(await view()).toMatchObject({ length: 1, rows: [], problem: expect.stringContaining('so large') });
  });

  test('of a large string or JSON document is the start of its text', async () => {
    const text = JSON.stringify({ id: 1, 'a/b': numbers(50).map((i) => String(i).padEnd(100_000, 'x')) });
    const start = { rows: [[`${text.slice(0, 16_384)}…`]], isCut: true };
    await client.command('JSON.SET', 'k', '$', text);
    expect(await view()).toMatchObject(start);
    await client.command('SET', 'k', text.slice(0, 20_000));
    expect(await view()).toMatchObject({ ...start, length: 20_000 });
  });

  test('says why it is missing, if the type is unknown or has just changed', async () => {
    await say('SET k v');
    expect((await view({ type: 'TSDB-TYPE' })).problem).toBe('there is no view of the type TSDB-TYPE');
    expect((await view({ type: 'hash' })).problem).toContain('WRONGTYPE');
  });
});
