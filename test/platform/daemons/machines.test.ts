/**
 * Three machines of `slotcache node` with the real programs around them: clients, HAProxy, Prometheus and S3. The clients and
 * the configuration of Prometheus are those that the guides print. Times are printed, not judged.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, readFileSync, renameSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { Child, killChildren } from '../../harness/child';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { Machine, withMachines } from '../../harness/machines';
import { freePort } from '../../harness/ports';
import { insist, sleep, until } from '../../harness/until';
import { Zones } from '../../harness/zones';
import { blocksOf, textOf } from '../../package/installed/pages';
import { hasMinio, startMinio } from './minio';
import { serve } from './prometheus-programs';

const PYTHON = process.env['SLOTCACHE_PYTHON'] ?? '/usr/bin/python3';
const GUIDE = textOf('docs/reference/direct-name.md');
const LONG = { timeout: 900_000 };
const works = (program: string, ...args: string[]): boolean => spawnSync(program, args).status === 0;
const hasClients = Zones.reasonAgainst() === null && works('haproxy', '-v') && works(PYTHON, '-c', 'import redis');

beforeAll(build);
afterEach(killChildren);

/** Each prints the start and the end of every write that has succeeded. */
async function startWriters(machine: Machine): Promise<Record<string, Child>> {
  const variables = (await machine.cachectl('url', '--sentinel', '--direct')).trim().split('\n');
  const env = { PATH: process.env['PATH'], ...Object.fromEntries(variables.map((line) => line.split('='))) };
  const port = freePort();
  const file = join(makeFolder(), 'haproxy.cfg');
  writeFileSync(file, (await machine.cachectl('url', '--haproxy')).replace(':6379', `:${port}`));
  const haproxy = new Child(['haproxy', '-db', '-f', file]);
  expect(await Promise.race([haproxy.ended, sleep(500)]), haproxy.log).toBeUndefined();
  const node = (code: string) =>
    new Child(
      [
        process.execPath,
        '--input-type=module',
        '-e',
        `${code}
    for (;;) {
      const startMs = Date.now();
      await Promise.all([cache].flat().map((each) => each.set('key', 1))).then(() => console.log(startMs, Date.now()), console.warn);
      await new Promise((resolve) => setTimeout(resolve, 20));
    }`,
      ],
      { env },
    );
  const loop = `
import sys, time
while True:
    try:
        start = time.time()
        cache.set("key", 1)
        print(int(1000 * start), int(1000 * time.time()), flush=True)
    except Exception as error:
        print(repr(error), file=sys.stderr)
    time.sleep(0.02)`;
  return {
    'redis-py': new Child([PYTHON, '-c', blocksOf(GUIDE, 'python')[0] + loop], { env }),
    // With three connections, one is at each proxy.
    HAProxy: node(`import Redis from 'ioredis';
      const cache = [1, 2, 3].map(() => new Redis(${port}, '127.0.0.1', { password: process.env.CACHE_PASSWORD }));`),
  };
}

/** Returns how long after `sinceMs` the first write has ended that began then. */
async function resumedAfterMs(writer: Child, sinceMs: number): Promise<number> {
  const find = () => [...writer.stdout.matchAll(/(\d+) (\d+)\n/g)].find(([, start]) => Number(start) > sinceMs);
  const found = await until('a write succeeds', find).catch(() => expect.fail(writer.stderr));
  return Number(found[2]) - sinceMs;
}

