/**
 * openCache beside what applications use instead: an lru-cache in each worker, or Keyv with a Redis on the same machine.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Random, sum } from '../src/base';
import { connectTo } from '../test/harness/daemon';
import { readValues } from './compression';
import { expectReply, infoField, MIB } from './gauge';
import { readTraces } from './misses';
import { newestPeers } from './peers';
import { CpuMeter, HelperProcess, proportionalBytesOf, scratchDirectory, ServerProcess } from './processes';
import { CACHE_SERVER, withSettings } from './programs';
import { circumstances, figure, geometricMean, median, row, type Options, type Report } from './table';

const WORKER = join(import.meta.dirname, '../bench/shared-cache-worker.mjs');
const KINDS = ['openCache', 'lru-cache', 'Keyv'] as const;
/** The workers wait for each other after so many accesses, so that none runs ahead in the trace. */
const STEP = 2000;
const NEAR_SHARE = 0.2;
const START_ROUNDS = 7;

interface Case {
  readonly trace: string;
  readonly workers: number;
  readonly mib: number;
}

const USUAL: readonly Case[] = [
  { trace: 'web07', workers: 4, mib: 16 },
  { trace: 'orm-busy', workers: 4, mib: 16 },
];
const OTHERS: readonly Case[] = [
  { trace: 'orm-busy', workers: 4, mib: 2 },
  { trace: 'orm-busy', workers: 1, mib: 16 },
];

let caches = 0;

