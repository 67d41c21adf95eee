/**
 * A few rounds in which a master is killed under load and its replica is promoted. `npm run drill -- quorum`
 * does hundreds.
 */
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { drillQuorum } from '../../drill/quorum';
import { ourTarget } from '../../drill/server-process';

const server = ourTarget(join(ROOT, 'dist/bin/cache-server.js'));

beforeAll(build);

test('no acknowledged write is lost with the master, and both servers have equal data', async () => {
  const { figures, failures } = await drillQuorum(server, '1', { rounds: 2, seed: 1 });
  expect(failures).toEqual([]);
  expect(figures).toContain('2 rounds');
});
