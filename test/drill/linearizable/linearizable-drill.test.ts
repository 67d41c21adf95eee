/** The scenarios of `npm run drill -- linearizable` that differ most from the simulation, without limits on times. */
import { expect, test } from 'vitest';
import { runDrill } from '../../harness/report';

test.for(['lost-proxy', 'cluster-clients', 'slow-links'])(
  'real clients see linearizable keys: %s',
  { timeout: 600_000 },
  async (scenario, { skip }) => {
    const { failures, figures, skipped, values } = (await runDrill('linearizable', '--policy', scenario))[scenario];
    if (skipped !== undefined) skip(skipped);
    expect(failures, figures).toEqual([]);
    expect(values!['writes']).toBeGreaterThan(0);
  },
);
