/**
 * SET and GET at pipeline 1, 16 and 64: both of our transports and any number of peers in the same rounds. The
 * benches of the server and of the proxy share this.
 *
 * Targets apply to the mean of SET and GET with the native transport, which is the default on Linux.
 */
import { costMethod, middleOf, rangeOf, ratioOf } from './cost-comparison';
import type { Program, ServerProcess } from './processes';
import { bothTransports, withServers } from './programs';
import { CLIENTS, type Load, redisBenchmark } from './redis-benchmark';
import { type Cost, inRounds, pacedLoad, type Series, slicedRounds } from './rounds';
import { figure, judge, labelOf, type Options, type Report, type Table, type Target } from './table';

const VALUE_BYTES = 32;
const KEYS = 100_000;
const ROUNDS = 11;
const PIPELINES = [1, 16, 64] as const;
const COMMANDS = ['SET', 'GET'] as const;
/** Enough to fill the key range, except one key in 20,000. */
const FILL_REQUESTS = 1_000_000;

/** Peers of which the one with the least CPU counts, and the limits of our CPU divided by its CPU, by pipeline. */
export interface Bar {
  readonly peers: readonly Program[];
  readonly targets: Readonly<Record<(typeof PIPELINES)[number], Target>>;
}

export interface Field {
  readonly ours: Program;
  readonly bars: readonly Bar[];
  /** Is called for each contender before it gets its keys. */
  readonly prepare?: (server: ServerProcess) => Promise<void>;
}

/** The costs of one contender at one pipeline. */
interface Result {
  readonly label: string;
  readonly commands: readonly Series[];
  readonly mean: Series;
}

/** The results of all contenders at one pipeline. */
type Results = (program: Program) => Result;

export async function comparePipelines(field: Field, options: Options): Promise<Omit<Report, 'name' | 'title'>> {
  const peers = field.bars.flatMap((bar) => bar.peers);
  const [native, node] = bothTransports(field.ours, peers[0], options);
  // The native transport runs between the peers, so that little time passes between the two sides of a ratio.
  const half = peers.length >> 1;
  const results = await measure([node, ...peers.slice(0, half), native, ...peers.slice(half)], field, options);
  const rows = field.bars.flatMap(({ peers: group, targets }) =>
    PIPELINES.map((pipeline, i) => {
      const ours = results[i](native);
      const peer = fastest(ours, group.map(results[i]));
      const ratio = ratioOf(ours.mean, peer.mean);
      return [
        `P=${pipeline} ÷ ${peer.label}`,
        ...ours.commands.map((costs, j) => figure(ratioOf(costs, peer.commands[j]), 2)),
        figure(ratio, 2),
        rangeOf(ours.mean, peer.mean),
        ...judge(ratio, options.calibrate ? null : targets[pipeline]),
        figure(ratioOf(results[i](node).mean, peer.mean), 2),
      ];
    }),
  );
  const all = [native, node, ...peers];
  return {
    method: [
      `redis-benchmark: ${CLIENTS} clients, ${VALUE_BYTES}-byte values, ${figure(KEYS)} keys; P is the pipeline.`,
      costMethod(slicedRounds(options, ROUNDS)),
    ],
    columns: ['CPU, native transport', ...COMMANDS, 'mean', 'all rounds', 'must', 'aim', '', 'mean, node transport'],
    rows,
    details: [
      tableOf('µs/op', all, results, (cost) => figure(cost?.cpuMicros ?? null, 2)),
      tableOf('op/s', all, results, (cost) => figure(cost?.operationsPerSecond ?? null)),
    ],
  };
}

/** Returns the results by pipeline. */
async function measure(programs: readonly Program[], { prepare }: Field, options: Options): Promise<Results[]> {
  const cases = PIPELINES.flatMap((pipeline) => COMMANDS.map((command) => pacedLoad(loadOf(command, pipeline))));
  const fill = { ...loadOf('SET', 64), requests: options.quick ? KEYS : FILL_REQUESTS };
  const costs = await withServers(programs, async (servers) => {
    for (const server of servers) {
      if (server === null) continue;
      await prepare?.(server);
      await redisBenchmark(server.port, fill);
    }
    return inRounds(servers, cases, slicedRounds(options, ROUNDS));
  });
  const labels = await Promise.all(programs.map(labelOf));
  return PIPELINES.map((_, i) => (program) => {
    const at = programs.indexOf(program);
    const [sets, gets] = COMMANDS.map((_command, j) => costs[i * COMMANDS.length + j][at]);
    return { label: labels[at], commands: [sets, gets], mean: sets.map((set, round) => meanOf(set, gets[round])) };
  });
}

function loadOf(command: string, pipeline: number): Omit<Load, 'requests'> {
  return { words: ['-t', command, '-d', String(VALUE_BYTES)], pipeline, range: KEYS };
}

/** Times add up, so the times are averaged, also those behind the operations per second. */
function meanOf(a: Cost, b: Cost): Cost {
  return {
    cpuMicros: (a.cpuMicros + b.cpuMicros) / 2,
    operationsPerSecond: 2 / (1 / a.operationsPerSecond + 1 / b.operationsPerSecond),
  };
}

/** The peer to which our ratio is worst. It is chosen once, because the best of each round would also select noise. */
function fastest(ours: Result, peers: readonly Result[]): Result {
  const ratioTo = (peer: Result): number => ratioOf(ours.mean, peer.mean) ?? 0;
  return peers.reduce((best, peer) => (ratioTo(peer) > ratioTo(best) ? peer : best));
}

function tableOf(
  unit: string,
  programs: readonly Program[],
  results: readonly Results[],
  cell: (cost: Cost | null) => string,
): Table {
  return {
    columns: [unit, ...PIPELINES.flatMap((pipeline) => COMMANDS.map((command) => `${command} P=${pipeline}`))],
    rows: programs.map((program) => [
      results[0](program).label,
      ...results.flatMap((of) => of(program).commands.map((costs) => cell(middleOf(costs)))),
    ]),
  };
}