test.skipIf(!hasClients).each(['killed', 'cut off'])('writes resume when their machine is %s', LONG, async (fault) => {
  const zones = Zones.make(3);
  onTestFinished(() => zones.dispose());
  const work = async (machines: Machine[]) => {
    const writers = Object.entries(await startWriters(machines[0]));
    for (const [, writer] of writers) await resumedAfterMs(writer, Date.now());
    // The worst case: that machine also has the master and the leader.
    const client = await machines[0].connect();
    const [host] = (await client.command('SENTINEL', 'GET-MASTER-ADDR-BY-NAME', 'mymaster')) as string[];
    await client.close();
    const at = machines.findIndex((each) => each.host === host);
    const [victim, other] = [machines[at], machines[(at + 1) % 3]];
    if (!(await other.cachectl('groups')).includes(`${host}:7001 master`))
      await insist('the master moves', () => other.cachectl('groups', 'switch', '1', '--to', `${host}:7001`));
    await other.cachectl('configs', 'leader', String(at + 1));
    await sleep(5000);
    await other.untilHealthy();

    if (fault === 'killed') victim.crash();
    else zones.all[at].cut();
    const sinceMs = Date.now();
    for (const [name, writer] of writers)
      console.log(`${fault}: ${name} after ${await resumedAfterMs(writer, sinceMs)} ms`);
    await other.child.says(/Failover of group 1 at .*\n/);
    const log = other.child.stdout.trim().split('\n');
    expect(log.map((line) => JSON.parse(line).message).join()).toContain(`has replaced ${host}:7001`);
    expect(readFileSync(join(other.dir, 'nodes/group-1/node.log'), 'utf8')).toMatch(/^\{"pid"/);
    expect(await other.cachectl('url', '--sentinel')).toContain(host);
  };
  await withMachines(makeFolder(), work, ['--log-format', 'json'], zones.all);
});

test.skipIf(!works('prometheus', '--version'))('one configuration of Prometheus follows the groups', LONG, () =>
  withMachines(makeFolder(), async (machines) => {
    const [file, rules, data] = ['prometheus.yml', 'rules.yml', 'data'].map((name) => join(makeFolder(), name));
    const targets = blocksOf(textOf('docs/guides/monitoring.md'), 'yaml')[0].replace(
      /\b[abc](?=:)/g,
      (name) => machines['abc'.indexOf(name)].host,
    );
    writeFileSync(rules, await machines[0].cachectl('alerts', 'rules'));
    writeFileSync(file, `global: { scrape_interval: 4s, evaluation_interval: 1s }\nrule_files: [${rules}]\n${targets}`);
    const url = await serve('prometheus', '/-/ready', [`--config.file=${file}`, `--storage.tsdb.path=${data}`]);
    const ask = async (path: string) => (await (await fetch(`${url}/api/v1/${path}`)).json()) as Record<string, any>;
    const query = (text: string) => ask(`query?query=${encodeURIComponent(text)}`);
    const daemons = async () => {
      const { result } = (await query('count by (daemon) (slotcache_build_info)')).data;
      return Object.fromEntries(result.map(({ metric, value }: any) => [metric.daemon, Number(value[1])]));
    };
    await expect.poll(daemons).toEqual({ config: 3, proxy: 3, 'group-1': 3 });
    await machines[0].cachectl('shape', '--groups', '2');
    await expect.poll(daemons).toEqual({ config: 3, proxy: 3, 'group-1': 3, 'group-2': 3 });
    const { panels } = JSON.parse(await machines[0].cachectl('alerts', 'dashboard'));
    const texts = [
      ...(await ask('rules')).data.groups.flatMap((group: any) => group.rules.map((rule: any) => rule.query)),
      ...panels.flatMap((panel: any) => panel.targets?.[0].expr ?? []),
    ];
    for (const text of texts)
      expect(
        await query(text.replaceAll('$cluster', 'slotcache').replaceAll('$__rate_interval', '1m')),
        text,
      ).toMatchObject({ status: 'success' });
    await machines[0].cachectl('shape', '--groups', '1');
    await expect.poll(daemons).toEqual({ config: 3, proxy: 3, 'group-1': 3 });
  }),
);

async function contentsOf(machine: Machine) {
  const client = await machine.connect();
  const keys = await Promise.all(Array.from({ length: 1000 }, (_, i) => client.command('GET', `key:${i}`)));
  const policy = await client.command('CONFIG', 'GET', 'maxmemory-policy');
  await client.command('AUTH', 'jörg', 'his password');
  await client.command('SELECT', 2);
  const jobs = await client.command('LRANGE', 'jobs', 0, -1);
  await client.close();
  const { common, databases, proxySettings, rules, settings, users } = JSON.parse(await machine.cachectl('view'));
  const kept = [...common, ...proxySettings].map(({ name, value }) => [name, value]);
  const modes = databases.map(({ database, mode }: any) => [database, mode]);
  return {
    keys,
    policy,
    jobs,
    kept,
    modes,
    rules,
    settings,
    users: users.filter((line: string) => !line.startsWith('user default')),
  };
}

test.for(['a directory', 'a bucket'])('new machines restore the last backup from %s', LONG, async (kind, { skip }) => {
  if (kind === 'a bucket' && !hasMinio) skip('minio is missing');
  const folder = makeFolder();
  const settings = kind === 'a bucket' ? (await startMinio()).settings : { 'backup-destination': folder };
  const flags = Object.entries(settings).flatMap(([name, value]) => [`--${name}`, value]);
  const fill = async ([a, b]: Machine[]) => {
    await a.cachectl('slots', 'set-rules', 'cart:*:', '--force');
    await a.cachectl('databases', 'set', '2', 'whole');
    await a.cachectl('users', 'set', 'jörg', '--', 'on', '>his password', '~jobs', '+select', '(~jobs +lrange)');
    for (const words of ['maxmemory-policy allkeys-lru', 'move-batch-slots 32', 'hot-key-rate 777'])
      await a.cachectl('settings', 'set', ...words.split(' '));
    const client = await a.connect();
    await client.pipeline(Array.from({ length: 1000 }, (_, i) => ['SET', `key:${i}`, i]));
    await client.pipeline([
      ['SELECT', 2],
      ['RPUSH', 'jobs', 'x', 'y'],
    ]);
    await client.close();
    await a.child.says(/The backup .* is complete/);
    if (kind === 'a directory') {
      renameSync(folder, `${folder}.away`);
      await until(
        async () => /backup-fails.*cannot use the directory/s.test(await b.cachectl('status')) || sleep(2000),
      );
      renameSync(`${folder}.away`, folder);
    }
    await a.cachectl('settings', 'set', 'backup-keep-last', '1');
    await a.stop(0);
    const sinceMs = Date.now();
    await until(
      'another machine takes over',
      async () => {
        const dumps = JSON.parse(await b.cachectl('backups', 'list', '--json'));
        return (dumps.length === 1 && dumps[0]['at-ms'] > sinceMs) || sleep(2000);
      },
      200_000,
    );
    return { contents: await contentsOf(b), url: await b.url() };
  };
  const lost = await withMachines(makeFolder(), fill, [...flags, '--backup-every', '1m', '--backup-keep', '1m']);
  expect(lost.contents.jobs).toEqual(['x', 'y']);
  const restore = async ([, , c]: Machine[]) => {
    expect(await c.cachectl('backups', 'restore', '--backup', 'latest', '--with-settings')).toContain(
      'restored 1,001 keys',
    );
    expect(await contentsOf(c)).toEqual(lost.contents);
    const client = await c.connect();
    expect(await client.command('AUTH', lost.url.password)).toBe('OK');
    await client.close();
    await c.untilHealthy();
  };
  await withMachines(makeFolder(), restore, [...flags, '--groups', '2']);
});

async function fill(machine: Machine): Promise<() => Promise<unknown>> {
  const keys = Array.from({ length: 1000 }, (_, i) => `key:${i}`);
  const client = await machine.connect();
  await client.pipeline([...keys.map((key) => ['SET', key, 1]), ['WAIT', 2, 10_000]]);
  await client.close();
  return async () => {
    const reader = await machine.connect();
    return reader.command('EXISTS', ...keys).finally(() => reader.close());
  };
}

const configsOf = async (machine: Machine): Promise<{ id: number; role: string; address: string }[]> =>
  JSON.parse(await machine.cachectl('configs', 'list', '--json'));

test('all machines get new addresses, two of them by a swap, and keep their data', LONG, () =>
  withMachines(makeFolder(), async (machines) => {
    const count = await fill(machines[0]);
    const hosts = [machines[1].host, machines[0].host, '127.0.72.9'];
    const pairs = machines.map(({ host }, i) => `${host}=${hosts[i]}`);
    await Promise.all(machines.map((machine) => machine.stop(0)));
    const syncs = machines.map(({ fullSyncs }) => fullSyncs);
    const rename = async ({ dir }: Machine, list: string[]) => {
      const child = new Child([process.execPath, 'dist/bin/slotcache.js', 'node', 'rename', dir, ...list]);
      expect((await child.ended).code, child.log).toBe(0);
    };
    for (const [i, machine] of machines.entries()) {
      Object.assign(machine, { host: hosts[i], flags: ['--peers', hosts.join()] });
      machine.start();
      expect((await machine.child.ended).code).toBe(1);
      expect(machine.child.log).toContain(`slotcache node rename ${machine.dir} ${pairs[i]}`);
      await rename(machine, i === 1 ? pairs.map((pair) => pair.replace(hosts[2], '127.0.72.99')) : pairs);
    }
    for (const machine of machines) machine.start();
    const status = () => machines[0].cachectl('status').catch(String);
    await expect.poll(status, { timeout: 60_000 }).toMatch(/has\s+the\s+list.*127\.0\.72\.99/s);
    expect(await status()).not.toContain('--force');
    await machines[1].stop(0);
    await rename(machines[1], pairs);
    machines[1].start();
    await machines[0].untilHealthy();
    expect([await count(), machines.map(({ fullSyncs }) => fullSyncs)]).toEqual([1000, syncs]);
    for (const machine of machines) await machine.stop(0);
    for (const machine of machines) machine.start();
    await machines[2].untilHealthy();
    expect(await count()).toBe(1000);
  }),
);

test('a clone is refused, a machine outlasts its reset to a snapshot, and only one may stop', LONG, () =>
  withMachines(makeFolder(), async (machines) => {
    const leader = (await configsOf(machines[0])).find(({ role }) => role === 'leader')!;
    const [reset, other] = machines.filter(({ host }) => !leader.address.startsWith(`${host}:`));
    const clone = new Machine(dirname(reset.dir), reset.host, [...reset.flags, '--bind', '127.0.72.8'], []);
    clone.dir = `${reset.dir}-copy`;
    cpSync(reset.dir, clone.dir, { recursive: true, filter: (path) => !path.includes('slotcache.lock') });
    clone.start();
    expect((await clone.child.ended).code).toBe(1);
    expect(clone.child.log).toContain('seems to be a copy');

    const count = await fill(reset);
    await reset.cachectl('settings', 'set', 'hz', '11');
    reset.crash();
    await sleep(1000);
    renameSync(reset.dir, `${reset.dir}-lost`);
    renameSync(clone.dir, reset.dir);
    reset.start();
    await until(async () => (await configsOf(other)).some(({ id, role }) => id >= 100_000 && role === 'voter'));
    await other.untilHealthy();

    const answers = await Promise.allSettled(machines.map((machine) => machine.cachectl('machines', 'ok-to-stop')));
    expect(answers.filter(({ status }) => status === 'fulfilled')).toHaveLength(1);
    other.crash();
    expect(await insist('the others serve', count)).toBe(1000);
  }),
);
