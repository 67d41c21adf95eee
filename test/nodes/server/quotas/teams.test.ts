/**
 * Sessions, BullMQ and a page cache that never stops growing share a cluster, through a failover and a move.
 */
import { randomBytes } from 'node:crypto';
import { Queue, Worker } from 'bullmq';
import { Redis } from 'ioredis';
import { expect, onTestFinished, test } from 'vitest';
import { connect } from 'slotcache';
import { openCache } from 'slotcache/cache';
import { startCluster, type ClusterOptions } from 'slotcache/testing';
import { MIB } from '../../../../src/base';
import type { ProxyNode } from '../../../../src/nodes/proxy';
import { insist, PATIENCE_MS, sleep, until } from '../../../harness/until';
import { IS_FULL_RUN } from '../../../rounds';
import { ctlOf } from '../../mirror/stage';

const LIMIT = 6 * MIB;
const TEAMS = { logins: '~logins:*', pages: '~pages:* ~{pages:*', jobs: '~bull:*' };

async function open(options: ClusterOptions) {
  const cluster = await startCluster({ proxies: 2, configs: 1, proxySettings: { 'hold-timeout': 60_000 }, ...options });
  onTestFinished(() => cluster.stop());
  const ctl = ctlOf(`127.0.0.1:${cluster.node('config 1').port}`);
  for (const [name, keys] of Object.entries(TEAMS))
    expect(await ctl(`users set ${name} -- on >secret ${keys} &* +@all -@admin`)).toMatch(/^0/);
  const optionsOf = (username: string, proxy = 1) => ({
    ...(options.directClients === true ? cluster.sentinelOptions() : { port: cluster.node(`proxy ${proxy}`).port }),
    username,
    password: 'secret',
    maxRetriesPerRequest: null,
  });
  const as = async (name: string, proxy?: number) => {
    const redis = new Redis(optionsOf(name, proxy)).on('error', () => undefined);
    onTestFinished(() => redis.disconnect());
    await insist('the user is known', () => redis.ping());
    return redis;
  };
  const usageOf = async (name: string) =>
    JSON.parse((await ctl('--json users usage')).slice(2)).rows.find((row: { name: string }) => row.name === name);
  return { as, cluster, ctl, optionsOf, usageOf };
}

const WAYS = [
  { groups: 1, directClients: true, by: 'users set' },
  { groups: 3, by: 'users set' },
  { groups: 3, by: 'openCache' },
  ...(IS_FULL_RUN ? [1].flatMap((groups) => ['users set', 'openCache'].map((by) => ({ groups, by }))) : []),
];

test.for(WAYS)(
  'no session and no job is lost or refused: %o',
  { timeout: 4 * PATIENCE_MS },
  async ({ by, ...shape }) => {
    const { as, cluster, ctl, optionsOf, usageOf } = await open({
      ...shape,
      serverSettings: { maxmemory: (24 * MIB) / shape.groups },
    });
    if (by === 'users set') expect(await ctl('users set pages --memory 6mb --when-full evict')).toMatch(/^0/);
    const [logins, pages] = [await as('logins'), await as('pages', 2)];
    await using cache = by === 'openCache' ? await openCache({ name: 'pages', url: cluster.url }) : null;
    const queue = new Queue('{mail}', { connection: optionsOf('jobs') }).on('error', () => undefined);
    const done = new Set<number>();
    const worker = new Worker('{mail}', async ({ data }) => void done.add(data), {
      connection: optionsOf('jobs', 2),
      removeOnComplete: { count: 0 },
      lockDuration: 2000,
      stalledInterval: 1000,
    }).on('error', () => undefined);
    onTestFinished(() => Promise.all([queue.close(), worker.close(true)]).then());
    const refusals: string[] = [];
    // A command that was under way when its master died gets an error, and an application sends it again.
    const surely = async (send: () => Promise<unknown>): Promise<unknown> =>
      send().catch((error: Error) =>
        /OOM/.test(error.message) ? refusals.push(error.message) : sleep(20).then(() => surely(send)),
      );
    let [rounds, isOver] = [0, false];
    const working = (async () => {
      for (; !isOver; rounds++) {
        const setPage = (key: string) =>
          cache?.set(key, randomBytes(8000)) ?? pages.set(`pages:${key}`, randomBytes(8000), 'EX', 9000);
        await Promise.all([
          surely(() => logins.set(`logins:${rounds}`, randomBytes(200), 'EX', 900)),
          surely(() => queue.add('send', rounds)),
          ...Array.from({ length: 16 }, (_, i) => surely(() => setPage(`${rounds}.${i}`))),
        ]);
      }
    })();
    const goOn = async (count: number) => {
      const before = rounds;
      await until('more rounds', () => rounds >= before + count, PATIENCE_MS);
      if (cache === null) expect((await usageOf('pages')).bytes / LIMIT).toBeLessThan(1.1);
    };
    try {
      await goOn(250);
      await cluster.kill(`${cluster.groupOf('{mail}')} master`);
      await cluster.settled(PATIENCE_MS);
      await goOn(100);
      await cluster.restart();
      if (shape.groups > 1) {
        await cluster.control('SLOTS', 'MOVE', Array.from({ length: 100 }, (_, i) => i).join(), 3);
        const { router } = cluster.node('proxy 1').node as ProxyNode;
        await until(
          'the move ends',
          () => router.view.slotsOf(3).some((slot) => slot === 99) && router.view.moves.length === 0,
        );
      }
      await goOn(100);
    } finally {
      isOver = true;
      await working;
    }
    expect(refusals).toEqual([]);
    expect(await logins.exists(Array.from({ length: rounds }, (_, i) => `logins:${i}`))).toBe(rounds);
    await until('all jobs are done', () => done.size === rounds, PATIENCE_MS);
  },
);

