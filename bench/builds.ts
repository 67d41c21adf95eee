/**
 * Does a change cost CPU or memory in a managed cluster? This build is compared with another one.
 *
 * Each build runs a config server, two groups and a proxy, so leases and the owners of slots are checked as in production.
 * Two processes of the same build can differ by some percent for their whole life, because V8 compiles them differently.
 * More rounds do not remove that. So all processes are started several times, and the error is computed over these starts.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { sum } from '../src/base';
import { nodeFlags } from '../src/programs/daemon/node-flags';
import { KEYS, Lockstep, onOneCore } from './lockstep';
import { gauged, newCluster } from './managed-groups';
import { BenchError, ServerProcess } from './processes';
import { CACHE_SERVER } from './programs';
import { CLIENTS } from './redis-benchmark';
import { circumstances, figure, judge, median, NONE, type Options, type Report } from './table';

const PIPELINES = [1, 16];
const PARTS = ['server, direct clients', 'server behind the proxy', 'the same with a replica', 'its replica', 'proxy'];
/** The slot of this hash tag belongs to group 1, so its master accepts such keys from direct clients. */
const TAG = '{10}';
/** No further start begins after this time. */
const BUDGET_MS = 190_000;
/** Code that runs once per turn of the event loop is optimized only after thousands of turns, so few clients make many. */
const WARM_UP = { firstBatches: 400, clients: 4, batches: 24_000 };
/** These rounds are not counted, because V8 still compiles. */
const WARM_UPS = 30;
/** Rounds are short and many, so that most of them are not disturbed. */
const ROUNDS = 100;
const BATCHES_PER_TURN = 4;
const IDLE_MS = 1000;
const CPU_TARGET = { must: 1.02, aim: 1 };
const GROWTH_TARGET_MB = { must: 15, aim: 0 };

interface Side {
  readonly config: ServerProcess;
  /** The masters of the groups 1 and 2, and the replica of group 2. */
  readonly servers: readonly ServerProcess[];
  readonly proxy: ServerProcess;
}

/** The figures of one build in one start. */
interface Sample {
  readonly idleMb: number;
  /** CPU per operation in µs, by round, and then by pipeline and part. */
  readonly rounds: number[][];
}

