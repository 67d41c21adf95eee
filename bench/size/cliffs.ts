/**
 * Searches for cliffs: jobs whose cost for each element, or whose longest turn, grows with the size of the data.
 *
 * Each shape of data (shapes.ts) goes through each job at two sizes. The jobs that destroy the data work on copies, which
 * the synchronisation and the load have made.
 */
import { copyFileSync } from 'node:fs';
import { join } from 'node:path';
import { assert, MIB, sum } from '../../src/base';
import type { Cluster } from '../../test/harness/cluster';
import { askOf, connectResp3, type Node } from '../../test/harness/node';
import { sleep, until } from '../../test/harness/until';
import { gauged, newCluster } from '../managed-groups';
import { RUN_MS_MAX, stopAll } from '../processes';
import { CACHE_SERVER } from '../programs';
import { circumstances, figure, type Options, type Report, type Table } from '../table';
import { addProbe, takeTurns } from '../turns';
import { numberOf, untilField } from './fields';
import { restartsAfterHistories } from './histories';
import { SHAPES, type Shape } from './shapes';
import { below, writeDuring } from './writer';

const JOBS = ['save', 'rewrite', 'dump', 'synchronise', 'load', 'move', 'compress', 'expire', 'evict'] as const;
type Job = (typeof JOBS)[number];
type Costs = Record<Job, { cpuMicros: number; turnMs: number; extraBytes: number; evicted: number }>;

const WRITES_PER_SECOND = 5000;
const SAMPLE_EVERY_MS = 20;
const FLAGS = [
  '--save',
  '',
  '--enable-debug-command',
  'yes',
  '--maxmemory-policy',
  'allkeys-lru',
  '--value-compression',
  'no',
];
const EXPIRE_SOME = `local page = redis.call('SCAN', ARGV[1], 'COUNT', 10000)
  for _, key in ipairs(page[2]) do redis.call('PEXPIRE', key, 1) end
  return page[1]`;

export async function benchCliffs(options: Options): Promise<Report> {
  const n = options.quick ? 20_000 : 100_000;
  const results: [name: string, small: Costs, large: Costs][] = [];
  for (const [name, shape] of Object.entries(SHAPES)) {
    if (options.only?.some((text) => name.includes(text)) === false) continue;
    console.error(name);
    results.push([name, await new Trial(shape, n).run(), await new Trial(shape, 10 * n).run()]);
  }
  const table = (title: string, cell: (large: Costs[Job], small: Costs[Job]) => string): Table => ({
    columns: [title, ...JOBS],
    rows: results.map(([name, small, large]) => [name, ...JOBS.map((job) => cell(large[job], small[job]))]),
  });
  const evicted = sum(results, ([, , large]) => sum(JOBS, (job) => (job === 'evict' ? 0 : large[job].evicted)));
  return {
    name: 'cliffs',
    title: 'Shapes of data in the jobs of a node',
    method: [
      `${figure(10 * n)} elements; the first table compares them with ${figure(n)}. An element of the string is 64 bytes. CPU is that of sender and receiver, with their clients' commands and with compilation, which weighs more at the smaller size. The CPU of a load includes the start of the process; its turns count from when the file is opened.`,
      `${figure(WRITES_PER_SECOND)} changes a second go on during all jobs but load, expire and evict. Extra memory is the peak of a process above what it has before and after the job.`,
      `The master is 90 % full under allkeys-lru and \`maxmemory auto\`, unless its data are under 16 MiB. Keys that were evicted during other jobs than evict: ${evicted}.`,
      'In the last table, a node with 600 MB loses about two thirds of them, and gets a `memory-limit` of 480 MiB. It is ended as soon as it is below that limit, and starts with it.',
      ...(await circumstances([CACHE_SERVER], options)),
    ],
    ...table('CPU per element, large ÷ small', (large, small) => figure(large.cpuMicros / 10 / small.cpuMicros, 2)),
    details: [
      table('CPU per element, µs', ({ cpuMicros }) => figure(cpuMicros / (10 * n), 2)),
      table('longest turn, ms of CPU', ({ turnMs }) => figure(turnMs)),
      table('extra memory, MiB', ({ extraBytes }) => figure(extraBytes / MIB)),
      await restartsAfterHistories(options),
    ],
  };
}

class Trial {
  private readonly cluster: Cluster = newCluster({ groups: [1, 1], owners: [1], serverFlags: FLAGS });
  private readonly costs = {} as Costs;

  constructor(
    private readonly shape: Shape,
    private readonly n: number,
  ) {}

