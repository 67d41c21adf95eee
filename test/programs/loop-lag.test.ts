import { collectDefaultMetrics, Registry } from 'prom-client';
import { expect, test, vi } from 'vitest';
import { realTimers } from '../../src/base';
import { LoopLag } from '../../src/programs/daemon/loop-lag';

test('an idle process shows the figures of a timer of 10 ms, but has that timer only after a stall', async () => {
  vi.spyOn(performance, 'eventLoopUtilization').mockReturnValue({ active: 0, idle: 0, utilization: 0 });
  let nowMs = 0;
  const tasks = new Map<number, () => void>();
  const every = (ms: number, task: () => void) => {
    tasks.set(ms, task);
    return () => void tasks.delete(ms);
  };
  const pass = (ms: number) => {
    for (const endMs = nowMs + ms; nowMs < endMs;) {
      nowMs += 10;
      for (const [interval, task] of new Map(tasks)) if (nowMs % interval === 0) task();
    }
  };
  const register = new Registry();
  collectDefaultMetrics({ register });
  new LoopLag({ clock: { monotonicMs: () => nowMs, wallMs: () => 0 }, timers: { ...realTimers, every } }).fill(
    register,
  );
  const scrape = async () => {
    const all = await register.getMetricsAsJSON();
    const gauges = all.filter(({ name }) => /eventloop_lag_(max|p99)/.test(name));
    return gauges.map(({ values }) => Math.round(1000 * values[0].value));
  };
  pass(5000);
  expect(tasks.has(10)).toBe(false);
  nowMs += 300;
  pass(100);
  expect(tasks.has(10)).toBe(true);
  expect(await scrape()).toEqual([310, 10]);
  pass(2000);
  expect(tasks.has(10)).toBe(false);
  expect(await scrape()).toEqual([10, 10]);
});
