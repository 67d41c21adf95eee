import { expect, onTestFinished, test, vi } from 'vitest';
import { realTimers } from '../../src/base';
import * as dropIn from '../../src/public/testing/ioredis';
import { defineDropInExamples } from './drop-in-examples';

defineDropInExamples(test, dropIn, () => {
  vi.useFakeTimers({ now: 0 });
  return { tick: (ms) => vi.advanceTimersByTime(ms), restore: () => vi.useRealTimers() };
});

test('it has every export of ioredis, also as a property of its class', async () => {
  const names = Object.keys((await import('ioredis')).default).filter((name) => name !== 'defaultOptions');
  expect(Object.keys(dropIn)).toEqual(expect.arrayContaining(names));
  expect(Object.keys(dropIn.default).sort()).toEqual(Object.keys(dropIn).sort());
});

test('an idle server ends its intervals, and a command starts them again', async () => {
  const running = new Set<unknown>();
  const spy = vi.spyOn(realTimers, 'every').mockImplementation((_, task) => {
    running.add(task);
    return () => running.delete(task);
  });
  onTestFinished(() => spy.mockRestore());
  const redis = new dropIn.Redis({ host: 'idle.invalid', lazyConnect: true });
  await expect.poll(() => running.size, { timeout: 30_000 }).toBe(0);
  await redis.ping();
  expect(running.size).toBeGreaterThan(0);
});

test('a server outlives the globals that Jest deletes after a test file', () => {
  const server = dropIn.serverOf(new dropIn.Redis({ lazyConnect: true }));
  vi.stubGlobal('Date', () => undefined);
  try {
    expect(server.command('PING')).toBe('PONG');
  } finally {
    vi.unstubAllGlobals();
  }
});
