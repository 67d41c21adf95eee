/** Commands that are so wide that the proxy carries them out in steps. */
import { afterEach, beforeEach, expect, test, vi } from 'vitest';
import { HEAP } from '../../../src/base';
import { until } from '../../harness/until';
import { TestCluster } from './cluster';

const WORDS = Array.from({ length: 4200 }, (_, i) => `w${i}`);
let cluster: TestCluster;

beforeEach(() => void (cluster = new TestCluster()));
afterEach(async () => {
  vi.restoreAllMocks();
  await cluster.stop();
});

test('a long pop for a client that has left is put back in its order', async () => {
  const client = await cluster.client();
  cluster.raw().send('BLMPOP 0 1 k LEFT COUNT 4199\r\n');
  await until(() => [...cluster.proxy.sessions.values()].at(-1)!.blocked?.isSent === true);
  const session = [...cluster.proxy.sessions.values()].at(-1)!;
  session.phase = 'killed';
  await client.command('RPUSH', 'k', ...WORDS);
  await until(() => !session.blocked!.isSent);
  expect(await client.command('LRANGE', 'k', 0, -1)).toEqual(WORDS);
});

test('a subscription whose later step is refused leaves no channel', async () => {
  vi.spyOn(HEAP, 'admits').mockReturnValue(true);
  vi.spyOn(HEAP, 'hasRoom').mockReturnValue(false);
  const client = await cluster.client();
  await expect(client.command('SUBSCRIBE', ...WORDS)).rejects.toThrow('no room for these channels');
  expect(cluster.proxy.broker.topics.channel.size).toBe(0);
});
