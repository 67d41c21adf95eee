/**
 * How long does a failover take with Redis Sentinel? This is the peer of the bench `failover`.
 *
 * Each round has new processes, because Sentinel delays a second failover of the same master.
 */
import { mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { insist } from '../test/harness/until';
import { REDIS_SENTINEL } from './control';
import { TIME_COLUMNS, timeRow } from './faults';
import { scratchDirectory, ServerProcess } from './processes';
import { inDirectory, REDIS_SERVER } from './programs';
import { circumstances, type Options, type Report } from './table';

const ROUNDS = 10;
const DOWN_AFTER_MS = 1000;
const FAULTS = [
  ['master killed (`kill -9`)', 'SIGKILL'],
  ['master frozen (SIGSTOP)', 'SIGSTOP'],
] as const;

export const SENTINEL_METHOD = `Three servers and three Sentinels run with a quorum of 2 and \`down-after-milliseconds ${DOWN_AFTER_MS}\`. A client asks all Sentinels with pauses of up to 100 ms, and writes as soon as one names a new master.`;

export async function benchSentinel(options: Options): Promise<Report> {
  return {
    name: 'sentinel',
    title: 'Redis with Sentinel',
    method: [SENTINEL_METHOD, ...(await circumstances([REDIS_SERVER], options))],
    columns: ['until the next write, ms', ...TIME_COLUMNS],
    rows: await sentinelRows(options),
  };
}

export async function sentinelRows({ quick }: Options): Promise<string[][]> {
  const rows = [];
  for (const [name, signal] of FAULTS) {
    const times = [];
    for (let round = 0; round < (quick ? 1 : ROUNDS); round++) times.push(await failoverMs(signal));
    rows.push(timeRow(name, times));
  }
  return rows;
}

async function failoverMs(signal: NodeJS.Signals): Promise<number> {
  const master = await startRedis('--repl-diskless-sync-delay', '0');
  const follow = ['--replicaof', '127.0.0.1', String(master.port)];
  const replicas = [await startRedis(...follow), await startRedis(...follow)];
  await untilInfoHas(replicas, 'master_link_status:up');
  const sentinels = [await startSentinel(master), await startSentinel(master), await startSentinel(master)];
  await untilInfoHas(sentinels, 'slaves=2,sentinels=3');
  // The fault comes at a random point between two pings of the Sentinels.
  await sleep(DOWN_AFTER_MS * (1 + Math.random()));
  process.kill(master.pid, signal);
  const struckMs = performance.now();
  await insist('a new master accepts a write', async () => {
    const named = await Promise.all(
      sentinels.map(({ port }) => replyOf(port, 'SENTINEL GET-MASTER-ADDR-BY-NAME group')),
    );
    const promoted = replicas.find(({ port }) => named.some((address) => address.endsWith(`,${port}`)));
    return promoted !== undefined && (await replyOf(promoted.port, 'SET key value')) === 'OK';
  });
  const tookMs = performance.now() - struckMs;
  await Promise.all([master, ...replicas, ...sentinels].map((server) => server.kill()));
  return tookMs;
}

function startRedis(...settings: string[]): Promise<ServerProcess> {
  return ServerProcess.start(inDirectory(REDIS_SERVER, mkdtempSync(join(scratchDirectory(), 'redis-')), ...settings));
}

async function startSentinel(master: ServerProcess): Promise<ServerProcess> {
  const sentinel = await ServerProcess.start(REDIS_SENTINEL);
  await replyOf(sentinel.port, `SENTINEL MONITOR group 127.0.0.1 ${master.port} 2`);
  await replyOf(sentinel.port, `SENTINEL SET group down-after-milliseconds ${DOWN_AFTER_MS}`);
  return sentinel;
}

async function untilInfoHas(servers: readonly ServerProcess[], text: string): Promise<void> {
  for (const { port } of servers)
    await insist(`INFO has ${text}`, async () => (await replyOf(port, 'INFO')).includes(text));
}

/** The `ask` of the loader would not do: it relies on QUIT, which a Sentinel may not know. */
async function replyOf(port: number, line: string): Promise<string> {
  const client = await Client.connect({ host: '127.0.0.1', port }, realTimers);
  try {
    return String(await client.command(...line.split(' ')));
  } finally {
    await client.close();
  }
}
