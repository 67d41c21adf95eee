import { expect, test } from 'vitest';
import { setFailpoint } from '../../../../src/base/failpoints';
import { seedsUpTo } from '../../../rounds';
import { simulateService } from './service';

test.each(seedsUpTo(10))('the history of startRaft is linearizable, seed %i', async (seed) => {
  const { fault, probes } = await simulateService(seed);
  expect(fault).toBeNull();
  expect(probes.get('commands')).toBeGreaterThan(0);
});

test.for(['disks-forgotten', 'late-founder-trusted'] as const)(
  'the stage finds the bug %s',
  async (bug, { onTestFinished }) => {
    setFailpoint(bug);
    onTestFinished(() => setFailpoint(null));
    const unsafe = /order|stale|assert/;
    let rule = '';
    for (let seed = 1; seed <= 100 && !unsafe.test(rule); seed++)
      rule = (await simulateService(seed)).fault?.rule ?? '';
    expect(rule).toMatch(unsafe);
  },
);
