/** A running cluster of a former release is upgraded. The variables below name built checkouts of such releases. */
import { join } from 'node:path';
import { beforeAll, describe, test } from 'vitest';
import { build, ROOT } from '../../harness/daemon';
import { rounds } from '../../rounds';
import { drillUpgrade } from './upgrade';

const VARIABLES = rounds(['SLOTCACHE_LAST_RELEASE'], ['SLOTCACHE_LAST_RELEASE', 'SLOTCACHE_EARLIER_RELEASE']);

beforeAll(build);

describe.each(VARIABLES)('from %s', (variable) => {
  const release = process.env[variable];

  test.skipIf(release === undefined).for(rounds(['configs-first'], ['configs-first', 'servers-first']))(
    'no client notices an upgrade: %s',
    async (order, { expect }) => {
      const [older, newer] = [release!, ROOT].map((checkout) => join(checkout, 'dist/bin'));
      const { figures, failures } = await drillUpgrade(older, newer, order, { rounds: 1, seed: 1 });
      expect(failures, figures).toEqual([]);
    },
  );
});
