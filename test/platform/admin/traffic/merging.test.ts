/**
 * How the replies of several nodes become one answer, and what of them is shown.
 */
import { describe, expect, test } from 'vitest';
import { describeClients } from '../../../../src/platform/admin/traffic/clients';
import { commandSampleOf, CommandWatch } from '../../../../src/platform/admin/traffic/commands';
import { mergeHotKeys, type HotRows } from '../../../../src/platform/admin/traffic/hot-keys';
import { shownInfo, shownText } from '../../../../src/platform/admin/traffic/shown-text';
import { SharedAnswers } from '../../../../src/platform/admin/traffic/handlers';
import { ratesOf } from '../../../../src/platform/admin/traffic/slots';
import { groupSlowCommands, nameAndKeyOf } from '../../../../src/platform/admin/traffic/slow-commands';
import { encodeUtf8, realClock } from '../../../../src/base';
import type { ConnectedClient } from '../../../../src/operations';
import { slotOf } from '../../../../src/slots';
import { viewOf } from '../../../nodes/proxy/cluster';

describe('hot keys', () => {
  const view = viewOf([1, 2, 3]);
  const row = (key: string, requests: number, more: Partial<HotRows[number]> = {}): HotRows[number] => ({
    key,
    database: 0,
    requests,
    bytes: 10 * requests,
    writes: 0,
    samples: 3,
    cached: 0,
    'all-requests': 0,
    ...more,
  });

  test('are added up over the nodes, and left out until they were sampled three times', () => {
    const rows = [row('a', 300), row('a', 50, { database: 1 }), row('b', 200), row('a', 100, { writes: 5 })];
    const [slot, group] = [slotOf('a'), view.ownerOf(slotOf('a'))!.id];
    expect(mergeHotKeys([...rows, row('c', 64, { samples: 2 })], 1000, [rows[0]], view)).toMatchObject([
      { key: 'a', database: 0, slot, group, requests: 400, share: 0.4, bytes: 4000, writes: 5, isCached: true },
      { key: 'b', requests: 200, share: 0.2, isCached: false },
      { key: 'a', database: 1, requests: 50, isCached: false },
    ]);
  });

  test('have no slot if they are cut, or without a view', () => {
    expect(mergeHotKeys([row('k'.repeat(512), 1)], 1, [], view)).toMatchObject([{ slot: null, group: null }]);
    expect(mergeHotKeys([row('a', 1)], 1, [], null)).toMatchObject([{ key: 'a', slot: null, group: null }]);
  });
});

test.each([
  ['user:1 <b>"', 'user:1 <b>"'],
  [encodeUtf8('größe:名'), 'größe:名'],
  ['\xff\x00a\\', '\\xff\\x00a\\\\'],
  ['\x1b[2J\n\\x41', '\\x1b[2J\\x0a\\\\x41'],
  [encodeUtf8('a\u202eb'), 'a\\xe2\\x80\\xaeb'],
  ['k'.repeat(201), `${'k'.repeat(200)}…`],
])('the key %j is shown as %j', (bytes, text) => {
  expect(shownText(bytes)).toBe(text);
});

test('a key that was cut within a character is still text', () => {
  expect(shownText(encodeUtf8('名前').slice(0, 5), true)).toBe('名…');
});

test.each([
  [['set', 'k', 'value'], 'SET', 'k'],
  [['AUTH', 'password'], 'AUTH', ''],
  [['config', 'set', 'requirepass', 'password'], 'CONFIG SET', ''],
  [['EVAL', 'return 1', '1', 'k', 'value'], 'EVAL', 'k'],
  [['EVAL', 'return 1', '0', 'value'], 'EVAL', ''],
  [['XREAD', 'COUNT', '1', 'STREAMS', 'k', '0'], 'XREAD', 'k'],
  [['object', 'encoding', 'k'], 'OBJECT ENCODING', 'k'],
  [['MSET', 'k', 'value', '... (70 more arguments)'], 'MSET', 'k'],
  [['GET', 'long... (9 more bytes)'], 'GET', 'long…'],
  [['PUBLISH', 'channel', 'value'], 'PUBLISH', ''],
  [['newer', 'value'], 'NEWER', ''],
  [['GET'], 'GET', ''],
])('of the slow command %j only name and key are shown', (words, command, key) => {
  expect(nameAndKeyOf(words)).toEqual({ command, key });
});

