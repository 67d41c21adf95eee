/**
 * The section Keysizes with too many keys to count at once. Few keys are in the transcript server-redis-8.txt.
 */
import { afterEach, beforeEach, expect, test } from 'vitest';
import { KeySizes } from '../../../../src/nodes/server/tracing/key-sizes';
import { VirtualTime } from '../../../sim/virtual-time';
import { TestNode, type Say } from '../nodes';

const INCOMPLETE = { slotcache_keysizes_incomplete: 1 };

let server: TestNode;
let say: Say;
let time: VirtualTime;
let sizes: KeySizes;

const fill = (prefix: string, value: string) =>
  say(`MSET ${Array.from({ length: 1500 }, (_, i) => `${prefix}${i} ${value}`).join(' ')}`);

beforeEach(async () => {
  server = new TestNode();
  say = server.client();
  time = new VirtualTime();
  // Each look at the clock takes some time, so a pass needs many slices.
  let workedMs = 0;
  const clock = { ...time.clock, monotonicMs: () => time.nowMs + (workedMs += 0.01) };
  const { keyspace, tasks } = server.node;
  sizes = new KeySizes({ keyspace, tasks, world: { ...server.world, clock, timers: time.timers } });
  await fill('a', 'x');
});

afterEach(() => server.node.stop());

test('a client that names the section waits for a new count, unless it is in a transaction', async () => {
  await say('MULTI');
  await say('INFO keysizes');
  expect(await say('EXEC')).toEqual(['# Keysizes\r\nslotcache_keysizes_incomplete:1\r\n']);
  expect(await say('INFO keysizes')).toBe('# Keysizes\r\ndb0_distrib_strings_sizes:1=1500\r\n');
  await say('APPEND a1 x');
  expect(await say('INFO keysizes')).toContain(':1=1499,2=1\r\n');
});

test('a pass takes many slices, and counts each lasting key once while others are added', async () => {
  expect(sizes.fields()).toEqual(INCOMPLETE);
  time.run(500);
  expect(sizes.fields()).toEqual(INCOMPLETE);
  await fill('b', 'xx');
  time.run(60_000);
  expect(sizes.fields()).toEqual({
    db0_distrib_strings_sizes: expect.stringMatching(/^1=1500,2=/),
    slotcache_keysizes_age: expect.any(Number),
  });
  await say('SWAPDB 0 3');
  time.run(60_000);
  expect(sizes.fields()).toMatchObject({ db3_distrib_strings_sizes: '1=1500,2=1500' });
});

test('a flush discards what a pass has counted', async () => {
  sizes.fields();
  time.run(500);
  await say('FLUSHALL');
  await fill('b', 'xx');
  time.run(60_000);
  expect(sizes.fields()).toEqual(INCOMPLETE);
  time.run(60_000);
  expect(sizes.fields()).toMatchObject({ db0_distrib_strings_sizes: '2=1500' });
});
