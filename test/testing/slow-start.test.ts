/**
 * The start of a test cluster on a machine that stalls.
 */
import { afterEach, expect, test, vi } from 'vitest';
import { CacheError, realClock } from '../../src/base';
import { Formation, waitFor } from '../../src/testing/cluster/formation';
import { TestCluster } from '../../src/testing/cluster/test-cluster';

afterEach(() => void vi.restoreAllMocks());

test('a request whose answer is lost is repeated, and takes effect once', async () => {
  const request = Reflect.get(Formation.prototype, 'request');
  const seen = new Set<string>();
  vi.spyOn(Formation.prototype, 'request').mockImplementation(async function (
    this: Formation,
    ...words: (string | number)[]
  ) {
    const answer = await request.apply(this, words);
    if (seen.has(words.join())) return answer;
    seen.add(words.join());
    throw new CacheError('REPLY', 'UNKNOWNOUTCOME the leader does not answer');
  });
  const cluster = await TestCluster.start({ configs: 1, groups: 1, replicas: 0, databases: { 1: 'whole' } });
  expect(cluster.groupOf('a')).toBe(1);
  await cluster.stop();
});

test('a stall counts only against a limit that the caller has given', async () => {
  let polls = 0;
  vi.spyOn(realClock, 'monotonicMs').mockImplementation(() => polls * 60_000);
  await waitFor(() => (++polls < 5 ? 'late' : ''));
  await expect(waitFor(() => `poll ${++polls}`, 1000)).rejects.toThrow('poll 6');
});
