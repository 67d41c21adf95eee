import { expect, test } from 'vitest';
import { MINUTE_MS } from '../../../src/base';
import { StepContext } from '../../../src/platform/admin/tasks/steps/context';

test('the limit of a wait counts from the last progress', async () => {
  let nowMs = 0;
  const after = (ms: number, run: () => void) => {
    nowMs += ms;
    queueMicrotask(run);
    return () => undefined;
  };
  const platform = { world: { clock: { monotonicMs: () => nowMs }, timers: { after } } };
  const { signal } = new AbortController();
  const context = new StepContext(platform as never, null as never, null as never, '', signal, () => undefined);
  const stalledMs = () => Promise.resolve(Math.max(0, nowMs - 40 * MINUTE_MS));
  await expect(context.until(() => Promise.resolve('it loads'), 15 * MINUTE_MS, stalledMs)).rejects.toThrow('it loads');
  expect(nowMs / MINUTE_MS).toBeCloseTo(55, 1);
});
