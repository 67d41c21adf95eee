/** A running cluster of the last release is upgraded. SLOTCACHE_LAST_RELEASE names a built checkout of it. */
import { join } from 'node:path';
import { beforeAll, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { rounds } from '../../rounds';
import { drillUpgrade } from './upgrade';

const release = process.env['SLOTCACHE_LAST_RELEASE'];

beforeAll(build);

test.skipIf(release === undefined).for(rounds(['configs-first'], ['configs-first', 'servers-first']))(
  'no client notices an upgrade: %s',
  async (order, { expect }) => {
    const [older, newer] = [release!, ROOT].map((checkout) => join(checkout, 'dist/bin'));
    const { figures, failures } = await drillUpgrade(older, newer, order, { rounds: 1, seed: 1 });
    expect(failures, figures).toEqual([]);
  },
);
