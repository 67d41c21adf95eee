/**
 * What middleware costs a proxy, and createCache beside lru-cache.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Lockstep, onOneCore } from './lockstep';
import { gauged, newCluster } from './managed-groups';
import { run, scratchDirectory } from './processes';
import { CACHE_SERVER } from './programs';
import { CLIENTS } from './redis-benchmark';
import { circumstances, figure, median, type Options, type Report } from './table';

const ROUNDS = 15;
const OPERATIONS_PER_ROUND = 16_000;
const CACHE_ROUNDS = 3;
const CACHE_FIGURES = ['resident memory, MB', 'longest pause of the garbage collector, ms', '`set`, ns', '`get`, ns'];

const PASS = 'async (command, next) => next(command)';
const PREFIX = "keyPrefix(({ user }) => user + ':', { transparent: true })";
const MIDDLEWARE = { 'only `next`': PASS, '`keyPrefix`': PREFIX, both: `${PASS}, ${PREFIX}` };

/** It returns to the event loop regularly, as a service does. */
const PROGRAM = `
const [kind, count] = [process.argv[1], Number(process.argv[2])];
const cache = kind === 'ours' ? (await import('slotcache')).createCache({ maxmemory: '2gb' })
  : new (await import('lru-cache')).LRUCache({ max: count });
let pauseMs = 0;
new PerformanceObserver((list) => list.getEntries().forEach(({ duration }) => (pauseMs = Math.max(pauseMs, duration))))
  .observe({ entryTypes: ['gc'] });
async function nanosOf(call) {
  const startMs = performance.now();
  for (let i = 0; i < count; i++) {
    call(i);
    if (i % 1000 === 0) await new Promise(setImmediate);
  }
  return ((performance.now() - startMs) * 1e6) / count;
}
const set = await nanosOf((i) => cache.set('key:' + i, 'value:' + (1e9 + i)));
const get = await nanosOf((i) => cache.get('key:' + ((i * 1000003) % count)).length);
console.log(JSON.stringify([process.memoryUsage.rss() / 1e6, pauseMs, set, get]));`;

export async function benchLibrary(options: Options): Promise<Report> {
  const keys = options.quick ? 500_000 : 5_000_000;
  return {
    name: 'library',
    title: 'Middleware, and a cache in the process',
    method: [
      `Proxy: SET and GET of ${CLIENTS} clients in lockstep, before two managed groups. Median of ${ROUNDS} interleaved rounds.`,
      `Cache: ${figure(keys)} strings of 16 bytes are set, and read in scattered order. Median of ${CACHE_ROUNDS} processes each.`,
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['CPU of the proxy per command, µs', 'with middleware', 'without', 'ratio'],
    rows: [
      ...(await middlewareRows('only `next`')),
      ...(await middlewareRows('`keyPrefix`')),
      ...(await middlewareRows('both')),
    ],
    details: [{ columns: ['cache', 'createCache', 'lru-cache', 'ratio'], rows: await cacheRows(keys) }],
  };
}

async function middlewareRows(name: keyof typeof MIDDLEWARE): Promise<string[][]> {
  const path = join(scratchDirectory(), 'pass.mjs');
  writeFileSync(
    path,
    `import { keyPrefix } from '${import.meta.resolve('slotcache')}'; export default [${MIDDLEWARE[name]}];`,
  );
  const clusters = await Promise.all(
    [['--middleware', path], []].map((proxyFlags) => newCluster({ groups: [1, 1], proxyFlags }).start()),
  );
  const proxies = clusters.map((cluster) => gauged(cluster.proxies[0]));
  const rows = [];
  for (const pipeline of [1, 16]) {
    const loads = await Promise.all(proxies.map(({ port }) => Lockstep.open(port, 'key', pipeline)));
    const batches = OPERATIONS_PER_ROUND / CLIENTS / pipeline;
    const micros: number[][] = [[], []];
    for (const load of loads) await load.send(10 * batches);
    await onOneCore(
      proxies.map(({ pid }) => pid),
      async () => {
        for (let turn = 0; turn < 2 * ROUNDS; turn++) {
          const side = turn % 2;
          const before = proxies[side].cpuMicros();
          await loads[side].send(batches);
          micros[side].push((proxies[side].cpuMicros() - before) / OPERATIONS_PER_ROUND);
        }
      },
    );
    for (const load of loads) load.close();
    rows.push(rowOf(`${name}, pipelines of ${pipeline}`, micros));
  }
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  return rows;
}

async function cacheRows(keys: number): Promise<string[][]> {
  const runs: number[][][] = [[], []];
  for (let turn = 0; turn < 2 * CACHE_ROUNDS; turn++) {
    const args = ['--input-type=module', '-e', PROGRAM, turn % 2 === 0 ? 'ours' : 'peer', String(keys)];
    runs[turn % 2].push(JSON.parse(await run(process.execPath, args, '')) as number[]);
  }
  return CACHE_FIGURES.map((title, i) =>
    rowOf(
      title,
      runs.map((side) => side.map((figures) => figures[i])),
    ),
  );
}

function rowOf(title: string, sides: readonly (readonly number[])[]): string[] {
  const [ours, other] = sides.map(median);
  return [title, ...[ours, other].map((value) => figure(value, value < 100 ? 1 : 0)), figure(ours / other, 2)];
}
