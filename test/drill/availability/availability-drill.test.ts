/**
 * The scenarios of `npm run drill -- availability` in a short form, without limits on times and without busy loops.
 */
import { join } from 'node:path';
import { beforeAll, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { drillAvailability } from './availability';
import type { Sizes } from './trial';

/** The faults last longer than `down-after-ms`, and that of the config servers longer than a proxy holds a command. */
const SHORT_FORMS: Readonly<Record<string, Sizes>> = {
  'old-copies': { seconds: 1 },
  'dead-groups': { rounds: 1 },
  'random-orders': { rounds: 2 },
  'configs-down': { seconds: 7 },
  'long-command': { seconds: 4 },
  paused: { rounds: 1, seconds: 4 },
  // After so short a pause, no client may be closed.
  'proxy-paused': { rounds: 1, seconds: 1 },
  sigterm: { rounds: 1 },
  'crash-attested': { rounds: 1 },
  silent: { rounds: 1, seconds: 0 },
  resend: { rounds: 2 },
  'swapped-groups': {},
  recover: { seconds: 2 },
  'move-then-crash': {},
};

beforeAll(build);

test.for(Object.entries(SHORT_FORMS))('a cluster keeps its promises: %s', async ([name, sizes], { expect }) => {
  const { figures, failures } = await drillAvailability(join(ROOT, 'dist/bin'), name, {
    ...sizes,
    seed: 1,
    checksTimes: false,
  });
  expect(failures, figures).toEqual([]);
});