  async run(): Promise<Costs> {
    const { cluster } = this;
    const [master, target] = cluster.servers;
    const [replica, restarted] = ['replica', 'restarted'].map((name) => cluster.newNode('server', name, FLAGS));
    [master, target, replica, restarted].forEach(addProbe);
    await Promise.all([cluster.start(), replica.start()]);
    await this.fill(master);
    const [proxy] = cluster.proxies;
    const task = (node: Node, line: string, field: string, value: string) => async () => {
      await askOf(node, line.split(' '));
      await untilField(node, field, value);
    };
    await this.measure('save', [master], master, task(master, 'BGSAVE', 'rdb_bgsave_in_progress', '0'));
    await this.measure('rewrite', [master], master, task(master, 'BGREWRITEAOF', 'aof_rewrite_in_progress', '0'));
    await this.measure('dump', [master], master, () => cluster.cachectl('backups', 'create', join(proxy.dir, 'dump')));
    const follow = task(replica, `REPLICAOF 127.0.0.1 ${master.port}`, 'master_link_status', 'up');
    await this.measure('synchronise', [master, replica], master, follow);
    await askOf(replica, ['REPLICAOF', 'NO', 'ONE']);
    copyFileSync(join(master.dir, 'dump.rdb'), join(restarted.dir, 'dump.rdb'));
    this.costs.load = await measureLoad(restarted);
    await this.measure('move', [master, target], proxy, () => cluster.move('0-1023', 2, RUN_MS_MAX));
    await this.measure('compress', [replica], replica, () => settle(replica, 'CONFIG SET value-compression yes'));
    await expireAll(replica);
    await this.measure('expire', [replica], null, () => empty(replica, 'DEBUG SET-ACTIVE-EXPIRE 1'));
    await this.measure('evict', [restarted], null, () => settle(restarted, 'CONFIG SET maxmemory 1kb'));
    stopAll();
    return this.costs;
  }

  private async fill(master: Node): Promise<void> {
    const client = await connectResp3(master);
    await this.shape.make(client, this.n);
    const wantedBytes = Math.max(16 * MIB, await numberOf(master, 'used_memory_dataset')) / 0.9;
    // The limit approaches the wanted one from above, so that nothing is evicted on the way.
    for (let limit = 2 * wantedBytes + 300 * MIB, excess = Infinity; excess > MIB; limit -= excess) {
      await client.command('CONFIG', 'SET', 'memory-limit', Math.round(limit), 'maxmemory', 'auto');
      excess = (await numberOf(master, 'maxmemory')) - wantedBytes;
    }
    assert((await numberOf(master, 'evicted_keys')) === 0, 'the data fit into their limit');
    await client.close();
  }

  /** @param written the node to which a client writes meanwhile */
  private async measure(job: Job, nodes: Node[], written: Node | null, work: () => Promise<unknown>): Promise<void> {
    console.error(`  ${job} of ${figure(this.n)}`);
    const servers = nodes.map(gauged);
    const cpuMicros = (): number => sum(servers, (server) => server.cpuMicros());
    const resident = (): number[] => servers.map((server) => server.residentBytes());
    const client = await connectResp3(written ?? nodes[0]);
    const evictedBefore = await numberOf(nodes[0], 'evicted_keys');
    await Promise.all(servers.map(takeTurns));
    const samples = [resident()];
    const sampling = setInterval(() => samples.push(resident()), SAMPLE_EVERY_MS);
    const microsBefore = cpuMicros();
    const rate = written === null ? 0 : WRITES_PER_SECOND;
    await writeDuring(client, rate, () => this.shape.write(below(this.n)), work).finally(() => clearInterval(sampling));
    const usual = resident().map((bytes, i) => Math.max(bytes, samples[0][i]));
    this.costs[job] = {
      cpuMicros: cpuMicros() - microsBefore,
      turnMs: Math.max(...(await Promise.all(servers.map(takeTurns))).map((turns) => turns.at(-1)!)),
      extraBytes: Math.max(0, ...samples.flatMap((sample) => sample.map((bytes, i) => bytes - usual[i]))),
      evicted: (await numberOf(nodes[0], 'evicted_keys')) - evictedBefore,
    };
    await client.close();
  }
}

/** A load begins before the node answers. So it counts from the start of the process. */
async function measureLoad(node: Node): Promise<Costs[Job]> {
  await node.start();
  await untilField(node, 'loading', '0');
  return {
    cpuMicros: gauged(node).cpuMicros(),
    turnMs: (await takeTurns(gauged(node))).at(-1)!,
    extraBytes: Math.max(0, node.process.peakBytes - gauged(node).residentBytes()),
    evicted: await numberOf(node, 'evicted_keys'),
  };
}

/** Sends a command, and waits until the data have stopped shrinking. */
async function settle(node: Node, line: string): Promise<void> {
  await askOf(node, line.split(' '));
  const isSteady = async (): Promise<boolean> => {
    const before = await numberOf(node, 'used_memory_dataset');
    await sleep(line.includes('compression') ? 1500 : 300);
    return (await numberOf(node, 'used_memory_dataset')) >= 0.999 * before;
  };
  await until(line, isSteady, RUN_MS_MAX);
}

async function empty(node: Node, line: string): Promise<void> {
  await askOf(node, line.split(' '));
  await until('no key is left', async () => (await askOf(node, ['DBSIZE'])) === 0, RUN_MS_MAX);
  await settle(node, line);
}

async function expireAll(node: Node): Promise<void> {
  await askOf(node, ['DEBUG', 'SET-ACTIVE-EXPIRE', 0]);
  let cursor = '0';
  do cursor = String(await askOf(node, ['EVAL', EXPIRE_SOME, 0, cursor]));
  while (cursor !== '0');
}
