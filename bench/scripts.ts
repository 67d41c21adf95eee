/** The cost of pure computing in Lua, compared with lua5.1. The scripts of applications are in the basket. */
import { compareMeasurements, comparisonColumns, describeRounds, rowOf } from './cost-comparison';
import { expectReply } from './gauge';
import { run, type ServerProcess } from './processes';
import { again, CACHE_SERVER, REDIS_SERVER, startContenders, stopContenders } from './programs';
import { type Cost, costOf, longRounds, type Measurement } from './rounds';
import { circumstances, type Options, type Report, type Target } from './table';

const COMPUTATIONS = 10;
const COMPUTING_TARGET: Target = { must: 1, aim: 0.5 };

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
  const computations = COMPUTING.map(
    ({ source, result }): Measurement =>
      (server) =>
        server === contenders.peer ? computeInLua(source) : compute(server, source, result),
  );
  try {
    const computing = await compareMeasurements(contenders, computations, longRounds(options));
    const judged = (target: Target): Target | null => (options.calibrate ? null : target);
    return {
      name: 'scripts',
      title: `${ours.name} and lua5.1: CPU per script`,
      method: [
        `CPU of all threads; that of lua5.1 by its own \`os.clock\`. Medians of ${describeRounds(longRounds(options))}.`,
        ...(await circumstances([ours, REDIS_SERVER], options)),
      ],
      columns: comparisonColumns(ours.name, 'peer'),
      rows: computing.map((outcome, i) => rowOf(COMPUTING[i].name, outcome, judged(COMPUTING_TARGET))),
    };
  } finally {
    await stopContenders(contenders);
  }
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
