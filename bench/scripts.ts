/**
 * The cost of scripts: short ones under redis-benchmark and jobs of BullMQ, compared with redis-server; and pure
 * computing, compared with lua5.1.
 */
import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { Queue, Worker } from 'bullmq';
import { compareMeasurements, comparisonColumns, describeRounds, rowOf } from './cost-comparison';
import { expectReply } from './gauge';
import { run, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { CLIENTS, RANDOM, redisBenchmark } from './redis-benchmark';
import { type Cost, costOf, longRounds, type Measurement, pacedLoad, slicedRounds } from './rounds';
import { circumstances, figure, type Options, type Report, type Target } from './table';

const KEYS = 100_000;
const PIPELINE = 16;
const JOBS = 10_000;
const JOBS_AT_ONCE = 50;
const COMPUTATIONS = 10;
const QUICK_DIVISOR = 20;

const SHORT_TARGET: Target = { must: 1.4, aim: 1 };
const QUEUE_TARGET: Target = { must: 1.3, aim: 0.9 };
const COMPUTING_TARGET: Target = { must: 1, aim: 0.5 };

const SHORT = [
  { name: 'GET', source: "return redis.call('GET', KEYS[1])", args: [`key:${RANDOM}`] },
  {
    name: 'INCR + EXPIRE limiter',
    source: "local n = redis.call('INCR', KEYS[1]) redis.call('EXPIRE', KEYS[1], ARGV[1]) return n",
    args: [`limit:${RANDOM}`, '600'],
  },
  {
    name: 'release of a lock',
    source: "if redis.call('GET', KEYS[1]) == ARGV[1] then return redis.call('DEL', KEYS[2]) end return 0",
    args: [`key:${RANDOM}`, `released:${RANDOM}`, 'v'.repeat(32)],
    keys: 2,
  },
];

const COMPUTING = [
  {
    name: 'loop of 10^7 steps',
    source: 'local sum = 0 for i = 1, 1e7 do sum = sum + i % 7 end return sum',
    result: 29_999_997,
  },
  {
    name: 'sort of 10^5 with a comparator',
    source:
      'local t, x = {}, 1 for i = 1, 1e5 do x = x * 16807 % 2147483647 t[i] = x end ' +
      'table.sort(t, function(a, b) return a > b end) return #t',
    result: 100_000,
  },
];

export async function benchScripts(options: Options): Promise<Report> {
  const ours = options.calibrate ? again(REDIS_SERVER) : CACHE_SERVER;
  const contenders = await startContenders(ours, REDIS_SERVER);
  const divisor = options.quick ? QUICK_DIVISOR : 1;
  const loads = SHORT.map(({ source, args, keys = 1 }) =>
    pacedLoad({ words: ['EVALSHA', sha1Of(source), String(keys), ...args], pipeline: PIPELINE, range: KEYS }),
  );
  const computations = COMPUTING.map(
    ({ source, result }): Measurement =>
      (server) =>
        server === contenders.peer ? computeInLua(source) : compute(server, source, result),
  );
  try {
    for (const server of [contenders.ours, contenders.peer]) if (server !== null) await warmUp(server, divisor);
    const short = await compareMeasurements(contenders, loads, slicedRounds(options));
    const [queue, ...computing] = await compareMeasurements(
      contenders,
      [(server) => runJobs(server, JOBS / divisor), ...computations],
      longRounds(options),
    );
    const judged = (target: Target): Target | null => (options.calibrate ? null : target);
    return {
      name: 'scripts',
      title: `${ours.name} and ${REDIS_SERVER.name}: CPU per script`,
      method: [
        `EVALSHA: redis-benchmark, ${CLIENTS} clients, pipeline ${PIPELINE}, ${figure(KEYS)} keys. The lock always matches; its DEL is for a missing key, so that the lock stays.`,
        `BullMQ: jobs are added ${JOBS_AT_ONCE} at a time, and then finished by a worker with that concurrency; after ${figure((2 * JOBS) / divisor)} jobs to warm up. The client limits the jobs per second.`,
        'Loop and sort: the peer is lua5.1, by its own `os.clock`.',
        `CPU of all threads per operation. EVALSHA: ${describeRounds(slicedRounds(options))}. Others: ${describeRounds(longRounds(options))}.`,
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, 'peer'),
      rows: [
        ...short.map((outcome, i) => rowOf(`EVALSHA: ${SHORT[i].name}`, outcome, judged(SHORT_TARGET))),
        rowOf('BullMQ: a job', queue, judged(QUEUE_TARGET)),
        ...computing.map((outcome, i) => rowOf(COMPUTING[i].name, outcome, judged(COMPUTING_TARGET))),
      ],
    };
  } finally {
    await stopContenders(contenders);
  }
}

function sha1Of(source: string): string {
  return createHash('sha1').update(source).digest('hex');
}

async function warmUp(server: ServerProcess, divisor: number): Promise<void> {
  console.error(`${server.name}: warming up`);
  const fill = { pipeline: PIPELINE, range: KEYS, requests: (5 * KEYS) / divisor };
  await redisBenchmark(server.port, { ...fill, words: ['SET', `key:${RANDOM}`, 'v'.repeat(32)] });
  // The limiter is measured on counters that exist. Its short rounds alone would take long to create them.
  await redisBenchmark(server.port, { ...fill, words: ['SET', `limit:${RANDOM}`, '1', 'EX', '600'] });
  for (const { source } of SHORT) await expectReply(server, `SCRIPT LOAD "${source}"`, '$40');
  for (let i = 0; i < 2; i++) await runJobs(server, JOBS / divisor);
}

function runJobs(server: ServerProcess, count: number): Promise<Cost> {
  const connection = { host: '127.0.0.1', port: server.port };
  return costOf(server, count, async () => {
    const queue = new Queue('bench', { connection, defaultJobOptions: { removeOnComplete: 1000 } });
    for (let added = 0; added < count; added += JOBS_AT_ONCE) {
      await Promise.all(Array.from({ length: JOBS_AT_ONCE }, (_, i) => queue.add('mail', { user: added + i })));
    }
    const worker = new Worker('bench', () => Promise.resolve('sent'), { connection, concurrency: JOBS_AT_ONCE });
    let finished = 0;
    worker.on('completed', () => ++finished === count && void worker.close());
    await once(worker, 'closed');
    await queue.close();
  });
}

function compute(server: ServerProcess, source: string, result: number): Promise<Cost> {
  return costOf(server, COMPUTATIONS, async () => {
    for (let i = 0; i < COMPUTATIONS; i++) await expectReply(server, `EVAL "${source}" 0`, `:${result}`);
  });
}

async function computeInLua(source: string): Promise<Cost> {
  const program = `local function main() ${source} end for i = 1, ${COMPUTATIONS} do main() end print(os.clock())`;
  const seconds = Number(await run('lua5.1', ['-e', program], 'install it (Debian package lua5.1)')) / COMPUTATIONS;
  return { cpuMicros: seconds * 1e6, operationsPerSecond: 1 / seconds };
}
