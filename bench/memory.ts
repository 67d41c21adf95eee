/**
 * How much memory does a key need, and does loading many keys ever stop the server?
 *
 * One server at a time is filled with 1 million and then 10 million keys. Resident memory is measured by the
 * operating system as the growth since the server was idle, so it includes unused space of indexes and
 * fragmentation. The V8 heap is what the garbage collector must trace, so it must stay small whatever the
 * number of keys. The longest pause is cache-server's own measurement of its event loop. Redis does not report
 * this. For Redis, and to verify our figure, the table also has the longest time in which the loader got no
 * reply, which includes the loader's own pauses.
 */
import { expectReply, Gauge, infoField, MIB, SETTLE_MS } from './gauge';
import { CONNECTIONS, load, NUMBERS_MAX, PIPELINE, Template } from './loader';
import { newestPeers } from './peers';
import { BenchError, type Program, ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startIfPossible, withSettings } from './programs';
import { circumstances, figure, judge, labelOf, type Options, type Report, type Target } from './table';

const CHECKPOINTS = [1_000_000, NUMBERS_MAX];
const VALUE_BYTES = 32;
const SET_KEY = new Template('SET', 'key:#######', '#######'.padEnd(VALUE_BYTES, 'v'));

/** The state of a server at a checkpoint, compared with its empty state. `null`: the server does not report this. */
interface Checkpoint {
  readonly residentBytesPerKey: number;
  readonly heapGrowthMiB: number | null;
  readonly longestPauseMs: number | null;
  readonly longestSilenceMs: number;
  readonly keysPerSecond: number;
}

/** A measurement that gets a row for every checkpoint. The target applies to the last checkpoint. */
interface Metric {
  readonly name: string;
  readonly unit: string;
  readonly digits: number;
  readonly target: Target | null;
  readonly of: (checkpoint: Checkpoint) => number | null;
}

const METRICS: readonly Metric[] = [
  { name: 'RSS per key', unit: ' B', digits: 1, target: { must: 90, aim: 70 }, of: (c) => c.residentBytesPerKey },
  { name: 'V8 heap growth', unit: ' MiB', digits: 1, target: { must: 64, aim: 16 }, of: (c) => c.heapGrowthMiB },
  { name: 'longest pause', unit: ' ms', digits: 1, target: { must: 10, aim: 3 }, of: (c) => c.longestPauseMs },
  { name: 'longest silence', unit: ' ms', digits: 1, target: null, of: (c) => c.longestSilenceMs },
  { name: 'keys loaded per second', unit: '', digits: 0, target: null, of: (c) => c.keysPerSecond },
];

export async function benchMemory(options: Options): Promise<Report> {
  const checkpoints = options.quick ? CHECKPOINTS.slice(0, 1) : CHECKPOINTS;
  const oursProgram = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const programs = [...(options.calibrate ? [] : newestPeers()), REDIS_SERVER];
  const labels = await Promise.all(programs.map(labelOf));
  const ours = await fill(oursProgram, checkpoints);
  const peers: (Checkpoint[] | null)[] = [];
  for (const program of programs) peers.push(await fill(program, checkpoints));
  if (ours === null && peers.every((peer) => peer === null)) throw new BenchError('nothing to measure');
  const last = checkpoints.length - 1;
  const rows = checkpoints.flatMap((keys, i) => {
    const isJudged = keys === NUMBERS_MAX && !options.calibrate;
    return METRICS.map(({ name, unit, digits, target, of }) => {
      const oursValue = ours === null ? null : of(ours[i]);
      return [
        `${name}, ${keys / 1_000_000} M keys`,
        figure(oursValue, digits, unit),
        ...peers.map((peer) => figure(peer === null ? null : of(peer[i]), digits, unit)),
        ...judge(oursValue, isJudged ? target : null, unit),
      ];
    });
  });
  if (!options.calibrate) rows.push(await s3fifoRow(checkpoints[last], peers.length));
  return {
    name: 'memory',
    title: `${oursProgram.name}, Redis and Valkey: memory per key and pauses while loading`,
    method: [
      `Distinct keys of 11 bytes with ${VALUE_BYTES}-byte values, loaded by SET from a second process: ${CONNECTIONS} connections, pipeline ${PIPELINE}.`,
      `RSS and V8 heap: growth since the empty server, ${SETTLE_MS / 1000} s after the last key. Pause: of the event loop, as the server measures it. Silence: no reply on any connection, as the loader measures it.`,
      ...(await circumstances([oursProgram, ...programs], options)),
    ],
    columns: ['', oursProgram.name, ...labels, 'must', 'aim', ''],
    rows,
  };
}

/** S3-FIFO writes to all of its memory only when it evicts. So this server has room for about nine keys in ten. */
async function s3fifoRow(keys: number, peers: number): Promise<string[]> {
  const settings = ['--maxmemory', String(64 * keys), '--maxmemory-policy', 'allkeys-s3fifo'];
  const server = await ServerProcess.start(withSettings(CACHE_SERVER, ...settings, '--value-compression', 'no'));
  const gauge = await Gauge.forMemory(server);
  await load(server.port, SET_KEY, 0, keys, NUMBERS_MAX);
  const { residentBytes } = await gauge.growth();
  const kept = keys - (await infoField(server, 'evicted_keys', 'stats'))!;
  await server.stop();
  const bytes = residentBytes / kept;
  return [
    `RSS per key, full with allkeys-s3fifo, ${figure(kept / 1_000_000, 1)} M keys`,
    figure(bytes, 1, ' B'),
    ...Array<string>(peers).fill(figure(null)),
    ...judge(bytes, keys === NUMBERS_MAX ? { must: 72, aim: 67 } : null, ' B'),
  ];
}

/** Returns the checkpoints of one program, or null if it cannot be started. */
async function fill(program: Program, counts: readonly number[]): Promise<Checkpoint[] | null> {
  const server = await startIfPossible(program);
  if (server === null) return null;
  try {
    return await fillServer(server, counts);
  } finally {
    await server.stop();
  }
}

async function fillServer(server: ServerProcess, counts: readonly number[]): Promise<Checkpoint[]> {
  const gauge = await Gauge.forMemory(server);
  const checkpoints: Checkpoint[] = [];
  let loaded = 0;
  let longestSilenceMs = 0;
  for (const count of counts) {
    console.error(`${server.name}: loading up to ${figure(count)} keys`);
    const result = await load(server.port, SET_KEY, loaded, count, NUMBERS_MAX);
    loaded = count;
    longestSilenceMs = Math.max(longestSilenceMs, result.longestSilenceMs);
    const longestPauseMs = await gauge.longestPauseMs();
    await expectReply(server, 'DBSIZE', `:${count}`);
    const growth = await gauge.growth();
    checkpoints.push({
      residentBytesPerKey: growth.residentBytes / count,
      heapGrowthMiB: growth.heapBytes === null ? null : growth.heapBytes / MIB,
      longestPauseMs,
      longestSilenceMs,
      keysPerSecond: result.commandsPerSecond,
    });
  }
  return checkpoints;
}
