/**
 * Is there ordinary work that costs many times as much as in Redis? The basket has the usual shapes of data and the default
 * settings. These cases have others.
 */
import { parseInfo } from '../src/parts/metrics';
import { askOf } from '../test/harness/node';
import { newestPeers } from './peers';
import { BenchError, type ServerProcess } from './processes';
import { CACHE_SERVER, withServers } from './programs';
import { RANDOM, redisBenchmark } from './redis-benchmark';
import { circumstances, figure, judge, median, type Options, type Report } from './table';

const TARGET = { must: 3, aim: 1 };
const LOAD = { clients: 4, pipeline: 16, range: 2_000_000_000 };
const ROUND_SECONDS = 0.5;
const KEY_COUNT = 500_000;
const VALUE = 'v'.repeat(1000);

interface Case {
  readonly words: readonly string[];
  readonly prepare?: (server: ServerProcess) => Promise<unknown>;
}

/** Runs a command for each `i` from 1 to `count`. Its words are expressions of Lua. */
const filled = (count: number, words: string) => (server: ServerProcess) =>
  askOf(server, ['EVAL', `for i = 1, ${count} do redis.call(${words}) end`, 0]);
const withKeys = filled(KEY_COUNT, `'SET', 'key:' .. i, i`);

function eviction(policy: string, expiring: number): Case {
  return {
    words: ['SET', `new:${RANDOM}`, VALUE, 'EX', '9999'],
    async prepare(server) {
      await withKeys(server);
      await filled(expiring, `'SET', 'old:' .. i, '${VALUE}', 'EX', 9999`)(server);
      const info = parseInfo(String(await askOf(server, ['INFO', 'memory'])));
      const bytes = info.get(info.get('mem_allocator') === 'arena' ? 'used_memory_dataset' : 'used_memory')!;
      await askOf(server, ['CONFIG', 'SET', 'maxmemory-policy', policy, 'maxmemory', bytes]);
    },
  };
}

const script = (source: string): Case => ({ words: ['EVAL', source, '0'] });
const RATE_LIMIT = `local key, now, window = 'calls', ${RANDOM}, 60000
redis.call('ZREMRANGEBYSCORE', key, 0, now - window)
local count = redis.call('ZCARD', key)
if count >= 10 then return {0, count} end
redis.call('ZADD', key, now, 'request:${RANDOM}')
redis.call('PEXPIRE', key, window)
return {1, count + 1}`;

const CASES: Readonly<Record<string, Case>> = {
  'eviction by volatile-lru; 1 key in 7 has an expiry': eviction('volatile-lru', KEY_COUNT / 6),
  'eviction by volatile-lru; 1 in 50': eviction('volatile-lru', KEY_COUNT / 49),
  'eviction by volatile-ttl; 1 in 500': eviction('volatile-ttl', KEY_COUNT / 499),
  'a script of one line with new values in its text': script(`return redis.call('SET', 'k', '${RANDOM}')`),
  'a script of seven lines with new values in its text': script(RATE_LIMIT),
  'a script with new names in its text': script(`local t = {f${RANDOM} = 1} return redis.call('GET', 'k')`),
  'a script with new names and a loop': script(`for k in pairs({f${RANDOM} = 1}) do redis.call('GET', k) end`),
  'GET of a key of 4 KB': { words: ['GET', VALUE.repeat(4) + RANDOM] },
  'SET with an expiry of 1 ms, among keys without one': { words: ['SET', RANDOM, 'v', 'PX', '1'], prepare: withKeys },
  RANDOMKEY: { words: ['RANDOMKEY'], prepare: withKeys },
  'SCAN of ten keys in all': { words: ['SCAN', '0'], prepare: filled(10, `'SET', i, i`) },
  'KEYS of ten keys in all': { words: ['KEYS', '*'], prepare: filled(10, `'SET', i, i`) },
  'SET and FLUSHDB': script(`redis.call('SET', 'k', 1) redis.call('FLUSHDB')`),
  INCRBYFLOAT: { words: ['INCRBYFLOAT', 'k', '0.1'] },
  'LPOS of a missing element among 10,000': { words: ['LPOS', 'k', 'x'], prepare: filled(10_000, `'RPUSH', 'k', i`) },
  'SORT of 1,000 numbers': { words: ['SORT', 'k'], prepare: filled(1000, `'SADD', 'k', i * 7919`) },
  'ZADD with one score for all members': { words: ['ZADD', 'k', '0', `a:long:common:prefix:${RANDOM}`] },
};

export async function benchUnusual(options: Options): Promise<Report> {
  const programs = [CACHE_SERVER, newestPeers()[0]];
  const rounds = options.quick ? 1 : 5;
  const rows: string[][] = [];
  for (const [name, each] of Object.entries(CASES)) {
    if (options.only?.some((text) => name.includes(text)) === false) continue;
    const [ours, peer] = await withServers(programs, (servers) => costsOf(each, servers, rounds));
    const ratio = median(ours.map((micros, i) => micros / peer[i]));
    rows.push([name, figure(median(ours), 1), figure(median(peer), 1), figure(ratio, 2), ...judge(ratio, TARGET)]);
  }
  return {
    name: 'unusual',
    title: 'cache-server and Redis: unusual data and settings',
    method: [
      `redis-benchmark with ${LOAD.clients} clients and pipelines of ${LOAD.pipeline}. Each case has new servers. Those with many keys have ${figure(KEY_COUNT)} without an expiry.`,
      `The servers take turns. A figure is the median of ${rounds} rounds of about ${ROUND_SECONDS} s, after three that do not count.`,
      ...(await circumstances(programs, options)),
    ],
    columns: ['µs of CPU', 'cache-server', 'Redis', 'ratio', 'must', 'aim', ''],
    rows,
  };
}

/** Returns the microseconds per command of each server in each round. */
async function costsOf({ prepare, words }: Case, started: readonly (ServerProcess | null)[], rounds: number) {
  const servers = started.filter((server) => server !== null);
  if (servers.length < started.length) throw new BenchError('this bench needs both servers');
  for (const server of servers) await prepare?.(server);
  const batch = LOAD.clients * LOAD.pipeline;
  const sides = servers.map((server) => ({ server, requests: 10 * batch, costs: [] as number[] }));
  for (let round = -3; round < rounds; round++) {
    for (const side of sides) {
      const { costs, requests, server } = side;
      const before = server.cpuMicros();
      const perSecond = await redisBenchmark(server.port, { ...LOAD, words, requests });
      if (round >= 0) costs.push((server.cpuMicros() - before) / requests);
      else side.requests = batch * Math.ceil((perSecond * ROUND_SECONDS) / batch);
    }
  }
  return sides.map(({ costs }) => costs);
}
