/** What the tests with ioredis in Sentinel mode share. */
import { Redis, type RedisOptions } from 'ioredis';

/**
 * With `failoverDetector`, the client gets the listener of the guide to production. Without that listener, it would
 * give up for good if a failover is announced while it asks for the master.
 */
export function openIoredis(options: RedisOptions): Redis {
  const client = new Redis(options as {});
  return client.on('error', () => {
    if (options.failoverDetector) queueMicrotask(() => client.status === 'end' && client.connect().catch(() => {}));
  });
}
