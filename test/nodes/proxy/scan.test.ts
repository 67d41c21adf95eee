/**
 * Tests SCAN through the proxy: every key of every group comes once, and cursors from clients are not trusted.
 */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import type { Client } from '../../../src/net';
import { memoryClient } from '../../harness/memory-client';
import { keysByGroup, outcome, TestCluster, viewOf } from './cluster';

const [ONE, TWO, THREE] = keysByGroup();
const KEYS = Array.from({ length: 500 }, (_, i) => `k${i}`);

let cluster: TestCluster;
let client: Client;

beforeEach(async () => {
  cluster = new TestCluster();
  client = await cluster.client();
  await client.command('MSET', ...KEYS.flatMap((key) => [key, 'x']));
});

afterEach(() => cluster.stop());

type Page = [cursor: string, keys: string[]];

const cursorOf = (group: number, ofServer = 0): string => String((group * 8 + 1) * 2 ** 42 + ofServer);

/** Scans to the end and returns all keys, sorted. */
async function scanAll(from: string, ...options: string[]): Promise<string[]> {
  const found: string[] = [];
  for (let cursor = from; ;) {
    const [next, keys] = (await client.command('SCAN', cursor, ...options)) as Page;
    found.push(...keys);
    if (next === '0') return found.sort();
    // Some clients keep the cursor as a number.
    cursor = String(Number(next));
  }
}

test.each([[[]], [['COUNT', '1']], [['COUNT', '1000']], [['MATCH', 'k*', 'TYPE', 'string']]])(
  'every key comes once, with the options %j',
  async (options) => {
    expect(await scanAll('0', ...options)).toEqual([...KEYS].sort());
  },
);

test('options are passed on, and so are the errors of servers', async () => {
  expect(await scanAll('0', 'MATCH', 'k49?')).toEqual(KEYS.slice(490));
  expect(await scanAll('0', 'TYPE', 'list')).toEqual([]);
  expect(await outcome(client.command('SCAN', '0', 'COUNT', '0'))).toBe('-ERR syntax error');
  for (const cursor of ['', '-1', 'x', '1.5', '18446744073709551616', '9'.repeat(30)]) {
    expect(await outcome(client.command('SCAN', cursor))).toBe('-ERR invalid cursor');
  }
});

test('it is in the order of the other replies, and in the selected database', async () => {
  await client.command('SELECT', 2);
  const replies = await Promise.all([
    client.command('SET', ONE, 'x'),
    client.command('SCAN', '0', 'COUNT', '1000'),
    client.command('GET', TWO),
  ]);
  expect(replies).toEqual(['OK', [cursorOf(2), [ONE]], null]);
});

test('a scan continues if a group is gone, and ends after the last one', async () => {
  cluster.proxy.acceptView(viewOf([1, 3], 2));
  await client.command('FLUSHALL');
  await client.command('MSET', ONE, 'x', THREE, 'x');
  expect(await scanAll(cursorOf(2, 2))).toEqual([THREE]);
  expect(await scanAll(cursorOf(4))).toEqual([]);
  expect(await scanAll('18446744073709551615')).toEqual([]);
});

test('no key is missed if a page that was meant for a master is sent to its successor', async () => {
  const { proxy, servers } = cluster;
  const keys = KEYS.map((key) => `{a}${key}`);
  for (const { node } of servers)
    await memoryClient(node).pipeline([['FLUSHALL'], ...keys.map((key) => ['SET', key, 'x'])]);
  const [before, { members }] = [viewOf([1], 2), viewOf([2]).groups[0]];
  proxy.acceptView(before);
  vi.spyOn(proxy, 'isFollower', 'get').mockReturnValue(true);
  const [cursor, first] = (await client.command('SCAN', '0', 'COUNT', '200')) as Page;
  // The master is replaced at the end of the turn, before the next page is written.
  const failOver = (): void => {
    servers[0].breakLinks();
    proxy.acceptView(before.with({ version: 3, groups: [{ id: 1, epoch: 2, members }] }));
  };
  vi.spyOn(proxy.backends, 'ownersOf').mockImplementationOnce((...args) => {
    proxy.turn.join({ inTurn: false, flush: failOver });
    return proxy.backends.ownersOf(...args);
  });
  expect(new Set([...first, ...(await scanAll(cursor, 'COUNT', '1000'))])).toEqual(new Set(keys));
});
