/**
 * An embedded server goes on when a test replaces the timers and the clock by fakes.
 */
import { Redis } from 'ioredis';
import { afterEach, expect, test, vi } from 'vitest';
import { startServer, type RunningServer } from '../../src/public';

let server: RunningServer | undefined;

afterEach(async () => {
  vi.useRealTimers();
  await server?.stop();
});

test.each(['before', 'after'])('timers that are faked %s the start hang nothing', async (when) => {
  if (when === 'before') vi.useFakeTimers();
  server = await startServer();
  vi.useFakeTimers();
  const redis = new Redis(server.port, server.host);
  expect(await redis.set('key', 'value', 'PX', 60_000)).toBe('OK');
  expect(await redis.get('key')).toBe('value');
  // Both need a timer of the server.
  expect(await redis.blpop('list', 0.02)).toBeNull();
  expect(await redis.pttl('key')).toBeLessThan(60_000);
  redis.disconnect();
});
