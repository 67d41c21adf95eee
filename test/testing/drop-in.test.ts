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

test('the idioms of suites for a mock pass', async () => {
  const redis = new dropIn.Redis({ host: 'idioms.invalid', db: NaN, commandTimeout: 100 });
  vi.useFakeTimers();
  onTestFinished(() => void vi.useRealTimers());
  const keys = ['u:3', 'u:1', 'u:4', 'u:2'];
  const stored = Promise.all([...keys, 'u:3'].map((key) => redis.set(key, 1)));
  const blocked = redis.duplicate().blpop('none', 0);
  vi.advanceTimersByTime(1000);
  await Promise.all([stored, expect(blocked).rejects.toThrow('timed out')]);
  await redis.duplicate({ db: 20 }).set('u:5', 1);
  expect([await redis.keys('u:*'), await redis.scan(0)]).toEqual([keys, ['0', keys]]);
  expect([await redis.quit(), await redis.flushall(), await redis.quit(), redis.data.keys()]).toEqual([
    'OK',
    'OK',
    'OK',
    [],
  ]);
  await expect(redis.get('a')).rejects.toMatchObject({ cause: { message: expect.stringContaining('connect()') } });
});

test('a spy on Date.now keeps its values, and can still let keys expire', async () => {
  const redis = new dropIn.Redis({ host: 'spy.invalid' });
  const spy = vi.spyOn(Date, 'now').mockReturnValueOnce(1000).mockReturnValueOnce(1250);
  onTestFinished(() => spy.mockRestore());
  expect([Date.now(), await redis.get('a'), Date.now()]).toEqual([1000, null, 1250]);
  await redis.set('a', 1, 'EX', 60);
  spy.mockReturnValue(Date.now() + 61_000);
  expect(await redis.get('a')).toBeNull();
});
