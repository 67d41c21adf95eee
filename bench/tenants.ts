/**
 * What does a tenant feel of a neighbour that makes every mistake, and what do tenants cost a data node?
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect, type Client } from 'slotcache';
import { MIB } from './gauge';
import { cpuRatio, Lockstep } from './lockstep';
import { BenchError, scratchDirectory, ServerProcess } from './processes';
import { CACHE_SERVER, cacheProxy, withSettings } from './programs';
import { circumstances, figure, row, type Options, type Report } from './table';

const LIMIT_BYTES = 256 * MIB;
const SCRIPT_MS = 200;
const WRITTEN_BYTES_PER_SECOND = 20e6;
const VALUE = 'v'.repeat(1000);
const TENANTS = 10_000;
const ROUNDS = 41;
const PIPELINE = 16;
const MIDDLEWARE = `
import { keyPrefix } from '${import.meta.resolve('slotcache')}';
const limits = { bytes: ${LIMIT_BYTES}, connections: 20, requestBytes: 2 ** 20, scriptMs: ${SCRIPT_MS} };
export default [keyPrefix(({ user }) => (user.startsWith('_') ? user + ':' : '{' + user + '}:'), { transparent: true, limits })];
export const login = ({ user }) => ({ user });`;

type Login = (user: string) => Promise<Client>;

export async function benchTenants(options: Options): Promise<Report> {
  const seconds = options.quick ? 5 : 25;
  const rows = [
    ...(await withGateway((as) => besideMistakes(as, seconds))),
    ...(await withGateway(scanCalls)),
    ...(await nodeCosts()),
  ];
  return {
    name: 'tenants',
    title: 'A tenant beside one that makes mistakes',
    method: [
      `One server with \`maxmemory 700mb\` and allkeys-lru, and a proxy. Each tenant has 256 MiB, 20 connections and ${SCRIPT_MS} ms for a script. One writes 20 MB/s for ${seconds} s. Then it sends endless scripts on all its connections, a SETBIT for 500 MB, and 58 MB of scripts. Its neighbour has 10,000 keys, and reads and writes without a pause.`,
      `CPU: 50 direct clients in lockstep with pipelines of ${PIPELINE}, for keys of ${figure(TENANTS)} tenants in turn, at two servers of which one counts them. A gateway's report is asked for each second. Median of ${ROUNDS} interleaved rounds.`,
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows,
  };
}

async function withGateway(work: (as: Login) => Promise<string[][]>): Promise<string[][]> {
  const path = join(scratchDirectory(), 'tenants.mjs');
  writeFileSync(path, MIDDLEWARE);
  const server = await ServerProcess.start(
    withSettings(CACHE_SERVER, '--maxmemory', '700mb', '--maxmemory-policy', 'allkeys-lru'),
  );
  const proxy = await ServerProcess.start(withSettings(cacheProxy(server.port), '--middleware', path));
  try {
    return await work((user) => connect(`redis://${user}:x@127.0.0.1:${proxy.port}`));
  } finally {
    await Promise.all([proxy.stop(), server.stop()]);
  }
}

function sets(from: number, count: number, value = VALUE): string[][] {
  return Array.from({ length: count }, (_, i) => ['SET', `k${from + i}`, value]);
}

async function usageOf(client: Client, field: string): Promise<number> {
  return Number(new RegExp(`tenant_${field}:(\\d+)`).exec((await client.command('INFO', 'tenant')) as string)![1]);
}

async function besideMistakes(as: Login, seconds: number): Promise<string[][]> {
  const [ada, bob] = [await as('ada'), await as('bob')];
  await bob.pipeline(sets(0, 10_000));
  const seen = { errors: 0, waitMs: 0, isOver: false };
  const neighbour = (async () => {
    for (let i = 0; !seen.isOver; i++) {
      const startMs = performance.now();
      const replies = await bob.pipeline([
        ...sets(i % 10_000, 1),
        ['EVAL', "return redis.call('GET', KEYS[1])", 1, 'k0'],
      ]);
      seen.waitMs = Math.max(seen.waitMs, performance.now() - startMs);
      seen.errors += replies.filter((reply) => reply instanceof Error).length;
    }
  })();
  let peakBytes = 0;
  const startMs = performance.now();
  for (let keys = 0; keys * VALUE.length < WRITTEN_BYTES_PER_SECOND * seconds; keys += 500) {
    await sleep(Math.max(0, startMs + (1000 * keys * VALUE.length) / WRITTEN_BYTES_PER_SECOND - performance.now()));
    const failed = (await ada.pipeline(sets(keys, 500))).find((reply) => reply instanceof Error);
    if (failed !== undefined) throw new BenchError(`the heavy tenant got: ${failed.message}`);
    peakBytes = Math.max(peakBytes, await usageOf(ada, 'bytes'));
  }
  const rate = (WRITTEN_BYTES_PER_SECOND * seconds) / (performance.now() - startMs) / 1000;
  const crowd = await Promise.allSettled(Array.from({ length: 100 }, () => as('ada')));
  const admitted = crowd.flatMap((each) => (each.status === 'fulfilled' ? each.value : []));
  const endless = ['EVAL', "redis.call('SET', KEYS[1], 1) while true do end", 1, 'k'];
  await Promise.all(admitted.map((client) => client.pipeline([endless])));
  await ada.pipeline([['SETBIT', 'seen', 4e9, 1]]);
  for (let i = 0; i < 289; i++) await ada.command('SCRIPT', 'LOAD', `return '${String(i).padEnd(200_000)}'`);
  seen.isOver = true;
  await neighbour;
  return [
    row('errors and lost keys of the neighbour', seen.errors + 10_000 - ((await bob.command('DBSIZE')) as number), {
      must: 0,
      aim: 0,
    }),
    row('its longest wait, ms', seen.waitMs, { must: SCRIPT_MS + 100, aim: SCRIPT_MS + 20 }),
    row('highest bytes of the heavy tenant ÷ its limit', peakBytes / LIMIT_BYTES, { must: 1.25, aim: 1.05 }),
    row('… at so many MB/s', rate, null),
  ];
}

async function scanCalls(as: Login): Promise<string[][]> {
  const large = await as('_bob');
  for (let keys = 0; keys < 500_000; keys += 5000) await large.pipeline(sets(keys, 5000, 'v'));
  const rows = [];
  for (const [user, form] of Object.entries({ ada: 'with a hash tag', _ada: 'without one' })) {
    const small = await as(user);
    await small.pipeline(sets(0, 3));
    let calls = 0;
    for (let cursor = '0'; calls === 0 || cursor !== '0'; calls++)
      [cursor] = (await small.command('SCAN', cursor, 'COUNT', 100)) as [string];
    rows.push(row(`calls for a SCAN of 3 keys beside 500,000, ${form}`, calls, { must: 20, aim: 5 }));
  }
  return rows;
}

async function nodeCosts(): Promise<string[][]> {
  const servers = [await ServerProcess.start(CACHE_SERVER), await ServerProcess.start(CACHE_SERVER)];
  const gateway = await connect(`redis://127.0.0.1:${servers[0].port}`);
  const claims = Array.from({ length: TENANTS }, (_, i) => [`{tenant${i}}:`, LIMIT_BYTES, LIMIT_BYTES]);
  await gateway.pipeline([
    ['SLOTCACHE', 'LINK'],
    ['SLOTCACHE', 'TENANTS', -1, ...claims.flat()],
  ]);
  const timer = setInterval(() => void gateway.command('SLOTCACHE', 'TENANTS', 0), 1000);
  const keyOf = (i: number): string => `{tenant${i % TENANTS}}:key:${i}`;
  try {
    const rows = [];
    for (const second of ['GET', 'DEL'] as const) {
      const loads = await Promise.all(
        servers.map(({ port }) => Lockstep.open(port, keyOf, PIPELINE, undefined, { keys: 4 * TENANTS, second })),
      );
      const sides = loads.map((load, i) => ({ load, servers: [servers[i]] }));
      const ratio = await cpuRatio(sides, { warmUps: 2000, rounds: ROUNDS, batches: 200 });
      const kind = second === 'GET' ? 'SET and GET' : 'SET of a new key, and DEL';
      rows.push(
        row(`CPU of a node with ${figure(TENANTS)} tenants ÷ without: ${kind}`, ratio, {
          must: 1.15,
          aim: 1.05,
        }),
      );
    }
    return rows;
  } finally {
    clearInterval(timer);
    await gateway.close();
    await Promise.all(servers.map((server) => server.stop()));
  }
}
