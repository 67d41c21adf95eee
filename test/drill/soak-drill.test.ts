/** The drill `soak`, with both transports at once. */
import { test } from 'vitest';
import { runDrill } from '../harness/report';

const MINUTES = 15;

test.concurrent.for(['native', 'node'])(
  'daemons with the %s transport keep no descriptors and no memory of their clients',
  { timeout: 2 * MINUTES * 60_000 },
  async (transport, { expect }) => {
    const reports = await runDrill('soak', transport, '--rounds', `${MINUTES}`);
    expect(reports[transport].failures, reports[transport].figures).toEqual([]);
  },
);
