/**
 * Runs workloads of the basket on several servers.
 *
 * An error or a missing key costs less than the real work. So the server's own counts of both are read around each
 * round, which also covers the commands within scripts and transactions.
 */
import { createHash } from 'node:crypto';
import { infoField } from '../gauge';
import { BenchError, type Program, type ServerProcess } from '../processes';
import { withServers } from '../programs';
import { RANDOM } from '../redis-benchmark';
import { costOf, inRounds, type Measurement, paced, pacedLoad, type Schedule, type Series } from '../rounds';
import { exclusively } from '../slices';
import { runJobs, sendAll, sendPipelines } from './clients';
import { DATASETS, padded } from './datasets';
import type { Workload } from './workloads';

/** Each round opens a queue and sends its scripts, so it needs more jobs than fit into the time of a round. */
const JOBS_PER_ROUND_MS = 10;
/** V8 compiles the long scripts of BullMQ during tens of thousands of jobs. */
const JOB_WARM_UPS = 8;
/** The first server warms up alone in rounds that are so many times as long as the others. */
const WARM_UP_FACTOR = 2;
/** redis-benchmark draws no larger numbers. */
const RANDOM_RANGE_MAX = 2 ** 31 - 1;

/** Starts the programs, and returns the costs by workload, then by program. */
export function measureWorkloads(
  programs: readonly Program[],
  workloads: readonly Workload[],
  schedule: Schedule,
): Promise<Series[][]> {
  return withServers(programs, async (servers) => {
    for (const server of servers) if (server !== null) await prepare(server, workloads, schedule);
    return inWarmRounds(servers, workloads.map(checked), schedule);
  });
}

/** Rounds are too short for V8 to compile a workload. So the first server, which is ours, runs all cases alone before. */
export async function inWarmRounds(
  servers: readonly (ServerProcess | null)[],
  cases: readonly Measurement[],
  schedule: Schedule,
): Promise<Series[][]> {
  await inRounds([servers[0]], cases, { ...schedule, rounds: 0, roundMs: WARM_UP_FACTOR * schedule.roundMs });
  return inRounds(servers, cases, { ...schedule, warmUps: 1 });
}

async function prepare(server: ServerProcess, workloads: readonly Workload[], { roundMs }: Schedule): Promise<void> {
  console.error(`${server.name}: loading`);
  for (const name of new Set(workloads.map(({ data }) => data))) await DATASETS[name].fill(server);
  for (const { line, script } of workloads) {
    if (script !== undefined) await sendAll(server, [['SCRIPT', 'LOAD', script]]);
    if (line === null) await runJobs(server, JOB_WARM_UPS * JOBS_PER_ROUND_MS * roundMs);
  }
}

function checked(workload: Workload): Measurement {
  const measure = measurementOf(workload);
  const fields = ['total_error_replies', ...(workload.misses ? [] : ['keyspace_misses'])];
  return async (server, schedule) => {
    const read = () => Promise.all(fields.map((field) => infoField(server, field, 'stats')));
    const before = await read();
    const cost = await measure(server, schedule);
    const after = await read();
    const grown = fields.find((_, i) => after[i] !== before[i]);
    if (grown !== undefined) throw new BenchError(`${server.name}: ${grown} has grown during "${workload.name}"`);
    return cost;
  };
}

function measurementOf({ data, line, pipeline, script }: Workload): Measurement {
  if (line === null) {
    return (server, { roundMs }) => {
      const jobs = JOBS_PER_ROUND_MS * roundMs;
      return exclusively(() => costOf(server, jobs, () => runJobs(server, jobs)));
    };
  }
  const { range } = DATASETS[data];
  if (line.includes('; ') || range > RANDOM_RANGE_MAX) return sequenceOf(line.split('; '), pipeline, range);
  const call = script === undefined ? [] : ['EVALSHA', createHash('sha1').update(script).digest('hex')];
  return pacedLoad({ words: [...call, ...line.replaceAll('#', RANDOM).split(' ')], pipeline, range });
}

function sequenceOf(lines: readonly string[], pipeline: number, range: number): Measurement {
  const operation = (): string[][] => {
    const number = padded(Math.floor(Math.random() * range));
    return lines.map((line) => line.replaceAll('#', number).split(' '));
  };
  const next = (): string[][] => Array.from({ length: pipeline }, operation).flat();
  return paced(pipeline, async (server, count) => {
    const cost = await exclusively(() => costOf(server, count, () => sendPipelines(server, count / pipeline, next)));
    return cost.operationsPerSecond;
  });
}
