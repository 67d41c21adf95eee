/**
 * How long do the slowest requests wait when the work of a server changes? A change happens only once in the life of a
 * process, so each round has new processes.
 */
import { existsSync, linkSync, mkdtempSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { askOf, infoOf } from '../../test/harness/node';
import { insist, PATIENCE_MS, sleep, until } from '../../test/harness/until';
import { infoField } from '../gauge';
import { ask, load, NUMBERS_MAX, Template } from '../loader';
import { newCluster } from '../managed-groups';
import { newestPeers } from '../peers';
import { BenchError, scratchDirectory, ServerProcess, type Program } from '../processes';
import { CACHE_SERVER, cacheProxy, inDirectory, twemproxy } from '../programs';
import { circumstances, figure, judge, median, NONE, spanOf, type Options, type Report, type Target } from '../table';
import { LOAD_METHOD, Rounds, send, type Latencies, type Traffic } from './fixed-rate';

const USUAL: Traffic = { perSecond: 10_000, seconds: 4, keys: 100_000, valueBytes: 300, writePercent: 20 };
const GROWING: Traffic = { ...USUAL, keys: NUMBERS_MAX, valueBytes: 2000, writePercent: 100 };
const SAVED: Traffic = { ...USUAL, keys: NUMBERS_MAX, valueBytes: 32 };
const BESIDE_VALKEY: Target = { must: 1.5, aim: 0.8 };
const DURING_SAVE: Target = { must: 2, aim: 1 };
/** Clients need about so long to find a new process. */
const FOUND_AFTER_MS = 1000;

const COLUMNS = [
  'case',
  'rounds',
  'p99.9',
  'p99.9 of the peer',
  'longest',
  'longest of the peer',
  'ratio',
  'must',
  'aim',
  '',
];

type Scenario = (program: Program) => Promise<Latencies>;

const SCENARIOS: Readonly<Record<string, Scenario>> = {
  'first seconds': (program) => withServer(program, [], ({ port }) => send(port, USUAL)),
  'after a promotion': (program) => (program === CACHE_SERVER ? promotedMember() : promotedReplica(program)),
  'growing by 20 MB/s': (program) =>
    withServer(program, [], async ({ port }) => {
      await send(port, USUAL);
      return send(port, GROWING);
    }),
  'evicting, from the first key on': (program) =>
    withServer(program, ['--maxmemory', '60mb', '--maxmemory-policy', 'allkeys-lru'], async (server) => {
      // These values would shrink to nothing. The peers refuse the setting.
      await ask(server.port, 'CONFIG SET value-compression no');
      await send(server.port, { ...GROWING, seconds: 2 });
      const latencies = await send(server.port, GROWING);
      if ((await infoField(server, 'evicted_keys', 'stats')) === 0) throw new BenchError('no key was evicted');
      return latencies;
    }),
};

export async function benchTails(options: Options): Promise<Report> {
  const [, valkey] = newestPeers();
  const programs = [options.calibrate ? valkey : CACHE_SERVER, valkey];
  const count = options.quick ? 3 : 5;
  const rounds = new Rounds();
  const isWanted = (name: string): boolean => options.only?.some((part) => name.includes(part)) ?? true;
  const rows: string[][] = [];
  for (const [name, scenario] of Object.entries(SCENARIOS).filter(([each]) => isWanted(each))) {
    const sides = programs.map((program) => () => scenario(program));
    rows.push(rowOf(name, await rounds.run(count, sides), BESIDE_VALKEY));
    console.error(rows.at(-1)!.join('  '));
  }
  if (isWanted('proxy')) rows.push(rowOf('a new proxy, and twemproxy', await newProxies(valkey, rounds, count), null));
  return {
    name: 'tails',
    title: 'The slowest requests when the work changes',
    method: [
      `${figure(USUAL.perSecond)} requests a second for ${USUAL.seconds} s. ${USUAL.writePercent} % are writes; while a server grows or evicts, all are. Each round has new processes, whose traffic begins after ${FOUND_AFTER_MS / 1000} s.`,
      `${LOAD_METHOD} ${rounds.summary}`,
      'Our promoted replica belongs to a cluster with one config server. The peer is Valkey unless the row names another.',
      `Times are in ms. They are medians, with the range of the rounds in parentheses.`,
      ...(await circumstances(programs, options)),
    ],
    columns: COLUMNS,
    rows,
  };
}

export async function benchSaving(options: Options): Promise<Report> {
  const programs = [CACHE_SERVER, newestPeers()[1]];
  const rounds = new Rounds();
  const rows = await saveRows(programs, rounds, options.quick ? 1 : 2);
  return {
    name: 'saving',
    title: 'The slowest requests during a first save',
    method: [
      `The load and the figures are as in the benchmark \`tails\`, with values of ${SAVED.valueBytes} bytes. A new process loads the keys, and serves for ${2 * SAVED.seconds} s before BGSAVE.`,
      `Of a save, the first second counts, and each later one in which the load was not paused. Of the rounds, ${rounds.summary}`,
      ...(await circumstances(programs, options)),
    ],
    columns: COLUMNS,
    rows,
  };
}

async function withProcess<Result>(program: Program, work: (server: ServerProcess) => Promise<Result>) {
  const server = await ServerProcess.start(program);
  await sleep(FOUND_AFTER_MS);
  return work(server).finally(() => server.kill());
}

function withServer<Result>(program: Program, flags: string[], work: (server: ServerProcess) => Promise<Result>) {
  return withProcess(inDirectory(program, mkdtempSync(join(scratchDirectory(), 'tails-')), ...flags), work);
}

async function promotedMember(): Promise<Latencies> {
  const cluster = newCluster({ groups: [2], proxies: 0 });
  try {
    const [master, replica] = (await cluster.start()).servers;
    await send(master.port, USUAL);
    await master.kill();
    await insist('the replica is promoted', () => askOf(replica, ['SET', 'promoted', 1]));
    return await send(replica.port, USUAL);
  } finally {
    await cluster.stop();
  }
}

function promotedReplica(program: Program): Promise<Latencies> {
  return withServer(program, ['--repl-diskless-sync-delay', '0'], (master) =>
    withServer(program, ['--replicaof', '127.0.0.1', String(master.port)], async (replica) => {
      await until(async () => (await infoOf(replica))?.master_link_status === 'up');
      await send(master.port, USUAL);
      await master.kill();
      await askOf(replica, ['REPLICAOF', 'NO', 'ONE']);
      return send(replica.port, USUAL);
    }),
  );
}

function newProxies(valkey: Program, rounds: Rounds, count: number): Promise<Latencies[][]> {
  return withServer(valkey, [], (server) => {
    const proxies = [cacheProxy(server.port), twemproxy(server.port)];
    return rounds.run(
      count,
      proxies.map((proxy) => () => withProcess(proxy, ({ port }) => send(port, USUAL))),
    );
  });
}

async function saveRows(programs: readonly Program[], rounds: Rounds, count: number): Promise<string[][]> {
  const directory = mkdtempSync(join(scratchDirectory(), 'saves-'));
  const [file, original] = ['dump.rdb', 'original.rdb'].map((name) => join(directory, name));
  await withServer(CACHE_SERVER, ['--dir', directory, '--dbfilename', 'original.rdb'], async (server) => {
    await load(
      server.port,
      new Template('SET', 'key:#######', 'x'.repeat(SAVED.valueBytes)),
      0,
      SAVED.keys,
      SAVED.keys,
    );
    await askOf(server, ['SAVE'], PATIENCE_MS);
  });
  const firstSave = async (server: ServerProcess): Promise<Latencies & { before: Latencies[] }> => {
    await insist('the keys are loaded', async () => (await askOf(server, ['DBSIZE'])) === SAVED.keys);
    rmSync(file);
    await send(server.port, SAVED);
    const [before] = await rounds.run(1, [() => send(server.port, SAVED)]);
    const during = await send(server.port, { ...SAVED, seconds: PATIENCE_MS / 1000 }, async () => {
      await askOf(server, ['BGSAVE']);
      await until(() => existsSync(file));
    });
    return { ...during, before };
  };
  const sides = programs.map((program) => () => {
    linkSync(original, file);
    return withServer(program, ['--dir', directory], firstSave).finally(() => rmSync(file));
  });
  const [ours, peer] = await rounds.run(count, sides);
  return [
    rowOf('first save of 10 million keys', [ours, peer], null),
    rowOf('the same, and our server before it', [ours, ours.flatMap(({ before }) => before)], DURING_SAVE),
  ];
}

function rowOf(title: string, sides: readonly Latencies[][], target: Target | null): string[] {
  const counts = sides.map(({ length }) => length).join(' and ');
  if (sides.some(({ length }) => length === 0))
    return [title, counts, ...Array<string>(5).fill(NONE), ...judge(null, target)];
  const tails = sides.map((side) => side.map(({ p999 }) => p999));
  const ratio = median(tails[0]) / median(tails[1]);
  return [
    title,
    counts,
    ...tails.map((side) => `${figure(median(side), 2)} (${spanOf(side, 1)})`),
    ...sides.map((side) => figure(median(side.map(({ longest }) => longest)), 1)),
    figure(ratio, 2),
    ...judge(ratio, target),
  ];
}
