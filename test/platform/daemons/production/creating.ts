import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { parseSlots, slotOf } from '../../../../src/slots';
import type { Stage } from './stage';

export function creatingChapter(stage: Stage) {
  test('the wizard shows mistakes where they are made, and makes a cache that takes writes when it is full', async () => {
    const { testbed, visitor } = stage;
    await visitor.go('clusters');
    await visitor.page.getByRole('link', { name: 'Create cluster' }).click();
    await visitor.fill({ Name: 'My Pages', 'Modes of databases': '1=hole' });
    await visitor.press('Continue to size');
    for (const text of ['must have only small letters', 'needs an answer', 'must be spread, split or whole'])
      await visitor.sees(text);
    await visitor.inspect('create-mistakes');
    await visitor.fill({ Name: 'pages', 'Modes of databases': '' });
    await visitor.page.getByLabel('A cache').check();
    await visitor.press('Plan');
    await visitor.sees('It evicts keys (allkeys-s3fifo).');
    expect(await visitor.page.locator('main .notice').allInnerTexts()).toEqual([]);

    await visitor.press('Size');
    await visitor.fill({ Groups: '1', Memory: '16mb', Replicas: '0', 'Config servers': '1' });
    await visitor.press('Continue to access');
    await visitor.fill({ Proxies: '1', 'Load balancers': '0' });
    await visitor.press('Continue to operation');
    await visitor.fill({ 'Directives of the data nodes': 'appendonly no' });
    await visitor.inspect('create-operation');
    await visitor.press('Continue to plan');
    await visitor.press(/^Create 3 nodes on/);
    await visitor.sees('Succeeded');

    const client = new Redis(await stage.url('pages'));
    onTestFinished(() => client.disconnect());
    for (let i = 0; i < 300; i++) await client.set(`page:${i}`, Buffer.alloc(100_000));
    const keys = await client.keys('*');
    client.disconnect();
    expect(keys.length).toBeLessThan(170);
    await visitor.go('clusters/pages');
    await visitor.sees('evicts keys when full');
    await visitor.sees(/^1\d\d keys$/);
    await visitor.inspect('summary-cache');
    await visitor.page
      .locator('button.advice', { hasText: 'Back up cluster' })
      .or(visitor.page.locator('button.advice', { hasText: 'Change cluster' }))
      .first()
      .click();
    await expect.poll(() => visitor.page.locator('dialog [name=cluster]').inputValue()).toBe('pages');
    await visitor.press('Cancel');

    // Half of the slots move. The only config server is a risk, but not one that this plan causes.
    const { moved, steps, warnings } = await testbed.call('POST /plans/set', { name: 'pages', groups: 2 });
    const slots = steps.flatMap((step) => (step.does === 'move-slots' ? parseSlots(step.transfers[0].slots) : []));
    expect(moved!.keys).toBeCloseTo(keys.filter((key) => slots.includes(slotOf(key))).length, -1);
    expect(moved!.bytes / moved!.keys).toSatisfy((bytes: number) => bytes > 80_000 && bytes < 150_000);
    expect(warnings.filter((warning) => !/groups? (1, )?2/.test(warning))).toEqual([]);
    await visitor.go('clusters');
    await testbed.cachectl('clusters delete pages --no-backup --yes');
  });
}