test('a rate of slots needs two samples of the same counters', () => {
  const before = { atMs: 1000, processes: 2, requests: [10, 20] };
  const after = { atMs: 3000, processes: 2, requests: [10, 120] };
  expect(ratesOf(before, after)).toEqual([0, 50]);
  expect(ratesOf(undefined, after)).toBeNull();
  for (const change of [{ processes: 3 }, { requests: [9, 500] }, { atMs: 100_000 }])
    expect(ratesOf(before, { ...after, ...change })).toBeNull();
});

test('INFO becomes fields, without those that have a secret', () => {
  expect(shownInfo('# One\r\na:1:2\r\nb:my-secret\r\n\r\n# Two\r\nc:\r\n', ['secret'])).toEqual([
    { section: 'One', name: 'a', value: '1:2' },
    { section: 'Two', name: 'c', value: '' },
  ]);
});

test('an answer is shared while it is made and for a moment after, and so is a failure', async () => {
  let [nowMs, count] = [0, 0];
  const answers = new SharedAnswers({ ...realClock, monotonicMs: () => nowMs });
  const ask = (question: string): Promise<number> => answers.get(question, async () => ++count);
  const first = ask('a');
  nowMs = 5000;
  expect(await Promise.all([first, ask('a'), ask('b')])).toEqual([1, 1, 2]);
  nowMs = 5500;
  expect(await ask('a')).toBe(1);
  nowMs = 6000;
  expect(await ask('a')).toBe(3);
  await expect(answers.get('c', () => Promise.reject(new Error('down')))).rejects.toThrow('down');
  await expect(ask('c')).rejects.toThrow('down');
  nowMs = 7000;
  expect(await ask('c')).toBe(4);
});

test('a slow call counts once, although proxy, master and replica have logged it', () => {
  const entries = ['proxy-1', 'master', 'replica', 'proxy-2', 'master', 'replica'].map((node, i) => ({
    node,
    atMs: i,
    durationMs: 50 - i,
    command: 'ZADD',
    key: 'board',
    client: '',
    ...(node.startsWith('proxy') && { phases: [] }),
  }));
  const other = { ...entries[1], key: 'other', durationMs: 99 };
  expect(groupSlowCommands([...entries, other])).toEqual([
    { slowest: other, count: 1, lastAtMs: 1, nodes: ['master'] },
    { slowest: entries[0], count: 2, lastAtMs: 5, nodes: ['master', 'proxy-1', 'proxy-2', 'replica'] },
  ]);
});

test('commands and errors are added up over the proxies, and a restart gives no false rate', () => {
  const watch = new CommandWatch();
  const infoOf = (calls: number): string =>
    `cmdstat_json.debug|memory:calls=${calls},usec=${500 * calls},rejected_calls=0,failed_calls=1\r\nerrorstat_OOM:count=1\r\n`;
  const round = (atMs: number, ...calls: number[]) =>
    watch.merge(new Map(calls.map((count, i) => [`proxy-${i}`, commandSampleOf(infoOf(count), atMs)])));
  expect(round(0, 10, 20).commands).toMatchObject([{ count: 30, perSecond: null }]);
  expect(round(2000, 30, 60)).toEqual({
    commands: [{ command: 'JSON.DEBUG MEMORY', count: 90, perSecond: 30, failed: 2, meanMs: 0.5 }],
    errors: [{ kind: 'OOM', count: 2, perSecond: 0 }],
  });
  expect(round(4000, 50, 5).commands).toMatchObject([{ count: 55, perSecond: null }]);
});

test('the list of clients is bounded, and begins with those that read too slowly', () => {
  const client = (name: string, unsentBytes: number) =>
    ({ way: 'proxy', node: 'a:1', user: 'app', name, address: 'b:2', idleMs: 0, unsentBytes }) as ConnectedClient;
  const all = [...Array.from({ length: 1500 }, () => client('web', 0)), client('\x1b[2J', 70)];
  const { clients, count, programs } = describeClients({ clients: all, missing: [] }, { withIds: () => 'proxy-2' });
  expect([count, clients.length]).toEqual([1501, 1000]);
  expect(clients[0]).toMatchObject({ proxy: 'proxy-2', name: '\\x1b[2J' });
  expect(programs).toMatchObject([{ connections: 1500, name: 'web', host: 'b' }, { name: '\\x1b[2J' }]);
});
