/**
 * Does a change cost CPU or memory in a managed cluster? This build is compared with another one.
 *
 * Each build runs a config server, two groups and a proxy, so leases and the owners of slots are checked as in production.
 * Two processes of the same build can differ by some percent for their whole life, because V8 compiles them differently.
 * More rounds do not remove that. So all processes are started several times, and the error is computed over these starts.
 */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { sum } from '../src/base';
import { connectTo } from './config-trio';
import { BenchError, freePort, ServerProcess } from './processes';
import { CACHE_SERVER, daemon } from './programs';
import { CLIENTS, type Load, RANDOM, redisBenchmark, redisBenchmarkInSlices } from './redis-benchmark';
import { SLICE_MS } from './slices';
import { circumstances, figure, judge, median, NONE, type Options, type Report } from './table';

const HOST = '127.0.0.1';
const KEYS = 20_000;
const VALUE = 'x'.repeat(32);
const PIPELINES = [1, 16];
const PARTS = ['server, direct clients', 'server behind the proxy', 'proxy'];
/** The slot of this hash tag belongs to group 1, so its master accepts such keys from direct clients. */
const TAG = '{10}';
/** No further start begins after this time. */
const BUDGET_MS = 200_000;
const ROUNDS = 3;
const LOAD_MS = 150;
const IDLE_MS = 1000;
const READY_MS_MAX = 20_000;
const CPU_TARGET = { must: 1.02, aim: 1 };
const GROWTH_TARGET_MB = { must: 15, aim: 0 };

interface Side {
  readonly config: ServerProcess;
  readonly masters: readonly ServerProcess[];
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
  const roots = [calibrate ? against : '.', against];
  const endMs = performance.now() + (quick ? 0 : BUDGET_MS);
  const starts: Sample[][] = [];
  const rates = new Map<string, number>();
  while (starts.length < 2 || performance.now() < endMs) {
    console.error(`start ${starts.length + 1}`);
    // The builds take turns in being the first.
    const inTurn = <T>(pair: T[]): T[] => (starts.length % 2 === 0 ? pair : [pair[1], pair[0]]);
    starts.push(inTurn(await measureStart(inTurn(roots), quick ? 1 : ROUNDS, rates)));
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
      `redis-benchmark: SET and GET, ${CLIENTS} clients, ${figure(KEYS)} keys; P is the pipeline. The two groups have no replicas.`,
      `Both builds run in turns of ${SLICE_MS} ms. A ratio is the mean over ${starts.length} starts of all processes; ± is twice its standard error.`,
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['case', 'this', 'other', 'ratio', '±', 'must', 'aim', ''],
    rows,
  };
}

/** @param cells the places in a round whose figures are averaged */
function cpuRow(name: string, starts: readonly Sample[][], cells: readonly number[]): string[] {
  const ratios = starts.map(([ours, other]) =>
    mean(cells.map((cell) => median(ours.rounds.map((micros, round) => micros[cell] / other.rounds[round][cell])))),
  );
  const ratio = mean(ratios);
  const error = Math.sqrt(mean(ratios.map((each) => (each - ratio) ** 2)) / (ratios.length - 1));
  const microsOf = (side: number): number =>
    median(starts.flatMap((samples) => samples[side].rounds.map((micros) => mean(cells.map((cell) => micros[cell])))));
  return [
    name,
    figure(microsOf(0), 2),
    figure(microsOf(1), 2),
    figure(ratio, 3),
    figure(2 * error, 3),
    ...judge(ratio, CPU_TARGET),
  ];
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length;
}