test('the groups refuse together, and status and users name the user', async () => {
  const { as, ctl, usageOf } = await open({ groups: 3, replicas: 0 });
  expect(await ctl('users set logins --memory 2mb --when-full refuse --connections 5')).toMatch(/^0/);
  const logins = await as('logins');
  let refusal = '';
  for (let i = 0; refusal === ''; i++)
    await logins.set(`logins:${i}`, randomBytes(950)).catch((error) => (refusal = error.message));
  expect(refusal).toContain("OOM the limit 'memory' of the user logins");
  const { bytes, connections } = await usageOf('logins');
  expect([Math.round(bytes / 2 ** 21 / 0.05), connections]).toEqual([20, 1]);
  await expect
    .poll(() => ctl('status'), { timeout: PATIENCE_MS })
    .toMatch(/user-memory-low.*users set logins --memory SIZE/s);
  expect(await ctl('users')).toMatch(/memory=2mb when-full=refuse connections=5.*\nlogins /s);
  expect(await ctl('users set logins --memory 1mb')).toMatch(/^[1-9].*must be deleted before it can write again/s);
  expect(await ctl('url --user logins')).toMatch(/\nredis:\/\/logins:PASSWORD@127\.0\.0\.1:\d+$/);
  expect(await ctl('users set lugins --memory 1mb')).toMatch(/^[1-9].*there is no user lugins/);
});

test('what the other groups had under a former limit does not count for a new one', async () => {
  const { as, cluster, ctl, usageOf } = await open({ groups: 3, replicas: 0 });
  const pages = await as('pages');
  const write = (count: number) =>
    Promise.all(Array.from({ length: count }, (_, i) => pages.set(`pages:${i}`, randomBytes(950))));
  await ctl('users set pages --memory 20mb --when-full evict');
  await write(9000);
  await ctl('users set pages --memory none');
  await cluster.settled();
  await (await connect(cluster.url)).command('FLUSHALL');
  await write(500);
  await ctl('users set pages --memory 1mb');
  await write(500);
  expect(await usageOf('pages')).toMatchObject({ keys: 500, evictedKeys: 0, limitBytes: MIB });
});

test('keys that cannot be evicted raise memory-low before a write fails', async () => {
  const { as, ctl } = await open({
    groups: 1,
    replicas: 0,
    serverSettings: { maxmemory: 8 * MIB, 'maxmemory-policy': 'volatile-lru' },
  });
  const logins = await as('logins');
  await logins.set('logins:0', randomBytes(20_000));
  const count = (0.93 * 8 * MIB) / (await logins.memory('USAGE', 'logins:0'))!;
  for (let i = 1; i < count; i++) await logins.set(`logins:${i}`, randomBytes(20_000));
  await expect.poll(() => ctl('status')).toContain('memory-low');
});

test('CLIENT LIST and CLIENT KILL cover all proxies, so BullMQ counts its workers', async () => {
  const { cluster, optionsOf } = await open({ groups: 1, replicas: 0 });
  const queue = new Queue('{mail}', { connection: optionsOf('jobs') });
  const workers = [1, 2, 2].map(
    (proxy) => new Worker('{mail}', async () => undefined, { connection: optionsOf('jobs', proxy) }),
  );
  onTestFinished(() => Promise.all([queue.close(), ...workers.map((each) => each.close(true))]).then());
  await cluster.control('USER', 'SET', 'jobs', '+client');
  await expect.poll(() => queue.getWorkersCount().catch(String), { timeout: PATIENCE_MS }).toBe(3);
  const [near, far] = [await connect(cluster.url), await connect(`redis://127.0.0.1:${cluster.node('proxy 2').port}`)];
  const id = String(await far.command('CLIENT', 'ID'));
  expect(await near.command('CLIENT', 'LIST', 'ID', id)).toMatch(new RegExp(`^id=${id} [^\n]*\n$`));
  expect(await near.command('CLIENT', 'KILL', 'ID', id)).toBe(1);
  await expect(far.command('PING')).rejects.toThrow();
});

test('the limits of clients hold at a proxy', async () => {
  const { as, cluster, ctl } = await open({ groups: 1, replicas: 0 });
  const logins = await as('logins');
  const url = `redis://logins:secret@127.0.0.1:${cluster.port}`;
  await ctl('users set logins --connections 1 --rate 200');
  await expect.poll(() => connect(url).then((client) => client.close(), String)).toContain("the limit 'connections'");
  const startMs = performance.now();
  const counts = await Promise.all(Array.from({ length: 300 }, () => logins.incr('logins:n')));
  expect(counts).toEqual(Array.from({ length: 300 }, (_, i) => i + 1));
  expect(performance.now() - startMs).toBeGreaterThan(450);
  await ctl('users set logins --connections none --deny-host 127.0.0.1');
  await expect
    .poll(() => connect(url).then((client) => client.close(), String))
    .toContain('keeps out the clients from');
});
