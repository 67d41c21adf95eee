import assert from 'node:assert/strict';
import { existsSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { Queue, Worker } from 'bullmq';
import { Cluster, Redis } from 'ioredis';
import { createCluster } from 'redis';

const [name, port, stopFile] = process.argv.slice(2);
const url = `redis://127.0.0.1:${port}`;

/** The worker counts, so a job that runs twice gives a wrong count. */
function jobs() {
  const options = { connection: new Cluster([url]), prefix: '{jobs}' };
  const queue = new Queue('counts', options);
  const counts = {};
  let finish;
  const worker = new Worker('counts', async (job) => finish((counts[job.name] = (counts[job.name] ?? 0) + 1)), options);
  for (const each of [queue, worker]) each.on('error', (error) => process.nextTick(() => assert.fail(error)));
  return {
    async incr(key) {
      const done = new Promise((resolve) => (finish = resolve));
      await queue.add(key, {});
      return done;
    },
  };
}

const client = await {
  ioredis: () => new Cluster([url]),
  'node-redis': () => createCluster({ rootNodes: [{ url }] }).connect(),
  bullmq: jobs,
  proxy: () => new Redis(url),
}[name]();
let count = 0;
for (; !existsSync(stopFile); count++) {
  assert.equal(await client.incr(`${name}:${count % 50}`), Math.floor(count / 50) + 1);
  if (count === 50) console.log('counting');
  await sleep(2);
}
console.log(count);
process.exit(0);
