/**
 * Tests that `client-output-limit` closes clients that do not read, but none that reads a large value.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Client } from '../../../src/net';
import { until } from '../../harness/until';
import { keysByGroup, TestCluster } from './cluster';

const [ONE, TWO, THREE] = keysByGroup();
const VALUE = 'x'.repeat(1_200_000);

let cluster: TestCluster;
let client: Client;

beforeEach(async () => {
  cluster = new TestCluster({ settings: { 'client-output-limit': '1mb' } });
  client = await cluster.client();
  await client.command('MSET', ONE, VALUE, TWO, VALUE, THREE, '');
});

afterEach(() => cluster.stop());

test.each([
  [`GET ${ONE}`, 1],
  [`MGET ${ONE} ${TWO}`, 2],
  [`GET ${ONE}; GET ${TWO}; GET ${ONE}`, 3],
  [`MULTI; GET ${ONE}; EXEC`, 1],
  [`WATCH ${ONE}; MULTI; GET ${ONE}; EXEC`, 1],
])('a value above the limit is returned: %s', async (lines, count) => {
  const reader = await cluster.client();
  const replies = await Promise.all(lines.split('; ').map((line) => reader.command(...line.split(' '))));
  expect(replies.flat().filter((reply) => reply === VALUE).length).toBe(count);
  expect(await reader.command('PING')).toBe('PONG');
});

test('it waits behind a slow reply for any time', async () => {
  cluster.ownerOf(THREE).isHeld = true;
  const replies = Promise.all([client.command('GET', THREE), client.command('GET', ONE)]);
  const [session] = cluster.proxy.sessions.values();
  await until(() => session.keptBytes > 0);
  for (let i = 0; i < 100; i++) session.checkReading(0);
  cluster.ownerOf(THREE).release();
  expect((await replies)[1] === VALUE).toBe(true);
});

test('a client that does not read it is closed', async () => {
  const { connection } = cluster.proxy.connectInMemory();
  connection.pauseReading();
  connection.write(Buffer.from(`GET ${ONE}\r\n`));
  const session = [...cluster.proxy.sessions.values()][1];
  await until(() => session.connection.unsentBytes > 0);
  expect(session.isClosed).toBe(false);
  for (let i = 0; i < 10; i++) session.checkReading(0);
  expect(session.isClosed).toBe(true);
});
