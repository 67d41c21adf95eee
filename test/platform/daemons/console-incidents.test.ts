/**
 * Incidents that are found and ended with only the console, in Chromium: on three machines and on the platform, both with their
 * backups in a real S3 server.
 */
import { Redis, type RedisOptions } from 'ioredis';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { build } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';
import { sleep } from '../../harness/until';
import { CHROMIUM, visit, Visitor } from './browser';
import { hasMinio, startMinio, type Minio } from './minio';
import { Testbed } from './testbed';

const LONG = { timeout: 600_000 };
const PATIENCE = { timeout: 30_000 };
const PLACES = [1, 2, 3].map((i) => ({ host: `127.0.116.${i}`, enter: [] }));
const JOBS = { username: 'jobs', password: 'jobs-password' };

type Connect = (name: string, options?: RedisOptions) => Redis;

function connector(login: RedisOptions): Connect {
  return (connectionName, options) => {
    const client = new Redis({ ...login, connectionName, retryStrategy: null, ...options } as object);
    onTestFinished(() => client.disconnect());
    return client.on('error', () => undefined);
  };
}

/** Repeats a step until it fails, and resolves with that error. */
async function repeat(pauseMs: number, step: (round: number) => Promise<unknown>): Promise<string> {
  try {
    for (let round = 0; ; round++) await Promise.all([step(round), sleep(pauseMs)]);
  } catch (error) {
    return String(error);
  }
}

async function pressInRow({ page }: Visitor, table: string, row: RegExp, button: string): Promise<void> {
  const rows = page.getByRole('group', { name: table, exact: true }).getByRole('row', { name: row });
  await rows.getByRole('button', { name: button }).first().click();
}

async function close(visitor: Visitor, table: string, row: RegExp, count: number): Promise<void> {
  await pressInRow(visitor, table, row, 'Close');
  await visitor.press('Close connections');
  await visitor.sees(`Connections closed: ${count}`);
  await visitor.press('Close');
}

async function stopLeak(visitor: Visitor, cluster: string, connect: Connect): Promise<void> {
  const [named, ...leaked] = [connect('web'), ...Array.from({ length: 40 }, () => connect(''))];
  await Promise.all([named, ...leaked].map((client) => client.ping()));
  await visitor.go(`clusters/${cluster}/clients`);
  await close(visitor, 'programs', /^40 /, 40);
  await expect.poll(() => leaked.filter(({ status }) => status !== 'end').length, PATIENCE).toBe(0);
  expect(await named.ping()).toBe('PONG');
}

