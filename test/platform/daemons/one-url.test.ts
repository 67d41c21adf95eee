/**
 * A shop in Node and a worker in Python go on while masters, proxies and machines are lost. Only their environment differs from
 * place to place. No write runs twice, no job is lost, and each call ends.
 */
import { execFileSync, spawnSync } from 'node:child_process';
import { readlinkSync } from 'node:fs';
import { Redis } from 'ioredis';
import { openRedis } from 'slotcache/cache';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { serversIn } from '../../cache/local';
import { Child, killChildren, READY } from '../../harness/child';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines, type Machine } from '../../harness/machines';
import { insist, sleep, until } from '../../harness/until';
import { Zones } from '../../harness/zones';

const PYTHON = process.env['SLOTCACHE_PYTHON'] ?? '/usr/bin/python3';
const LONG = { timeout: 900_000 };
const WAYS = ['ioredis', 'ioredis5', 'url', 'node-redis', 'add', 'flow', 'worked', 'python'];
const PAUSE_MS_MAX = 6000;
const hasPython = spawnSync(PYTHON, ['-c', 'import redis']).status === 0;
const WORKER = `
import itertools, os, signal, time, redis
client = redis.Redis.from_url(os.environ["REDIS_URL"])
stops = []
signal.signal(signal.SIGTERM, lambda *_: stops.append(1))
for count in itertools.takewhile(lambda _: not stops, itertools.count()):
    try:
        client.rpush("python", f"python-{count}")
        print("python", f"python-{count}", int(1000 * time.time()), flush=True)
    except redis.RedisError:
        pass
    time.sleep(0.005)`;

beforeAll(build);
afterEach(killChildren);

/** A fault may return the step that ends it. */
type Faults = Record<string, (shop: Child) => unknown>;

async function endure(variables: Record<string, string>, faults: Faults): Promise<void> {
  const env = { PATH: process.env['PATH'], ...variables };
  const shop = new Child([process.execPath, 'test/platform/daemons/one-url-shop.mjs'], { env });
  const run = [process.execPath, 'dist/bin/slotcache.js', 'run', '--project', 'shop', '--'];
  const python = new Child([...run, PYTHON, '-c', WORKER], { env });
  const linesOf = (way: string) =>
    Array.from((shop.stdout + python.stdout).matchAll(new RegExp(`^${way} (\\S+) (\\d+)\n`, 'gm')), ([, id, ms]) => ({
      id,
      ms: Number(ms),
    }));
  const untilAllWork = (sinceMs: number) =>
    until(
      'all work again',
      async () => (await sleep(500), WAYS.every((way) => (linesOf(way).at(-1)?.ms ?? 0) > sinceMs)),
    ).catch(() => expect.fail(shop.stderr + python.stderr));
  await untilAllWork(Date.now());
  for (const [name, begin] of Object.entries(faults)) {
    const end = await begin(shop);
    const sinceMs = Date.now();
    await untilAllWork(sinceMs + PAUSE_MS_MAX);
    const pauses = WAYS.map((way) => {
      const times = [sinceMs, ...linesOf(way).flatMap(({ ms }) => (ms > sinceMs ? ms : []))];
      return Math.max(...times.slice(1).map((ms, i) => ms - times[i]));
    });
    console.log(`${name}: ${WAYS.map((way, i) => `${way} ${pauses[i]}`).join(', ')} ms`);
    expect.soft(Math.max(...pauses), name).toBeLessThanOrEqual(PAUSE_MS_MAX);
    if (typeof end === 'function') await end();
  }
  python.child.kill('SIGTERM');
  expect(await python.ended).toEqual({ code: 0, signal: null });
  shop.child.kill('SIGTERM');
  await shop.ended;
  const { failedJobs, stored } = JSON.parse(/^result (.*)/m.exec(shop.stdout)?.[1] ?? expect.fail(shop.stderr));
  const done = [...stored, ...linesOf('worked').map(({ id }) => id)];
  const distinct = new Set(done);
  const lost = WAYS.flatMap(linesOf).filter(({ id }) => !distinct.has(id));
  console.log(`${done.length} writes and jobs, ${linesOf('failed').length} errors`);
  expect({ twice: done.length - distinct.size, lost, failedJobs }).toEqual({ twice: 0, lost: [], failedJobs: 0 });
}

const busy = (shop: Child) => void shop.child.kill('SIGUSR2');

test.skipIf(!hasPython)('at a local server', LONG, async () => {
  const folder = makeFolder();
  const kill = () => void process.kill(serversIn(folder)[0], 'SIGKILL');
  onTestFinished(() => serversIn(folder).forEach((pid) => process.kill(pid)));
  await endure({ SLOTCACHE_DIR: folder }, { kill, busy, 'second kill': kill });
});

