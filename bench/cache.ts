/**
 * What does the usual work of a cache cost, compared with Redis and Valkey: many keys per command, larger values,
 * eviction and expiry? It also has the commands on which cache-server is known to lose most.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { costMethod, middleOf, ratioOf } from './cost-comparison';
import { expectReply, infoField } from './gauge';
import { ask, load, NUMBERS_MAX, Template } from './loader';
import { newestPeers } from './peers';
import { BenchError, type Program, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, withServers, withSettings } from './programs';
import { CLIENTS, RANDOM } from './redis-benchmark';
import { inRounds, pacedLoad, type Series, slicedRounds } from './rounds';
import { circumstances, figure, labelOf, NONE, type Options, type Report } from './table';

const PIPELINE = 16;
const ROUNDS = 5;
const ROUND_MS = 300;
const QUICK_DIVISOR = 20;

const KEYS = 100_000;
const LARGE_KEYS = 250;
const VALUE = 'v'.repeat(32);
const KILOBYTE = 'v'.repeat(1000);
const HUNDRED_KILOBYTES = 'v'.repeat(100_000);

/** These do not fit into any processor's cache. */
const MANY_KEYS = 1_000_000;
const HALF_KILOBYTE = 'v'.repeat(500);

const MEMORY_MB = 100;
/** More than fit into that memory. */
const FILLING_KEYS = 2_000_000;

const EXPIRING_KEYS = 1_000_000;
/** They expire evenly, in so many steps. */
const EXPIRY_STEPS = 200;
const EXPIRY_STEP_MS = 1000;
/** Before the first key expires; from then until the measurement; and its length. */
const EXPIRY_LOADING_MS = 60_000;
const EXPIRY_SETTLING_MS = 20_000;
const EXPIRY_MEASURED_MS = 15_000;

interface Trial {
  readonly name: string;
  readonly line: string;
  readonly range?: number;
  readonly pipeline?: number;
}

const TRIALS: readonly Trial[] = [
  { name: 'SET EX', line: `SET expiring:${RANDOM} ${VALUE} EX 1000` },
  { name: 'MGET of 10 keys', line: `MGET${` key:${RANDOM}`.repeat(10)}` },
  { name: 'MSET of 10 keys', line: `MSET${` key:${RANDOM} ${VALUE}`.repeat(10)}` },
  { name: 'SET of 1 KB', line: `SET middle:${RANDOM} ${KILOBYTE}` },
  { name: 'GET of 1 KB', line: `GET middle:${RANDOM}` },
  { name: 'SET of 100 KB, P=1', line: `SET large:${RANDOM} ${HUNDRED_KILOBYTES}`, range: LARGE_KEYS, pipeline: 1 },
  { name: 'GET of 100 KB, P=1', line: `GET large:${RANDOM}`, range: LARGE_KEYS, pipeline: 1 },
  { name: 'SCAN COUNT 20', line: 'SCAN 0 COUNT 20' },
  { name: 'ZRANGE of 10 with fractional scores', line: 'ZRANGE scores 50 59 WITHSCORES' },
  { name: 'INCRBYFLOAT', line: `INCRBYFLOAT float:${RANDOM} 0.1`, range: 100 },
  { name: 'ZUNIONSTORE, 2 × 100', line: 'ZUNIONSTORE union 2 scores scores', pipeline: 1 },
  { name: 'BITCOUNT, 100 KB', line: `BITCOUNT large:${RANDOM}`, range: LARGE_KEYS, pipeline: 1 },
  { name: 'PFCOUNT of 2 keys', line: 'PFCOUNT visitors:0 visitors:1', pipeline: 1 },
  { name: 'INFO, P=1', line: 'INFO', pipeline: 1 },
];

type Servers = readonly (ServerProcess | null)[];

export async function benchCache(options: Options): Promise<Report> {
  const programs = options.calibrate
    ? [again(REDIS_SERVER), REDIS_SERVER]
    : [CACHE_SERVER, ...newestPeers(), REDIS_SERVER];
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const rows = [
    ...(await withServers(programs, (servers) => compareCommands(servers, options))),
    ...(await withServers(programs, (servers) => compareManyKeys(servers, MANY_KEYS / divisor, options))),
    await compareEvictions(programs, divisor, options),
    ...(await withServers(programs, (servers) => compareExpiries(servers, divisor))),
  ];
  return {
    name: 'cache',
    title: 'cache-server, Redis and Valkey: the usual work of a cache',
    method: [
      `redis-benchmark: ${CLIENTS} clients, pipeline ${PIPELINE}, ${figure(KEYS)} keys of each kind with 32-byte values, unless a row says otherwise.`,
      `Eviction: new keys into a full server with \`maxmemory ${MEMORY_MB / divisor}mb\` and allkeys-lru.`,
      `Expiry: ${figure(EXPIRING_KEYS / divisor)} keys expire evenly within ${(EXPIRY_STEPS * EXPIRY_STEP_MS) / divisor / 1000} s, without clients; measured once, for ${EXPIRY_MEASURED_MS / divisor / 1000} s.`,
      costMethod(slicedRounds(options, ROUNDS, ROUND_MS)),
      ...(await circumstances(programs, options)),
    ],
    columns: ['µs/op', ...(await Promise.all(programs.map(labelOf))), '÷ best peer'],
    rows,
  };
}