async function undoFlush(visitor: Visitor, cluster: string, client: Redis, button: string): Promise<void> {
  await client.mset('cart:1', 'apples', 'cart:2', 'pears', 'other', 'x');
  await client.flushall();
  await visitor.go(`clusters/${cluster}/control`);
  await pressInRow(visitor, 'events', /FLUSHALL deleted keys/, 'Undo');
  await visitor.fill({ 'Only keys': 'cart:*' });
  await visitor.inspect(`${cluster}-undo`);
  await visitor.press('Show plan');
  await visitor.sees(/2 keys return, such as "cart:/);
  await visitor.inspect(`${cluster}-undo-preview`);
  expect(await client.exists('cart:1')).toBe(0);
  await visitor.press(button);
  await visitor.sees(/^(Undo done|Succeeded)$/);
  expect(await client.mget('cart:1', 'cart:2', 'other')).toEqual(['apples', 'pears', null]);
}

describe.skipIf(CHROMIUM === '' || !hasMinio)('with only the console (needs chromium and minio)', () => {
  let minio: Minio;
  const flags = (): string[] => Object.entries(minio.settings).flatMap(([name, value]) => [`--${name}`, value]);
  beforeAll(async () => {
    build();
    minio = await startMinio();
  }, LONG.timeout);
  afterAll(() => minio.stop());

  test('on the platform: a backup, a leak of connections, a flush, and a new account', LONG, async () => {
    const testbed = await Testbed.start({ hostsPerZone: 1, adminArgs: flags() });
    onTestFinished(() => testbed.stop());
    await testbed.cachectl('clusters create shop --replicas 0 --configs 1 --proxies 1 --balancers 0 --yes');
    const { hostname: host, password, port } = new URL((await testbed.cachectl('clusters url shop')).trim());
    const connect = connector({ host, port: Number(port), password: decodeURIComponent(password) });
    const visitor = await Visitor.open(testbed.url);
    onTestFinished(() => visitor.close());
    await visitor.press('Use a token');
    await visitor.fill({ Token: testbed.token });
    await visitor.press('Log in');

    await visitor.go('clusters/shop/keys');
    await visitor.inspect('shop-keys');
    await visitor.press('Back up');
    await visitor.press('Run 1 step');
    await visitor.sees('Succeeded');
    await visitor.go('backups');
    await visitor.sees('Backups go to s3://vault');
    await visitor.page.getByRole('row', { name: /^shop .* destination / }).waitFor();
    await stopLeak(visitor, 'shop', connect);
    await undoFlush(visitor, 'shop', connect('web'), 'Run 1 step');

    await visitor.go('access');
    await visitor.press('Add account');
    await visitor.fill({ Account: 'carol', Role: 'viewer', Businesses: 'shraed' });
    await visitor.press('Add account');
    await visitor.sees("No host has the business 'shraed'");
    await visitor.fill({ Businesses: 'shared' });
    await visitor.press('Add account');
    await visitor.fill({ 'New password': 'short' });
    await visitor.press('Set password');
    await visitor.sees('New password: must have at least 10 characters');
    await visitor.fill({ 'New password': 'a long password' });
    await visitor.press('Set password');
    await visitor.page.getByRole('row', { name: /^carol viewer shared none set/ }).waitFor();
    expect(visitor.faults).toEqual([]);
  });

  test('on three machines, under the direct name: four incidents, a flush, and the loss of S3', LONG, () =>
    withMachines(
      makeFolder(),
      async ([, machine]) => {
        await machine.cachectl(...'users set jobs -- on >jobs-password ~* +@all -@admin'.split(' '));
        const connect = connector(JSON.parse(await machine.cachectl('url', '--sentinel', '--direct', '--json')));
        const served = machine.startCachectl('console', '--port', '0');
        onTestFinished(() => served.end());
        const visitor = await visit(served);
        await stopLeak(visitor, 'cluster', connect);
        const web = connect('web');
        void repeat(200, (round) => Promise.all(Array.from({ length: 7 }, (_, i) => web.get(`page:${round}:${i}`))));

        const poller = connect('poller');
        const polling = repeat(66, () => poller.get('flags'));
        await visitor.go('clusters/cluster/keys');
        await visitor.page.getByRole('group', { name: 'hot keys' }).getByRole('link', { name: 'flags' }).waitFor();
        await visitor.go('clusters/cluster/clients?by=keys');
        await close(visitor, 'load', /^flags poller \(default\)/, 1);
        expect(await polling).toContain('Connection is closed');

        const exporter = connect('export', JOBS);
        const filling = repeat(100, (round) => exporter.set(`tmp:${round}`, 'x'.repeat(100_000)));
        await web.eval("for i = 1, 100000 do redis.call('SET', 'item:' .. i, 'x') end", 0);
        await expect.poll(() => web.exists('tmp:60'), PATIENCE).toBe(1);
        await visitor.go('clusters/cluster/keys');
        await visitor.press('Scan again');
        await visitor.sees('100 k keys, ');
        expect(await visitor.page.locator('.tree .branch').first().innerText()).toMatch(/^tmp:[^]* MiB$/);
        await visitor.go('clusters/cluster/clients?by=prefixes');
        await pressInRow(visitor, 'load', /^tmp: export \(jobs\)/, 'Restrict');
        await visitor.fill({ Rules: '-@write' });
        await visitor.press('Add ACL rules');
        expect(await filling).toContain('NOPERM');

        const job = connect('report-job', JOBS);
        const listing = repeat(300, () => job.keys('*invoice*'));
        await visitor.sees('KEYS *invoice*');
        await visitor.inspect('clients');
        await pressInRow(visitor, 'senders of slow commands', /KEYS \*invoice\* report-job \(jobs\)/, 'Restrict');
        await visitor.press('Add ACL rules');
        expect(await listing).toContain('NOPERM');

        await undoFlush(visitor, 'cluster', web, 'Do it');
        await visitor.sees('to undo this restore: slotcache backups restore --at');
        await visitor.inspect('undo-done');
        await visitor.press('Dismiss');
        await visitor.page.getByText('Undo done').waitFor({ state: 'detached' });

        await visitor.go('clusters/cluster/backups');
        await visitor.sees('in s3://vault');
        await visitor.sees('this one');
        await minio.stop();
        await visitor.sees('The backups cannot be listed');
        expect(visitor.faults).toEqual([]);
      },
      [...flags(), '--backup-every', '1m'],
      PLACES,
    ),
  );
});
