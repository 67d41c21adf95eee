/**
 * Rows of the bench `gateway` that need a proxy with flags of Node: what it allocates, and what hot keys cost.
 */
import { readFileSync } from 'node:fs';
import type { Profiler } from 'node:inspector';
import { join } from 'node:path';
import { until } from '../test/harness/until';
import { infoField } from './gauge';
import { ask } from './loader';
import { scratchDirectory, ServerProcess, type Program } from './processes';
import { RANDOM, redisBenchmark } from './redis-benchmark';
import { median, row } from './table';

const get = (pipeline: number, requests: number) => ({
  words: ['GET', `${RANDOM}:key`],
  pipeline,
  requests,
  range: 1000,
});
/** The functions of Dispatch and Pipeline that work on samples. */
const SAMPLING = /^(?:sample|endSample)$/;
const DETECTION_MS_MAX = 5000;

function startWith({ script, ...program }: Program, ...flags: string[]): Promise<ServerProcess> {
  return ServerProcess.start({ ...program, serve: (port) => [...flags, script!, ...program.serve(port)] });
}

/** The young generation is so large that most rounds see no collection. */
export async function allocations(program: Program): Promise<string[][]> {
  const proxy = await startWith(program, '--min-semi-space-size=256', '--max-semi-space-size=256');
  const heapBytes = async () => (await infoField(proxy, 'slotcache_v8_heap_used'))!;
  const rows = [];
  for (const load of [get(64, 1_000_000), get(16, 500_000), get(1, 60_000)]) {
    const rounds = [];
    while (rounds.length < 5) {
      const before = await heapBytes();
      await redisBenchmark(proxy.port, load);
      rounds.push(((await heapBytes()) - before) / load.requests);
    }
    rows.unshift(
      row(`bytes allocated per GET, P=${load.pipeline} (an object has 16 or more)`, median(rounds), {
        must: 16,
        aim: 0,
      }),
    );
  }
  await proxy.stop();
  return rows;
}

export async function hotKeyCounting(program: Program): Promise<string[][]> {
  const proxy = await startWith(
    program,
    '--cpu-prof',
    `--cpu-prof-dir=${scratchDirectory()}`,
    '--cpu-prof-name=profile',
  );
  const background = redisBenchmark(proxy.port, get(16, 6_000_000));
  const delays = [];
  for (const key of ['hot1', 'hot2', 'hot3', 'hot4', 'hot5']) {
    const startMs = performance.now();
    const hot = redisBenchmark(proxy.port, { ...get(16, 30_000), words: ['GET', key], clients: 3 });
    const isFound = async (): Promise<boolean> => (await ask(proxy.port, 'PROXY HOTKEYS REQUESTS 1')).includes(key);
    await until('the hot key is found', isFound, DETECTION_MS_MAX, 20);
    delays.push(performance.now() - startMs);
    await hot;
  }
  await background;
  await proxy.stop();
  const { nodes } = JSON.parse(readFileSync(join(scratchDirectory(), 'profile'), 'utf8')) as Profiler.Profile;
  const byId = new Map(nodes.map((node) => [node.id, node]));
  const hitsBelow = ({ children = [], hitCount = 0 }: Profiler.ProfileNode): number =>
    children.reduce((sum, id) => sum + hitsBelow(byId.get(id)!), hitCount);
  const hitsOf = (name: RegExp) =>
    nodes.filter(({ callFrame }) => name.test(callFrame.functionName)).reduce((sum, node) => sum + hitsBelow(node), 0);
  return [
    row('a key with 6 % of the clients replaces another as the hottest, ms (worst of 5)', Math.max(...delays), {
      must: 500,
      aim: 500,
    }),
    row(
      'counting of hot keys, % of the CPU profile at P=16',
      (100 * hitsOf(SAMPLING)) / (hitsOf(/^\(root\)$/) - hitsOf(/^\(idle\)$/)),
      { must: 2, aim: 2 },
    ),
  ];
}
