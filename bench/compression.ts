/**
 * What does `value-compression` save, and what does it cost?
 *
 * The values are the lines of `values/*.lines.gz` in SLOTCACHE_TEST_DATA, shuffled. They are too few to measure resident memory,
 * so each database gets all of them. Databases share no dictionary, so no dictionary meets a value twice.
 */
import { randomBytes } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { gunzipSync } from 'node:zlib';
import { Random, realTimers, sum } from '../src/base';
import { Client } from '../src/net';
import type { CommandArgument } from '../src/resp';
import { testData } from '../test/data';
import { makeFolder } from '../test/harness/folder';
import { infoField, MIB, SETTLE_MS } from './gauge';
import { readTraces, replay } from './misses';
import { newestPeers } from './peers';
import { BenchError, type Program, type ServerProcess } from './processes';
import { CACHE_SERVER, withAll, withSettings } from './programs';
import { CLIENTS } from './redis-benchmark';
import { circumstances, figure, geometricMean, judge, type Options, type Report, type Target } from './table';
import { takeTurns } from './turns';
import { VALUE_KINDS } from './value-kinds';

type Command = readonly CommandArgument[];
type Row = readonly [name: string, result: number | null, target?: Target];

const ON = withSettings(CACHE_SERVER, '--value-compression', 'yes');
const OFF = withSettings(CACHE_SERVER, '--value-compression', 'no');
const DATABASES = 12;
const MEMORY_TARGET = { must: 0.5, aim: 0.33 };
const random = new Random(1);

