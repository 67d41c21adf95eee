/**
 * What the test kit costs a test file. Each round is a new process that imports the built package.
 */
import { run } from './processes';
import { CACHE_SERVER } from './programs';
import { circumstances, median, row, type Options, type Report, type Target } from './table';

const ROUNDS = 9;
const FIGURES: readonly (readonly [title: string, target: Target | null])[] = [
  ['import and first `startServer()`, CPU ms', { must: 250, aim: 120 }],
  ['each further one, CPU ms', { must: 10, aim: 3 }],
  ['resident memory of 20 further servers, MB', { must: 20, aim: 10 }],
  ['first `startCluster()` of 3 + 1 + 4, with its import, ms', { must: 400, aim: 200 }],
  ['each further one, ms', { must: 400, aim: 200 }],
  ['`kill(1)` and `settled()`, ms', null],
  ['`snapshot()` of 10,000 strings, ms per 1,000', null],
  ['`restore()`, first 5 calls, ms per 1,000', { must: 1, aim: 1 }],
  ['… next 20 calls', { must: 1, aim: 1 }],
  ['for comparison: import of ioredis, CPU ms', null],
  ['then `slotcache/testing/ioredis` and its first reply, CPU ms', null],
  ['… each further client and reply, CPU ms', null],
];

const PROGRAM = `
const cpuMs = () => (process.cpuUsage().user + process.cpuUsage().system) / 1000;
const wallMs = () => performance.now();
const figures = [];
async function measure(clock, count, work, divisor = count) {
  const [before, results] = [clock(), []];
  while (results.length < count) results.push(await work());
  figures.push((clock() - before) / divisor);
  return results;
}
let kit;
const [server] = await measure(cpuMs, 1, async () => (kit = await import('slotcache/testing')).startServer());
await measure(() => process.memoryUsage.rss() / 1e6, 1, () => measure(cpuMs, 20, kit.startServer));
await measure(wallMs, 1, async () => (await kit.startCluster()).stop());
const [cluster] = await measure(wallMs, 1, kit.startCluster);
await measure(wallMs, 1, () => cluster.kill(1).then(() => cluster.settled()));
await cluster.stop();
server.seed(Object.fromEntries(Array.from({ length: 10000 }, (_, i) => ['key:' + i, 'value:' + i])));
const [saved] = await measure(wallMs, 20, () => server.snapshot(), 200);
for (const count of [5, 20]) await measure(wallMs, count, () => server.restore(saved), 10 * count);
await measure(cpuMs, 1, () => import('ioredis'));
const ping = async () => new (await import('slotcache/testing/ioredis')).Redis().ping();
for (const count of [1, 200]) await measure(cpuMs, count, ping);
process.stdout.write(JSON.stringify(figures), () => process.exit());`;

export async function benchTestKit(options: Options): Promise<Report> {
  const rounds: number[][] = [];
  while (rounds.length < ROUNDS)
    rounds.push(JSON.parse(await run(process.execPath, ['--input-type=module', '-e', PROGRAM], '')) as number[]);
  return {
    name: 'testing',
    title: 'slotcache/testing: time and memory in a new process',
    method: [`Median of ${ROUNDS} processes. `, ...(await circumstances([CACHE_SERVER], options))],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows: FIGURES.map(([title, target], i) => row(title, median(rounds.map((figures) => figures[i])), target)),
  };
}
