/** What the tests with BullMQ share. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Queue, QueueEvents } from 'bullmq';

/**
 * Causes events until one is heard. `waitUntilReady` is not enough: BullMQ misses each event from before its first XREAD
 * arrives, with Redis too, and would then wait for ever for the end of a quick job.
 */
export async function untilListening(queue: Queue, events: QueueEvents): Promise<void> {
  const heard = new Promise((resolve) => events.once('resumed', () => resolve(true)));
  do await queue.resume();
  while (!(await Promise.race([heard, sleep(20, false)])));
}
