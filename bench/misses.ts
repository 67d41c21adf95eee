/**
 * How often does a full cache miss, compared with Redis and Valkey that have the same memory?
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
import { BenchError, type ServerProcess } from './processes';
import { CACHE_SERVER, withServers, withSettings } from './programs';
import { circumstances, figure, judge, labelOf, NONE, type Options, type Report } from './table';

const SUFFIX = '.trace.gz';
const ACCESSES_MAX = 300_000;
const BATCH = 50;
/** All replays together take at least so long. */
const TOTAL_MS = 72_000;
const QUICK_DIVISOR = 5;
const ZIPF = { keys: 100_000, accesses: 200_000, exponent: 0.9 };
/** A server needs about so many bytes for a key besides its value. */
const KEY_BYTES = 40;
const VALUES = Buffer.alloc(8192, 'v');
const TARGET = { must: 0.94, aim: 0.85 };
const OUR_POLICIES = ['s3fifo', 'lru'];
const PEER_POLICIES = ['lru', 'lfu'];

interface Shape {
  readonly name: string;
  /** The share of all data of the trace that fits into memory. */
  readonly share: number;
  readonly valueBytes: (key: number) => number;
}

const SHAPES: readonly Shape[] = [
  { name: '5 %, 1,000 B', share: 0.05, valueBytes: () => 1000 },
  { name: '20 %, 100 B', share: 0.2, valueBytes: () => 100 },
  { name: '10 %, 32 B to 8 KiB', share: 0.1, valueBytes: (key) => Math.floor(32 * 256 ** new Random(key).fraction()) },
];

export async function benchMisses(options: Options): Promise<Report> {
  const peers = newestPeers();
  const sides = [
    ...OUR_POLICIES.map((policy) => ({ program: CACHE_SERVER, policy })),
    ...peers.flatMap((program) => PEER_POLICIES.map((policy) => ({ program, policy }))),
  ];
  const programs = sides.map(({ program, policy }) => withSettings(program, '--maxmemory-policy', `allkeys-${policy}`));
  const traces = readTraces().set(`Zipf ${ZIPF.exponent}`, zipfTrace());
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const replayMs = TOTAL_MS / divisor / traces.size / SHAPES.length;
  const rows: string[][] = [];
  const ratios: number[] = [];
  await withServers(programs, async (servers) => {
    for (const [name, trace] of traces) {
      for (const shape of SHAPES) {
        console.error(`${name}, ${shape.name}`);
        const misses = await replay(servers, trace.subarray(0, ACCESSES_MAX / divisor), shape, replayMs);
        const best = Math.min(...misses.slice(OUR_POLICIES.length).map((each) => each ?? Infinity));
        const ratio = misses[0] === null || best === Infinity ? null : misses[0] / best;
        if (ratio !== null) ratios.push(ratio);
        const cells = misses.map((each) => figure(each, 1, ' %'));
        rows.push([`${name}, ${shape.name}`, ...cells, figure(ratio, 2), ...judge(ratio, null)]);
      }
    }
  });
  const mean = ratios.length === 0 ? null : ratios.reduce((product, each) => product * each) ** (1 / ratios.length);
  const labels = await Promise.all(sides.map(async ({ program, policy }) => `${await labelOf(program)}, ${policy}`));
  return {
    name: 'misses',
    title: 'cache-server, Redis and Valkey: misses with equal memory',
    method: [
      `Up to ${figure(ACCESSES_MAX / divisor)} accesses of each trace, from an empty server on: MGET of ${BATCH} keys, then SET of the missing ones. A row names the share of the data that fits, and the size of the values.`,
      'All servers have the same `maxmemory` for data. Redis and Valkey also get what they use when empty, which only they count against it.',
      `A replay takes at least ${figure(replayMs / 1000)} s. LRU counts seconds and LFU minutes, so both may do better at the pace of a real application.`,
      'The traces web07 and orm-busy are by Jens Wilke, headissue GmbH (CC BY 4.0), by way of ben-manes/caffeine, and shortened. Without SLOTCACHE_TEST_DATA only the generated trace runs.',
      ...(await circumstances([CACHE_SERVER, ...peers], options)),
    ],
    columns: ['', ...labels, 's3fifo ÷ best peer', 'must', 'aim', ''],
    rows: [...rows, ['geometric mean', ...sides.map(() => NONE), figure(mean, 2), ...judge(mean, TARGET)]],
  };
}

function readTraces(): Map<string, Uint32Array> {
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
async function replay(
  servers: readonly (ServerProcess | null)[],
  trace: Uint32Array,
  shape: Shape,
  durationMs: number,
): Promise<(number | null)[]> {
  let dataBytes = 0;
  for (const key of new Set(trace)) dataBytes += KEY_BYTES + shape.valueBytes(key);
  const clients = await Promise.all(
    servers.map(async (server) => server && (await emptied(server, dataBytes * shape.share))),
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
  const emptyBytes = server.name === CACHE_SERVER.name ? 0 : await infoField(server, 'used_memory', 'memory');
  await client.command('CONFIG', 'SET', 'maxmemory', Math.round(roomBytes + (emptyBytes ?? 0)));
  return client;
}

/** Reads the keys and sets the missing ones. Returns their number. */
async function access(client: Client, keys: readonly number[], { valueBytes }: Shape): Promise<number> {
  const values = (await client.command('MGET', ...keys.map(nameOf))) as unknown[];
  const missing = keys.filter((_, i) => values[i] === null);
  if (missing.length === 0) return 0;
  const replies = await client.pipeline(
    missing.map((key) => ['SET', nameOf(key), VALUES.subarray(0, valueBytes(key))]),
  );
  for (const reply of replies) if (reply instanceof Error) throw new BenchError(`SET has failed: ${reply.message}`);
  return missing.length;
}

const nameOf = (key: number): string => `item:${key.toString(16).padStart(8, '0')}`;
