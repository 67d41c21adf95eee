/**
 * How long does a save, a full synchronisation or a move keep a server from its clients?
 *
 * On a shared machine the wall clock mostly shows waits for a core. So this bench takes the CPU time of the main thread
 * within one iteration of the event loop (turn-probe.ts), which includes the commands of the clients.
 */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { Child } from '../test/harness/child';
import type { Cluster } from '../test/harness/cluster';
import { askOf, infoOf, type Node } from '../test/harness/node';
import { until } from '../test/harness/until';
import { infoField } from './gauge';
import { load, Template } from './loader';
import { gauged, newCluster } from './managed-groups';
import { RUN_MS_MAX, type ServerProcess, stopAll, failureOf } from './processes';
import { CACHE_SERVER } from './programs';
import { CLIENTS, RANDOM } from './redis-benchmark';
import { circumstances, figure, judge, type Options, type Report } from './table';

const VALUE = 'v'.repeat(100);
const KEY = new Template('SET', 'key:00000#######', VALUE);
const TARGET = { must: 2, aim: 1 };
const CALM_MS = 4000;
const SAVES = 3;

export async function benchTurns(options: Options): Promise<Report> {
  const keys = options.quick ? 200_000 : 4_000_000;
  const cluster = newCluster({ groups: [1, 1] });
  cluster.servers.forEach(addProbe);
  await cluster.start();
  const [master, other] = cluster.servers.map(gauged);
  const [proxy] = cluster.proxies;
  await load(proxy.port, KEY, 0, keys, keys);
  const words = ['-p', proxy.port, '-c', CLIENTS, '-r', keys, '-n', 1e7, '-l', '-q', 'SET', `key:${RANDOM}`, VALUE];
  const traffic = new Child(['redis-benchmark', ...words.map(String)]);
  const replica = cluster.spareOf(1);
  await replica.start();
  await sleep(CALM_MS);
  const rows = [
    ...(await measure({ 'only the clients': master }, () => sleep(CALM_MS))),
    ...(await measure({ [`${SAVES} saves`]: master }, () => save(master))),
    ...(await measure({ 'full synchronisation, master': master }, () => synchronise(cluster, replica))),
    ...(await measure({ 'move, source': master, 'move, target': other }, () => cluster.move('0-127', 2, RUN_MS_MAX))),
  ];
  if (!traffic.isAlive) throw failureOf('redis-benchmark', traffic, 'install it (Debian package redis-tools)');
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

export function addProbe(server: Node): void {
  server.command = [process.execPath, '--import', resolve('build/turn-probe.js'), ...server.command.slice(1)];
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
export async function takeTurns(server: ServerProcess): Promise<number[]> {
  const lastLine = (): string | undefined => [...server.lastOutput().matchAll(/^turns: (.*)\n/gm)].at(-1)?.[1];
  const before = lastLine();
  process.kill(server.pid, 'SIGUSR2');
  await until(() => lastLine() !== before && lastLine() !== undefined);
  return lastLine()!.split(' ').map(Number);
}

async function save(master: ServerProcess): Promise<void> {
  for (let i = 0; i < SAVES; i++) {
    await askOf(master, ['BGSAVE']);
    await until(async () => (await infoField(master, 'rdb_bgsave_in_progress', 'persistence')) === 0);
  }
}

async function synchronise(cluster: Cluster, replica: Node): Promise<void> {
  await cluster.addMember(1, replica);
  await until('the replica is in sync', async () => (await infoOf(replica))?.master_link_status === 'up', RUN_MS_MAX);
}
