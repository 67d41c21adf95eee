/**
 * How long does a save, a full synchronisation or a move keep a server from its clients?
 *
 * On a shared machine the wall clock mostly shows waits for a core. So this bench takes the CPU time of the main thread
 * within one iteration of the event loop (turn-probe.ts), which includes the commands of the clients.
 */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Reply } from '../src/resp';
import { connectTo } from './config-trio';
import { infoField } from './gauge';
import { load, Template } from './loader';
import { insist, startGroups } from './managed-groups';
import { BenchError, Child, type Program, RUN_MS_MAX, ServerProcess, stopAll } from './processes';
import { CACHE_SERVER } from './programs';
import { CLIENTS, RANDOM } from './redis-benchmark';
import { circumstances, figure, judge, type Options, type Report } from './table';

const VALUE = 'v'.repeat(100);
const KEY = new Template('SET', 'key:00000#######', VALUE);
const TARGET = { must: 2, aim: 1 };
const CALM_MS = 4000;
const POLL_MS = 200;
const SAVES = 3;

export async function benchTurns(options: Options): Promise<Report> {
  const keys = options.quick ? 200_000 : 4_000_000;
  const { config, servers, proxyProgram, serverProgram } = await startGroups('.', [1, 2], withProbe);
  const [master, other] = servers;
  const proxy = await ServerProcess.start(proxyProgram);
  await insist(proxy, 'DBSIZE');
  await load(proxy.port, KEY, 0, keys, keys);
  const words = ['-p', proxy.port, '-c', CLIENTS, '-r', keys, '-n', 1e7, '-l', '-q', 'SET', `key:${RANDOM}`, VALUE];
  const traffic = new Child('redis-benchmark', words.map(String), 'install it (Debian package redis-tools)');
  const replica = await ServerProcess.start(serverProgram);
  await sleep(CALM_MS);
  const rows = [
    ...(await measure({ 'only the clients': master }, () => sleep(CALM_MS))),
    ...(await measure({ [`${SAVES} saves`]: master }, () => save(master))),
    ...(await measure({ 'full synchronisation, master': master }, () => synchronise(config, replica))),
    ...(await measure({ 'move, source': master, 'move, target': other }, () => move(config))),
  ];
  if (traffic.ending !== null) throw new BenchError(`redis-benchmark: ${traffic.ending}`);
  stopAll();
  return {
    name: 'turns',
    title: 'cache-server: CPU time of the main thread in one turn',
    method: [
      `Two groups with ${figure(keys / 2)} keys of 100 B each. ${CLIENTS} clients overwrite them through a proxy, at full speed and without pipelining. The move takes a quarter of the slots of one group.`,
      'The first run of each task counts too, although V8 still compiles its code.',
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['ms', 'turns', 'p50', 'p99', 'p99.9', 'longest', 'must', 'aim', ''],
    rows,
  };
}

function withProbe({ script, serve, ...program }: Program): Program {
  return { ...program, serve: (port) => ['--import', resolve('build/turn-probe.js'), script!, ...serve(port)] };
}

/** Returns a row for each named server, with its turns during the work. */
async function measure(servers: Record<string, ServerProcess>, work: () => Promise<void>): Promise<string[][]> {
  console.error(Object.keys(servers)[0]);
  await Promise.all(Object.values(servers).map(takeTurns));
  await work();
  return Promise.all(
    Object.entries(servers).map(async ([name, server]) => {
      const [count, ...quantilesMs] = await takeTurns(server);
      return [name, figure(count), ...quantilesMs.map((ms) => figure(ms, 2)), ...judge(quantilesMs[2], TARGET)];
    }),
  );
}

/** Returns the numbers of the probe's next line. */
async function takeTurns(server: ServerProcess): Promise<number[]> {
  const lastLine = (): string | undefined => [...server.lastOutput().matchAll(/^turns: (.*)\n/gm)].at(-1)?.[1];
  const before = lastLine();
  process.kill(server.pid, 'SIGUSR2');
  await until(() => Promise.resolve(lastLine() !== before && lastLine() !== undefined), 10);
  return lastLine()!.split(' ').map(Number);
}

async function save(master: ServerProcess): Promise<void> {
  for (let i = 0; i < SAVES; i++) {
    await insist(master, 'BGSAVE');
    await until(async () => (await infoField(master, 'rdb_bgsave_in_progress', 'persistence')) === 0);
  }
}

async function synchronise(config: ServerProcess, replica: ServerProcess): Promise<void> {
  await insist(config, 'GROUP', 'ADD', 1, '127.0.0.1', replica.port);
  const client = await connectTo(replica.port);
  await until(async () => ((await client.command('ROLE')) as Reply[])[3] === 'connected');
  await client.close();
}

async function move(config: ServerProcess): Promise<void> {
  const client = await connectTo(config.port);
  await client.command('HELLO', 3);
  await client.command('SLOTS', 'MOVE', '0-127', 2);
  await until(async () => {
    const list = (await client.command('MOVE', 'LIST')) as Map<Reply, Reply>;
    if (list.get('failed') !== 0) throw new BenchError('a move has failed');
    return list.get('state') === 'idle';
  });
  await client.close();
}

async function until(isDone: () => Promise<boolean>, everyMs = POLL_MS): Promise<void> {
  const endMs = performance.now() + RUN_MS_MAX;
  do {
    if (performance.now() > endMs) throw new BenchError(`a step has not ended within ${RUN_MS_MAX / 1000} s`);
    await sleep(everyMs);
  } while (!(await isDone()));
}
