/**
 * Messages, keyspace events and invalidations that transcripts cannot show, and keys that expire unnoticed.
 */
import { readFileSync } from 'node:fs';
import { afterEach, expect, test } from 'vitest';
import { realTimers } from '../../../src/base';
import { Client } from '../../../src/net';
import type { PushReply } from '../../../src/resp';
import { TextClient } from '../../net/text-client';
import { entriesOf, JournaledNode } from './journaled';
import { follow, OwnPeer, stopAll, stopLater } from './replicas';

afterEach(stopAll);

async function start(settings: Record<string, string> = {}) {
  const peer = stopLater(await OwnPeer.start(settings));
  return { peer, a: new TextClient(peer.port), b: new TextClient(peer.port), c: new TextClient(peer.port) };
}

test('a pipeline of messages keeps its order in both protocols, also among the replies of its sender', async () => {
  const { a, b, c } = await start();
  await a.ask('SUBSCRIBE x y', 'y :2');
  await b.ask('HELLO 3; SUBSCRIBE x', 'x :1');
  c.send('PUBLISH x 1; PUBLISH x 2; PUBLISH y 3; PUBLISH x 4');
  expect(await a.until('x 4')).toBe('*3 message x 1 *3 message x 2 *3 message y 3 *3 message x 4');
  expect(await b.until('x 4')).toBe('>3 message x 1 >3 message x 2 >3 message x 4');
  expect(await b.ask('PUBLISH x 5; PING', 'PONG')).toBe(':2 >3 message x 5 +PONG');
  expect(await c.ask('PUBLISH x 6; SUBSCRIBE x; PING', 'pong')).not.toContain('message');
});

test.each([2, 3])('a script with RESP%i causes pushes to its own client in the protocol of that', async (protocol) => {
  const { peer } = await start();
  const pushes: string[] = [];
  const push = ({ values }: PushReply) => pushes.push(values.join(' '));
  const client = await Client.connect({ host: '127.0.0.1', port: peer.port }, realTimers, { push });
  await client.pipeline([
    ['HELLO', 3],
    ['CLIENT', 'TRACKING', 'ON'],
    ['GET', 'k'],
  ]);
  await client.command('SUBSCRIBE', 'x');
  const script = `redis.setresp(${protocol}) redis.call('SET', 'k', 1) redis.call('PUBLISH', 'x', 'hi') return 7`;
  expect([await client.command('EVAL', script, 0), await client.command('PING')]).toEqual([7, 'PONG']);
  expect(pushes.slice(-2)).toEqual(['invalidate k', 'message x hi']);
  await client.close();
});

test('a message reaches the subscribers of a replica, but not the append-only file', async () => {
  const [master, replica] = [await start({ appendonly: 'yes' }), await start()];
  await follow(replica.peer, master.peer);
  await replica.a.ask('SUBSCRIBE x', ':1');
  master.a.send('SET stored 1; PUBLISH x hello');
  await replica.a.until('message x hello');
  const file = readFileSync(`${master.peer.directory}/appendonlydir/appendonly.aof.1.incr.aof`, 'latin1');
  expect(file.match(/stored|hello/g)).toEqual(['stored']);
});

test.each([
  ['expired', 'SET k v PX 1'],
  ['hexpired', 'HSETEX k PX 1 FIELDS 1 f v'],
  ['evicted', 'SET k v; CONFIG SET maxmemory-policy allkeys-lru maxmemory 20'],
])('the event %s needs no access to the key', async (event, commands) => {
  const { a, b } = await start({ 'notify-keyspace-events': 'EA' });
  await a.ask(`SUBSCRIBE __keyevent@0__:${event}`, ':1');
  b.send(commands);
  expect(await a.until(' k')).toBe(`*3 message __keyevent@0__:${event} k`);
});

test('a full tracking table invalidates a key, through REDIRECT', async () => {
  const { a, b } = await start({ 'tracking-table-max-keys': '2' });
  const id = parseInt((await a.ask('CLIENT ID; SUBSCRIBE __redis__:invalidate', 'invalidate :1')).slice(1));
  b.send(`CLIENT TRACKING ON REDIRECT ${id}; MGET k1 k2 k3`);
  expect(await a.until(' k')).toMatch(/^\*3 message __redis__:invalidate \*1 k\d$/);
});

test.each([
  ...['BLPOP k 0', 'BRPOP k 0', 'BLMPOP 0 1 k LEFT', 'BLMOVE k d LEFT LEFT 0', 'BRPOPLPUSH k d 0'].map((wait) => [
    wait,
    'RPUSH k',
  ]),
  ...['BZPOPMIN k 0', 'BZPOPMAX k 0', 'BZMPOP 0 1 k MIN'].map((wait) => [wait, 'ZADD k 1']),
  ['XREAD BLOCK 0 STREAMS k 0', 'XADD k * f'],
])('%s goes on waiting if its key has expired meanwhile', async (wait, add) => {
  const { a, b } = await start();
  await a.ask(`PING; ${wait}`, 'PONG');
  b.send(`MULTI; ${add} old; PEXPIRE k 1; DEBUG SLEEP 0.005; EXEC; ${add} new`);
  expect(await a.until('new')).not.toContain('old');
});

test.each(['SCAN 0', 'RANDOMKEY'])('%s propagates the expired keys that it finds without MULTI', (line) => {
  const server = new JournaledNode();
  const client = server.client();
  for (const key of 'ab') client.say('SET', key, 'v', 'PX', '1');
  server.nowMs += 5;
  client.say(...line.split(' '));
  expect(entriesOf(server.taken()).map(([name]) => name)).toEqual(['SELECT', 'SET', 'SET', 'DEL', 'DEL']);
});

test('KEYS gives up on 50,000 stars, as Redis does', () => {
  const client = new JournaledNode().client();
  client.say('SET', 'a'.repeat(50_000), 'v');
  expect(client.say('KEYS', '*?'.repeat(50_000))).toBe('*0\r\n');
});
