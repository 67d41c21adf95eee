/**
 * Files that cache-server and redis-server have saved, compared with what these servers say about their keys.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, expect, test } from 'vitest';
import { slotOf } from '../../../src/slots';
import { hasProgram } from '../../harness/daemon';
import { OwnPeer, RedisPeer, stopAll, stopLater, type Peer } from '../../nodes/server/replicas';
import { range } from '../../storage/rdb/values';
import { analyse, countsOf } from './analyse';

afterEach(stopAll);

const SHAPES = [
  [1, 3],
  [10, 7],
  [10, 100],
  [100, 20],
  [600, 8],
  [1500, 40],
];

/** Returns the elements of each key. */
async function fill(peer: Peer): Promise<Map<string, number>> {
  const elements = new Map<string, number>();
  const say = (name: string, key: string, count: number, ...words: string[]): Promise<unknown> => {
    elements.set(key, count);
    return peer.say(name, key, ...words);
  };
  for (const length of [0, 1, 10, 44, 45, 300, 5000, 70_000])
    await say('SET', `string:${length}`, 1, 'abc'.repeat(length).slice(0, length));
  for (const number of ['7', '-70000', '1234567890123456789'])
    await say('SET', `number:{tag}:${number}`, 1, number, 'EX', '7200');
  await say('SET', '12345', 1, 'a key that is saved as a number');
  await say('SET', `long:${'x'.repeat(100)}`, 1, 'a key that is compressed');
  for (const [id, [count, length]] of SHAPES.entries()) {
    const names = range(count).map((i) => `m${i}`.padEnd(length, 'x'));
    await say('HSET', `hash:${id}`, count, ...names.flatMap((name, i) => [`f${i}`, name]));
    await say('RPUSH', `list:${id}`, count, ...names);
    await say('SADD', `set:${id}:names`, count, ...names);
    await say('SADD', `set:${id}:numbers`, count, ...range(count).map(String));
    await say('ZADD', `zset:${id}`, count, ...names.flatMap((name, i) => [String(i), name]));
    for (const key of [`stream:${id}:plain`, `stream:${id}:read`])
      await Promise.all(
        names.map((name, i) => say('XADD', key, count, `${1.7e12 + (id % 2 === 0 ? 37 * i : 0)}-${i}`, 'field', name)),
      );
    await peer.say('XGROUP', 'CREATE', `stream:${id}:read`, 'group', '0');
    await peer.say('XREADGROUP', 'GROUP', 'group', 'reader', 'COUNT', '200', 'STREAMS', `stream:${id}:read`, '>');
    // Redis grows a table step by step, with each lookup, and has both tables until then.
    const lookups = [...names, ...names];
    await peer.say('HMGET', `hash:${id}`, ...lookups);
    await peer.say('ZMSCORE', `zset:${id}`, ...lookups);
    for (const kind of ['names', 'numbers']) await peer.say('SMISMEMBER', `set:${id}:${kind}`, ...lookups);
  }
  return elements;
}

test.for([
  ['cache-server', '9'],
  ['cache-server', '10'],
  ['cache-server', '11'],
  ['redis-server', '10'],
])('%s, version %s: counts are exact, and each estimate is within a quarter', async ([server, version], { skip }) => {
  const isOurs = server === 'cache-server';
  skip(!isOurs && !hasProgram(server));
  const peer = stopLater(await (isOurs ? OwnPeer.start({ 'rdb-version': version }) : RedisPeer.start()));
  await peer.say('CONFIG', 'SET', 'maxmemory-policy', isOurs ? 'allkeys-lru' : 'allkeys-lfu');
  const elements = await fill(peer);
  await peer.say('SAVE');
  const analysis = analyse(readFileSync(join(peer.directory, 'dump.rdb')), { top: 1000 });

  expect(analysis.models).toEqual([isOurs ? 'slotcache' : 'redis']);
  expect(analysis.totals).toMatchObject({ keys: elements.size, keysWithoutTtl: elements.size - 3, expiredKeys: 0 });
  expect((isOurs ? analysis.idleTimes : analysis.frequencies)!.reduce((sum, { keys }) => sum + keys, 0)).toBe(
    elements.size,
  );
  expect(countsOf(analysis.prefixes)).toMatchObject({
    'string:*': 8,
    'number:{tag}:*': 3,
    'set:': 12,
    'set:*:names': 6,
  });
  expect(new Map(analysis.topByBytes.map((key) => [key.key, key.elements]))).toEqual(elements);
  const slotKeys = range(1024).fill(0);
  for (const key of elements.keys()) slotKeys[slotOf(key)]++;
  expect(analysis.slots.keys).toEqual(slotKeys);

  const wrong: string[] = [];
  for (const { bytes, encoding, key, type } of analysis.topByBytes) {
    const usage = Number(await peer.say('MEMORY', 'USAGE', key, 'SAMPLES', '0'));
    const [said, found] = [
      `${String(await peer.say('TYPE', key))} ${String(await peer.say('OBJECT', 'ENCODING', key))}`,
      `${type} ${encoding}`,
    ];
    if (Math.abs(bytes / usage - 1) > 0.25 || said !== found)
      wrong.push(`${key}: ${found} ${bytes}, not ${said} ${usage}`);
  }
  expect(wrong).toEqual([]);
});
