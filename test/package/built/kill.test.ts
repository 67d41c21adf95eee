/**
 * The shortest drill: one kill -9 of the built server in the middle of a load. test/drill/each-drill.test.ts has more.
 */
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { drillKill } from '../../drill/kill';
import { ourTarget } from '../../drill/server-process';

beforeAll(build);

test('a killed server loses no acknowledged write', async () => {
  const server = ourTarget(join(ROOT, 'dist/bin/cache-server.js'));
  const { figures, failures } = await drillKill(server, 'everysec', { rounds: 1, seed: 1 });
  expect(failures).toEqual([]);
  expect(figures).toContain('1 rounds');
});