export async function benchBuilds(options: Options): Promise<Report> {
  const { against, calibrate, quick } = options;
  if (against === undefined)
    throw new BenchError('the bench "builds" needs --against, a built checkout of another version');
  // An older daemon does not choose its threads by itself, and V8 compiles at another pace with more of them.
  process.env.NODE_OPTIONS ??= nodeFlags().join(' ');
  const roots = [calibrate ? against : '.', against];
  const endMs = performance.now() + (quick ? 0 : BUDGET_MS);
  const starts: Sample[][] = [];
  while (starts.length < 2 || performance.now() < endMs) {
    console.error(`start ${starts.length + 1}`);
    starts.push(inTurn(await measureStart(inTurn(roots, starts.length)), starts.length));
  }
  const idleMb = [0, 1].map((side) => median(starts.map((samples) => samples[side].idleMb)));
  const growthMb = idleMb[0] - idleMb[1];
  const rows = PARTS.flatMap((part, i) => {
    const cells = PIPELINES.map((_, j) => j * PARTS.length + i);
    return [
      ...PIPELINES.map((pipeline, j) => cpuRow(`${part}, P=${pipeline}`, starts, [cells[j]])),
      cpuRow(`${part}, mean`, starts, cells),
    ];
  });
  rows.push([
    'idle data node: resident MB, and their difference',
    ...[...idleMb, growthMb].map((mb) => figure(mb, 1)),
    NONE,
    ...judge(growthMb, GROWTH_TARGET_MB),
  ]);
  return {
    name: 'builds',
    title: 'This build and another one, as managed clusters: CPU per operation in µs',
    method: [
      `SET and GET of ${CLIENTS} clients in lockstep, ${figure(KEYS)} keys; P is the pipeline. Of the two groups, one has a replica. Each gets half of the proxy's commands.`,
      `Both builds take turns of ${BATCHES_PER_TURN} batches on one core. A ratio is the median of ${ROUNDS} turns, averaged over ${starts.length} starts of all processes; ± is twice its standard error.`,
      'The µs are means of all turns. They have more noise, but include rare costs such as timers and garbage collection.',
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['case', 'this', 'other', 'ratio', '±', 'must', 'aim', ''],
    rows,
  };
}

/** @param cells the places in a round whose figures are averaged */
function cpuRow(name: string, starts: readonly Sample[][], cells: readonly number[]): string[] {
  const ratios = starts.map(([ours, other]) =>
    mean(cells.map((cell) => middleOf(ours.rounds.map((micros, round) => micros[cell] / other.rounds[round][cell])))),
  );
  const ratio = mean(ratios);
  const error = Math.sqrt(mean(ratios.map((each) => (each - ratio) ** 2)) / (ratios.length - 1));
  const microsOf = (side: number): number =>
    mean(starts.flatMap((samples) => samples[side].rounds.map((micros) => mean(cells.map((cell) => micros[cell])))));
  return [
    name,
    figure(microsOf(0), 2),
    figure(microsOf(1), 2),
    figure(ratio, 3),
    figure(2 * error, 3),
    ...judge(ratio, CPU_TARGET),
  ];
}

/** The builds take turns in being the first. */
function inTurn<T>([a, b]: readonly T[], turn: number): T[] {
  return turn % 2 === 0 ? [a, b] : [b, a];
}

/** The second build of a round finds warmer caches. So each order has its own median, and the effect cancels. */
function middleOf(ratios: readonly number[]): number {
  const [even, odd] = [0, 1].map((order) => median(ratios.filter((_, round) => round % 2 === order)));
  return Math.sqrt(even * odd);
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

async function measureStart(roots: readonly string[]): Promise<Sample[]> {
  const sides = await Promise.all(roots.map(startSide));
  await sleep(IDLE_MS);
  const samples = sides.map(({ servers }): Sample => ({ idleMb: servers[0].residentBytes() / 1e6, rounds: [] }));
  const cases = await Promise.all(
    PIPELINES.map(async (pipeline) => ({
      pipeline,
      direct: await Promise.all(sides.map(({ servers }) => Lockstep.open(servers[0].port, TAG, pipeline))),
      proxied: await Promise.all(sides.map(({ proxy }) => Lockstep.open(proxy.port, 'key', pipeline))),
    })),
  );
  const loads = cases.flatMap(({ direct, proxied }) => [...direct, ...proxied]);
  // V8 must have seen each load before it optimizes, or it starts over within the rounds.
  for (const load of loads) await load.send(WARM_UP.firstBatches);
  await Promise.all(sides.map(warmUp));
  const measured = sides.flatMap(({ servers, proxy }) => [...servers, proxy]);
  await onOneCore(
    measured.map(({ pid }) => pid),
    async () => {
      for (let round = -WARM_UPS; round < ROUNDS; round++) {
        const micros = sides.map((): number[] => []);
        for (const each of cases) {
          const direct = await measureCase(sides, each.direct, each.pipeline, round);
          const proxied = await measureCase(sides, each.proxied, each.pipeline, round);
          for (const [i, [first, second, replica, proxy]] of proxied.entries())
            micros[i].push(direct[i][0], 2 * first, 2 * second, 2 * replica, proxy);
        }
        if (round >= 0) for (const i of sides.keys()) samples[i].rounds.push(micros[i]);
      }
    },
  );
  for (const load of loads) load.close();
  await Promise.all([...measured, ...sides.map(({ config }) => config)].map((each) => each.kill()));
  return samples;
}

async function warmUp({ proxy }: Side): Promise<void> {
  const load = await Lockstep.open(proxy.port, 'key', 1, WARM_UP.clients);
  await load.send(WARM_UP.batches);
  load.close();
}

/** Returns for each side the CPU per operation of the servers and of the proxy, in µs. */
async function measureCase(
  sides: readonly Side[],
  loads: readonly Lockstep[],
  pipeline: number,
  round: number,
): Promise<number[][]> {
  const cpuOf = ({ servers, proxy }: Side): number[] => [...servers, proxy].map((each) => each.cpuMicros());
  const count = BATCHES_PER_TURN * CLIENTS * pipeline;
  const results: number[][] = [];
  for (const i of inTurn([0, 1], round)) {
    // What a process does during the turn of the other build is no cost of its operations.
    const before = cpuOf(sides[i]);
    await loads[i].send(BATCHES_PER_TURN);
    results[i] = cpuOf(sides[i]).map((micros, j) => (micros - before[j]) / count);
  }
  return results;
}

async function startSide(root: string): Promise<Side> {
  const { configs, proxies, servers } = await newCluster({ groups: [1, 2] }, root).start();
  return { config: gauged(configs[0]), servers: servers.map(gauged), proxy: gauged(proxies[0]) };
}
