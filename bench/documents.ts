/**
 * What do a save and a load cost with real documents? Short or uniform values would hide the cost of compression.
 */
import { mkdtempSync, readFileSync, statSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { testData } from '../test/data';
import { until } from '../test/harness/until';
import { expectReply, infoField, MIB } from './gauge';
import { ask } from './loader';
import { newestPeers } from './peers';
import { BenchError, RUN_MS_MAX, scratchDirectory, ServerProcess, type Program } from './processes';
import { CACHE_SERVER, inDirectory, withSettings } from './programs';
import { circumstances, figure, median, row, type Options, type Report } from './table';

const ROUNDS = 3;
const BATCH = 2000;
const APPEND_ONLY = ['--appendonly', 'yes', '--auto-aof-rewrite-percentage', '0'];
const LOADED = /DB loaded from (?:disk|append only file): ([0-9.]+) seconds/;
const FIGURES = ['save, s', 'CPU of the main thread, s', 'file, MiB', 'load of the file, s', 'load of an AOF, s'];

export async function benchDocuments(options: Options): Promise<Report> {
  const keys = options.quick ? 100_000 : 1_000_000;
  const { against } = options;
  const peers = newestPeers();
  const older = { ...CACHE_SERVER, name: 'other build', script: resolve(against ?? '.', 'dist/bin/cache-server.js') };
  const programs = [CACHE_SERVER, ...peers, ...(against === undefined ? [] : [older])];
  const folders: string[] = [];
  for (const program of programs) folders.push(await filledFolder(program, keys));
  const rounds = programs.map((): number[][] => []);
  for (let round = 0; round < ROUNDS; round++) {
    for (const [i, program] of programs.entries()) rounds[i].push(await measure(program, folders[i], keys));
  }
  const all = rounds.map((each) => FIGURES.map((_, i) => median(each.map((figures) => figures[i]))));
  const [ours, redis, valkey, other] = all;
  const ratios = [
    row('duration of a save ÷ the faster peer', ours[0] / Math.min(redis[0], valkey[0]), { must: 1, aim: 0.6 }),
  ];
  if (against !== undefined) {
    ratios.push(
      row('CPU of the main thread in a save ÷ the other build', ours[1] / other[1], { must: 0.25, aim: 0.1 }),
      ...[3, 4].map((i) =>
        row(`${FIGURES[i].slice(0, -3)} ÷ the other build`, ours[i] / other[i], { must: 0.7, aim: 0.4 }),
      ),
    );
  }
  return {
    name: 'documents',
    title: 'Saving and loading JSON documents',
    method: [
      `${figure(keys)} strings of about 700 bytes: events of the U.S. Geological Survey (public domain). No clients are active, and the files are in the page cache.`,
      `Medians of ${ROUNDS} rounds that alternate between the servers. Each loads the files that it has written, and its log tells the time. The peers save in a child process, whose CPU is not counted.`,
      ...(await circumstances(programs, options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: ratios,
    details: [
      {
        columns: ['', ...FIGURES],
        rows: programs.map(({ name }, i) => [name, ...all[i].map((value, j) => figure(value, j === 2 ? 0 : 2))]),
      },
    ],
  };
}

/** Returns a folder with the documents in an RDB file, and as commands in an append-only file. */
async function filledFolder(program: Program, keys: number): Promise<string> {
  const data = testData('values');
  if (data === null) throw new BenchError('SLOTCACHE_TEST_DATA must name a directory with values/earthquakes.lines.gz');
  const documents = String(gunzipSync(readFileSync(join(data, 'earthquakes.lines.gz'))))
    .trim()
    .split('\n');
  const folder = mkdtempSync(join(scratchDirectory(), 'documents-'));
  const server = await ServerProcess.start(inDirectory(program, folder, ...APPEND_ONLY));
  await until(async () => (await infoField(server, 'loading', 'persistence')) === 0);
  const client = await Client.connect({ host: '127.0.0.1', port: server.port }, realTimers);
  for (let first = 0; first < keys; first += BATCH) {
    const set = (i: number) => client.command('SET', `document:${i}`, documents[i % documents.length]);
    await Promise.all(Array.from({ length: BATCH }, (_, i) => set(first + i)));
  }
  await client.close();
  await save(server);
  await server.stop();
  return folder;
}

/** Returns the FIGURES. */
async function measure(program: Program, folder: string, keys: number): Promise<number[]> {
  console.error(program.name);
  const here = inDirectory(program, folder);
  const [server, rdbSeconds] = await loaded(here, keys);
  const [cpuBefore, beganMs] = [mainSeconds(server), performance.now()];
  await save(server);
  const saved = [(performance.now() - beganMs) / 1000, mainSeconds(server) - cpuBefore];
  await server.kill();
  const [other, aofSeconds] = await loaded(withSettings(here, ...APPEND_ONLY), keys);
  await other.kill();
  return [...saved, statSync(join(folder, 'dump.rdb')).size / MIB, rdbSeconds, aofSeconds];
}

async function loaded(program: Program, keys: number): Promise<[ServerProcess, number]> {
  const server = await ServerProcess.start(program);
  const seconds = Number(await until(`${server.name} loads`, () => LOADED.exec(server.lastOutput())?.[1], RUN_MS_MAX));
  await until(async () => (await infoField(server, 'loading', 'persistence')) === 0);
  await expectReply(server, 'DBSIZE', `:${keys}`);
  return [server, seconds];
}

async function save(server: ServerProcess): Promise<void> {
  await ask(server.port, 'BGSAVE');
  do await sleep(20);
  while ((await infoField(server, 'rdb_bgsave_in_progress', 'persistence')) !== 0);
}

function mainSeconds({ pid }: ServerProcess): number {
  return Number.parseInt(readFileSync(`/proc/${pid}/task/${pid}/schedstat`, 'latin1'), 10) / 1e9;
}
