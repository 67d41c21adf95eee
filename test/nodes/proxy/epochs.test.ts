/**
 * Tests that a cache-server is told the epoch on every connection, and that no reply passes from a connection with an
 * older epoch.
 */
import { expect, test } from 'vitest';
import { LOWER, FakeCluster, withFailpoint } from './fake-cluster';

/** Unlike a read, it is not sent again. */
const WRITE = `INCR ${LOWER}\r\n`;
const GET = `GET ${LOWER}\r\n`;
const UNKNOWN =
  '-UNKNOWNOUTCOME the connection to server a:6379 was lost; whether the command was carried out is unknown\r\n';

test('a connection begins with the epoch, and a higher one is sent over it if the server remains master', () => {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 3, master: 'a' });
  const client = cluster.client();
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
  cluster.push({ epoch: 4, master: 'a', state: 'switching' });
  cluster.push({ epoch: 4, master: 'a' });
  expect(cluster.ask(client, GET)).toBe('+a\r\n');
  expect(cluster.a.heard).toEqual([
    'SLOTCACHE EPOCH 1 3',
    'SLOTCACHE LINK',
    'CLIENT INFO',
    `GET ${LOWER}`,
    'SLOTCACHE EPOCH 1 4',
    `GET ${LOWER}`,
  ]);
});

test('a stock Redis is not told the epoch', () => {
  const cluster = new FakeCluster({}, 'redis');
  cluster.push({ epoch: 3, master: 'a' });
  expect(cluster.ask(cluster.client(), GET)).toBe('+a\r\n');
  cluster.push({ epoch: 4, master: 'a', state: 'switching' });
  expect(cluster.a.heard).toEqual(['CLIENT INFO', `GET ${LOWER}`]);
});

test('a server that knows a higher epoch is given up until a newer view comes', () => {
  const cluster = new FakeCluster();
  cluster.a.epochMin = 4;
  cluster.push({ epoch: 3, master: 'a' });
  const client = cluster.client();
  expect(cluster.ask(client, GET, 500)).toBe('');
  expect(cluster.a.commands).toEqual([]);
  cluster.push({ epoch: 4, master: 'a' });
  cluster.pass(20);
  expect(client.text).toBe('+a\r\n');
  cluster.a.epochMin = 6;
  cluster.push({ epoch: 5, master: 'a' });
  expect(cluster.ask(client, GET, 500)).toBe('');
  cluster.push({ epoch: 6, master: 'b' });
  cluster.pass(20);
  expect(client.text).toBe('+a\r\n+b\r\n');
});

/**
 * Returns what a client gets if a new view arrives while its command is in flight to server a, and a replies after
 * that.
 */
function answerAfter(epoch: number, master: string): string {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 3, master: 'a' });
  const client = cluster.client();
  cluster.ask(client, GET);
  cluster.a.isHeld = true;
  cluster.ask(client, WRITE);
  cluster.push({ epoch, master });
  cluster.a.release();
  cluster.pass(20);
  return client.text;
}

test.each([
  ['another master', 4, 'b'],
  ['the same master, but another one may have served in between', 5, 'a'],
])('no reply passes from an old epoch: %s', (_why, epoch, master) => {
  expect(answerAfter(epoch, master)).toBe(`+a\r\n${UNKNOWN}`);
  withFailpoint('stale-epoch-reply-accepted', () => expect(answerAfter(epoch, master)).toBe('+a\r\n+a\r\n'));
});
