/**
 * Packages that do their work in scripts, unchanged, on a data node and through a proxy.
 */
import { once } from 'node:events';
import { createRequire } from 'node:module';
import {
  DelayedError,
  FlowProducer,
  Queue,
  QueueEvents,
  Relay,
  Worker,
  type Processor,
  type WorkerOptions,
} from 'bullmq';
import { Redis } from 'ioredis';
import { RateLimiterRedis } from 'rate-limiter-flexible';
import { MultiSemaphore, Mutex, Semaphore } from 'redis-semaphore';
import { afterAll, beforeAll, beforeEach, describe, expect, onTestFinished, test } from 'vitest';
import { untilListening } from '../../harness/bullmq';
import { targets, type RunningTarget } from './targets';

const require = createRequire(import.meta.url);
const BULLMQ_SCRIPTS = Object.values<{ name: string; content: string }>(require('bullmq/dist/cjs/scripts'));

describe.each(targets)('$name', (target) => {
  let server: RunningTarget;
  let connection: { host: string; port: number };
  let redis: Redis;

  beforeAll(async () => {
    server = await target.start();
    connection = { host: server.host, port: server.port };
    redis = new Redis(connection);
  });
  beforeEach(async () => void (await redis.flushall()));
  afterAll(async () => {
    redis.disconnect();
    await server.stop();
  });

  function closedLater<T extends { close(): Promise<unknown> }>(thing: T): T {
    onTestFinished(async () => void (await thing.close()));
    return thing;
  }

  describe('BullMQ', () => {
    const newQueue = () => closedLater(new Queue('q', { connection }));
    const newWorker = (work: Processor | null = null, options: Partial<WorkerOptions> = {}) =>
      closedLater(new Worker('q', work, { connection, ...options }));

    async function unusedScripts(): Promise<string[]> {
      const hashes = await Promise.all(
        BULLMQ_SCRIPTS.map(({ content }) => redis.eval('return redis.sha1hex(ARGV[1])', 0, content)),
      );
      const used = (await redis.script('EXISTS', ...hashes.map(String))) as number[];
      return BULLMQ_SCRIPTS.filter((_, i) => used[i] === 0).map(({ name }) => name);
    }

    test('priorities, delays, retries, progress and events', async () => {
      const queue = newQueue();
      const events = closedLater(new QueueEvents('q', { connection }));
      await untilListening(queue, events);
      await queue.add('low', {}, { priority: 9 });
      await queue.add('high', {}, { priority: 1, attempts: 2 });
      const last = await queue.add('late', { text: 'é€' }, { delay: 50, priority: 10, attempts: 2, backoff: 10 });
      const order: string[] = [];
      newWorker(
        async (job) => {
          order.push(job.name);
          await job.updateProgress(50);
          await job.log('working');
          if (job.attemptsMade + 1 < job.opts.attempts!) throw new Error('again');
          return job.data;
        },
        { metrics: { maxDataPoints: 10 } },
      );
      expect(await last.waitUntilFinished(events)).toEqual({ text: 'é€' });
      expect(order).toEqual(['high', 'high', 'low', 'late', 'late']);
      expect((await queue.getMetrics('completed')).meta.count).toBe(3);
      expect(await queue.clean(0, 10, 'completed')).toHaveLength(3);
    });

    test('changes of waiting jobs', async () => {
      const queue = newQueue();
      const job = await queue.add('a', {}, { delay: 60_000, deduplication: { id: 'once' } });
      expect((await queue.add('b', {}, { deduplication: { id: 'once' } })).id).toBe(job.id);
      expect(await job.removeDeduplicationKey()).toBe(true);
      await job.updateData({ n: 1 });
      await job.changeDelay(30_000);
      await job.promote();
      expect(await job.isWaiting()).toBe(true);
      await job.changePriority({ priority: 3 });
      expect([await job.getState(), await queue.getCountsPerPriority([3])]).toEqual(['prioritized', { 3: 1 }]);
      expect((await queue.getJobs(['prioritized']))[0].data).toEqual({ n: 1 });
      expect([await queue.getRanges(['prioritized'], 0, 9), await queue.removeOrphanedJobs()]).toEqual([[job.id], 0]);
      await job.remove();
      await queue.addBulk([{ name: 'c', data: {} }]);
      await queue.pause();
      expect(await queue.count()).toBe(1);
      await queue.drain();
      await queue.obliterate();
      expect(await redis.dbsize()).toBe(0);
    });

    test('locks, limits and failures', async () => {
      const [queue, worker] = [newQueue(), newWorker()];
      const take = async () => (await worker.getNextJob('token'))!;
      await queue.setGlobalConcurrency(1);
      await queue.add('a', {});
      const job = await take();
      expect([await job.extendLock('token', 5000), await queue.isMaxed()]).toEqual([1, true]);
      await job.moveToWait('token');
      await (await take()).moveToFailed(new Error('first'), 'token');
      await job.retry();
      await (await take()).moveToFailed(new Error('second'), 'token');
      await queue.retryJobs();
      expect(await job.getState()).toBe('waiting');
      await queue.rateLimit(60_000);
      expect(await queue.getRateLimitTtl()).toBeGreaterThan(0);
    });

    test('a stalled job goes to another worker', async () => {
      await newQueue().add('a', {});
      await newWorker(null, { lockDuration: 20, skipStalledCheck: true }).getNextJob('lost');
      const slowly = (): Promise<string> => once(worker, 'locksRenewed').then(() => 'done');
      const worker = newWorker(slowly, { stalledInterval: 50, lockRenewTime: 40 });
      const [, result] = await once(worker, 'completed');
      expect(result).toBe('done');
    });

    test('flows', async () => {
      const queue = newQueue();
      const node = (name: string, opts = {}) => ({ name, queueName: 'q', opts });
      const flow = closedLater(new FlowProducer({ connection }));
      const { job, children } = await flow.add({
        ...node('sum'),
        children: [node('1'), node('2'), node('4', { delay: 60_000 })],
      });
      expect(await job.getDependenciesCount({ unprocessed: true })).toEqual({ unprocessed: 3 });
      expect((await queue.getDependencies(job.id!, 'pending', 0, -1)).total).toBe(3);
      await children![2].job.removeChildDependency();
      newWorker(async (active, token) => {
        if (active.name !== 'sum') return Number(active.name);
        if (await active.moveToWaitingChildren(token!)) throw new DelayedError();
        await active.removeUnprocessedChildren();
        return Object.values<number>(await active.getChildrenValues()).reduce((a, b) => a + b);
      });
      await expect.poll(async () => (await queue.getJob(job.id!))?.returnvalue).toBe(3);
    });

    test('schedulers', async () => {
      const queue = newQueue();
      await queue.upsertJobScheduler('tick', { every: 20, limit: 3 });
      expect(await queue.getJobScheduler('tick')).toMatchObject({ every: 20 });
      newWorker(() => Promise.resolve());
      await expect.poll(() => queue.getCompletedCount()).toBe(3);
      expect(await queue.removeJobScheduler('tick')).toBe(true);
    });

    test('a relay', async () => {
      const relay = closedLater(new Relay({ connection, heartbeatInterval: 20, sweepInterval: 20, blockTimeout: 50 }));
      const received: unknown[] = [];
      const subscription = await relay.subscribe('orders.*', ({ data }) => void received.push(data));
      await relay.publish('orders.new', { id: 1 }, { retain: 60_000 });
      await expect.poll(() => received).toEqual([{ id: 1 }]);
      expect(await relay.getCounts()).toMatchObject({ nodes: 1, retained: 1 });
      expect([await relay.getNamespaces(), await relay.deleteRetained('orders.new')]).toEqual([
        [relay.namespace],
        true,
      ]);
      await expect.poll(async () => (await unusedScripts()).join()).not.toMatch(/relay(Heart|Sweep|Trim)/);
      await subscription.unsubscribe();
    });

    test('the scripts that it uses only on an old Redis, or no longer', async () => {
      const run = (name: string, keys: string[], ...args: string[]) =>
        redis.eval(
          BULLMQ_SCRIPTS.find((script) => script.name === name)!.content,
          keys.length,
          ...keys.map((key) => `{t}${key}`),
          ...args,
        );
      await redis.multi().rpush('{t}active', '7').set('{t}lock', 'token').hset('{t}job', 'name', 'a').exec();
      expect(await run('getState', 'a b c active e f g h'.split(' '), '7')).toBe('active');
      expect(await run('isJobInList', ['active'], '7')).toBe(1);
      expect(await run('relayAckInbox', ['nodes'], 'base', 'node', '1-0')).toBe(1);
      expect(await run('releaseLock', ['lock'], 'token')).toBe(1);
      expect(await run('saveStacktrace', ['job'], '[]', 'why')).toBe(0);
    });

    test('the tests above have run all its scripts', async () => {
      expect(await unusedScripts()).toEqual([]);
    });
  });

  test('bee-queue', async () => {
    const queue = closedLater(new (require('bee-queue'))('q', { redis: connection, activateDelayedJobs: true }));
    await queue.ready();
    await (await queue.createJob(0).save()).remove();
    const job = await queue
      .createJob({ n: 21 })
      .delayUntil(Date.now() + 20)
      .save();
    expect(await queue.checkStalledJobs()).toBe(0);
    queue.process(({ data }: { data: { n: number } }) => Promise.resolve(2 * data.n));
    expect(await once(job, 'succeeded')).toEqual([42]);
  });

  test('redlock', async () => {
    const redlock = new (require('redlock'))([redis], { retryCount: 0 });
    const lock = await redlock.lock(['{b}a', 'b'], 5000);
    await expect(redlock.lock('b', 5000)).rejects.toThrow('attempts to lock');
    await (await lock.extend(9000)).unlock();
    expect(await redis.dbsize()).toBe(0);
  });

  test('rate-limiter-flexible', async () => {
    const limiter = new RateLimiterRedis({ storeClient: redis, points: 5, duration: 60 });
    const results = await Promise.allSettled(Array.from({ length: 8 }, () => limiter.consume('user')));
    expect(results.filter(({ status }) => status === 'fulfilled')).toHaveLength(5);
    expect((await limiter.reward('user', 4)).remainingPoints).toBe(1);
  });

  const ONE_ATTEMPT = { acquireAttemptsLimit: 1, refreshInterval: 5 };

  test.each([
    ['Mutex', () => new Mutex(redis, 'k', ONE_ATTEMPT)],
    ['Semaphore', () => new Semaphore(redis, 'k', 1, ONE_ATTEMPT)],
    ['MultiSemaphore', () => new MultiSemaphore(redis, 'k', 3, 2, ONE_ATTEMPT)],
  ])('redis-semaphore: %s', async (_, make) => {
    const [first, second] = [make(), make()];
    expect([await first.tryAcquire(), await second.tryAcquire()]).toEqual([true, false]);
    await first.release();
    expect(await second.tryAcquire()).toBe(true);
    await second.release();
  });
});
