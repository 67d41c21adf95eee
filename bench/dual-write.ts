/**
 * A move from a redis-server into a cluster: how fast the mirror copies, and what clients notice.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { realTimers } from '../src/base';
import { Client } from '../src/net';
import { BenchError, run, ServerProcess, type Program } from './processes';
import { CACHE_SERVER, daemon, REDIS_SERVER } from './programs';
import { redisBenchmark } from './redis-benchmark';
import { circumstances, figure, median, row, type Options, type Report } from './table';

const HOST = '127.0.0.1';
const SWITCHES = 20;
const WRITERS = 4;

export async function benchDualWrite(options: Options): Promise<Report> {
  const started: ServerProcess[] = [];
  const start = async (program: Program) => started[started.push(await ServerProcess.start(program)) - 1];
  try {
    const config = await start(daemon('cache-config', '--port'));
    const follows = ['--config-servers', `${HOST}:${config.port}`];
    const mirror = await start(daemon('cache-mirror', '--metrics-port', ...follows));
    const operator = await connectTo(config);
    await operator.command('HELLO', 3);
    for (const group of [1, 2]) {
      const { port } = await start(daemon('cache-server', '--port', '--save', '', ...follows));
      await operator.command('GROUP', 'CREATE', group);
      await operator.command('GROUP', 'ADD', group, HOST, port);
    }
    await operator.command('SLOTS', 'SPREAD', 1, 2);
    const move = new Move(
      operator,
      config,
      mirror,
      await start(daemon('cache-proxy', '--port', ...follows)),
      await start(REDIS_SERVER),
    );
    return {
      name: 'dualwrite',
      title: 'cache-mirror: from a redis-server into two cache-servers',
      method: [
        `Values of 100 bytes. All processes share the cores. Switches and latency: ${WRITERS} clients that each send one INCR after the other.`,
        ...(await circumstances([CACHE_SERVER, REDIS_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: [
        ...(await move.copy(options.quick ? 100_000 : 1_000_000)),
        ...(await move.switchUnderLoad()),
        ...(await move.freeze()),
      ],
    };
  } finally {
    for (const each of started.reverse()) await each.kill();
  }
}

function connectTo({ port }: ServerProcess): Promise<Client> {
  return Client.connect({ host: HOST, port }, realTimers);
}

class Move {
  private increments = 0;

  constructor(
    private readonly operator: Client,
    private readonly config: ServerProcess,
    private readonly mirror: ServerProcess,
    private readonly proxy: ServerProcess,
    private readonly source: ServerProcess,
  ) {}

  async copy(requests: number): Promise<string[][]> {
    const fill = () =>
      redisBenchmark(this.source.port, { words: ['-t', 'set', '-d', '100'], pipeline: 64, requests, range: 2e9 });
    const timed = async (title: string, keys: number, work: () => Promise<unknown>) => {
      const [startMs, cpuBefore] = [performance.now(), this.mirror.cpuMicros()];
      await work();
      return [
        row(`${title}, keys/s`, (1000 * keys) / (performance.now() - startMs), null),
        row('… CPU of the mirror per key, µs', (this.mirror.cpuMicros() - cpuBefore) / keys, null),
      ];
    };
    await fill();
    await this.operator.command('DUALWRITE', 'START', 'FROM', `${HOST}:${this.source.port}`);
    await this.until('state', 'copying');
    return [
      ...(await timed(`first copy of ${figure(requests)} keys`, requests, () => this.until('state', 'following'))),
      ...(await timed('verification', requests, () => this.verify())),
      ...(await timed('a burst of as many new keys', requests, () => fill().then(() => this.until('queued', 0)))),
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
    return run(
      process.execPath,
      ['dist/bin/cachectl.js', '--servers', `${HOST}:${this.config.port}`, 'dualwrite', 'verify'],
      '',
    );
  }

  private async shown(field: string): Promise<unknown> {
    return ((await this.operator.command('DUALWRITE', 'SHOW')) as Map<unknown, unknown>).get(field);
  }

  private async until(field: string, value: unknown): Promise<void> {
    while ((await this.shown(field)) !== value) await sleep(50);
  }
}
