/** A running cluster of the last release is upgraded. SLOTCACHE_LAST_RELEASE names a built checkout of it. */
import { join } from 'node:path';
import { beforeAll, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { IS_FULL_RUN, rounds } from '../../rounds';
import { drillMachinesUpgrade, MACHINE_UPGRADES } from './machines-upgrade';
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

test.skipIf(release === undefined || !IS_FULL_RUN).for(Object.keys(MACHINE_UPGRADES))(
  'an upgrade by the guide loses nothing, and brings the defaults that nobody has overridden: %s',
  async (variant, { expect }) => {
    const { figures, failures } = await drillMachinesUpgrade(release!, ROOT, variant);
    expect(failures, figures).toEqual([]);
  },
);
