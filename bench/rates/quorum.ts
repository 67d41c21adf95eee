/**
 * What does a write cost whose reply waits for a replica? The peer is Valkey, whose clients ask for the same with WAIT.
 *
 * Each of our columns has three machines of its own, so V8 compiles only the code that its setting runs.
 */
import { sum } from '../../src/base';
import { withMachines } from '../../test/harness/machines';
import { newestPeers } from '../peers';
import { BenchError, CpuMeter, run, scratchDirectory } from '../processes';
import { CACHE_SERVER } from '../programs';
import { circumstances, figure, geometricMean, judge, median, type Options, type Report, type Target } from '../table';
import { loadProgram, targetOf } from './fixed-rate';
import { directUrlOf, startValkeyWithSentinels } from './production';

/** With so few keys a rewrite of the append-only file is short, so it matters little in which round it falls. */
const KEYS = 10_000;
const VALUE_BYTES = 300;

/** The titles, by the name that `--only` takes. */
const COLUMNS = { default: 'default', async: '`write-quorum 0`', wait: 'Valkey with WAIT', valkey: 'Valkey' };
type Column = keyof typeof COLUMNS;

const LOADS = {
  set: { title: 'SET, 50 clients', clients: 50, pipeline: 1, writePercent: 100 },
  pipeline: { title: 'SET, pipeline 16', clients: 50, pipeline: 16, writePercent: 100 },
  mixed: { title: 'a fifth writes, 50 clients', clients: 50, pipeline: 1, writePercent: 20 },
  single: { title: 'SET, one client', clients: 1, pipeline: 1, writePercent: 100 },
  reads: { title: 'GET, 50 clients', clients: 50, pipeline: 1, writePercent: 0 },
  read: { title: 'GET, one client', clients: 1, pipeline: 1, writePercent: 0 },
};
type Load = keyof typeof LOADS;
const LOAD_NAMES = Object.keys(LOADS) as Load[];
const WRITING: readonly Load[] = ['set', 'pipeline', 'mixed', 'single'];

interface Sample {
  readonly cpuMicros: number;
  readonly latencyMicros: number;
}

/** Each is the geometric mean over its loads of the default divided by another column. */
const RATIOS: readonly (readonly [string, keyof Sample, readonly Load[], Column, Target])[] = [
  ['CPU of the four loads that write', 'cpuMicros', WRITING, 'wait', { must: 1, aim: 0.7 }],
  ['CPU of the four loads that write', 'cpuMicros', WRITING, 'async', { must: 1.4, aim: 1.15 }],
  ["median latency of one client's SET", 'latencyMicros', ['single'], 'wait', { must: 1, aim: 0.7 }],
  ['CPU of the loads that only read', 'cpuMicros', ['reads', 'read'], 'async', { must: 1.02, aim: 1 }],
  ["median latency of one client's GET", 'latencyMicros', ['read'], 'async', { must: 1.02, aim: 1 }],
];

interface Side {
  readonly column: Column;
  readonly entry: URL | number;
  readonly pids: readonly number[];
}