test.skipIf(!hasPython || Zones.reasonAgainst() !== null).each([
  ['--direct', 1],
  ['--sentinel', 1],
  ['--direct', 2],
])('on three machines, with %s and %d groups', LONG, async (flag, groups) => {
  const zones = Zones.make(3);
  onTestFinished(() => zones.dispose());
  const work = async (machines: Machine[]) => {
    const [first] = machines;
    if (groups > 1) await first.cachectl('shape', '--groups', String(groups));
    const variables = Object.fromEntries(
      (await first.cachectl('url', flag))
        .trim()
        .split('\n')
        .map((line) => line.split('=')),
    );
    /** In the worst case, the machine that the clients use also has the master and the leader. */
    const aim = async (): Promise<number> => {
      await first.untilHealthy();
      const client = await first.connect();
      const [host] = (await client.command(
        'SENTINEL',
        'GET-MASTER-ADDR-BY-NAME',
        variables.CACHE_MASTER_NAME,
      )) as string[];
      await client.close();
      if (!(await first.cachectl('groups')).includes(`${host}:7001 master`))
        await insist('the master moves', () => first.cachectl('groups', 'switch', '1', '--to', `${host}:7001`));
      const at = machines.findIndex((each) => each.host === host);
      await first.cachectl('configs', 'leader', String(at + 1));
      await sleep(5000);
      await first.untilHealthy();
      return at;
    };
    const killIn = (folder: string) => async () => {
      const pids = machines[await aim()].pids.filter((pid) =>
        readlinkSync(`/proc/${pid}/cwd`).includes(`/nodes/${folder}`),
      );
      expect(pids).not.toEqual([]);
      for (const pid of pids) process.kill(pid, 'SIGKILL');
    };
    await endure(variables, {
      'killed master': killIn('group-1'),
      'killed proxy': killIn('proxy'),
      busy,
      async 'killed machine'() {
        const machine = machines[await aim()];
        machine.crash();
        return () => machine.start();
      },
      async 'silent machine'() {
        const zone = zones.all[await aim()];
        zone.cut();
        return () => zone.mend();
      },
    });
    await first.untilHealthy();
    const larger = ['shape', '--groups', '3', '--dry-run'];
    await expect(first.cachectl(...larger)).rejects.toThrow('database 0 is whole, so it has the room of one group');
    expect(await first.cachectl(...larger, '--force')).toContain('the shape becomes');
  };
  await withMachines(makeFolder(), work, [], zones.all);
});

test.skipIf(Zones.reasonAgainst() !== null)(
  'one silent connection behind an address that answers is found',
  LONG,
  async () => {
    const zones = Zones.make(1);
    onTestFinished(() => zones.dispose());
    const [zone] = zones.all;
    const server = new Child([
      ...zone.enter,
      process.execPath,
      'dist/bin/cache-server.js',
      '--requirepass',
      'secret',
      '--save',
      '',
    ]);
    await server.says(READY);
    await using redis = await openRedis({ project: 'shop', url: `redis://:secret@${zone.host}:6379` });
    const [writer, waiter, healthy, slow] = [redis.ioredis, redis.url, redis.ioredis, redis.url].map((way) =>
      new Redis(way as string).on('error', () => undefined),
    );
    onTestFinished(() => [writer, waiter, healthy, slow].forEach((client) => client.disconnect()));
    const ports = await Promise.all(
      [writer, waiter].map(async (client) => /addr=[\d.]+:(\d+)/.exec(String(await client.client('INFO')))![1]),
    );
    const calls = [waiter.blpop('jobs', 0)];
    await sleep(500);
    for (const port of ports)
      execFileSync('ip', ['-n', zone.namespace, 'rule', 'add', 'ipproto', 'tcp', 'dport', port, 'blackhole']);
    const sinceMs = Date.now();
    const errors = await Promise.all(
      [...calls, writer.incr('n')].map((call) => call.catch(({ message }) => message.split(' ')[0])),
    );
    expect([errors, await healthy.get('n')]).toEqual([['UNKNOWNOUTCOME', 'UNKNOWNOUTCOME'], '1']);
    expect(Date.now() - sinceMs).toBeLessThan(PAUSE_MS_MAX);

    // A server that runs a long script answers no PING either.
    const script = "redis.call('INCR', 'n') local t = os.clock() while os.clock() - t < 7 do end return 'done'";
    expect([await slow.eval(script, 0), await healthy.get('n')]).toEqual(['done', '2']);
  },
);
