/**
 * The estimate of the hit ratio, beside real runs with less and more memory.
 */
import { expect, test } from 'vitest';
import { serverMetrics } from '../../../../src/nodes/server/metrics';
import { testData } from '../../../data';
import { rounds } from '../../../rounds';
import { CacheRun, errorsOf, type Workload } from './cache-run';
import { skewed, STEPS, trace } from './workloads';

const POLICIES = ['allkeys-s3fifo', 'allkeys-lru', 'allkeys-lfu'];
const LIMIT = 100_000;
const traces = testData('traces');
const slowTest = test.runIf(rounds(false, true));

function expectClose(policy: string, maxmemory: number, workload: Workload): void {
  for (const error of errorsOf(policy, maxmemory, workload)) expect(Math.abs(error)).toBeLessThan(3);
}

/** Reads evenly from so many keys. About 370 fit in LIMIT. */
function read(run: CacheRun, keys: number, reads: number, ttlMs = 0): CacheRun {
  for (let i = 0; i < reads; i++) run.fetch(run.random.below(keys), 200, ttlMs);
  return run;
}

slowTest.each(Object.entries(STEPS))('it is within 3 points with %s', (_, step) => {
  expectClose('allkeys-lru', LIMIT, skewed(1200, step));
});

test.runIf(traces !== null && rounds(false, true)).each(POLICIES)(
  'it is within 3 points on a trace under %s',
  (policy) => {
    expectClose(policy, 2_000_000, trace(`${traces}/web07.trace.gz`, STEPS['values of many sizes']));
  },
);

slowTest('large collections count with their elements', () => {
  expectClose('allkeys-lru', LIMIT, (run) => {
    for (let i = 0; i < 2000; i++) {
      const key = run.random.below(300);
      if (run.say(`HLEN ${key}`) === 0) run.say(`HSET ${key} a ${'x'.repeat(400)} b ${'x'.repeat(400)}`);
      if (i % 3 === 0) run.tick();
    }
  });
});

test('INFO and the metrics have figures only after enough reads, and only if keys may be evicted', () => {
  const run = read(new CacheRun('allkeys-s3fifo', LIMIT), 500, 900);
  expect(run.say('INFO')).not.toContain('hit_ratio');
  read(run, 500, 200);
  expect(run.say('INFO stats')).toMatch(/(slotcache_hit_ratio_at_(half|1x|2x|4x):0\.\d{4}\r\n){4}/);
  const sample = ['slotcache_server_estimated_hit_ratio', run.hitRatio, { factor: 1 }];
  expect(serverMetrics(run.node).samples()).toContainEqual(sample);
  run.say('CONFIG RESETSTAT');
  expect(run.estimate(1)).toBeUndefined();
  run.say('CONFIG SET maxmemory-policy noeviction');
  expect(run.node.keyspace.probe).toBeNull();
});

test('it follows a workload that changes', () => {
  const run = read(new CacheRun('allkeys-lru', LIMIT), 700, 3000);
  expect(run.estimate(0.5)).toBeLessThan(0.3);
  for (let minute = 0; minute < 5; minute++) read(run, 50, 4000).tick(60_000);
  expect(run.estimate(0.5)).toBeGreaterThan(0.97);
});

test('after a start with a full cache, larger sizes have no figure until their models are warm', () => {
  const run = read(new CacheRun('allkeys-lfu', LIMIT), 700, 1000);
  run.say('CONFIG SET maxmemory-policy allkeys-lru');
  read(run, 700, 2000);
  expect(run.estimate(0.5)).toBeCloseTo(0.26, 1);
  expect(run.estimate(4)).toBeUndefined();
  for (let minute = 0; minute < 2; minute++) read(run, 700, 3000).tick(60_000);
  expect(run.estimate(4)).toBeGreaterThan(0.97);
});

test('a size that the keys without an expiry exceed has no figure', () => {
  const run = new CacheRun('volatile-s3fifo', LIMIT);
  for (let id = 1; id < 250; id++) run.set(-id);
  read(run, 200, 1500, 60_000);
  expect(run.estimate(0.5)).toBeUndefined();
  expect(run.estimate(2)).toBeCloseTo(1 - 200 / 1500, 2);
});

test('a flush also removes the keys that only a larger cache has', () => {
  const run = new CacheRun('allkeys-lru', LIMIT);
  for (let id = 0; id < 1200; id++) run.set(id);
  run.say('FLUSHDB');
  for (let id = 0; id < 1200; id++) run.fetch(id);
  expect(run.estimate(4)).toBe(0);
});

slowTest('a busy node samples few keys, and shows no figure that a few of them decide', () => {
  const run = new CacheRun('allkeys-lru', 10 * LIMIT);
  for (let id = 0; id < 12_000; id++) run.set(id);
  run.readsPerTick = 20_000;
  const { probedHashEnd } = run.node.keyspace;
  for (let i = 0; i < 60_000; i++) run.get(i % 50);
  expect(run.node.keyspace.probedHashEnd).toBeLessThan(probedHashEnd);
  expect(run.estimate(1)).toBeDefined();
  expect(run.estimate(4)).toBeUndefined();
});
