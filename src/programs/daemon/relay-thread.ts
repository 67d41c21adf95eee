/**
 * The thread behind `redis.url` of `openRedis`. With a thread of its own, the relay also serves while the application is busy, or
 * waits for a child process that has the URL.
 */
import { parentPort, workerData } from 'node:worker_threads';
import { destinationOf } from '../../cache/redis/destination';
import { startRelay } from '../../cache/redis/relay';
import type { RelayOrder } from '../../cache/redis/relay-thread';
import { warningsOf } from '../../cache/options';

const { options, passed, password, port } = workerData as RelayOrder;
const LAST_READS_MS = 5;

parentPort!.once('message', () => {
  setTimeout(() => {
    Atomics.store(passed, 0, 1);
    Atomics.notify(passed, 0);
  }, LAST_READS_MS);
});
try {
  const report = warningsOf('Redis cannot be reached');
  const { address } = await startRelay(destinationOf(options), {
    address: { host: '127.0.0.1', port: 0 },
    password,
    report,
  });
  Atomics.store(port, 0, (address as { port: number }).port);
} finally {
  Atomics.compareExchange(port, 0, 0, -1);
  Atomics.notify(port, 0);
}
