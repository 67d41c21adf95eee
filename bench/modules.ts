/**
 * What do JSON documents and Bloom filters cost, compared with the modules in real servers?
 *
 * Packages of Redis and Valkey lack the modules, so two variables name their files. All workloads of a type share one
 * process of each server, as in the basket.
 */
import { DATASETS, padded, profile } from './basket/datasets';
import { measureWorkloads } from './basket/measure';
import type { Workload } from './basket/workloads';
import { costMethod, middleOf, ratioOf } from './cost-comparison';
import { Gauge } from './gauge';
import { newestPeers } from './peers';
import { BenchError, type Program, ServerProcess } from './processes';
import { again, CACHE_SERVER, withSettings } from './programs';
import { CLIENTS } from './redis-benchmark';
import { type Schedule, slicedRounds } from './rounds';
import { circumstances, figure, judge, type Options, type Report } from './table';

const ROUNDS = 5;
const ROUND_MS = 250;
const CPU_TARGET = { must: 1.2, aim: 0.7 };
const MEMORY_TARGET = { must: 0.7, aim: 0.6 };

type Row = readonly [name: string, data: Workload['data'], line: string, pipelines?: readonly number[]];

const JSON_ROWS: readonly Row[] = [
  ['JSON.GET, 200 B', 'profiles', 'JSON.GET profile:#'],
  ['JSON.SET, 200 B', 'profiles', `JSON.SET profile:# $ ${profile(200)}`],
  ['JSON.GET, a field in 200 B', 'profiles', 'JSON.GET profile:# $.address.city', [16]],
  ['JSON.NUMINCRBY in 200 B', 'profiles', 'JSON.NUMINCRBY profile:# $.visits 1', [16]],
  ['JSON.GET, a field in 100 KB', 'directory', 'JSON.GET directory $.user#.address.city'],
  ['JSON.SET, a field in 100 KB', 'directory', 'JSON.SET directory $.user#.address.city "c#"'],
  ['JSON.GET, all of 100 KB', 'directory', 'JSON.GET directory', [1]],
  [
    'JSON.SET, all of 100 KB',
    'none',
    `JSON.SET whole $ [${Array(500)
      .fill(profile(200).replace('#', padded(1)))
      .join()}]`,
    [1],
  ],
  ['JSON.GET, a filter over 100 KB', 'roster', 'JSON.GET roster $[?(@.id=="#")].name', [1]],
];

const BLOOM_ROWS: readonly Row[] = [
  ['BF.ADD', 'filters', 'BF.ADD growing item:#'],
  ['BF.EXISTS', 'filters', 'BF.EXISTS half item:#'],
  ['BF.EXISTS, grown from the defaults to 14 layers', 'filters', 'BF.EXISTS layered item:#', [16]],
];

export async function benchModules(options: Options): Promise<Report> {
  const [redis, valkey] = newestPeers();
  const json = withModule(valkey, 'SLOTCACHE_JSON_MODULE', 'valkey-json');
  const bloom = withModule(redis, 'SLOTCACHE_BLOOM_MODULE', 'RedisBloom');
  const sidesOf = (peer: Program): Program[] => [options.calibrate ? again(peer) : CACHE_SERVER, peer];
  const schedule = slicedRounds(options, ROUNDS, ROUND_MS);
  return {
    name: 'modules',
    title: 'cache-server, valkey-json and RedisBloom: documents and filters',
    method: [
      `JSON: valkey-json in Valkey. Filters: RedisBloom in Redis. ${CLIENTS} clients of redis-benchmark; P is the pipeline.`,
      'Small documents have ten members, and there are 100,000. A large one holds 500 of them. A reserved filter has room for two million items at an error rate of 1 %, and the commands draw from as many.',
      costMethod(schedule),
      ...(await circumstances([CACHE_SERVER, valkey, redis], options)),
    ],
    columns: ['', 'cache-server', 'module', 'ratio', 'must', 'aim', ''],
    rows: [
      ...(await cpuRows(sidesOf(json), JSON_ROWS, schedule)),
      ...(await cpuRows(sidesOf(bloom), BLOOM_ROWS, schedule)),
      await memoryRow(sidesOf(json)),
    ],
  };
}

function withModule(server: Program, variable: string, name: string): Program {
  const file = process.env[variable];
  if (!file) throw new BenchError(`set ${variable} to the shared library of ${name}`);
  return withSettings(server, '--loadmodule', file);
}

async function cpuRows(programs: readonly Program[], rows: readonly Row[], schedule: Schedule): Promise<string[][]> {
  const workloads = rows.flatMap(([name, data, line, pipelines = [1, 16]]) =>
    pipelines.map((pipeline) => ({ name: `${name}, P=${pipeline}`, data, line, pipeline })),
  );
  const costs = await measureWorkloads(programs, workloads, schedule);
  return costs.map((sides, i) => {
    const ratio = ratioOf(sides[0], sides[1]);
    const micros = sides.map((series) => figure(middleOf(series)?.cpuMicros ?? null, 2, ' µs'));
    return [workloads[i].name, ...micros, figure(ratio, 2), ...judge(ratio, CPU_TARGET)];
  });
}

async function memoryRow(programs: readonly Program[]): Promise<string[]> {
  const { fill, range } = DATASETS.shortProfiles;
  const bytes: number[] = [];
  for (const program of programs) {
    const server = await ServerProcess.start(program);
    const gauge = await Gauge.forMemory(server);
    await fill(server);
    bytes.push((await gauge.growth()).residentBytes / range);
    await server.stop();
  }
  const ratio = bytes[0] / bytes[1];
  return [
    `RSS per key, ${figure(range)} documents of 165 B`,
    ...bytes.map((each) => figure(each, 0, ' B')),
    figure(ratio, 2),
    ...judge(ratio, MEMORY_TARGET),
  ];
}
