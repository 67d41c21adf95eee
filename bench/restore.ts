/**
 * How long does a restore take, and how long does it keep cache-admin from answering?
 */
import { resolve } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { realTimers } from '../src/base';
import { SimulatedPlatform } from '../src/programs/local/simulated-platform';
import { Client, httpRequest } from '../src/net';
import { cachectl } from './platform';
import { BenchError } from './processes';
import { CACHE_SERVER } from './programs';
import { circumstances, row, type Options, type Report } from './table';

const ASK_EVERY_MS = 10;

export async function benchRestore(options: Options): Promise<Report> {
  const count = options.quick ? 50_000 : 500_000;
  const platform = new SimulatedPlatform({
    programs: resolve('dist/bin'),
    network: '127.0.8',
    hostsPerZone: 1,
    port: 0,
    hostMemory: '8gb',
  });
  try {
    await platform.start();
    await cachectl(platform, 'clusters create old --groups 1 --replicas 0 --configs 1 --proxies 1 --balancers 0 --yes');
    await fill(platform, count);
    await cachectl(platform, 'clusters delete old --yes');
    return {
      name: 'restore',
      title: 'The restore of a backup',
      method: [
        `The backup is in a directory. It has ${count.toLocaleString('en')} strings, and a sorted set and a stream of as many elements. The cluster has one data node and one proxy.`,
        `A stall is the time of an answer to \`GET /live\`, which is sent every ${ASK_EVERY_MS} ms while the data are loaded.`,
        ...(await circumstances([CACHE_SERVER], options)),
      ],
      columns: ['case', 'result', 'must', 'aim', ''],
      rows: await restore(platform),
    };
  } finally {
    await platform.stop();
  }
}

async function fill(platform: SimulatedPlatform, count: number): Promise<void> {
  const url = new URL((await platform.call('GET /clusters/{cluster}/urls', { cluster: 'old' }))[0]);
  const client = await Client.connect({ host: url.hostname, port: Number(url.port) }, realTimers);
  await client.command('AUTH', url.password);
  for (let first = 0; first < count; first += 1000) {
    const numbers = Array.from({ length: 1000 }, (_, i) => first + i);
    await client.command('MSET', ...numbers.flatMap((i) => [`key:${i}`, `value:${i}`]));
    await client.command('ZADD', 'sorted', ...numbers.flatMap((i) => [i, `member:${i}`]));
    await Promise.all(numbers.map((i) => client.command('XADD', 'stream', '*', 'number', i)));
  }
  await client.close();
}

async function restore(platform: SimulatedPlatform): Promise<string[][]> {
  const [backup] = await platform.call('GET /backups');
  const { id, steps } = await platform.call('POST /plans/create', { name: 'new', backup: backup.id });
  const answers = [];
  let task = await platform.call('POST /tasks', { plan: id });
  while (task.state === 'running') {
    const atMs = Date.now();
    await httpRequest(new URL(`${platform.url}/live`));
    answers.push({ atMs, ms: Date.now() - atMs });
    await sleep(ASK_EVERY_MS);
    if (answers.length % 100 === 0) void platform.call('GET /tasks/{id}', { id }).then((now) => (task = now));
  }
  if (task.state !== 'succeeded') throw new BenchError(task.errors.join('\n'));
  const { beganAtMs, endedAtMs } = task.steps[steps.findIndex(({ does }) => does === 'restore')];
  const stalls = answers.filter(({ atMs }) => atMs >= beganAtMs && atMs <= endedAtMs).map(({ ms }) => ms);
  return [
    row('loading the data, s', (endedAtMs - beganAtMs) / 1000, null),
    row('longest stall of cache-admin, ms', Math.max(...stalls), null),
  ];
}