async function compareCommands(servers: Servers, options: Options): Promise<string[][]> {
  for (const server of servers) if (server !== null) await fill(server);
  const cases = TRIALS.map(({ line, pipeline = PIPELINE, range = KEYS }) =>
    pacedLoad({ words: line.split(' '), pipeline, range }),
  );
  const costs = await inRounds(servers, cases, slicedRounds(options, ROUNDS, ROUND_MS));
  return TRIALS.map(({ name }, i) => rowOfCosts(name, costs[i]));
}

async function fill(server: ServerProcess): Promise<void> {
  const put = (count: number, ...words: string[]): Promise<unknown> =>
    load(server.port, new Template(...words), 0, count, count);
  await put(KEYS, 'SET', 'key:00000#######', VALUE);
  await put(KEYS, 'SET', 'expiring:00000#######', VALUE, 'EX', '1000');
  await put(KEYS, 'SET', 'middle:00000#######', KILOBYTE);
  await put(LARGE_KEYS, 'SET', 'large:00000#######', HUNDRED_KILOBYTES);
  for (const key of ['visitors:0', 'visitors:1']) await put(KEYS, 'PFADD', key, `${key}:#######`);
  const scores = Array.from({ length: 100 }, (_, i) => `${i * 37}.${i}1 member:${i}`);
  await expectReply(server, `ZADD scores ${scores.join(' ')}`, ':100');
  await expectReply(server, 'DBSIZE', `:${3 * KEYS + LARGE_KEYS + 3}`);
}

async function compareManyKeys(servers: Servers, range: number, options: Options): Promise<string[][]> {
  const template = new Template('SET', 'key:00000#######', HALF_KILOBYTE);
  for (const server of servers) if (server !== null) await load(server.port, template, 0, range, range);
  const commands = [
    ['GET', `key:${RANDOM}`],
    ['SET', `key:${RANDOM}`, HALF_KILOBYTE],
  ];
  const cases = commands.map((words) => pacedLoad({ words, pipeline: PIPELINE, range }));
  const costs = await inRounds(servers, cases, slicedRounds(options, ROUNDS, ROUND_MS));
  return commands.map(([name], i) => rowOfCosts(`${name} of 500 bytes, ${figure(range)} keys`, costs[i]));
}

function compareEvictions(programs: readonly Program[], divisor: number, options: Options): Promise<string[]> {
  const limit = ['--maxmemory', `${MEMORY_MB / divisor}mb`, '--maxmemory-policy', 'allkeys-lru'];
  const limited = programs.map((program) => withSettings(program, ...limit));
  return withServers(limited, async (servers) => {
    for (const server of servers) {
      if (server === null) continue;
      await load(server.port, new Template('SET', 'old:00000#######', VALUE), 0, FILLING_KEYS / divisor, NUMBERS_MAX);
      if (!(await infoField(server, 'evicted_keys', 'stats'))) throw new BenchError(`${server.name} is not full`);
    }
    const writes = pacedLoad({ words: ['SET', `key:${RANDOM}`, VALUE], pipeline: PIPELINE, range: 1e9 });
    const [costs] = await inRounds(servers, [writes], slicedRounds(options, ROUNDS, ROUND_MS));
    return rowOfCosts('SET that evicts a key', costs);
  });
}

async function compareExpiries(servers: Servers, divisor: number): Promise<string[][]> {
  const keysPerStep = EXPIRING_KEYS / EXPIRY_STEPS;
  const steps = EXPIRY_STEPS / divisor;
  const firstMs = Date.now() + EXPIRY_LOADING_MS / Math.sqrt(divisor);
  for (const server of servers) {
    for (let step = 0; server !== null && step < steps; step++) {
      const template = new Template('SET', 'key:#######', VALUE, 'PXAT', (firstMs + step * EXPIRY_STEP_MS).toFixed());
      await load(server.port, template, step * keysPerStep, (step + 1) * keysPerStep, NUMBERS_MAX);
    }
  }
  if (Date.now() > firstMs) throw new BenchError('the first keys have expired before the last ones were loaded');
  await sleep(firstMs + EXPIRY_SETTLING_MS / divisor - Date.now());
  const before = servers.map((server) => server?.cpuMicros() ?? 0);
  const measuredMs = EXPIRY_MEASURED_MS / divisor;
  await sleep(measuredMs);
  const cpu = servers.map((server, i) => server && (server.cpuMicros() - before[i]) / measuredMs / 10);
  const stale: (number | null)[] = [];
  for (const server of servers) {
    const size = server && parseInt((await ask(server.port, 'DBSIZE')).slice(1));
    const live = (steps - Math.ceil((Date.now() - firstMs) / EXPIRY_STEP_MS)) * keysPerStep;
    stale.push(size && (100 * (size - live)) / size);
  }
  return [
    rowOfShares(`expiry of ${figure((keysPerStep * 1000) / EXPIRY_STEP_MS)} keys/s: share of a core`, cpu),
    rowOfShares('… expired keys that are still in memory', stale),
  ];
}

/** The first series is ours. */
function rowOfCosts(name: string, [ours, ...peers]: readonly Series[]): string[] {
  const ratios = peers.map((peer) => ratioOf(ours, peer)).filter((ratio) => ratio !== null);
  return [
    name,
    ...[ours, ...peers].map((series) => figure(middleOf(series)?.cpuMicros ?? null, 2)),
    figure(ratios.length === 0 ? null : Math.max(...ratios), 2),
  ];
}

function rowOfShares(name: string, percentages: readonly (number | null)[]): string[] {
  return [name, ...percentages.map((percentage) => figure(percentage, 1, ' %')), NONE];
}
