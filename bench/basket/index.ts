/**
 * What does the work of real applications cost, compared with the better of the newest Redis and the newest Valkey?
 *
 * All workloads that do not evict share one process of each server. V8 compiles faster code for a process that sees
 * only one command, and no real server is such a process. So `--only` can show better figures than a whole run.
 */
import { costMethod, middleOf, ratioOf } from '../cost-comparison';
import { newestPeers } from '../peers';
import { BenchError, type Program } from '../processes';
import { again, CACHE_SERVER, withSettings } from '../programs';
import { CLIENTS } from '../redis-benchmark';
import { type Schedule, type Series, slicedRounds } from '../rounds';
import { circumstances, figure, geometricMean, judge, labelOf, type Options, type Report } from '../table';
import { FULL_MEMORY } from './datasets';
import { measureWorkloads } from './measure';
import { compareProxied, PROXIED } from './proxied';
import { type Workload, WORKLOADS } from './workloads';

const ROUNDS = 5;
const ROUND_MS = 250;
const MEAN_TARGET = { must: 0.9, aim: 0.75 };
const WORST_TARGET = { must: 1.3, aim: 1 };

/** A figure is null if a server is missing. */
interface Figures {
  /** CPU per operation by program. The first one is ours. */
  readonly micros: readonly (number | null)[];
  /** Our CPU divided by that of the better peer. */
  readonly ratio: number | null;
}

type Result = Workload & Figures;

export async function benchBasket(options: Options): Promise<Report> {
  const { calibrate, only = [''] } = options;
  const isChosen = (name: string): boolean => only.some((part) => name.toLowerCase().includes(part.toLowerCase()));
  const workloads = WORKLOADS.filter(({ name }) => isChosen(name));
  if (workloads.length === 0 && !isChosen(PROXIED))
    throw new BenchError(['--only matches none of:', ...WORKLOADS.map(({ name }) => name), PROXIED].join('\n  '));
  const [redis, valkey] = newestPeers();
  const programs = calibrate ? [again(valkey), valkey] : [CACHE_SERVER, redis, valkey];
  const labels = await Promise.all(programs.map(labelOf));
  const schedule = slicedRounds(options, ROUNDS, ROUND_MS);
  const results = await measure(programs, workloads, schedule);
  const table = {
    columns: ['µs/op', 'P', ...labels, '÷ best peer'],
    rows: results.map(({ name, pipeline, micros, ratio }) => [
      name,
      String(pipeline),
      ...[...micros, ratio].map((each) => figure(each, 2)),
    ]),
  };
  const proxied = isChosen(PROXIED) && !calibrate ? [await compareProxied(valkey, schedule)] : [];
  return {
    name: 'basket',
    title: 'cache-server, Redis and Valkey: the work of applications',
    method: [
      `${CLIENTS} clients of redis-benchmark; P is the pipeline. A row of several commands is one operation, and is sent by Node without slices, as are SCAN, from random cursors, and the jobs of BullMQ. An error or an unintended miss ends the run.`,
      `Eviction: new keys of 100 B into a full server with \`maxmemory ${FULL_MEMORY}\`. The peers use allkeys-lru in place of a policy that they lack. Compression is off there, because the equal values would shrink to nothing.`,
      costMethod(schedule),
      ...(await circumstances(programs, options)),
    ],
    columns: ['CPU', '÷ best peer', 'must', 'aim', ''],
    rows: summarize(results),
    details: [table, ...proxied],
  };
}

async function measure(
  programs: readonly Program[],
  workloads: readonly Workload[],
  schedule: Schedule,
): Promise<Result[]> {
  const results: Result[] = [];
  for (const policies of new Set(workloads.map((workload) => workload.policies))) {
    const group = workloads.filter((workload) => workload.policies === policies);
    const configured = programs.map((program) => {
      if (policies === undefined) return program;
      const policy = program === CACHE_SERVER ? [policies.ours, '--value-compression', 'no'] : [policies.peers];
      return withSettings(program, '--maxmemory', FULL_MEMORY, '--maxmemory-policy', ...policy);
    });
    const costs = await measureWorkloads(configured, group, schedule);
    results.push(...group.map((workload, i) => ({ ...workload, ...figuresOf(costs[i]) })));
  }
  return results;
}

function figuresOf([ours, ...peers]: readonly Series[]): Figures {
  const ratios = peers.flatMap((peer) => ratioOf(ours, peer) ?? []);
  return {
    micros: [ours, ...peers].map((series) => middleOf(series)?.cpuMicros ?? null),
    ratio: ratios.length === 0 ? null : Math.max(...ratios),
  };
}

function summarize(results: readonly Result[]): Report['rows'] {
  if (results.length === 0) return [];
  const mean = geometricMean(results.map(({ ratio }) => ratio));
  const worst = results.reduce((a, b) => ((b.ratio ?? 0) > (a.ratio ?? 0) ? b : a));
  const wins = results.filter(({ ratio }) => ratio !== null && ratio < 1).length;
  return [
    [
      `geometric mean of ${results.length} workloads, ${wins} of them below 1`,
      figure(mean, 2),
      ...judge(mean, MEAN_TARGET),
    ],
    [`worst: ${worst.name}`, figure(worst.ratio, 2), ...judge(worst.ratio, WORST_TARGET)],
  ];
}