export async function benchCompression(options: Options): Promise<Report> {
  const values = shuffledValues();
  const valkey = newestPeers()[1];
  const rows = [
    ...(await measureMemory('strings', valkey, setAll(values))),
    ...(await measureMemory(
      'hashes',
      valkey,
      values.map((value, i) => ['HSET', `k${i}`, ...fieldsOf(JSON.parse(String(value)))]),
    )),
    ...(await measureMisses(valkey, values)),
    ...(await measureCpu(values, options.quick ? 5 : 60)),
    ...(await measureTurns(values)),
  ];
  return {
    name: 'compression',
    title: 'cache-server with value-compression',
    method: [
      'The server has `value-compression yes`, and "off" is `no`. With the default, `auto`, it compresses only when the data near `maxmemory`.',
      `${figure(values.length)} JSON documents of 100 bytes to 4 KiB, ${figure(sum(values, ({ length }) => length) / MIB)} MiB together: events of the U.S. Geological Survey (public domain) and MDN's browser-compat-data (CC0). Each of ${DATABASES} databases has them once, and has dictionaries of its own. A hash has a field for each leaf, cut to 64 bytes.`,
      'For memory, as many databases are then filled again: these are the further values. Misses are measured as in the table of misses, with room for 5 % and 20 % of the plain data, on as much of each trace as has a document for each key.',
      `CPU is that of all threads, with ${CLIENTS} clients, in short rounds that alternate between two servers. Skewed keys follow Zipf's law with the exponent 1.`,
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows: rows.map(([name, result, target]) => [
      name,
      figure(result, 2),
      ...(target ? judge(result, target) : ['', '', '']),
    ]),
  };
}

/** Compares the compression with that of the last release, for many kinds of value. */
export async function benchCodec(options: Options): Promise<Report> {
  const release = process.env['SLOTCACHE_LAST_RELEASE'];
  if (release === undefined)
    throw new BenchError('SLOTCACHE_LAST_RELEASE must name a built checkout of the last release');
  const programs = [ON, { ...ON, name: 'the last release', script: join(release, 'dist/bin/cache-server.js') }];
  const bytes = (options.quick ? 12 : 48) * MIB;
  const rows = await withAll(programs, async (servers) => {
    const documents = shuffledValues();
    await measureKind(servers, documents.slice(0, 5000));
    const all = [['public documents', ...(await measureKind(servers, documents))]];
    for (const [name, make] of Object.entries(VALUE_KINDS)) {
      const values: Buffer[] = [];
      for (let made = 0; made < bytes; made += values.at(-1)!.length) values.push(Buffer.from(make()));
      all.push([name, ...(await measureKind(servers, values))]);
    }
    return all as [name: string, ...ratios: number[]][];
  });
  const means = [1, 2, 3, 4].map((column) => geometricMean(rows.map((row) => row[column] as number)));
  return {
    name: 'codec',
    title: 'value-compression ÷ that of the last release',
    method: [
      `The public documents are those of the bench "compression". Each other kind has ${bytes / MIB} MiB of generated values. Memory is the growth of used_memory_dataset, with keys and dictionaries.`,
      'CPU is that of all threads. One client sends pipelines of 16, and reads each key in turn. The CPU of SET includes the training.',
      ...(await circumstances(programs, options)),
    ],
    columns: ['values', 'memory ÷ their bytes', 'memory', 'CPU of a cold GET', 'CPU of SET'],
    rows: [...rows, ['geometric mean', ...means] as const].map(([name, ...ratios]) => [
      name,
      ...ratios.map((ratio) => figure(ratio, 2)),
    ]),
  };
}

async function measureKind(servers: ServerProcess[], values: readonly Buffer[]): Promise<number[]> {
  const clients = await Promise.all(servers.map((server) => open(server)));
  const usedBytes = () =>
    Promise.all(servers.map(async (server) => (await infoField(server, 'used_memory_dataset', 'memory'))!));
  const growth = (before: number[], after: number[]): number => (after[0] - before[0]) / (after[1] - before[1]);
  const cpuRatioOf = async (commands: readonly Command[]): Promise<number> => {
    const before = servers.map((server) => server.cpuMicros());
    const step = 16 * Math.ceil(commands.length / 320);
    for (let at = 0; at < commands.length; at += step)
      for (const client of clients) await send(client, commands.slice(at, at + step), 16);
    for (const server of servers)
      while (await infoField(server, 'slotcache_compression_running', 'memory')) await sleep(100);
    return growth(
      before,
      servers.map((server) => server.cpuMicros()),
    );
  };
  const empty = await usedBytes();
  const writing = await cpuRatioOf(setAll(values));
  const full = await usedBytes();
  const reads = values.map((_, i) => ['GET', `k${i}`]);
  await cpuRatioOf(reads);
  const reading = await cpuRatioOf([...reads, ...reads]);
  for (const client of clients) await client.command('FLUSHALL', 'SYNC').finally(() => client.close());
  return [(full[0] - empty[0]) / sum(values, ({ length }) => length), growth(empty, full), reading, writing];
}

function shuffledValues(): Buffer[] {
  return readValues()
    .map((line) => ({ value: Buffer.from(line), rank: random.fraction() }))
    .sort((a, b) => a.rank - b.rank)
    .map(({ value }) => value)
    .filter(({ length }) => length >= 100 && length <= 4096);
}

const setAll = (values: readonly Buffer[]): Command[] => values.map((value, i) => ['SET', `k${i}`, value]);

function fieldsOf(value: unknown, path = ''): Buffer[] {
  if (typeof value !== 'object' || value === null)
    return [path, String(value)].map((text) => Buffer.from(text).subarray(-64));
  return Object.entries(value).flatMap(([name, each]) => fieldsOf(each, `${path}.${name}`));
}

async function open({ port }: ServerProcess, database = 0): Promise<Client> {
  const client = await Client.connect({ host: '127.0.0.1', port }, realTimers);
  await client.command('SELECT', database);
  return client;
}

async function send(client: Client, commands: readonly Command[], pipeline: number): Promise<void> {
  for (let at = 0; at < commands.length; at += pipeline)
    for (const reply of await client.pipeline(commands.slice(at, at + pipeline)))
      if (reply instanceof Error) throw new BenchError(reply.message);
}

async function fill(server: ServerProcess, commands: readonly Command[], pipeline = 100, first = 0): Promise<void> {
  for (let database = first; database < first + DATABASES; database++) {
    const client = await open(server, database);
    await send(client, commands, pipeline);
    await client.close();
  }
}

function measureMemory(name: string, valkey: Program, commands: readonly Command[]): Promise<Row[]> {
  const programs = [ON, valkey].map((program) => withSettings(program, '--databases', String(2 * DATABASES)));
  return withAll(programs, async (servers) => {
    const add = async (server: ServerProcess, first: number): Promise<number[]> => {
      await fill(server, commands, 100, first);
      await sleep(SETTLE_MS);
      return [server.residentBytes(), (await infoField(server, 'used_memory', 'memory'))!];
    };
    const [ourHalf, theirHalf] = await Promise.all(servers.map((server) => add(server, 0)));
    const [ours, theirs] = await Promise.all(servers.map((server) => add(server, DATABASES)));
    return ['resident memory', 'used_memory'].flatMap((kind, i): Row[] => [
      [
        `${name}: ${kind} of further values ÷ Valkey`,
        (ours[i] - ourHalf[i]) / (theirs[i] - theirHalf[i]),
        MEMORY_TARGET,
      ],
      [`${name}: ${kind} of the process ÷ Valkey, at half the data`, ourHalf[i] / theirHalf[i]],
      [`${name}: ${kind} of the process ÷ Valkey, with all data`, ours[i] / theirs[i], MEMORY_TARGET],
    ]);
  });
}

function measureMisses(valkey: Program, values: readonly Buffer[]): Promise<Row[]> {
  const sides = [ON, valkey, valkey].map((program, i) => ({ program, policy: ['s3fifo', 'lru', 'lfu'][i], factor: 1 }));
  const programs = sides.map(({ program, policy }) => withSettings(program, '--maxmemory-policy', `allkeys-${policy}`));
  return withAll(programs, async (servers) => {
    const ratios = [];
    for (const trace of readTraces().values()) {
      const ranks = new Map(Array.from(new Set(trace), (key, rank) => [key, rank]));
      const ranked = trace.map((key) => ranks.get(key)!);
      const usable = ranks.size > values.length ? ranked.subarray(0, ranked.indexOf(values.length)) : ranked;
      for (const share of [0.05, 0.2]) {
        const [ours, ...theirs] = (await replay(servers, sides, usable, {
          share,
          valueOf: (key) => values[key],
        })) as number[];
        ratios.push(ours / Math.min(...theirs));
      }
    }
    return [
      [
        'misses with S3-FIFO ÷ Valkey with its better policy, geometric mean',
        geometricMean(ratios),
        { must: 0.8, aim: 0.65 },
      ],
    ];
  });
}

async function measureCpu(values: readonly Buffer[], rounds: number): Promise<Row[]> {
  const noise = values.map(({ length }) => randomBytes(length));
  const any = (): number => random.below(values.length);
  const mixOf = (all: readonly Buffer[]) => (): Command => {
    const key = `k${Math.floor(values.length ** random.fraction()) - 1}`;
    return random.fraction() < 0.9 ? ['GET', key] : ['SET', key, all[any()]];
  };
  const programs = [ON, OFF].map((each) => withSettings(each, '--dir', makeFolder(), '--enable-debug-command', 'yes'));
  const rows = await withAll(programs, async (servers): Promise<Row[]> => {
    for (const server of servers) await fill(server, setAll(values));
    return [
      ['time to load an RDB file ÷ off', (await loadMs(servers[0])) / (await loadMs(servers[1]))],
      [
        'CPU of 90 % reads, skewed keys ÷ off',
        await cpuRatio(servers, rounds, 1, mixOf(values)),
        { must: 1.2, aim: 1.05 },
      ],
      ['CPU of GET, cold keys, pipeline 16 ÷ off', await cpuRatio(servers, rounds / 2, 16, () => ['GET', `k${any()}`])],
      [
        'CPU of SET, cold keys, pipeline 16 ÷ off',
        await cpuRatio(servers, rounds / 2, 16, () => ['SET', `k${any()}`, values[any()]]),
      ],
    ];
  });
  return withAll([ON, OFF], async (servers) => {
    for (const server of servers) await fill(server, setAll(noise));
    return [
      ...rows,
      [
        'CPU of 90 % reads, random bytes ÷ off',
        await cpuRatio(servers, rounds, 1, mixOf(noise)),
        { must: 1.03, aim: 1.03 },
      ],
    ];
  });
}

async function loadMs(server: ServerProcess): Promise<number> {
  const client = await open(server);
  await client.command('SAVE');
  const startMs = performance.now();
  await client.command('DEBUG', 'RELOAD', 'NOSAVE').finally(() => client.close());
  return performance.now() - startMs;
}

/** The time includes what a server does in the background while the other has its round, and afterwards. */
async function cpuRatio(
  servers: ServerProcess[],
  rounds: number,
  pipeline: number,
  next: () => Command,
): Promise<number> {
  const clients = await Promise.all(
    servers.map((server) => Promise.all(Array.from({ length: CLIENTS }, (_, i) => open(server, i % DATABASES)))),
  );
  const play = async (count: number): Promise<number[]> => {
    for (let round = 0; round < count; round++) {
      const commands = Array.from({ length: CLIENTS }, () => Array.from({ length: 192 }, next));
      for (const side of round % 2 === 0 ? clients : [...clients].reverse())
        await Promise.all(side.map((client, i) => send(client, commands[i], pipeline)));
    }
    await sleep(3000);
    return servers.map((server) => server.cpuMicros());
  };
  const before = await play(rounds / 3);
  const after = await play(rounds);
  for (const client of clients.flat()) await client.close();
  return (after[0] - before[0]) / (after[1] - before[1]);
}

function measureTurns(values: readonly Buffer[]): Promise<Row[]> {
  const { script, serve, ...program } = CACHE_SERVER;
  const probed = {
    ...program,
    serve: (port: number) => ['--import', resolve('build/turn-probe.js'), script!, ...serve(port)],
  };
  return withAll([probed], async ([server]) => {
    const client = await open(server);
    const reads = Array.from({ length: 5000 }, (_, i) => ['GET', `k${i}`]);
    const target = { must: 2, aim: 1 };
    await fill(server, setAll(values));
    await takeTurns(server);
    await client.command('CONFIG', 'SET', 'value-compression', 'yes');
    while (await infoField(server, 'slotcache_compression_running', 'memory')) await send(client, reads, 1);
    await client.close();
    const turnedOn = await takeTurns(server);
    await fill(server, setAll(values), 16);
    return [
      ['CPU of a turn while it learns and compresses, beside a reader: p99.9, ms', turnedOn[3], target],
      ['the same while a writer sends pipelines of 16', (await takeTurns(server))[3], target],
    ];
  });
}

export function readValues(): string[] {
  const folder = testData('values');
  if (folder === null) throw new BenchError('SLOTCACHE_TEST_DATA must name a directory with values/*.lines.gz');
  return readdirSync(folder).flatMap((file) => String(gunzipSync(readFileSync(join(folder, file)))).split('\n'));
}
