/**
 * How often does a full cache miss, compared with Redis and Valkey that have the same memory? And how well does it
 * estimate its hit ratio with less or more memory?
 *
 * Real servers get the accesses of a trace as from an application: read, and set what is missing. All servers take
 * each step together, and a replay is stretched over seconds, because the clock of LRU counts seconds.
 *
 * The traces are the files `traces/*.trace.gz` of SLOTCACHE_TEST_DATA, in which each access is a 32-bit big-endian key.
 */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Random, realTimers } from '../src/base';
import { Client } from '../src/net';
import { testData } from '../test/data';
import { infoField } from './gauge';
import { newestPeers } from './peers';
import { BenchError, type Program, type ServerProcess } from './processes';
import { CACHE_SERVER, withServers, withSettings } from './programs';
import { circumstances, figure, geometricMean, judge, labelOf, type Options, type Report, type Target } from './table';

const SUFFIX = '.trace.gz';
const ACCESSES_MAX = 300_000;
const BATCH = 50;
/** A replay takes at least so long. */
const REPLAY_MS = 8000;
const QUICK_DIVISOR = 5;
const ZIPF = { keys: 100_000, accesses: 200_000, exponent: 0.9 };
/** A server needs about so many bytes for a key besides its value. */
const KEY_BYTES = 40;
const VALUES = Buffer.alloc(8192, 'v');
const TARGET = { must: 0.94, aim: 0.85 };
const OUR_POLICIES = ['s3fifo', 'lru'];
const PEER_POLICIES = ['lru', 'lfu'];

interface Shape {
  /** The share of all data of the trace that fits into memory. */
  readonly share: number;
  readonly valueOf: (key: number) => Buffer;
}

const SHAPES: readonly (Shape & { name: string })[] = [
  { name: '5 %, 1,000 B', share: 0.05, valueOf: () => VALUES.subarray(0, 1000) },
  { name: '20 %, 100 B', share: 0.2, valueOf: () => VALUES.subarray(0, 100) },
  {
    name: '10 %, 32 B to 8 KiB',
    share: 0.1,
    valueOf: (key) => VALUES.subarray(0, 32 * 256 ** new Random(key).fraction()),
  },
];

/** A server for each estimate, which really has that multiple of the memory. */
const RESIZED = OUR_POLICIES.flatMap((policy) =>
  [0.5, 2, 4].map((factor) => ({
    program: CACHE_SERVER,
    policy,
    factor,
    field: `slotcache_hit_ratio_at_${factor < 1 ? 'half' : `${factor}x`}`,
  })),
);
const ERROR_TARGET = { must: 3, aim: 1 };

interface Side {
  readonly program: Program;
  readonly policy: string;
  /** Its memory, as a multiple of that of the shape. */
  readonly factor: number;
}

interface Result {
  readonly name: string;
  /** Misses in percent, by side. */
  readonly misses: readonly (number | null)[];
  /** The estimated hit ratio minus the real one, in points, by policy of ours and then by size. */
  readonly errors: readonly (number | null)[];
}