export async function benchQuorum(options: Options): Promise<Report> {
  const [, valkey] = newestPeers();
  const columns = columnsOf(options);
  const [rounds, seconds] = options.quick ? [3, 0.3] : [9, 1.5];
  const samples = await withSides(columns, (sides) => measure(sides, rounds, seconds));
  const of = (column: Column, load: Load, field: keyof Sample): number[] =>
    samples.filter((each) => each.column === column && each.load === load).map((each) => each[field]);
  const rowOf = (title: string, load: Load, field: keyof Sample): string[] => [
    title,
    ...columns.map((column) => figure(median(of(column, load, field)), 1)),
  ];
  const rows = LOAD_NAMES.flatMap((load) => [
    rowOf(`${LOADS[load].title}: CPU`, load, 'cpuMicros'),
    ...(LOADS[load].clients === 1 ? [rowOf(`${LOADS[load].title}: median latency`, load, 'latencyMicros')] : []),
  ]);
  const possible = RATIOS.filter(([, , , other]) => columns.includes('default') && columns.includes(other));
  const ratios = possible.map(([title, field, loads, other, target]) => {
    const ratioOf = (load: Load): number =>
      median(of('default', load, field).map((ours, round) => ours / of(other, load, field)[round]));
    const ratio = geometricMean(loads.map(ratioOf));
    return [`${title} ÷ ${COLUMNS[other]}`, figure(ratio, 2), ...judge(ratio, target)];
  });
  return {
    name: 'quorum',
    title: 'Writes that survive a failover, and Valkey with WAIT',
    method: [
      'Ours is three times `slotcache node`, under the direct name. The peer is a Valkey with two replicas and three Sentinels. Both have append-only files, and use TLS between their processes.',
      `A client sends its next batch when it has all replies. With WAIT, a batch that writes ends with \`WAIT 1 0\`. There are ${figure(KEYS)} keys with values of ${VALUE_BYTES} bytes.`,
      'CPU is that of all threads of all processes for each operation, except the children that Valkey forks for a rewrite.',
      `The columns take turns of ${seconds} s. A figure is the median of ${rounds} rounds after the first, and the ratio of a load is the median of the ratios of the rounds.`,
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['µs', ...columns.map((column) => COLUMNS[column])],
    rows,
    details: [{ columns: ['the default', 'ratio', 'must', 'aim', ''], rows: ratios }],
  };
}

function columnsOf({ only }: Options): Column[] {
  const all = Object.keys(COLUMNS) as Column[];
  if (only?.some((name) => !(name in COLUMNS))) throw new BenchError(`--only takes ${all.join(', ')}`);
  return all.filter((column) => only?.includes(column) !== false);
}

/** Starts what the columns need, runs `work`, and stops all of it. */
async function withSides<Result>(
  columns: readonly Column[],
  work: (sides: Side[]) => Promise<Result>,
): Promise<Result> {
  const column = columns.find((each) => each === 'default' || each === 'async');
  if (column === undefined) {
    const processes = columns.length === 0 ? [] : (await startValkeyWithSentinels(newestPeers()[1])).processes;
    const pids = processes.map(({ pid }) => pid);
    const sides = columns.map((each) => ({ column: each, entry: processes[0].port, pids }));
    return work(sides).finally(() => Promise.all(processes.map((each) => each.kill())));
  }
  const places = [1, 2, 3].map((i) => ({ host: `127.0.32.${column === 'default' ? i : 10 + i}`, enter: [] }));
  const others = columns.filter((each) => each !== column);
  return withMachines(
    scratchDirectory(),
    async (machines) => {
      if (column === 'async') await machines[0].cachectl('settings', 'set', 'write-quorum', '0');
      const side = { column, entry: await directUrlOf(machines[0]), pids: machines.flatMap(({ pids }) => pids) };
      return withSides(others, (sides) => work([side, ...sides]));
    },
    [],
    places,
  );
}

async function measure(sides: readonly Side[], rounds: number, seconds: number) {
  const samples: (Sample & { column: Column; load: Load })[] = [];
  // In the first round V8 compiles the code, and the keys are created.
  for (let round = 0; round <= rounds; round++) {
    for (const load of LOAD_NAMES) {
      for (const side of round % 2 === 0 ? sides : [...sides].reverse()) {
        const sample = await sampleOf(side, load, round === 0 ? 2 * seconds : seconds);
        if (round > 0) samples.push({ ...sample, column: side.column, load });
      }
    }
  }
  return samples;
}

async function sampleOf({ column, entry, pids }: Side, load: Load, seconds: number): Promise<Sample> {
  const program = await loadProgram('batches');
  const { clients, pipeline, writePercent } = LOADS[load];
  const { address, login } = targetOf(entry);
  const numbers = [seconds, KEYS, VALUE_BYTES, clients, pipeline, writePercent, Number(column === 'wait')];
  const meters = pids.map((pid) => new CpuMeter(pid));
  const before = sum(meters, (meter) => meter.micros());
  const output = await run(program, [...address, ...numbers.map(String), ...login], '');
  const micros = sum(meters, (meter) => meter.micros()) - before;
  const { latencyMicros, operations } = JSON.parse(output) as { latencyMicros: number; operations: number };
  return { cpuMicros: micros / operations, latencyMicros };
}
