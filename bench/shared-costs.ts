/**
 * What the guarantees of openCache cost: its CPU beside the last release, and beside ioredis with a Redis on the same machine.
 */
import { join } from 'node:path';
import { sum } from '../src/base';
import { newestPeers } from './peers';
import { CpuMeter, HelperProcess, scratchDirectory, ServerProcess } from './processes';
import { CACHE_SERVER } from './programs';
import { ask, pidAt } from './shared-cache';
import { circumstances, figure, median, row, type Options, type Report } from './table';

const WORKER = join(import.meta.dirname, '../bench/shared-costs-worker.mjs');
const WRITES = 300;

interface Side {
  readonly workers: readonly HelperProcess[];
  readonly meters: readonly CpuMeter[];
}

export async function benchSharedCosts(options: Options): Promise<Report> {
  process.env['SLOTCACHE_DIR'] = scratchDirectory();
  const rounds = options.quick ? 3 : 9;
  const release = process.env['SLOTCACHE_LAST_RELEASE'];
  const redis = await ServerProcess.start(newestPeers()[0]);
  const url = `redis://127.0.0.1:${redis.port}`;
  const ours = await open('slotcache/cache', { project: 'new' });
  const last = release === undefined ? null : await open(`${release}/dist/cache/index.js`, { project: 'last' });
  const peer = await open('ioredis', { url }, redis.pid);
  const details: string[][] = [];
  /** Each job is a side, the number of its workers that take part, and their call. They take turns after a round of warm-up. */
  const ratio = async (title: string, ...jobs: [Side | null, number, ...unknown[]][]): Promise<number> => {
    if (jobs.some(([side]) => side === null)) return NaN;
    const micros = jobs.map((): number[] => []);
    for (let round = 0; round <= rounds; round++)
      for (const [i, [side, count, ...call]] of jobs.entries()) micros[i].push(await microsOf(side!, count, call));
    const [a, b] = micros.map((each) => median(each.slice(1)));
    details.push([title, figure(a, 2), figure(b, 2)]);
    return a / b;
  };
  const rows = [
    row('values of another application or of a test', await foreignValues(url), { must: 0, aim: 0 }),
    row(`old values after a resolved write, of ${WRITES}; idle reader`, await oldValues(ours, 0), { must: 0, aim: 0 }),
    row(`old values after a resolved write, of ${WRITES}; busy reader`, await oldValues(ours, 2), { must: 0, aim: 0 }),
  ];
  const add = async (title: string, must: number, aim: number, ...jobs: [Side | null, number, ...unknown[]][]) =>
    void rows.push(row(title, await ratio(title, ...jobs), { must, aim }));
  await add('hot read of a frozen row ÷ lru-cache', 1.6, 1.2, [ours, 1, 'hot'], [ours, 1, 'lru']);
  for (const atOnce of [1, 32]) {
    const both = (other: Side | null, count: number, ...call: unknown[]): [Side | null, number, ...unknown[]][] =>
      [ours, other].map((side) => [side, count, ...call, atOnce]);
    const how = `${atOnce} at a time`;
    await add(`set with four processes ÷ last release; ${how}`, 2, 1.2, ...both(last, 4, 'set'));
    await add(`the same, with four reads of shared keys; ${how}`, 2, 1.2, ...both(last, 4, 'mix'));
    await add(`miss ÷ ioredis with Redis; ${how}`, 1.4, 1, ...both(peer, 1, 'miss'));
    await add(`miss with two tags ÷ ioredis with Redis; ${how}`, 2, 1.2, ...both(peer, 1, 'tagged'));
  }
  await add('key of fetchMany of 100 ÷ single calls', 0.4, 0.4, [ours, 1, 'many'], [ours, 1, 'miss', 1]);
  await Promise.all([...[ours, last, peer].flatMap((side) => side?.workers ?? []), redis].map((each) => each.stop()));
  return {
    name: 'shared-costs',
    title: 'What openCache costs',
    method: [
      `CPU of the workers and the server together, as the median of ${rounds} rounds. A value is a document of about 740 bytes. A miss of ioredis is GET and SET with an expiry, without a lock or tags. One tag is that of the key, and 100 keys share the other. SLOTCACHE_LAST_RELEASE names the built release.`,
      ...(await circumstances([CACHE_SERVER, newestPeers()[0]], options)),
    ],
    columns: ['', 'result', 'must', 'aim', ''],
    rows,
    details: [{ columns: ['CPU, µs', 'openCache', 'other'], rows: details }],
  };
}

async function open(module: string, settings: object, serverPid?: number): Promise<Side> {
  const workers = Array.from({ length: serverPid === undefined ? 4 : 1 }, () => HelperProcess.start(WORKER, []));
  const opened = await Promise.all(workers.map((each) => ask<[number, string]>(each, 'open', module, settings)));
  const pids = [...opened.map(([pid]) => pid), serverPid ?? (await pidAt(opened[0][1]))];
  return { workers, meters: pids.map((pid) => new CpuMeter(pid)) };
}

async function microsOf({ meters, workers }: Side, count: number, call: unknown[]): Promise<number> {
  const micros = () => sum(meters.map((meter) => meter.micros()));
  const before = micros();
  const calls = await Promise.all(workers.slice(0, count).map((worker) => ask<number>(worker, ...call)));
  return (micros() - before) / sum(calls);
}

async function oldValues({ workers: [writer, reader] }: Side, busyMs: number): Promise<number> {
  let count = 0;
  for (let i = 0; i < WRITES; i++) {
    const reading = ask(reader, 'spin', busyMs);
    await Promise.all([ask(writer, 'write', i), reading]);
    if ((await ask(reader, 'spin', 0)) !== i) count++;
  }
  return count;
}

async function foreignValues(url: string): Promise<number> {
  const worker = HelperProcess.start(WORKER, []);
  const count = await ask<number>(worker, 'foreign', url);
  await worker.stop();
  return count;
}
