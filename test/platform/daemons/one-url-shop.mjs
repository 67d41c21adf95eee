// Writes numbered entries by each way of openRedis, and works off a queue. It prints what it was told. See one-url.test.ts.
import { setTimeout as sleep } from 'node:timers/promises';
import { FlowProducer, Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { Redis as Redis5 } from 'ioredis5';
import { createClient } from 'redis';
import { openRedis } from 'slotcache/cache';

const ignore = () => undefined;
const redis = await openRedis({ project: 'shop', lingerMs: 1 });
const connection = redis.bullmq;
const clients = {
  ioredis: new Redis(redis.ioredis).on('error', ignore),
  ioredis5: new Redis5(redis.ioredis).on('error', ignore),
  url: new Redis5(redis.url).on('error', ignore),
};
const nodeRedis = await createClient(redis.nodeRedis).on('error', ignore).connect();
const queue = new Queue('orders', { connection }).on('error', ignore);
const flows = new FlowProducer({ connection }).on('error', ignore);
const work = async ({ name }) => console.log('worked', name, Date.now());
const worker = new Worker('orders', work, { connection, concurrency: 4 }).on('error', ignore);
const ways = {
  ...Object.fromEntries(Object.entries(clients).map(([way, client]) => [way, (id) => client.rpush(way, id)])),
  'node-redis': (id) => nodeRedis.rPush('node-redis', id),
  add: (id) => queue.add(id, {}),
  flow: (id) => flows.add({ name: 'parent', queueName: 'parcels', children: [{ name: id, queueName: 'orders' }] }),
};

let isStopping = false;
process.on('SIGTERM', () => (isStopping = true));
process.on('SIGUSR2', () => setImmediate(() => Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, 4500)));
let count = 0;
async function repeat(way) {
  while (!isStopping) {
    const id = `${way}-${count++}`;
    const outcome = await ways[way](id).then(
      () => way,
      () => 'failed',
    );
    console.log(outcome, id, Date.now());
    await sleep(way in clients ? 5 : 40);
  }
}
await Promise.all(Object.keys(ways).flatMap((way) => [repeat(way), repeat(way)]));
console.log('all calls have ended');

// A job whose delivery was cut off returns when BullMQ finds it stalled.
while ((await queue.getJobCountByTypes('waiting', 'active')) > 0) await sleep(200);
await worker.close();
const lists = await Promise.all([...Object.keys(ways), 'python'].map((way) => clients.ioredis.lrange(way, 0, -1)));
const result = { stored: lists.flat(), failedJobs: await queue.getFailedCount() };
process.stdout.write(`result ${JSON.stringify(result)}\n`, () => process.exit());
