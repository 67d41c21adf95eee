/**
 * The ioredis client of the guide to production and its options for BullMQ, run from the text of that page.
 */
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { startCluster, type TestCluster } from '../../src/public/testing';
import { sleep } from '../harness/until';
import { blocksOf, textOf } from '../package/installed/pages';
import { rounds } from '../rounds';

const GUIDE = textOf('docs/guides/production.md');
const PROGRAM = blocksOf(GUIDE, 'js').find((block) => block.includes('ioredis'))!;
const FOR_BULLMQ = /For BullMQ, pass `(.*?)`/.exec(GUIDE)![1];
const NAMES = ['mymaster', 'mymaster-direct'];
const AsyncFunction = (async () => undefined).constructor as FunctionConstructor;

async function runGuide(cluster: TestCluster, name: string): Promise<{ cache: Redis; connection: {} }> {
  const addresses = cluster.sentinelOptions().sentinels.map(({ host, port }) => `${host}:${port}`);
  const env = { CACHE_SENTINELS: addresses.join(), CACHE_MASTER_NAME: name };
  const body = `${PROGRAM.replace(/^import .*/, '')}\nreturn { cache, connection: ${FOR_BULLMQ} };`;
  const made = await new AsyncFunction('Redis', 'process', 'console', body)(Redis, { env }, { warn: () => undefined });
  onTestFinished(() => made.cache.disconnect());
  return made;
}

/** With `failoverDetector`, ioredis reconnects at each announcement that it gets, whatever the name in it is. */
async function openListening(cluster: TestCluster, name: string): Promise<Redis> {
  const client = new Redis({ ...cluster.sentinelOptions(), name, failoverDetector: true }).on('error', () => undefined);
  onTestFinished(() => client.disconnect());
  await new Promise((resolve) => client.once('failoverSubscribed', resolve));
  return client;
}

async function switchMaster(cluster: TestCluster): Promise<void> {
  await cluster.control('GROUP', 'SWITCH', 1);
  await cluster.settled();
}

test.each(rounds([400], [400, 6000]))(
  'no client loses a WATCH that it keeps for %d ms after a switch',
  async (waitMs) => {
    await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1 });
    const { cache: other } = await runGuide(cluster, NAMES[0]);
    const clients: Redis[] = [];
    for (const name of NAMES) clients.push((await runGuide(cluster, name)).cache, await openListening(cluster, name));
    for (const client of clients) await client.watch('k');
    await other.set('k', 'changed');
    await switchMaster(cluster);
    await sleep(waitMs);
    for (const client of clients) expect(await client.multi().set('k', 'unguarded').exec()).toBeNull();
    for (const client of clients) expect(await client.get('k')).toBe('changed');
  },
);

test.each(rounds([NAMES[1]], NAMES))('BullMQ under %s runs its jobs after a switch and after a crash', async (name) => {
  await using cluster = await startCluster({ directClients: true, configs: 1, groups: 1, replicas: 2 });
  const { connection } = await runGuide(cluster, name);
  const done = new Set<string>();
  const queue = new Queue('{jobs}', { connection }).on('error', () => undefined);
  const worker = new Worker('{jobs}', async (job) => void done.add(job.name), { connection });
  worker.on('error', () => undefined);
  const events = { start: () => undefined, switch: () => switchMaster(cluster), crash: () => cluster.kill('1 master') };
  try {
    for (const [event, happen] of Object.entries(events)) {
      await happen();
      await queue.add(event, {});
      await expect.poll(() => done, { timeout: 30_000 }).toContain(event);
    }
  } finally {
    await Promise.all([worker.close(true), queue.close()]);
  }
});
