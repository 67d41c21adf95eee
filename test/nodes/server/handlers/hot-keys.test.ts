/**
 * The reports of HOTKEYS. Its other replies are in the transcript server-redis-8.txt.
 */
import { expect, onTestFinished, test } from 'vitest';
import { encodeCommand, type Reply } from '../../../../src/resp';
import { Ranking } from '../../../../src/nodes/server/tracing/hot-keys';
import { keysByGroup, TestCluster } from '../../proxy/cluster';
import { TestNode } from '../nodes';

const reportOf = (reply: Reply) => Object.fromEntries((reply as Map<string, Reply>[])[0]);
const bytesOf = (line: string, reply: string): number => encodeCommand(line.split(' ')).length + reply.length;

async function measuring(options: string) {
  const server = new TestNode();
  onTestFinished(() => server.node.stop());
  const say = server.client();
  await say('HELLO 3');
  await say(`HOTKEYS START ${options}`);
  return { server, say };
}

test('commands of a transaction count one by one, and a script counts for its declared keys', async () => {
  const { say } = await measuring('METRICS 1 NET');
  const script = "EVAL redis.call('get','inner') 1 outer";
  for (const line of ['MULTI', 'SET a 1', script, 'EXEC', 'DEL a bb']) await say(line);
  const half = bytesOf('DEL a bb', ':1\r\n') / 2;
  const report = reportOf(await say('HOTKEYS GET'));
  expect(report['by-net-bytes']).toEqual([
    'outer',
    bytesOf(script, '_\r\n'),
    'a',
    bytesOf('SET a 1', '+OK\r\n') + half,
    'bb',
    half,
  ]);
  expect(report).not.toHaveProperty('by-cpu-time-us');
});

test('the time of a command counts for its key', async () => {
  const { server, say } = await measuring('METRICS 1 CPU COUNT 1');
  await say('SET quick 1');
  server.node.keyspace.onKeyAdded = () => (server.nowMs += 3);
  await say('SET slow 1');
  expect(reportOf(await say('HOTKEYS GET'))['by-cpu-time-us']).toEqual(['slow', 3000]);
});

test('after its duration nothing is counted, and commands are not traced', async () => {
  const { server, say } = await measuring('METRICS 1 NET DURATION 2');
  expect(await say('INFO hotkeys')).toContain('hotkeys-tracking-active:1');
  server.nowMs += 5000;
  await say('GET late');
  expect(server.node.tracing.isActive).toBe(false);
  expect(reportOf(await say('HOTKEYS GET'))).toMatchObject({
    'tracking-active': 0,
    'collection-duration-ms': 2000,
    'by-net-bytes': [],
  });
});

test('a key that becomes hot late displaces earlier ones, in limited memory', () => {
  const ranking = new Ranking();
  for (let i = 0; i < 2000; i++) ranking.add(`early${i}`, 20);
  for (let i = 0; i < 20_000; i++) ranking.add(i % 200 === 0 ? 'late' : `once${i}`, 1);
  // Its first use was dropped when the table became full.
  expect(ranking.top(1)).toEqual([['late', 99]]);
  expect(ranking.top(Infinity).length).toBeLessThan(2048);
});

test.each([2, 3] as const)('the proxy makes one report of all groups in RESP%i', async (protocol) => {
  const cluster = new TestCluster();
  onTestFinished(() => cluster.stop());
  const client = await cluster.client(protocol);
  const keys = keysByGroup();
  const lines = keys.map((key, i) => `SET ${key} ${'x'.repeat(100 * (i + 1))}`);
  for (const line of ['HOTKEYS START METRICS 1 NET COUNT 2', ...lines]) await client.command(...line.split(' '));
  const [a, b, c] = lines.map((line) => bytesOf(line, '+OK\r\n'));
  const [report] = (await client.command('HOTKEYS', 'GET')) as (Reply[] | Map<string, Reply>)[];
  const words = report instanceof Map ? [...report].flat() : report;
  expect(words.slice(0, 6)).toEqual(['tracking-active', 1, 'sample-ratio', 1, 'selected-slots', [[0, 16_383]]]);
  expect(words.slice(-4)).toEqual(['total-net-bytes', a + b + c, 'by-net-bytes', [keys[2], c, keys[1], b]]);
});
