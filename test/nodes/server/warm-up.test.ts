/**
 * The warm-up of a daemon gives way on a machine that has no CPU to spare.
 */
import { expect, test, vi } from 'vitest';
import { realWorld } from '../../../src/base';
import { warmUp } from '../../../src/nodes/server';

test('at a millisecond for each command, it ends after two seconds and the pipelines under way', async () => {
  let commands = 0;
  const world = realWorld({ clock: { wallMs: () => commands, monotonicMs: () => commands } });
  // The warm-up draws one of 20,000 keys for each command.
  vi.spyOn(world.random, 'below').mockImplementation((limit) => (limit === 20_000 ? commands++ % limit : 0));
  await warmUp(world);
  expect(commands).toBeGreaterThanOrEqual(2000);
  expect(commands).toBeLessThan(3000);
});
