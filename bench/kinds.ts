/** How much of each kind of data fits into a node with default settings, beside Valkey, and what does that cost? */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Random, realTimers } from '../src/base';
import { Client } from '../src/net';
import { readValues } from './compression';
import { dataKinds, page, type DataKind } from './data-kinds';
import { infoField, MIB } from './gauge';
import { newestPeers } from './peers';
import { BenchError, type Program, type ServerProcess } from './processes';
import { CACHE_SERVER, withAll, withSettings } from './programs';
import { circumstances, figure, geometricMean, judge, median, type Options, type Report, type Target } from './table';

const LIMIT_BYTES = 8 * MIB;
const BATCH_BYTES = 32 * 1024;
const PLAIN = withSettings(CACHE_SERVER, '--value-compression', 'no');
const limited = (program: Program, bytes: number): Program => withSettings(program, '--maxmemory', String(bytes));

export async function benchKinds(options: Options): Promise<Report> {
  const random = new Random(1);
  const documents = readValues()
    .filter(({ length }) => length >= 100 && length <= 4096)
    .map((text) => ({ text, rank: random.fraction() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ text }) => text);
  const { further, usual } = dataKinds(documents);
  const valkey = newestPeers()[1];
  const rows: string[][] = [];
  const add = (name: string, result: number, target?: Target): number =>
    rows.push([name, figure(result, 2), ...(target === undefined ? ['', '', ''] : judge(result, target))]);
  const ratios: number[] = [];
  for (const [name, kind] of [...Object.entries(usual), ...Object.entries(further)]) {
    const ratio = (await itemsAtRefusal(valkey, kind)) / (await itemsAtRefusal(CACHE_SERVER, kind));
    if (name in usual) ratios.push(ratio);
    add(`memory ÷ Valkey: ${name}`, ratio);
  }
  const mean = geometricMean(ratios)!;
  add('the geometric mean of the first nine', mean, { must: 0.42, aim: 0.32 });
  add('the worst of those', Math.max(...ratios), { must: 0.7, aim: 0.5 });
  const rounds = options.quick ? 5 : 15;
  add('CPU of a queue with a compressed backlog ÷ no', await queueCpu(usual['one list of JSON jobs'], rounds), {
    must: 1.3,
    aim: 1.1,
  });
  add('CPU of a cold GET of 100 KB ÷ Valkey', await pageCpu(valkey, rounds), { must: 4, aim: 2.5 });
  for (const name of ['JSON in short strings', 'one list of JSON jobs', 'one hash of JSON documents'])
    add(`time to load ÷ no: ${name}`, await loadTime(usual[name] ?? further[name]), { must: 3, aim: 1.5 });
  add(
    'longest wait of a PING while all kinds are compressed, ms',
    await longestWaitMs(Object.values({ ...usual, ...further })),
    { must: 5, aim: 2 },
  );
  return {
    name: 'kinds',
    title: 'cache-server with many kinds of data',
    method: [
      `Each kind is written into a fresh server with a maxmemory of ${LIMIT_BYTES / MIB} MiB, up to the first OOM. The JSON is that of the bench compression, and no document occurs twice. Pages and sessions are generated.`,
      'CPU is that of all threads, as the median of rounds in turn. The queue has a backlog of 30,000 jobs, and one client pushes and pops without pipelining. A load is DEBUG RELOAD NOSAVE of 100,000 items, into 32 MiB.',
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows,
  };
}

type Connected = { readonly server: ServerProcess; readonly client: Client };

function withClients<T>(programs: readonly Program[], work: (all: Connected[]) => Promise<T>): Promise<T> {
  return withAll(programs, async (servers) => {
    const all: Connected[] = [];
    for (const server of servers) {
      all.push({ server, client: await Client.connect({ host: '127.0.0.1', port: server.port }, realTimers) });
    }
    try {
      return await work(all);
    } finally {
      for (const { client } of all) await client.close();
    }
  });
}

/** Returns how many items were stored before the first refusal. */
async function fill(client: Client, kind: DataKind, count: number): Promise<number> {
  for (let stored = 0; stored < count;) {
    const batch = [];
    for (let bytes = 0; bytes < BATCH_BYTES && stored + batch.length < count; bytes += batch.at(-1)!.join().length)
      batch.push(kind(stored + batch.length));
    const refused = (await client.pipeline(batch)).findIndex((reply) => reply instanceof Error);
    if (refused >= 0) return stored + refused;
    stored += batch.length;
  }
  return count;
}

function itemsAtRefusal(program: Program, kind: DataKind): Promise<number> {
  return withClients([limited(program, LIMIT_BYTES)], ([{ client }]) => fill(client, kind, Infinity));
}

/** Waits until the first server has compressed what it has, and returns the ratio of its CPU to that of the second. */
async function cpuRatio(all: Connected[], rounds: number, work: (client: Client) => Promise<void>): Promise<number> {
  await sleep(4000);
  if (!(await infoField(all[0].server, 'slotcache_compression_saved_bytes', 'memory')))
    throw new BenchError('nothing was compressed');
  const ratios: number[] = [];
  for (let round = -2; round < rounds; round++) {
    const before = all.map(({ server }) => server.cpuMicros());
    for (const { client } of all) await work(client);
    const [ours, theirs] = all.map(({ server }, i) => server.cpuMicros() - before[i]);
    if (round >= 0) ratios.push(ours / theirs);
  }
  return median(ratios);
}

function queueCpu(kind: DataKind, rounds: number): Promise<number> {
  const jobs = Array.from({ length: 30_000 }, (_, i) => kind(i));
  return withClients([limited(CACHE_SERVER, 16 * MIB), PLAIN], async (all) => {
    for (const { client } of all) await fill(client, (i) => jobs[i], jobs.length);
    return cpuRatio(all, rounds, async (client) => {
      for (const job of jobs.slice(0, 10_000)) {
        await client.pipeline([job]);
        await client.command('RPOP', 'queue');
      }
    });
  });
}

function pageCpu(valkey: Program, rounds: number): Promise<number> {
  const pages = Array.from({ length: 1500 }, (_, i) => ['SET', i, page(i, 100_000)]);
  return withClients([limited(CACHE_SERVER, 128 * MIB), valkey], async (all) => {
    for (const { client } of all) await fill(client, (i) => pages[i], pages.length);
    return cpuRatio(all, rounds, async (client) => {
      for (let i = 0; i < pages.length; i++) await client.command('GET', i);
      // More reads in a second would make the pages hot.
      await sleep(300);
    });
  });
}

/** The median of three runs, because the machine itself stalls now and then. */
function longestWaitMs(kinds: readonly DataKind[]): Promise<number> {
  return withClients([PLAIN], async ([{ client, server }]) => {
    for (const kind of kinds) await fill(client, kind, kind(0).join().length > 10_000 ? 10 : 10_000);
    await client.command('SET', 'long', page(0, 4e6).repeat(5));
    const waits: number[] = [];
    for (let round = 0; round < 3; round++) {
      await client.command('CONFIG', 'SET', 'value-compression', 'yes');
      waits.push(0);
      do {
        for (let i = 0; i < 2000; i++) {
          const startMs = performance.now();
          await client.command('PING');
          waits[round] = Math.max(waits[round], performance.now() - startMs);
        }
      } while (await infoField(server, 'slotcache_compression_running', 'memory'));
      await client.command('CONFIG', 'SET', 'value-compression', 'no');
      do await sleep(1000);
      while (await infoField(server, 'slotcache_compressed_keys', 'memory'));
    }
    return median(waits);
  });
}

async function loadTime(kind: DataKind): Promise<number> {
  const folders = [0, 1].map(() => mkdtempSync(join(tmpdir(), 'slotcache-bench-')));
  const programs = [limited(CACHE_SERVER, 32 * MIB), PLAIN].map((program, i) =>
    withSettings(program, '--dir', folders[i], '--enable-debug-command', 'yes'),
  );
  const items = Array.from({ length: 100_000 }, (_, i) => kind(i));
  try {
    return await withClients(programs, async (all) => {
      const times: number[][] = [[], []];
      for (const { client } of all) {
        if ((await fill(client, (i) => items[i], items.length)) < items.length)
          throw new BenchError('the items do not fit');
        await client.command('SAVE');
      }
      for (let round = 0; round < 6; round++) {
        const startMs = performance.now();
        await all[round % 2].client.command('DEBUG', 'RELOAD', 'NOSAVE');
        times[round % 2].push(performance.now() - startMs);
      }
      return median(times[0]) / median(times[1]);
    });
  } finally {
    for (const folder of folders) rmSync(folder, { recursive: true });
  }
}
