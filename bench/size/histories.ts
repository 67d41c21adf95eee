/**
 * A part of the search for cliffs: whether a node restarts within its memory limit, after its files have held more than that.
 */
import { MIB } from '../../src/base';
import type { Client } from '../../src/net';
import type { Cluster } from '../../test/harness/cluster';
import { askOf, connectResp3 } from '../../test/harness/node';
import { PATIENCE_MS } from '../../test/harness/until';
import { newCluster } from '../managed-groups';
import { BenchError, RUN_MS_MAX, stopAll } from '../processes';
import { figure, type Options, type Table } from '../table';
import { numberOf, untilField } from './fields';
import { fill, noise, type Command } from './writer';

const VALUE = noise(1000);
const KEYS = 600_000;
const LIMIT_BYTES = 480 * MIB;

interface History {
  readonly make?: (i: number) => Command;
  /** Takes about two thirds of the data away. Without it, the lower limit evicts them. */
  readonly shrink?: (client: Client, cluster: Cluster) => Promise<unknown>;
  /** A start cannot skip what collections have lost, so it needs the rewrite for which only an orderly stop waits. */
  readonly signal?: NodeJS.Signals;
}

const forTwoThirds = (command: (i: number) => Command) => (client: Client) =>
  fill(client, KEYS, (i) => (i % 3 === 0 ? [] : [command(i)]));

const HISTORIES: Readonly<Record<string, History>> = {
  'a move': { shrink: (_, cluster) => cluster.move('0-682', 2, RUN_MS_MAX) },
  'a lower limit': {},
  'a mass deletion': { shrink: forTwoThirds((i) => ['DEL', i]) },
  'shorter values': { shrink: forTwoThirds((i) => ['SET', i, 'short']) },
  'emptied hashes': {
    make: (i) => ['HSET', i % 1000, i, VALUE],
    shrink: forTwoThirds((i) => ['HDEL', i % 1000, i]),
    signal: 'SIGTERM',
  },
};

export async function restartsAfterHistories({ only }: Options): Promise<Table> {
  const rows: string[][] = [];
  for (const [name, history] of Object.entries(HISTORIES)) {
    if (only?.some((text) => `history of ${name}`.includes(text)) === false) continue;
    console.error(name);
    rows.push([name, history.signal ?? 'SIGKILL', ...(await restartAfter(history))]);
  }
  return {
    columns: ['restart after', 'end', 'below the new limit after, s', 'peak of the start ÷ limit', 'load, s'],
    rows,
  };
}

async function restartAfter({
  make = (i) => ['SET', i, VALUE],
  shrink,
  signal = 'SIGKILL',
}: History): Promise<string[]> {
  const serverFlags = ['--save', '', '--appendonly', 'yes', '--maxmemory-policy', 'allkeys-lru'];
  const cluster = newCluster({ groups: [1, 1], owners: [1], serverFlags });
  const [node] = cluster.servers;
  await cluster.start();
  const client = await connectResp3(node);
  await fill(client, KEYS, (i) => [make(i)]);
  await shrink?.(client, cluster);
  const lower = ['memory-limit', String(LIMIT_BYTES), 'maxmemory', 'auto'];
  await client.command('CONFIG', 'SET', ...lower);
  const shrinkSeconds = await secondsOf(() => untilField(node, 'slotcache_memory_state', 'ok'));
  const keysBefore = Number(await client.command('DBSIZE')) + (await numberOf(node, 'evicted_keys'));
  await client.close();
  await node.kill(signal);
  node.command = [...node.command, ...lower.map((word, i) => (i % 2 === 0 ? `--${word}` : word))];
  const loadSeconds = await secondsOf(() => node.start().then(() => untilField(node, 'loading', '0')));
  const keys = await askOf(node, ['DBSIZE'], PATIENCE_MS);
  if (shrink !== undefined && keys !== keysBefore)
    throw new BenchError(`${String(keys)} of ${keysBefore} keys are left`);
  const { peakBytes } = node.process;
  stopAll();
  return [figure(shrinkSeconds, 1), figure(peakBytes / LIMIT_BYTES, 2), figure(loadSeconds, 1)];
}

async function secondsOf(work: () => Promise<unknown>): Promise<number> {
  const startMs = performance.now();
  await work();
  return (performance.now() - startMs) / 1000;
}
