/**
 * What do the limits of a user cost, and how closely does it keep to its memory?
 */
import { randomBytes } from 'node:crypto';
import { setTimeout as sleep } from 'node:timers/promises';
import { connect } from 'slotcache';
import { sum } from '../src/base';
import type { LoadReport } from '../src/parts/sessions';
import type { Cluster } from '../test/harness/cluster';
import { MIB } from './gauge';
import { cpuRatio, Lockstep } from './lockstep';
import { gauged, newCluster } from './managed-groups';
import { BenchError } from './processes';
import { CACHE_SERVER } from './programs';
import { circumstances, row, type Options, type Report } from './table';

const PIPELINE = 16;
const ROUNDS = 61;
const LIMIT_BYTES = 32 * MIB;
const OWN_KEYS = 'resetkeys ~shop:*';
const LIMITS = `${OWN_KEYS} when-full=evict connections=1000 rate=100000000`;
const CPU_TARGET = { must: 1.1, aim: 1.03 };

export async function benchTeams(options: Options): Promise<Report> {
  const full = ['--maxmemory', '12mb', '--maxmemory-policy', 'allkeys-lru', '--value-compression', 'no'];
  const limited = (): Promise<Cluster> => start(`${LIMITS} memory=1gb`);
  const atLimit = (): Promise<Cluster> => start(`${LIMITS} memory=10mb`);
  return {
    name: 'teams',
    title: 'The limits of users',
    method: [
      `CPU: that of the data node and the proxy, for 50 clients in lockstep with pipelines of ${PIPELINE}. The limited user has memory, connections and rate. Median of ${ROUNDS} interleaved rounds.`,
      'A user with all keys is not counted at all. When full, all commands are a SET of a new key. The user is then at its limit, and the one without limits fills its node, under allkeys-lru.',
      'Memory: four clients write as fast as they can through a proxy, and all masters are asked between their pipelines.',
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    columns: ['case', 'result', 'must', 'aim', ''],
    rows: [
      ...(await costs('with limits ÷ the same keys without', [await limited(), await start(OWN_KEYS)], 'GET')),
      ...(await costs('with limits ÷ all keys without', [await limited(), await start('allkeys')], 'GET')),
      ...(await costs('when full ÷ the same keys without', [await atLimit(), await start(OWN_KEYS, 1, full)], null)),
      ...(await costs('when full ÷ all keys without', [await atLimit(), await start('allkeys', 1, full)], null)),
      ...(await peaks(1, options.quick ? 2 : 8)),
      ...(await peaks(3, options.quick ? 2 : 8)),
    ],
  };
}

/** The user `default` gets these rules. */
async function start(rules: string, groups = 1, flags: string[] = []): Promise<Cluster> {
  const cluster = newCluster({
    groups: Array.from({ length: groups }, () => 1),
    configFlags: ['--cluster-clients', 'yes'],
    serverFlags: ['--save', '', ...flags],
  });
  await cluster.start();
  const config = await connect(`redis://127.0.0.1:${cluster.configs[0].port}`);
  await config.command('USER', 'SET', 'default', 'nopass', ...rules.split(' '));
  await config.close();
  await sleep(500);
  return cluster;
}

async function costs(title: string, clusters: Cluster[], second: 'GET' | null): Promise<string[][]> {
  const rows = [];
  for (const way of ['servers', 'proxies'] as const) {
    const keys = second === null ? 400_000 : 40_000;
    const sides = await Promise.all(
      clusters.map(async (cluster) => ({
        load: await Lockstep.open(cluster[way][0].port, 'shop', PIPELINE, undefined, { keys, second }),
        servers: [cluster.servers[0], cluster.proxies[0]].map(gauged),
      })),
    );
    const ratio = await cpuRatio(sides, { warmUps: 1000, rounds: ROUNDS, batches: 40 });
    rows.push(row(`CPU ${title}, ${way === 'servers' ? 'direct' : 'through a proxy'}`, ratio, CPU_TARGET));
  }
  await Promise.all(clusters.map((cluster) => cluster.stop()));
  return rows;
}

async function peaks(groups: number, seconds: number): Promise<string[][]> {
  const cluster = await start(`${OWN_KEYS} memory=${LIMIT_BYTES} when-full=evict`, groups);
  const open = ({ port }: { port: number }) => connect(`redis://127.0.0.1:${port}`);
  const masters = await Promise.all(cluster.servers.map(open));
  const bytesOf = (text: unknown): number =>
    (JSON.parse(String(text)) as LoadReport).usage.find(({ name }) => name === 'default')?.bytes ?? 0;
  let [peakBytes, keys] = [0, 0];
  const endMs = performance.now() + seconds * 1000;
  const write = async (valueBytes: number): Promise<void> => {
    const client = await open(cluster.proxies[0]);
    const value = randomBytes(valueBytes);
    while (performance.now() < endMs) {
      const sets = Array.from({ length: 2 ** 19 / valueBytes }, () => ['SET', `shop:${keys++}`, value]);
      const failed = (await client.pipeline(sets)).find((reply) => reply instanceof Error);
      if (failed !== undefined) throw new BenchError(failed.message);
      const reports = await Promise.all(masters.map((master) => master.command('SLOTCACHE', 'LOAD')));
      peakBytes = Math.max(peakBytes, sum(reports, bytesOf));
    }
    await client.close();
  };
  await Promise.all([256, 2048, 16_384, 131_072].map(write));
  await Promise.all([...masters.map((master) => master.close()), cluster.stop()]);
  return [row(`highest memory ÷ the limit, groups: ${groups}`, peakBytes / LIMIT_BYTES, { must: 1.1, aim: 1.03 })];
}
