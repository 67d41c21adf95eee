/**
 * maxmemory over a connection: the data stay within the limit, or writes are refused with Redis' error.
 */
import { describe, expect, onTestFinished, test } from 'vitest';
import { blockBytes, SEGMENT_BYTES } from '../../../src/storage/memory/arena';
import { TestNode } from './nodes';

const LIMIT = 1_000_000;

async function fill(policy: string, keys: number): Promise<{ test: TestNode; refusals: number }> {
  const node = new TestNode({ maxmemory: String(LIMIT), 'maxmemory-policy': policy });
  const say = node.client();
  const outcomes = await Promise.allSettled(
    Array.from({ length: keys }, (_, i) => say(`SET key:${i} ${'x'.repeat(100)}`)),
  );
  return { test: node, refusals: outcomes.filter(({ status }) => status === 'rejected').length };
}

test('an LRU cache accepts all writes and stays within its limit', async () => {
  const { test: cache, refusals } = await fill('allkeys-lru', 20_000);
  expect(refusals).toBe(0);
  const { keyspace } = cache.node;
  expect(keyspace.arena.usedBytes).toBeLessThan(LIMIT + 2000);
  expect(keyspace.eviction.evictedKeys).toBe(20_000 - keyspace.database(0).size);
  expect(await cache.client()('INFO stats')).toContain(`evicted_keys:${keyspace.eviction.evictedKeys}\r\n`);
  await cache.client()('CONFIG RESETSTAT');
  expect(await cache.client()('INFO stats')).toContain('evicted_keys:0\r\n');
  await cache.node.stop();
});

test.each(['noeviction', 'volatile-lru'])('%s with nothing that may go refuses writes, not reads', async (policy) => {
  const { test: cache, refusals } = await fill(policy, 10_000);
  expect(refusals).toBeGreaterThan(1000);
  const say = cache.client();
  await expect(say('SET key x')).rejects.toThrow("OOM command not allowed when used memory > 'maxmemory'.");
  expect(await say('GET key:0')).toBe('x'.repeat(100));
  for (let i = 0; i < 100; i++) await say(`DEL key:${i}`);
  expect(await say('SET key x')).toBe('OK');
  await cache.node.stop();
});

test('no key is evicted for memory that a large victim is about to free', async () => {
  const cache = new TestNode({ 'maxmemory-policy': 'volatile-ttl', 'maxmemory-samples': '200' });
  const say = cache.client();
  await say(`SADD large ${Array.from({ length: 3000 }, (_, i) => `m${i}`).join(' ')}`);
  await say('EXPIRE large 100');
  for (let i = 0; i < 5; i++) await say(`SET key:${i} v EX 1000`);
  const { eviction } = cache.node.keyspace;
  expect(eviction.makeRoom(2000, () => false)).toBe(true);
  expect(eviction.evictedKeys).toBe(1);
  await cache.node.stop();
});

test('S3-FIFO takes the credit of a key from a file or a move', async () => {
  const { test: cache } = await fill('allkeys-s3fifo', 1);
  const { keyspace } = cache.node;
  keyspace.eviction.setUse(keyspace.database(0).randomRecord(), -1, 100);
  expect(await cache.client()('OBJECT FREQ key:0')).toBe(100);
  await cache.node.stop();
});

describe('an arena that runs out of segments', () => {
  const SEGMENTS = 64;
  const write = (say: (line: string) => Promise<unknown>, key: number, bytes: number) =>
    say(`SETRANGE key:${key} ${bytes} x`);

  function nodeWith(policy: string): TestNode {
    const cache = new TestNode({ maxmemory: '24gb', 'maxmemory-policy': policy, 'value-compression': 'no' });
    cache.node.keyspace.arena.segmentsMax = SEGMENTS;
    onTestFinished(() => cache.node.stop());
    return cache;
  }

  test.each([2_200_000, 1_500_000, 300_000])('evicts values of %i bytes, and stays nearly full', async (bytes) => {
    const cache = nodeWith('allkeys-lru');
    const say = cache.client();
    const perSegment = Math.floor(SEGMENT_BYTES / blockBytes(bytes));
    for (let key = 0; key < 1.5 * SEGMENTS * perSegment; key++) await write(say, key, bytes);
    expect(await say('DBSIZE')).toBeGreaterThan(0.9 * SEGMENTS * perSegment);
    await say('FLUSHALL');
    await say('CONFIG RESETSTAT');
    for (let key = 0; key < 50; key++) await write(say, key, 4_000_000);
    expect(await say('INFO stats')).toContain('evicted_keys:0\r\n');
  });

  test('without eviction, says what to do and keeps its data', async () => {
    const say = nodeWith('noeviction').client();
    for (let key = 1; key < SEGMENTS; key++) await write(say, key, 2_200_000);
    await expect(write(say, 0, 2_200_000)).rejects.toThrow(/^OOM one node holds 32 GiB at most.*add a group/);
    expect(await say('DBSIZE')).toBe(SEGMENTS - 1);
  });
});
