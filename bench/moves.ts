/**
 * Moving slots between groups: the rate, its cost beside MIGRATE, and what clients notice.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import type { Client } from '../src/net';
import { slotOf } from '../src/slots';
import type { Cluster } from '../test/harness/cluster';
import { connectResp3, type Node } from '../test/harness/node';
import { load, NUMBERS_MAX, Template } from './loader';
import { gauged, newCluster } from './managed-groups';
import { BenchError, RUN_MS_MAX, ServerProcess } from './processes';
import { CACHE_SERVER, REDIS_SERVER } from './programs';
import { redisBenchmark } from './redis-benchmark';
import { circumstances, figure, median, row, type Options, type Report } from './table';

const HOST = '127.0.0.1';
const KEY = new Template('SET', 'key:#######', 'v'.repeat(100));
const ALL = '0-1023';
const EIGHTH = '0-127';
const MIGRATE_KEYS = 100;
const ROUNDS = 3;
const READS_PER_MS = 5;
const CALM_MS = 4000;

export async function benchMoves(options: Options): Promise<Report> {
  const keys = options.quick ? 200_000 : 1_000_000;
  const peer = await migrate(keys);
  const cluster = await newCluster({ configs: 3, groups: [1, 1], owners: [1] }).start();
  const stage = new Stage(cluster, await connectResp3(cluster.proxies[0]));
  try {
    const loading = await stage.load(keys);
    return {
      name: 'moves',
      title: 'Moving slots between two groups of cache-servers',
      method: [
        `${figure(keys)} keys with values of 100 bytes. Three config servers, a proxy and the load share the cores with the servers. Rates and CPU last from the request until the source has removed the keys. Rates and CPU at rest are medians of ${ROUNDS} moves of all slots. MIGRATE: one client, ${MIGRATE_KEYS} keys per command, between two redis-servers.`,
        `Traffic: ${READS_PER_MS},000 GET per second through the proxy, medians of ${2 * ROUNDS} moves of an eighth of the slots. Holds: the longest wait of a client that reads a key of one slot without a pause, while that slot moves between groups with a replica each.`,
        ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        ...(await stage.atRest(keys)),
        ...peer,
        ...loading,
        ...(await stage.underTraffic(keys)),
        ...(await stage.saturated()),
        ...(await stage.largeHash(5 * keys)),
        ...(await stage.holds(options.quick ? 30 : 200)),
      ],
    };
  } finally {
    await cluster.stop();
  }
}

async function migrate(keys: number): Promise<string[][]> {
  const servers = [await ServerProcess.start(REDIS_SERVER), await ServerProcess.start(REDIS_SERVER)];
  await load(servers[0].port, KEY, 0, keys, NUMBERS_MAX);
  const client = await connectResp3(servers[0]);
  const [startMs, cpuBefore] = [performance.now(), cpuOf(servers)];
  let cursor = '0';
  do {
    const page = (await client.command('SCAN', cursor, 'COUNT', MIGRATE_KEYS)) as [string, string[]];
    [cursor] = page;
    if (page[1].length > 0) await client.command('MIGRATE', HOST, servers[1].port, '', 0, 5000, 'KEYS', ...page[1]);
  } while (cursor !== '0');
  const rows = [
    row('MIGRATE, keys/s', (1000 * keys) / (performance.now() - startMs), null),
    row('… CPU per key, source + target, µs', (cpuOf(servers) - cpuBefore) / keys, null),
  ];
  for (const server of servers) await server.kill();
  return rows;
}

function cpuOf(servers: readonly ServerProcess[]): number {
  return servers.reduce((sum, server) => sum + server.cpuMicros(), 0);
}

function p99(values: readonly number[]): number {
  return [...values].sort((a, b) => a - b)[Math.floor(0.99 * (values.length - 1))];
}

class Stage {
  private readonly proxy: Node;
  private readonly masters: ServerProcess[];
  private owner = 1;

  constructor(
    private readonly cluster: Cluster,
    private readonly client: Client,
  ) {
    this.proxy = cluster.proxies[0];
    this.masters = cluster.servers.map(gauged);
  }

  async load(keys: number): Promise<string[][]> {
    const cpuBefore = cpuOf(this.masters);
    await load(this.masters[0].port, KEY, 0, keys, NUMBERS_MAX);
    return [row('for scale: CPU of the SET that made a key, µs', (cpuOf(this.masters) - cpuBefore) / keys, null)];
  }

  async atRest(keys: number): Promise<string[][]> {
    const [rates, costs]: number[][] = [[], []];
    for (let round = 0; round < ROUNDS; round++) {
      const cpuBefore = cpuOf(this.masters);
      rates.push((1000 * keys) / (await this.move(ALL)));
      costs.push((cpuOf(this.masters) - cpuBefore) / keys);
    }
    if ((await this.client.command('DBSIZE')) !== keys)
      throw new BenchError('the moves have changed the number of keys');
    return [
      row('at rest, keys/s', median(rates), { must: 150_000, aim: 300_000 }),
      row('… CPU per key, source + target, µs', median(costs), { must: 5, aim: 3 }),
    ];
  }

  async underTraffic(keys: number): Promise<string[][]> {
    const [calms, ratios, rates]: number[][] = [[], [], []];
    for (let round = 0; round < 2 * ROUNDS; round++) {
      await this.readDuring(() => sleep(CALM_MS));
      calms.push(p99(await this.readDuring(() => sleep(CALM_MS))));
      ratios.push(
        p99(await this.readDuring(async () => void rates.push((1000 * keys) / 8 / (await this.move(EIGHTH))))) /
          calms[round],
      );
    }
    return [
      row('p99 of the traffic before the move, ms', median(calms), null),
      row('… during the move ÷ before', median(ratios), { must: 2, aim: 1.5 }),
      row('… keys/s meanwhile', median(rates), null),
    ];
  }

  async saturated(): Promise<string[][]> {
    let isOver = false;
    const writing = (async () => {
      const words = ['SET', '{hot}__rand_int__', 'v'];
      while (!isOver)
        await redisBenchmark(this.proxy.port, { words, requests: 200_000, pipeline: 16, range: 100_000, clients: 20 });
    })();
    await sleep(1000);
    const ms = await this.moveAndBack(slotOf('hot'));
    isOver = true;
    await writing;
    return [row('a slot to which 20 clients write at full speed, s', ms / 1000, null)];
  }

  async largeHash(fields: number): Promise<string[][]> {
    await load(this.proxy.port, new Template('HSET', 'large', 'field:#######', 'value'), 0, fields, NUMBERS_MAX);
    let [ms, count] = [0, 0];
    const waits = await this.repeatDuring(
      () => ['HSET', 'large', `new:${count++}`, 'v'],
      async () => void (ms = await this.moveAndBack(slotOf('large'))),
    );
    if ((await this.client.command('HLEN', 'large')) !== fields + count)
      throw new BenchError('the large hash has lost fields');
    await this.client.command('DEL', 'large');
    return [
      row(`a hash of ${figure(fields)} fields under writes, s`, ms / 1000, null),
      row(
        '… longest wait of its writer, ms',
        waits.reduce((a, b) => Math.max(a, b)),
        null,
      ),
    ];
  }

  async holds(count: number): Promise<string[][]> {
    for (const group of [1, 2]) await this.cluster.addMember(group);
    await this.client.command('SET', 'held', 1);
    await this.client.command('WAIT', 1, 0);
    const longest: number[] = [];
    for (let i = 0; i < count; i++) {
      const waits = await this.repeatDuring(
        () => ['GET', 'held'],
        async () => void (await this.move(String(slotOf('held')))),
      );
      longest.push(waits.reduce((a, b) => Math.max(a, b)));
    }
    return [
      row('hold as a client feels it, ms (median)', median(longest), null),
      row(`… p99 of ${count}`, p99(longest), { must: 50, aim: 25 }),
    ];
  }

  /** Moves slots to the other group. Returns how long that took, ms. */
  private async move(slots: string): Promise<number> {
    const startMs = performance.now();
    this.owner = 3 - this.owner;
    await this.cluster.move(slots, this.owner, RUN_MS_MAX);
    return performance.now() - startMs;
  }

  private async moveAndBack(slot: number): Promise<number> {
    return Math.max(await this.move(String(slot)), await this.move(String(slot)));
  }

  /** The latencies of reads that are sent at a fixed rate, whether earlier ones are answered or not. */
  private async readDuring(work: () => Promise<unknown>): Promise<number[]> {
    const clients = await Promise.all(Array.from({ length: 50 }, () => connectResp3(this.proxy)));
    const latencies: number[] = [];
    let sent = 0;
    const timer = setInterval(() => {
      const startMs = performance.now();
      for (let i = 0; i < READS_PER_MS; i++) {
        const key = `key:${String(Math.floor(Math.random() * NUMBERS_MAX)).padStart(7, '0')}`;
        void clients[sent++ % clients.length]
          .command('GET', key)
          .then(() => latencies.push(performance.now() - startMs));
      }
    }, 1);
    await work().finally(() => clearInterval(timer));
    while (latencies.length < sent) await sleep(10);
    for (const client of clients) await client.close();
    return latencies;
  }

  /** The latencies of commands that one client sends one after the other. */
  private async repeatDuring(next: () => readonly string[], work: () => Promise<void>): Promise<number[]> {
    const latencies: number[] = [];
    let isOver = false;
    const repeat = async (): Promise<void> => {
      while (!isOver) {
        const startMs = performance.now();
        await this.client.command(...next());
        latencies.push(performance.now() - startMs);
      }
    };
    await Promise.all([repeat(), work().finally(() => (isOver = true))]);
    return latencies;
  }
}
