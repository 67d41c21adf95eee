/**
 * A few rounds of kill -9 in the middle of a load. `npm run drill` does hundreds, and also cuts the power,
 * flips bits and fills disks.
 */
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { drillKill } from '../drill/kill';
import { ourTarget } from '../drill/server-process';
import { build, ROOT } from '../harness/daemon';

const server = ourTarget(join(ROOT, 'dist/bin/cache-server.js'));

beforeAll(build);

test.each([
  ['always', 1],
  ['everysec', 2],
  ['no', 1],
  ['rdb', 1],
] as const)('no acknowledged write is lost when the process is killed: %s', async (policy, rounds) => {
  const { figures, failures } = await drillKill(server, policy, { rounds, seed: 1 });
  expect(failures).toEqual([]);
  expect(figures).toContain(`${rounds} rounds`);
});
