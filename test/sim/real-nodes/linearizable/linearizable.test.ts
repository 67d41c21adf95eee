/** On default settings, each key is linearizable, no acknowledged write is lost, and no abandoned one runs late. */
import { expect, test } from 'vitest';
import { simulateLinearizable } from './linearizable';

// The gate plays 40 more seeds with `npm run sim`, and `.ci/release search` plays new ones.
test.each([
  ['proxy', 2, 'replies of proxies'],
  ['direct name', 3, 'replies by direct name'],
  ['cluster', 4, 'replies by cluster'],
] as const)('no promise is broken to clients that use this way: %s', async (way, seed, probe) => {
  const { fault, probes } = await simulateLinearizable(seed, { way });
  expect(fault).toBeNull();
  expect(probes.get(probe)).toBeGreaterThan(100);
});

test('a proxy that wakes after a failover sends no reader to the former master', async () => {
  expect((await simulateLinearizable(424249687)).fault).toBeNull();
});
