/**
 * What do the ways of `openRedis` cost? Its options stand beside a plain ioredis, and `slotcache run` beside HAProxy.
 */
import { Redis } from 'ioredis';
import { openRedis } from 'slotcache/cache';
import { Child } from '../test/harness/child';
import { profile } from './basket/datasets';
import { CpuMeter, ServerProcess } from './processes';
import { CACHE_SERVER } from './programs';
import { haproxy } from './rates/production';
import { RANDOM, redisBenchmark } from './redis-benchmark';
import { circumstances, figure, median, type Options, type Report } from './table';

const CASES = [
  { name: 'GET of 170 B, one at a time', words: ['GET', 'short'], clients: 1, pipeline: 1, requests: 6000 },
  { name: 'GET of 170 B, 50 at a time', words: ['GET', 'short'], clients: 50, pipeline: 1, requests: 20_000 },
  {
    name: 'SET of 170 B, 50 at a time',
    words: ['SET', RANDOM, profile(170)],
    clients: 50,
    pipeline: 1,
    requests: 20_000,
  },
  {
    name: 'SET of 170 B in pipelines of 16',
    words: ['SET', RANDOM, profile(170)],
    clients: 10,
    pipeline: 16,
    requests: 80_000,
  },
  { name: 'LRANGE of 100', words: ['LRANGE', 'list', '0', '-1'], clients: 10, pipeline: 1, requests: 6000 },
  { name: 'GET of 45 KB', words: ['GET', 'long'], clients: 10, pipeline: 1, requests: 4000 },
  { name: 'SET of 45 KB', words: ['SET', 'long', profile(45_000)], clients: 10, pipeline: 1, requests: 3000 },
];
type Case = (typeof CASES)[number];
type Side = { readonly meter: CpuMeter; readonly send: (each: Case) => Promise<unknown> };

export async function benchUrl(options: Options): Promise<Report> {
  const [warmUps, rounds] = options.quick ? [1, 1] : [3, 11];
  const server = await ServerProcess.start(CACHE_SERVER);
  const url = `redis://127.0.0.1:${server.port}`;
  const balancer = await ServerProcess.start(haproxy(server.port));
  const shows = [process.execPath, '-e', 'console.log(process.env.REDIS_URL); setTimeout(() => {}, 2e6)'];
  const command = [process.execPath, 'dist/bin/slotcache.js', 'run', '--project', 'bench', '--', ...shows];
  const relay = new Child(command, { env: { SLOTCACHE_URL: url } });
  await relay.says(/redis:.*\n/);
  const { password, port } = new URL(relay.stdout);
  await using redis = await openRedis({ project: 'bench', url });
  const clients = [new Redis(redis.ioredis), new Redis(url)];
  await clients[1]
    .pipeline()
    .mset('short', profile(170), 'long', profile(45_000))
    .rpush('list', ...Array.from({ length: 100 }, (_, i) => `entry number ${i}`))
    .exec();
  const pairs: Side[][] = [
    clients.map((client) => ({ meter: new CpuMeter(process.pid), send: (each) => calls(client, each) })),
    [
      { meter: new CpuMeter(relay.pid), send: benchmark(Number(port), '-a', password) },
      { meter: new CpuMeter(balancer.pid), send: benchmark(balancer.port) },
    ],
  ];
  const rows: string[][] = [];
  for (const each of CASES) {
    if (options.only?.some((text) => each.name.includes(text)) === false) continue;
    const cells: string[] = [];
    for (const sides of pairs) {
      const micros: number[][] = [[], []];
      for (let turn = -2 * warmUps; turn < 2 * rounds; turn++) {
        const { meter, send } = sides[turn & 1];
        const before = meter.micros();
        await send(each);
        if (turn >= 0) micros[turn & 1].push((meter.micros() - before) / each.requests);
      }
      cells.push(figure(median(micros[0]), 1), figure(median(micros[0].map((ours, i) => ours / micros[1][i])), 2));
    }
    rows.push([each.name, ...cells]);
    console.error(rows.at(-1)!.join('  '));
  }
  for (const client of clients) client.disconnect();
  relay.child.kill('SIGTERM');
  await Promise.all([relay.ended, balancer.kill(), server.kill()]);
  return {
    name: 'url',
    title: 'The ways of openRedis, beside a plain ioredis and HAProxy',
    method: [
      'All lead to one server without TLS. For ioredis, CPU is that of the application, which has one connection. For `slotcache run` and HAProxy it is that of their process, and the load comes from redis-benchmark.',
      `A figure is the median of ${rounds} rounds, in which the two sides take turns.`,
      ...(await circumstances([CACHE_SERVER, haproxy(0)], options)),
    ],
    columns: ['µs of CPU', '`redis.ioredis`', '÷ plain', '`slotcache run`', '÷ HAProxy'],
    rows,
  };
}

function benchmark(port: number, ...flags: string[]): Side['send'] {
  return (each) => redisBenchmark(port, { ...each, range: 1000, words: [...flags, ...each.words] });
}

function calls(client: Redis, { clients, pipeline, requests, words: [name, ...rest] }: Case): Promise<unknown> {
  const batch = Array.from({ length: pipeline }, () => [name.toLowerCase(), ...rest]);
  const loop = async (): Promise<void> => {
    for (let left = requests / clients / pipeline; left > 0; left--)
      await (pipeline === 1 ? client.call(name, rest) : client.pipeline(batch).exec());
  };
  return Promise.all(Array.from({ length: clients }, loop));
}
