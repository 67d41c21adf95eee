/**
 * What does each kind of work cost through each way into a cluster, with small and with large inputs? The cluster has its
 * defaults and append-only files, so each write waits for a replica and enters the history.
 */
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { Redis } from 'ioredis';
import { connect } from 'slotcache';
import { sum } from '../src/base';
import { profile, series } from './basket/datasets';
import { startValkeyCluster } from './cluster';
import { newCluster } from './managed-groups';
import { newestPeers } from './peers';
import { CpuMeter, scratchDirectory } from './processes';
import { CACHE_SERVER } from './programs';
import { RANDOM, redisBenchmark } from './redis-benchmark';
import { circumstances, figure, median, type Options, type Report } from './table';

const LOAD = { clients: 10, pipeline: 8, range: 300 };
/** The first master has the keys with this tag. */
const TAG = '{bar}';
const TENANT = `import { keyPrefix } from '${import.meta.resolve('slotcache')}';
export default [keyPrefix(() => 'tenant:', { transparent: true, limits: { bytes: 2 ** 30 } })];`;

const key = (name: string): string => `{tag}${name}:${RANDOM}`;
const keys = (count: number, name: string): string[] => series(count, () => key(name)).split(' ');
const fields = (count: number): string[] => Array.from({ length: count }, (_, i) => [`field${i}`, `text ${i}`]).flat();
const COUNT_ALL = `for _, key in ipairs(KEYS) do redis.call('INCR', key) end return #KEYS`;

/** A read follows the write that makes its keys. */
const CASES: Readonly<Record<string, { readonly words: readonly string[]; readonly requests: number }>> = {
  'SET EX of 170 B': { words: ['SET', key('short'), profile(170), 'EX', '900'], requests: 16_000 },
  'GET of 170 B': { words: ['GET', key('short')], requests: 24_000 },
  'MGET of 70': { words: ['MGET', ...keys(70, 'short')], requests: 2400 },
  'SET of 45 KB': { words: ['SET', key('long'), profile(45_000)], requests: 400 },
  'GET of 45 KB': { words: ['GET', key('long')], requests: 2400 },
  'HSET of 3 fields': { words: ['HSET', key('narrow'), ...fields(3)], requests: 16_000 },
  'HSET of 700 fields': { words: ['HSET', key('wide'), ...fields(700)], requests: 400 },
  'HGETALL of 700 fields': { words: ['HGETALL', key('wide')], requests: 400 },
  'a script with 1 key': { words: ['EVAL', COUNT_ALL, '1', key('count')], requests: 8000 },
  'a script with 60 keys': { words: ['EVAL', COUNT_ALL, '60', ...keys(60, 'count')], requests: 800 },
  'PUBLISH of 170 B': { words: ['PUBLISH', key('room'), profile(170)], requests: 16_000 },
};

type Send = (words: readonly string[], requests: number) => Promise<unknown>;

export async function benchWays(options: Options): Promise<Report> {
  const [, valkey] = newestPeers();
  const [warmUps, rounds] = options.quick ? [2, 1] : [10, 9];
  const peers = await startValkeyCluster(valkey, 'yes');
  const cluster = newCluster({
    groups: [2, 2],
    proxies: 2,
    configFlags: ['--cluster-clients', 'yes'],
    proxyFlags: ['--require-middleware', 'no'],
    serverFlags: ['--save', '', '--appendonly', 'yes'],
  });
  const middleware = join(scratchDirectory(), 'tenant.mjs');
  writeFileSync(middleware, TENANT);
  cluster.proxies[1].command = [...cluster.proxies[1].command, '--middleware', middleware];
  await cluster.start();
  const [master, peer] = [cluster.servers[0].port, peers[0].port];
  const client = await connect(`redis://127.0.0.1:${master}`);
  const ioredis = new Redis(peer, { enableAutoPipelining: true });
  const ways: Record<string, readonly [ours: Send, peer: Send]> = {
    direct: [benchmark(master), benchmark(peer)],
    'cluster clients': [benchmark(master, '--cluster'), benchmark(peer, '--cluster')],
    proxy: [benchmark(cluster.proxies[0].port), benchmark(peer)],
    tenant: [benchmark(cluster.proxies[1].port), benchmark(peer)],
    library: [calls((words) => client.command(...words)), calls(([name, ...rest]) => ioredis.call(name, rest))],
  };
  const meters = [cluster.all.map((node) => node.process), peers].map((side) =>
    [process, ...side].map(({ pid }) => new CpuMeter(pid)),
  );
  const rows: string[][] = [];
  for (const [name, { words, requests }] of Object.entries(CASES)) {
    if (options.only?.some((text) => name.includes(text)) === false) continue;
    const cells: string[] = [];
    for (const [way, sides] of Object.entries(ways)) {
      const micros: number[][] = [[], []];
      for (let turn = -2 * warmUps; turn < 2 * rounds; turn++) {
        const side = turn & 1;
        const read = (): number => sum(meters[side].slice(way === 'library' ? 0 : 1), (meter) => meter.micros());
        const before = read();
        await sides[side](words, requests);
        if (turn >= 0) micros[side].push((read() - before) / requests);
      }
      cells.push(
        `${figure(median(micros[0]), 1)} (${figure(median(micros[0].map((ours, i) => ours / micros[1][i])), 2)})`,
      );
    }
    rows.push([name, ...cells]);
    console.error(rows.at(-1)!.join('  '));
  }
  ioredis.disconnect();
  await Promise.all([client.close(), cluster.stop(), ...peers.map((each) => each.kill())]);
  return {
    name: 'ways',
    title: 'Each way into a cluster, and a Valkey Cluster',
    method: [
      'Both have two masters with one replica each, and append-only files. Writes to Valkey wait for no replica; the bench `quorum` compares with WAIT.',
      `${LOAD.clients} clients send pipelines of ${LOAD.pipeline}. Valkey has no proxy and no tenants, so those columns compare with its direct clients. The library is \`connect\` beside ioredis.`,
      `CPU is that of all servers, and for the library also that of the client. A figure is the median of ${rounds} rounds, with the ratio to Valkey in parentheses.`,
      ...(await circumstances([CACHE_SERVER, valkey], options)),
    ],
    columns: ['µs of CPU', ...Object.keys(ways)],
    rows,
  };
}

/** With `--cluster`, redis-benchmark fills in the tag itself. */
function benchmark(port: number, ...flags: string[]): Send {
  return (words, requests) => {
    const tagged = flags.length > 0 ? words : words.map((word) => word.replace('{tag}', TAG));
    return redisBenchmark(port, { ...LOAD, words: [...flags, ...tagged], requests });
  };
}

function calls(call: (words: string[]) => Promise<unknown>): Send {
  return (words, requests) => {
    const commands = Array.from({ length: LOAD.clients * LOAD.pipeline }, (_, i) =>
      words.map((word) => word.replace('{tag}', TAG).replace(RANDOM, String(i).padStart(RANDOM.length, '0'))),
    );
    return Promise.all(
      commands.map(async (command) => {
        for (let sent = 0; sent < requests; sent += commands.length) await call(command);
      }),
    );
  };
}