export async function benchShared(options: Options): Promise<Report> {
  const rounds = options.quick ? 1 : 3;
  const random = new Random(1);
  const ranked = readValues().flatMap((text) => (text === '' ? [] : { text, rank: random.fraction() }));
  const values = ranked.sort((a, b) => a.rank - b.rank).map(({ text }) => text);
  const traces = readTraces();
  process.env['SLOTCACHE_DIR'] = scratchDirectory();
  writeFileSync(join(scratchDirectory(), 'values'), values.join('\n'));
  for (const [name, trace] of traces) writeFileSync(join(scratchDirectory(), name), trace.join('\n'));

  const cases = [...USUAL, ...OTHERS];
  const results: number[][][] = [];
  for (const each of cases) {
    const runs = KINDS.map((): number[][] => []);
    for (let round = 0; round < (USUAL.includes(each) ? rounds : 1); round++)
      for (const [i, kind] of KINDS.entries()) runs[i].push(await replay(kind, each, traces.get(each.trace)!.length));
    results.push(runs.map(medians));
  }
  const ratio = (column: number, peer: number) =>
    geometricMean(USUAL.map((_, i) => results[i][0][column] / results[i][peer][column]))!;
  const starts = [];
  for (let round = 0; round < START_ROUNDS; round++) starts.push(await timeStart());
  const [importMs, firstMs, laterMs] = medians(starts);
  const reader = HelperProcess.start(WORKER, []);
  const hot = await ask<[string, number, number][]>(reader, 'hot');
  const [fewMicros, manyMicros] = await ask<number[]>(reader, 'tags', [10, 100_000]);
  await reader.stop();
  const slowMs = options.quick ? 4000 : 40_000;
  const slow = await steady({ forMs: slowMs + 1000, loadMs: slowMs });
  const failing = await steady({ forMs: 5000, loadMs: 500, throws: true });
  const stale = await steady({ forMs: 8000, loadMs: 2000, options: { ttlMs: 1000, staleMs: 60_000 } });

  return {
    name: 'shared',
    title: 'openCache, lru-cache, and Keyv with Redis',
    method: [
      `The accesses of a trace (up to 300,000) go to the workers in turn, from an empty cache on. Each worker has 8 at a time. Values are JSON documents of ${figure(sum(values.map(({ length }) => length)) / values.length)} bytes on average, and the loader only parses one. The first two cases are medians of ${rounds} runs.`,
      `All have the same memory for data. lru-cache counts only the length of the JSON. openCache gives ${100 * NEAR_SHARE} % to the copies in the workers, and by default its server compresses values before it evicts. Redis has LRU. CPU and resident memory are those of workers and server together, with 21 MB of documents in each worker.`,
      'The ratios for traces are geometric means of the first two cases. A hot read is `await cache.fetch()` of one of 1,000 keys; openCache returns a copy, unless it has `frozen`. For slow loaders, four processes fetch one key every 20 ms.',
      'The traces are by Jens Wilke, headissue GmbH (CC BY 4.0). The documents are from the U.S. Geological Survey and MDN.',
      ...(await circumstances([CACHE_SERVER, newestPeers()[0]], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: [
      row('calls of the loader ÷ four lru-caches', ratio(0, 1), { must: 0.75, aim: 0.5 }),
      row('CPU ÷ Keyv with Redis', ratio(1, 2), { must: 0.9, aim: 0.3 }),
      ...hot.map(([name, ours, peer]) => row(`hot read of ${name} ÷ lru-cache`, ours / peer, { must: 2, aim: 1 })),
      row(`loads while a loader takes ${slowMs / 1000} s`, slow.loads, { must: 1, aim: 1 }),
      row('slowest answer while a loader of 500 ms throws, ms', failing.slowestMs, { must: 1100, aim: 1000 }),
      row('slowest answer at an expiry, with `staleMs` and a loader of 2 s, ms', stale.slowestMs, {
        must: 50,
        aim: 10,
      }),
      row('invalidating a tag of 100,000 values ÷ one of 10', manyMicros / fewMicros, { must: 3, aim: 1 }),
      row('import, ms', importMs, { must: 50, aim: 50 }),
      row('first open, ms', firstMs, { must: 1500, aim: 1500 }),
      row('open in a later process, ms', laterMs, { must: 50, aim: 50 }),
    ],
    details: [
      ...['calls of the loader, % of accesses', 'CPU per access, µs', 'resident memory, MB'].map((title, column) => ({
        columns: [title, ...KINDS],
        rows: cases.map(({ mib, trace, workers }, i) => [
          `${trace}, ${workers === 1 ? 'one process' : `${workers} workers`}, ${mib} MiB`,
          ...results[i].map((figures) => figure(figures[column], column < 2 ? 1 : 0)),
        ]),
      })),
      {
        columns: ['hot read, ns', ...KINDS.slice(0, 2)],
        rows: hot.map(([name, ...nanos]) => [name, ...nanos.map((each) => figure(each))]),
      },
    ],
  };
}

async function replay(
  kind: (typeof KINDS)[number],
  { mib, trace, workers: count }: Case,
  accesses: number,
): Promise<number[]> {
  const bytes = mib * MIB;
  const redis =
    kind === 'Keyv'
      ? await ServerProcess.start(withSettings(newestPeers()[0], '--maxmemory-policy', 'allkeys-lru'))
      : null;
  const settings = {
    openCache: {
      name: `trace${caches++}`,
      maxmemory: Math.floor((1 - NEAR_SHARE) * bytes),
      nearMemory: Math.floor((NEAR_SHARE * bytes) / count),
    },
    'lru-cache': bytes / count,
    Keyv: `redis://127.0.0.1:${redis?.port}`,
  }[kind];
  const workers = Array.from({ length: count }, () => HelperProcess.start(WORKER, []));
  const opened = await Promise.all(
    workers.map((worker) => ask<{ pid: number; path?: string }>(worker, 'open', kind, settings, trace)),
  );
  if (redis)
    await expectReply(
      redis,
      `CONFIG SET maxmemory ${bytes + (await infoField(redis, 'used_memory', 'memory'))!}`,
      '+OK',
    );
  const [{ path }] = opened;
  const pids = [...opened.map(({ pid }) => pid), ...(redis ? [redis.pid] : []), ...(path ? [await pidAt(path)] : [])];
  const meters = pids.map((pid) => new CpuMeter(pid));
  const micros = () => sum(meters.map((meter) => meter.micros()));
  const before = micros();
  let loads = 0;
  for (let at = 0; at < accesses; at += STEP)
    loads = sum(
      await Promise.all(
        workers.map((worker, i) => ask<number>(worker, 'step', at + i, Math.min(accesses, at + STEP), count)),
      ),
    );
  const figures = [(100 * loads) / accesses, (micros() - before) / accesses, sum(pids.map(proportionalBytesOf)) / 1e6];
  await Promise.all([...workers, ...(redis ? [redis] : [])].map((each) => each.stop()));
  return figures;
}

/** With options, the key has a value at the start. */
async function steady(load: { forMs: number; loadMs: number; throws?: boolean; options?: object }) {
  const name = `steady${caches++}`;
  const workers = Array.from({ length: 4 }, () => HelperProcess.start(WORKER, []));
  await Promise.all(workers.map((worker) => ask(worker, 'start', name)));
  if (load.options) await ask(workers[0], 'store', name, load.options);
  const results = await Promise.all(workers.map((worker) => ask<number[]>(worker, 'steady', name, load)));
  await Promise.all(workers.map((worker) => worker.stop()));
  return { loads: sum(results.map(([loads]) => loads)), slowestMs: Math.max(...results.map(([, ms]) => ms)) };
}

async function timeStart(): Promise<number[]> {
  const name = `start${caches++}`;
  const first = HelperProcess.start(WORKER, []);
  const [importMs, firstMs] = await ask<number[]>(first, 'start', name);
  const later = HelperProcess.start(WORKER, []);
  const [, laterMs] = await ask<number[]>(later, 'start', name);
  await Promise.all([first.stop(), later.stop()]);
  return [importMs, firstMs, laterMs];
}

export async function pidAt(path: string): Promise<number> {
  const client = await connectTo({ path });
  const info = (await client.command('INFO', 'server')) as string;
  await client.close();
  return Number(/process_id:(\d+)/.exec(info)![1]);
}

export function ask<Reply>(worker: HelperProcess, ...call: unknown[]): Promise<Reply> {
  return worker.ask(JSON.stringify(call)) as Promise<Reply>;
}

function medians(runs: readonly number[][]): number[] {
  return runs[0].map((_, i) => median(runs.map((figures) => figures[i])));
}
