/**
 * PROXY SLOTSTATS counts each command once, and SLOTCACHE KEYCOUNTS the keys of all databases.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import type { Client } from '../../../src/net';
import type { Reply } from '../../../src/resp';
import { SLOT_COUNT, slotOf } from '../../../src/slots';
import { TestNode } from '../server/nodes';
import { keysByGroup, settle, TestCluster } from './cluster';

const [ONE, TWO] = keysByGroup();

let cluster: TestCluster;
let client: Client;

beforeEach(async () => {
  cluster = new TestCluster();
  client = await cluster.client();
});

afterEach(() => cluster.stop());

/** The counts that are not 0, by slot. */
function usedOf(counts: Reply): Record<number, number> {
  expect(counts).toHaveLength(SLOT_COUNT);
  return Object.fromEntries([...(counts as number[]).entries()].filter(([, count]) => count !== 0));
}

async function counted(): Promise<Record<number, number>> {
  return usedOf(((await client.command('PROXY', 'SLOTSTATS')) as Reply[])[3]);
}

test.each<[string[], number, number]>([
  [[`GET ${ONE}`, `SET ${ONE} x`, `GET ${TWO}`], 2, 1],
  [[`MGET ${ONE} ${TWO} ${TWO}`], 1, 2],
  [[`MGET ${ONE} a{${ONE}}`], 1, 0],
  [[`EVAL return(1) 1 ${TWO}`, 'EVAL return(1) 0'], 0, 1],
  [[`RPUSH ${ONE} x`, `BLPOP ${ONE} 1`], 2, 0],
  [[`WATCH ${ONE}`, 'MULTI', `INCR ${ONE}`, `INCR ${ONE}`, 'EXEC'], 3, 0],
  [['PING', 'DBSIZE', 'GET', `RENAME ${ONE} ${TWO}`, `BLPOP ${ONE} ${TWO} 1`], 0, 0],
  [[`GET ${ONE}`, 'CONFIG RESETSTAT', `GET ${TWO}`], 0, 1],
])('%j', async (lines, one, two) => {
  await client.pipeline(lines.map((line) => line.split(' ')));
  expect(await counted()).toEqual({ ...(one > 0 && { [slotOf(ONE)]: one }), ...(two > 0 && { [slotOf(TWO)]: two }) });
});

test('a command that has to wait counts once', async () => {
  await client.command('CLIENT', 'PAUSE', 60_000, 'WRITE');
  const written = (await cluster.client()).command('SET', ONE, 'x');
  await settle();
  expect(await counted()).toEqual({});
  await client.command('CLIENT', 'UNPAUSE');
  await written;
  expect(await counted()).toEqual({ [slotOf(ONE)]: 1 });
});

test('a data node counts the keys of each slot', async () => {
  const server = new TestNode();
  const say = server.client();
  for (const line of [`MSET ${ONE} x ${TWO} x`, 'SELECT 2', `SET ${ONE} x`]) await say(line);
  expect(usedOf(await say('SLOTCACHE KEYCOUNTS'))).toEqual({ [slotOf(ONE)]: 2, [slotOf(TWO)]: 1 });
  await server.node.stop();
});
