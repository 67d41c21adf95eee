/**
 * The replies of a pipeline over several groups leave together, unless one group is slow.
 */
import { expect, test } from 'vitest';
import { FakeCluster, LOWER, UPPER } from './fake-cluster';

/** Sends a pipeline whose second reply is held back, and returns when the proxy has read the first one. */
function halfAnswered() {
  const cluster = new FakeCluster();
  cluster.push({ epoch: 1, master: 'a' });
  const client = cluster.client();
  const pipeline = `GET ${LOWER}\r\nGET ${UPPER}\r\n`;
  cluster.ask(cluster.client(), pipeline);
  cluster.c.isHeld = true;
  client.send(pipeline);
  const [session] = cluster.proxy.sessions.values();
  for (let i = 0; i < 100 && session.owed !== 1; i++) cluster.pass(0.1);
  cluster.pass(0.1);
  expect([session.owed, client.text]).toEqual([1, '']);
  return { cluster, client };
}

test('they leave in one write', () => {
  const { cluster, client } = halfAnswered();
  const { writes } = cluster.proxy.statistics;
  cluster.c.release();
  cluster.pass(20);
  expect([client.text, cluster.proxy.statistics.writes - writes]).toEqual(['+a\r\n+c\r\n', 1]);
});

test('a slow group delays earlier replies by 2 ms at most', () => {
  const { cluster, client } = halfAnswered();
  cluster.pass(2);
  expect(client.text).toBe('+a\r\n');
});

test('nothing waits for a client that goes on sending', () => {
  const { cluster, client } = halfAnswered();
  expect(cluster.ask(client, `GET ${LOWER}\r\n`, 0.1)).toBe('+a\r\n');
});
