/**
 * The warm-up of a daemon gives way on a machine that has no CPU to spare.
 */
import { expect, test, vi } from 'vitest';
import { realTimers, realWorld, type Timers } from '../../../src/base';
import { warmUpProxy } from '../../../src/nodes/proxy';
import { serverSettings, warmUp } from '../../../src/nodes/server';
import { ReplyWriter } from '../../../src/resp';

/** A loaded machine must not reach the limit at which a rehearsal closes its connections. */
const timers: Timers = { ...realTimers, after: (ms, ...rest) => realTimers.after(ms === 700 ? 60_000 : ms, ...rest) };

test('at a millisecond for each command, it ends after 700 ms and the pipelines under way', async () => {
  let commands = 0;
  const world = realWorld({ timers, clock: { wallMs: () => commands, monotonicMs: () => commands } });
  // The warm-up draws each command from 1,200.
  vi.spyOn(world.random, 'below').mockImplementation((limit) => (limit === 1200 ? commands++ % limit : 0));
  await warmUp(world);
  expect(commands).toBeGreaterThanOrEqual(700);
  expect(commands).toBeLessThan(800);
});

test('a server that evicts and a proxy answer without an error, and write no file', async () => {
  const settings = serverSettings();
  settings.assign({ 'maxmemory-policy': 'allkeys-s3fifo' });
  const log = vi.fn();
  const world = realWorld({ timers, log });
  const create = vi.spyOn(world.files, 'create');
  const answers = vi.spyOn(ReplyWriter.prototype, 'error');
  await warmUp(world, settings);
  await warmUpProxy(world);
  for (const spy of [log, create, answers]) expect(spy).not.toHaveBeenCalled();
});