/** @param rates operations per second by case, which say how many requests fill the time of a load */
async function measureStart(roots: readonly string[], rounds: number, rates: Map<string, number>): Promise<Sample[]> {
  const sides = await Promise.all(roots.map(startSide));
  await sleep(IDLE_MS);
  const samples = sides.map(({ masters }): Sample => ({ idleMb: masters[0].residentBytes() / 1e6, rounds: [] }));
  await Promise.all(sides.map(warmUp));
  // The first round is not counted, because V8 still compiles.
  for (let round = -1; round < rounds; round++) {
    const micros = sides.map((): number[] => []);
    for (const pipeline of PIPELINES) {
      const direct = await measureCase(sides, true, pipeline, rates);
      const proxied = await measureCase(sides, false, pipeline, rates);
      for (const i of sides.keys()) micros[i].push(direct[i].server, proxied[i].server, proxied[i].proxy);
    }
    if (round >= 0) for (const i of sides.keys()) samples[i].rounds.push(micros[i]);
  }
  await Promise.all(
    sides.flatMap(({ config, masters, proxy }) => [config, ...masters, proxy]).map((each) => each.kill()),
  );
  return samples;
}

/** Sends the same numbers of SET and GET to both sides. Returns their CPU per operation in µs. */
async function measureCase(
  sides: readonly Side[],
  isDirect: boolean,
  pipeline: number,
  rates: Map<string, number>,
): Promise<Record<'server' | 'proxy', number>[]> {
  const name = `${isDirect} ${pipeline}`;
  const batch = CLIENTS * pipeline;
  const requests = batch * Math.max(50, Math.round(((rates.get(name) ?? 0) * LOAD_MS) / 1000 / batch));
  const loads = loadsOf(isDirect, pipeline, requests);
  const cpuOf = ({ masters, proxy }: Side) => ({
    server: sum(isDirect ? [masters[0]] : masters, (master) => master.cpuMicros()),
    proxy: proxy.cpuMicros(),
  });
  const before = sides.map(cpuOf);
  for (const load of loads)
    rates.set(name, mean(await Promise.all(sides.map((side) => redisBenchmarkInSlices(portOf(side, isDirect), load)))));
  const count = loads.length * requests;
  return sides.map(cpuOf).map(({ server, proxy }, i) => ({
    server: (server - before[i].server) / count,
    proxy: (proxy - before[i].proxy) / count,
  }));
}

function loadsOf(isDirect: boolean, pipeline: number, requests: number): Load[] {
  const key = `${isDirect ? TAG : 'key'}:${RANDOM}`;
  return [
    ['SET', key, VALUE],
    ['GET', key],
  ].map((words) => ({ words, pipeline, requests, range: KEYS }));
}

function portOf({ masters, proxy }: Side, isDirect: boolean): number {
  return isDirect ? masters[0].port : proxy.port;
}

async function warmUp(side: Side): Promise<void> {
  for (const isDirect of [true, false])
    for (const load of loadsOf(isDirect, 16, 5 * KEYS)) await redisBenchmark(portOf(side, isDirect), load);
}

async function startSide(root: string): Promise<Side> {
  const start = (name: string, ...flags: string[]): Promise<ServerProcess> =>
    ServerProcess.start({
      ...daemon(name, '--port', '--bind', HOST, ...flags),
      script: resolve(root, `dist/bin/${name}.js`),
    });
  const config = await start('cache-config', '--id', '1', '--peers', `1@${HOST}:${await freePort()}`);
  const follows = ['--config-servers', `${HOST}:${config.port}`];
  const masters = await Promise.all([1, 2].map(() => start('cache-server', '--save', '', ...follows)));
  for (const [i, { port }] of masters.entries()) {
    await insist(config, 'GROUP', 'CREATE', i + 1);
    await insist(config, 'GROUP', 'ADD', i + 1, HOST, port);
  }
  await insist(config, 'SLOTS', 'SPREAD', 1, 2);
  const proxy = await start('cache-proxy', ...follows);
  await insist(proxy, 'SET', TAG, VALUE);
  return { config, masters, proxy };
}

/** Repeats a command until the process is ready for it. @throws BenchError */
async function insist({ name, port }: ServerProcess, ...words: (string | number)[]): Promise<void> {
  const client = await connectTo(port);
  const endMs = performance.now() + READY_MS_MAX;
  for (;;) {
    const [reply] = await client.pipeline([words]);
    if (!(reply instanceof Error)) return client.close();
    if (performance.now() > endMs) throw new BenchError(`${name}: ${reply.message}`);
    await sleep(50);
  }
}