export async function benchMisses(options: Options): Promise<Report> {
  const peers = newestPeers();
  const sides = [
    ...OUR_POLICIES.map((policy) => ({ program: CACHE_SERVER, policy, factor: 1 })),
    ...peers.flatMap((program) => PEER_POLICIES.map((policy) => ({ program, policy, factor: 1 }))),
  ];
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const results = await measure(sides, divisor);
  const ratiosTo = (policies: readonly string[]): (number | null)[] =>
    results.map(({ misses }) => {
      const isPeer = (i: number): boolean => i >= OUR_POLICIES.length && policies.includes(sides[i].policy);
      const known = misses.flatMap((each, i) => (isPeer(i) ? (each ?? []) : []));
      return misses[0] === null || known.length === 0 ? null : misses[0] / Math.min(...known);
    });
  const ratios = ratiosTo(PEER_POLICIES);
  const errors = results.flatMap((each) => each.errors);
  const knownErrors = errors.filter((each) => each !== null).map(Math.abs);
  const rowOf = (name: string, value: number | null, target: Target) => [
    name,
    figure(value, 2),
    ...judge(value, target),
  ];
  const labels = await Promise.all(sides.map(async ({ program, policy }) => `${await labelOf(program)}, ${policy}`));
  return {
    name: 'misses',
    title: 'cache-server, Redis and Valkey: misses with equal memory',
    method: [
      `Up to ${figure(ACCESSES_MAX / divisor)} accesses of each trace, from an empty server on: MGET of ${BATCH} keys, then SET of the missing ones. A row names the share of the data that fits, and the size of the values.`,
      'All servers have the same `maxmemory` for data. Redis and Valkey also get what they use when empty, which only they count against it. Compression is off, so that only the policies are compared.',
      `A replay takes at least ${figure(REPLAY_MS / divisor / 1000)} s. LRU counts seconds and LFU minutes, so both may do better at the pace of a real application.`,
      'Estimates are compared with servers that have that memory. A dash means that the server has given none.',
      'The traces web07 and orm-busy are by Jens Wilke, headissue GmbH (CC BY 4.0), by way of ben-manes/caffeine, and shortened. The policy was tuned on these traces. Without SLOTCACHE_TEST_DATA only the generated one runs.',
      ...(await circumstances([CACHE_SERVER, ...peers], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: [
      rowOf('s3fifo ÷ the better peer with LRU, geometric mean', geometricMean(ratiosTo(['lru'])), TARGET),
      rowOf('s3fifo ÷ the best peer and policy of each row, geometric mean', geometricMean(ratios), TARGET),
      rowOf(
        `largest error of an estimate, points (${knownErrors.length} of ${errors.length} given)`,
        knownErrors.length === 0 ? null : Math.max(...knownErrors),
        ERROR_TARGET,
      ),
    ],
    details: [
      {
        columns: ['misses', ...labels, 's3fifo ÷ best peer'],
        rows: results.map(({ name, misses }, i) => [
          name,
          ...misses.map((each) => figure(each, 1, ' %')),
          figure(ratios[i], 2),
        ]),
      },
      {
        columns: [
          'estimated − real hit ratio, points',
          ...RESIZED.map(({ policy, factor }) => `${policy}, × ${factor}`),
        ],
        rows: results.map((each) => [each.name, ...each.errors.map((error) => figure(error, 1))]),
      },
    ],
  };
}

/** The first sides must be those of OUR_POLICIES. */
async function measure(sides: readonly Side[], divisor: number): Promise<Result[]> {
  const all = [...sides, ...RESIZED];
  const programs = all.map(({ program, policy }) => withSettings(program, '--maxmemory-policy', `allkeys-${policy}`));
  const results: Result[] = [];
  await withServers(programs, async (servers) => {
    for (const [traceName, trace] of readTraces().set(`Zipf ${ZIPF.exponent}`, zipfTrace())) {
      for (const shape of SHAPES) {
        const name = `${traceName}, ${shape.name}`;
        console.error(name);
        const misses = await replay(
          servers,
          all,
          trace.subarray(0, ACCESSES_MAX / divisor),
          shape,
          REPLAY_MS / divisor,
        );
        const errors = RESIZED.map(({ policy, field }, i) =>
          errorOf(servers[OUR_POLICIES.indexOf(policy)], field, servers[sides.length + i]),
        );
        results.push({ name, misses: misses.slice(0, sides.length), errors: await Promise.all(errors) });
      }
    }
  });
  return results;
}

async function errorOf(
  server: ServerProcess | null,
  field: string,
  resized: ServerProcess | null,
): Promise<number | null> {
  if (server === null || resized === null) return null;
  const estimate = await infoField(server, field, 'stats');
  const hits = (await infoField(resized, 'keyspace_hits', 'stats'))!;
  const misses = (await infoField(resized, 'keyspace_misses', 'stats'))!;
  return estimate === null ? null : 100 * (estimate - hits / (hits + misses));
}

export function readTraces(): Map<string, Uint32Array> {
  const traces = new Map<string, Uint32Array>();
  const folder = testData('traces');
  if (folder === null) return traces;
  for (const file of readdirSync(folder).filter((name) => name.endsWith(SUFFIX))) {
    const bytes = gunzipSync(readFileSync(join(folder, file)));
    const keys = Uint32Array.from({ length: Math.min(ACCESSES_MAX, bytes.length >> 2) }, (_, i) =>
      bytes.readUInt32BE(4 * i),
    );
    traces.set(file.slice(0, -SUFFIX.length), keys);
  }
  return traces;
}

/** Draws ranks by inverting the continuous form of the distribution. */
function zipfTrace(): Uint32Array {
  const random = new Random(1);
  const power = 1 - ZIPF.exponent;
  return Uint32Array.from(
    { length: ZIPF.accesses },
    () => (1 + random.fraction() * (ZIPF.keys ** power - 1)) ** (1 / power),
  );
}

/** Returns the misses of each server, in percent of the accesses. */
export async function replay(
  servers: readonly (ServerProcess | null)[],
  sides: readonly Side[],
  trace: Uint32Array,
  shape: Shape,
  durationMs = REPLAY_MS,
): Promise<(number | null)[]> {
  let dataBytes = 0;
  for (const key of new Set(trace)) dataBytes += KEY_BYTES + shape.valueOf(key).length;
  const clients = await Promise.all(
    servers.map(async (server, i) => server && (await emptied(server, dataBytes * shape.share * sides[i].factor))),
  );
  const misses = servers.map(() => 0);
  const startMs = performance.now();
  for (let at = 0; at < trace.length; at += BATCH) {
    // A key that comes twice in a batch would be a hit the second time.
    const keys = [...new Set(trace.subarray(at, at + BATCH))];
    const counts = await Promise.all(
      clients.map(async (client) => (client === null ? 0 : await access(client, keys, shape))),
    );
    for (const [i, count] of counts.entries()) misses[i] += count;
    const earlyMs = startMs + (durationMs * at) / trace.length - performance.now();
    if (earlyMs > 0) await sleep(earlyMs);
  }
  for (const client of clients) await client?.close();
  return servers.map((server, i) => server && (100 * misses[i]) / trace.length);
}

/** Empties a server, gives it room for so many bytes, and returns a connection to it. */
async function emptied(server: ServerProcess, roomBytes: number): Promise<Client> {
  const client = await Client.connect({ host: '127.0.0.1', port: server.port }, realTimers);
  // Redis allocates a histogram when a command first runs, which must not take from the room.
  await client.pipeline([
    ['CONFIG', 'SET', 'maxmemory', 0],
    ['SET', 'k', 'v'],
    ['MGET', 'k'],
    ['INFO'],
    ['FLUSHALL', 'SYNC'],
  ]);
  if (server.name === CACHE_SERVER.name) await client.command('CONFIG', 'RESETSTAT');
  // Equal values would shrink to nothing, and policies are compared at equal sizes.
  if (
    (await infoField(server, 'slotcache_compression_saved_bytes', 'memory')) === null &&
    server.name === CACHE_SERVER.name
  )
    await client.command('CONFIG', 'SET', 'value-compression', 'no');
  const emptyBytes = server.name === CACHE_SERVER.name ? 0 : await infoField(server, 'used_memory', 'memory');
  await client.command('CONFIG', 'SET', 'maxmemory', Math.round(roomBytes + (emptyBytes ?? 0)));
  return client;
}

/** Reads the keys and sets the missing ones. Returns their number. */
async function access(client: Client, keys: readonly number[], { valueOf }: Shape): Promise<number> {
  const values = (await client.command('MGET', ...keys.map(nameOf))) as unknown[];
  const missing = keys.filter((_, i) => values[i] === null);
  if (missing.length === 0) return 0;
  const replies = await client.pipeline(missing.map((key) => ['SET', nameOf(key), valueOf(key)]));
  for (const reply of replies) if (reply instanceof Error) throw new BenchError(`SET has failed: ${reply.message}`);
  return missing.length;
}

const nameOf = (key: number): string => `item:${key.toString(16).padStart(8, '0')}`;
