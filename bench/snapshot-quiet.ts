/**
 * Do clients notice a save? This bench has the median request during BGSAVE, the duration of that save, and the memory
 * that a save takes while all its values change.
 */
import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { askOf } from '../test/harness/node';
import { until } from '../test/harness/until';
import { infoField, MIB } from './gauge';
import { load, Template } from './loader';
import { newestPeers } from './peers';
import { RUN_MS_MAX, scratchDirectory, ServerProcess, type Program } from './processes';
import { CACHE_SERVER, inDirectory } from './programs';
import { send, type Traffic } from './rates/fixed-rate';
import { circumstances, figure, judge, median, NONE, type Options, type Report } from './table';

const TRAFFIC: Traffic = { perSecond: 10_000, seconds: 100, keys: 100_000, valueBytes: 300, writePercent: 20 };
const DOCUMENT = `{"id":"#######","name":"Ada Lovelace","email":"ada.#######@example.org","roles":["reader","editor"],"address":{"street":"12 St James's Square","city":"London","country":"GB"},"orders":[{"id":"#######","state":"shipped","total":19.9},{"id":"#######","state":"open","total":4.5}]}`;
const HASHES = 50_000;
const FIELDS = Array.from({ length: 520 }, (_, i) => [`f${i}`, 'v']).flat();

interface Data {
  readonly templates: readonly Template[];
  readonly isCompressed?: true;
}

const DOCUMENTS = [new Template('SET', 'document:#######', DOCUMENT)];
const DATA: Readonly<Record<string, Data>> = {
  documents: { templates: DOCUMENTS },
  'compressed documents': { templates: DOCUMENTS, isCompressed: true },
  'a large hash and a large sorted set': {
    templates: [
      new Template('HSET', 'hash', '#######', DOCUMENT),
      new Template('ZADD', 'scores', '#######', 'member:#######'),
    ],
  },
};

export async function benchQuiet(options: Options): Promise<Report> {
  const programs = [CACHE_SERVER, newestPeers()[1]];
  const [count, rounds] = options.quick ? [1_000_000, 2] : [4_000_000, 5];
  const isWanted = (name: string): boolean => options.only?.some((part) => name.includes(part)) ?? true;
  const rows: string[][] = [];
  for (const [name, data] of Object.entries(DATA).filter(([each]) => isWanted(each))) {
    const sides: { micros: number; seconds: number }[] = [];
    for (const program of programs)
      sides.push(await withServer(program, (server, file) => timeSaves(server, file, data, count, rounds)));
    for (const [title, field, digits, target] of [
      ['median latency, µs', 'micros', 0, { must: 3, aim: 1.2 }],
      ['duration, s', 'seconds', 2, { must: 1, aim: 0.6 }],
    ] as const) {
      const ratio = sides[0][field] / sides[1][field];
      const figures = sides.map((side) => figure(side[field], digits));
      rows.push([`${name}: ${title}`, ...figures, figure(ratio, 2), ...judge(ratio, target)]);
    }
  }
  if (isWanted('changing hashes')) rows.push(...(await withServer(CACHE_SERVER, memoryRows)));
  return {
    name: 'quiet',
    title: 'What clients notice of a save',
    method: [
      `${figure(count)} keys or elements. During BGSAVE, a program in C sends ${figure(TRAFFIC.perSecond)} requests a second at even intervals. Figures are medians of ${rounds} saves. Valkey keeps all values plain.`,
      `For the memory, one pipeline changes a field in each of ${figure(HASHES)} hashes of ${FIELDS.length / 2} fields.`,
      ...(await circumstances(programs, options)),
    ],
    columns: ['', 'cache-server', 'Valkey', 'ratio', 'must', 'aim', ''],
    rows,
  };
}

async function withServer<Result>(program: Program, work: (server: ServerProcess, file: string) => Promise<Result>) {
  const directory = mkdtempSync(join(scratchDirectory(), 'quiet-'));
  const server = await ServerProcess.start(inDirectory(program, directory));
  return work(server, join(directory, 'dump.rdb')).finally(async () => {
    await server.kill();
    rmSync(directory, { recursive: true, force: true });
  });
}

async function timeSaves(server: ServerProcess, file: string, data: Data, count: number, rounds: number) {
  const compresses = data.isCompressed === true && server.name === CACHE_SERVER.name;
  if (compresses) await askOf(server, ['CONFIG', 'SET', 'value-compression', 'yes']);
  for (const template of data.templates) await load(server.port, template, 0, count, count);
  const savedBytes = async () => (await infoField(server, 'slotcache_compression_saved_bytes', 'memory')) ?? 0;
  if (compresses)
    await until('half is saved', async () => (await savedBytes()) > (count * DOCUMENT.length) / 2, RUN_MS_MAX);
  const saves: { micros: number; seconds: number }[] = [];
  for (let round = 0; round < rounds; round++) {
    let seconds = 0;
    const { p50 } = await send(server.port, TRAFFIC, async () => {
      const beganMs = performance.now();
      await askOf(server, ['BGSAVE']);
      await until('the file is there', () => existsSync(file), RUN_MS_MAX);
      seconds = (performance.now() - beganMs) / 1000;
    });
    saves.push({ micros: 1000 * p50, seconds });
    await saved(server);
    rmSync(file);
  }
  return { micros: median(saves.map(({ micros }) => micros)), seconds: median(saves.map(({ seconds }) => seconds)) };
}

function saved(server: ServerProcess): Promise<unknown> {
  const isOver = async () => (await infoField(server, 'rdb_bgsave_in_progress', 'persistence')) === 0;
  return until('the save is over', isOver, RUN_MS_MAX);
}

async function memoryRows(server: ServerProcess): Promise<string[][]> {
  await load(server.port, new Template('HSET', 'hash:#######', ...FIELDS), 0, HASHES, HASHES, 1);
  // This makes the kernel measure the peak anew.
  writeFileSync(`/proc/${server.pid}/clear_refs`, '5');
  const beforeBytes = server.residentBytes();
  await askOf(server, ['BGSAVE']);
  await load(server.port, new Template('HSET', 'hash:#######', 'f1', 'w'), 0, HASHES, HASHES);
  await saved(server);
  const peakBytes = 1024 * Number(/^VmHWM:\s+(\d+)/m.exec(readFileSync(`/proc/${server.pid}/status`, 'latin1'))![1]);
  const grownMib = (peakBytes - beforeBytes) / MIB;
  const reportedMib = ((await infoField(server, 'rdb_last_cow_size', 'persistence')) ?? 0) / MIB;
  return [
    ['changing hashes: further memory, MiB', figure(grownMib), NONE, NONE, ...judge(grownMib, { must: 110, aim: 60 })],
    ['changing hashes: the same by INFO, MiB', figure(reportedMib), NONE, NONE, ...judge(null, null)],
  ];
}
