/**
 * A move from a redis-server into a cluster: how fast the mirror copies, and what clients notice.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { realTimers, sum } from '../src/base';
import { Client } from '../src/net';
import type { Cluster } from '../test/harness/cluster';
import { connectResp3 } from '../test/harness/node';
import { until } from '../test/harness/until';
import { gauged, newCluster } from './managed-groups';
import { BenchError, RUN_MS_MAX, ServerProcess, stopAll } from './processes';
import { CACHE_SERVER, daemon, REDIS_SERVER } from './programs';
import { redisBenchmark } from './redis-benchmark';
import { circumstances, figure, median, row, type Options, type Report, type Target } from './table';

const HOST = '127.0.0.1';
const SWITCHES = 20;
const WRITERS = 4;
const COPY_RATE: Target = { must: 100_000, aim: 150_000 };

export async function benchDualWrite(options: Options): Promise<Report> {
  const cluster = await newCluster({ groups: [1, 1] }).start();
  try {
    const move = new Move(
      await connectResp3(cluster.configs[0]),
      cluster,
      await ServerProcess.start(daemon('cache-mirror', '--metrics-port', ...cluster.follows)),
      gauged(cluster.proxies[0]),
      await ServerProcess.start(REDIS_SERVER),
      cluster.servers.map(gauged),
    );
    return {
      name: 'dualwrite',
      title: 'cache-mirror: from a redis-server into two cache-servers',
      method: [
        `Values of 100 bytes. All processes share the cores. Switches and latency: ${WRITERS} clients that each send one INCR after the other.`,
        'The peer is SCAN with MIGRATE COPY of 1,000 keys at a time, which follows no changes.',
        ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        ...(await move.copy(options.quick ? 100_000 : 1_000_000)),
        ...(await move.copyLarge(options.quick ? 200_000 : 800_000)),
        ...(await move.switchUnderLoad()),
        ...(await move.freeze()),
      ],
    };
  } finally {
    await cluster.stop();
    stopAll();
  }
}

function connectTo({ port }: ServerProcess): Promise<Client> {
  return Client.connect({ host: HOST, port }, realTimers);
}

class Move {
  private increments = 0;

  constructor(
    private readonly operator: Client,
    private readonly cluster: Cluster,
    private readonly mirror: ServerProcess,
    private readonly proxy: ServerProcess,
    private readonly source: ServerProcess,
    private readonly targets: readonly ServerProcess[],
  ) {}

  async copy(requests: number): Promise<string[][]> {
    const fill = () =>
      redisBenchmark(this.source.port, { words: ['-t', 'set', '-d', '100'], pipeline: 64, requests, range: 2e9 });
    await fill();
    const peer = await this.migrate(requests);
    await this.operator.command('DUALWRITE', 'START', 'FROM', `${HOST}:${this.source.port}`);
    await this.untilShown('state', 'copying');
    return [
      ...(await this.timed(
        `first copy of ${figure(requests)} keys`,
        requests,
        () => this.untilShown('state', 'following'),
        COPY_RATE,
      )),
      peer,
      ...(await this.timed('verification', requests, () => this.verify())),
      ...(await this.timed('a burst of as many new keys', requests, () =>
        fill().then(() => this.untilShown('queued', 0)),
      )),
    ];
  }

  async copyLarge(members: number): Promise<string[][]> {
    const source = await connectTo(this.source);
    const targets = await Promise.all(this.targets.map(connectTo));
    let longestMs = 0;
    const awaitCopy = async (key: string) => {
      for (let counts: unknown[] = []; !counts.includes(members); await sleep(2)) {
        const askedMs = performance.now();
        // The target that does not own the key answers with an error.
        counts = (await Promise.all(targets.map((target) => target.pipeline([['ZCARD', key]])))).flat();
        longestMs = Math.max(longestMs, performance.now() - askedMs);
      }
    };
    for (let at = 0; at < members; at += 1000)
      await source.command(
        'ZADD',
        'filled',
        ...Array.from({ length: 1000 }, (_, i) => [at + i, `member:${at + i}`]).flat(),
      );
    await awaitCopy('filled');
    longestMs = 0;
    const startMs = performance.now();
    await source.command('RENAME', 'filled', 'large');
    await awaitCopy('large');
    return [
      row(`copy of a sorted set of ${figure(members)} members, ms`, performance.now() - startMs, null),
      row('… longest wait for a cache-server, ms', longestMs, null),
    ];
  }

  async switchUnderLoad(): Promise<string[][]> {
    const [stalls, lags]: number[][] = [[], []];
    for (let i = 0; i < SWITCHES; i++) {
      const latencies = await this.latenciesDuring(async () => {
        await sleep(300);
        lags.push(Number(await this.shown('lag-ms')));
        await this.operator.command('DUALWRITE', 'SET-MODE', i % 2 === 0 ? 'target-first' : 'source-first');
      });
      stalls.push(Math.max(...latencies));
    }
    const client = await connectTo(this.proxy);
    const counts = await Promise.all(Array.from({ length: 1000 }, (_, i) => client.command('GET', `count:${i}`)));
    if (counts.reduce((sum: number, count) => sum + Number(count), 0) !== this.increments)
      throw new BenchError('a switch has lost writes');
    return [
      row('lag, ms (median)', median(lags), null),
      row('longest wait of a client in a switch, ms (median)', median(stalls), null),
      row(`… worst of ${SWITCHES}`, Math.max(...stalls), { must: 200, aim: 200 }),
    ];
  }

  async freeze(): Promise<string[][]> {
    await this.operator.command('DUALWRITE', 'SET-MODE', 'target-first');
    const calm = median(await this.latenciesDuring(() => sleep(3000)));
    await (await connectTo(this.source)).command('CLIENT', 'PAUSE', 3000);
    const frozen = median(await this.latenciesDuring(() => sleep(3000)));
    await this.verify();
    return [row('median latency while the other side is frozen ÷ before', frozen / calm, { must: 1.1, aim: 1 })];
  }

  private async timed(title: string, keys: number, work: () => Promise<unknown>, rate: Target | null = null) {
    const parts = Object.entries({ mirror: [this.mirror], source: [this.source], target: this.targets });
    const cpuMicros = () => parts.map(([, processes]) => sum(processes, (each) => each.cpuMicros()));
    const before = cpuMicros();
    const startMs = performance.now();
    await work();
    return [
      row(`${title}, keys/s`, (1000 * keys) / (performance.now() - startMs), rate),
      ...cpuMicros().map((micros, i) =>
        row(`… CPU of the ${parts[i][0]} per key, µs`, (micros - before[i]) / keys, null),
      ),
    ];
  }

  private async migrate(keys: number): Promise<string[]> {
    const source = await connectTo(this.source);
    const target = await ServerProcess.start(REDIS_SERVER);
    try {
      const startMs = performance.now();
      let cursor = '0';
      do {
        const [next, names] = (await source.command('SCAN', cursor, 'COUNT', 1000)) as [string, string[]];
        await source.command('MIGRATE', HOST, target.port, '', 0, 10_000, 'COPY', 'REPLACE', 'KEYS', ...names);
        cursor = next;
      } while (cursor !== '0');
      return row('the peer, into a redis-server, keys/s', (1000 * keys) / (performance.now() - startMs), null);
    } finally {
      await target.kill();
    }
  }

  private async latenciesDuring(work: () => Promise<void>): Promise<number[]> {
    const latencies: number[] = [];
    let isOver = false;
    const writers = Array.from({ length: WRITERS }, async () => {
      const client = await connectTo(this.proxy);
      while (!isOver) {
        const startMs = performance.now();
        await client.command('INCR', `count:${this.increments++ % 1000}`);
        latencies.push(performance.now() - startMs);
      }
      await client.close();
    });
    await Promise.all([...writers, work().finally(() => (isOver = true))]);
    return latencies;
  }

  /** Rejects if a key differs. */
  private verify(): Promise<string> {
    return this.cluster.cachectl('dualwrite', 'verify');
  }

  private async shown(field: string): Promise<unknown> {
    return ((await this.operator.command('DUALWRITE', 'SHOW')) as Map<unknown, unknown>).get(field);
  }

  private async untilShown(field: string, value: unknown): Promise<void> {
    await until(field, async () => (await this.shown(field)) === value, RUN_MS_MAX);
  }
}
