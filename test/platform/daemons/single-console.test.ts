/**
 * The console for one cluster, in Chromium: after `npm start`, and on the machines of `slotcache node`. Times are printed, not judged.
 */
import { randomUUID } from 'node:crypto';
import { renameSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeAll, expect, onTestFinished, test } from 'vitest';
import { build, connectTo, Daemon, endAll, ROOT } from '../../harness/daemon';
import { makeFolder } from '../../harness/folder';
import { withMachines } from '../../harness/machines';
import { freePort } from '../../harness/ports';
import { CHROMIUM, visit, type Visitor } from './browser';

const LONG = { timeout: 600_000 };
const MARKUP = '<img src=x onerror=alert(1)>';

const numbers = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

beforeAll(build);
afterEach(endAll);

async function timed(what: string, seeing: Promise<unknown>): Promise<void> {
  const startMs = Date.now();
  await seeing;
  console.log(`${what}: visible after ${Date.now() - startMs} ms`);
}

async function change(visitor: Visitor, title: string, values: Record<string, string>, preview: RegExp) {
  await visitor.press(title);
  await visitor.fill(values);
  await visitor.press('Show plan');
  await visitor.sees(preview);
  await visitor.inspect(`single-${title.replaceAll(' ', '-')}`);
  await visitor.press('Do it');
}

test.skipIf(CHROMIUM === '')('after npm start: keys, a killed master, a new group', LONG, async () => {
  const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };
  const args = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]);
  const cluster = new Daemon('scripts/run.mjs', ['start', ...args], ROOT);
  const visitor = await visit(cluster);
  await visitor.sees('Healthy');
  const client = await connectTo(ports.proxy);
  await client.pipeline(Array.from({ length: 777 }, (_, i) => ['SET', i === 0 ? MARKUP : `key:${i}`, `${MARKUP}!`]));
  await timed('keys', visitor.sees('777 keys'));

  process.kill(Number(/kill -9 (\d+)/.exec(cluster.stdout)![1]), 'SIGKILL');
  await timed('a killed master', visitor.sees(`127.0.0.1:${ports.server} down`));
  await visitor.sees('Start it');
  await visitor.inspect('single-killed');
  await visitor.sees('Healthy');
  await visitor.sees('Master replaced');
  await visitor.page.getByRole('link', { name: 'Open failover' }).click();
  await visitor.sees(/^(No lost write|0 B)$/);

  await visitor.press('Change a setting');
  await visitor.fill({ Setting: 'down-after-ms', Value: 'banana' });
  await visitor.press('Show plan');
  await visitor.sees('down-after-ms is 300 to 600000');
  await visitor.press('Cancel');
  await change(visitor, 'Change shape', { Groups: '3' }, /moves to group 3/);
  await timed('a new group', visitor.sees('3 groups'));
  await cluster.says(/SHAPE BALANCED/);
  await change(
    visitor,
    'Change a setting',
    { Setting: 'maxmemory', Value: '100mb' },
    /All data nodes get maxmemory '100mb'/,
  );
  await visitor.sees('3 groups of 100 MiB');
  await change(visitor, 'Switch master', { Group: '2' }, /becomes the master/);
  await visitor.sees('Switch master: done');
  expect(await client.command('DBSIZE')).toBe(777);

  const tabs = {
    '': '777 keys',
    topology: 'group 3 master',
    slots: 'Slot rules',
    performance: 'Hit ratio',
    clients: 'Slow commands',
    keys: 'Hot keys',
    failovers: 'planned',
    backups: 'no destination for backups',
    control: 'The setting maxmemory of the data nodes is now',
  };
  for (const [tab, text] of Object.entries(tabs)) {
    await visitor.go(`clusters/cluster/${tab}`);
    await visitor.sees(text);
    await visitor.inspect(`single-${tab || 'summary'}`);
  }
  await visitor.page
    .getByRole('row', { name: /^maxmemory-policy/ })
    .getByRole('button')
    .click();
  await visitor.fill({ Value: 'volatile-lru' });
  await visitor.press('Show plan');
  await visitor.press('Do it');
  await visitor.page.getByRole('row', { name: /^maxmemory-policy .* volatile-lru settings set/ }).waitFor();
  await visitor.page.setViewportSize({ width: 390, height: 800 });
  await visitor.page.getByRole('button', { name: 'Menu' }).click();
  await visitor.page.getByRole('link', { name: 'Summary' }).click();
  await visitor.page.getByRole('navigation').waitFor({ state: 'hidden' });
  await visitor.sees('evicts keys that expire, and then refuses writes');
  await visitor.go(`clusters/cluster/topology/127.0.0.1:${ports.server}?show=info`);
  await visitor.sees('redis_version');
  await visitor.go(`clusters/cluster/keys/${encodeURIComponent(MARKUP)}`);
  await visitor.sees(`${MARKUP}!`);
  expect(visitor.faults).toEqual([]);
});

test.skipIf(CHROMIUM === '')('each of 200,000 keys is reached, and each element, as it is', LONG, async () => {
  const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };
  const args = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]);
  const visitor = await visit(new Daemon('dist/bin/slotcache.js', ['--configs', '1', ...args], ROOT));
  const { page } = visitor;
  const client = await connectTo(ports.proxy);
  const parts = ['cart', 'profile', 'orders', 'token', 'visits'];
  for (let first = 0; first < 40_000; first += 1000)
    await client.command(
      'MSET',
      ...numbers(1000).flatMap((i) => parts.flatMap((part) => [`user:${first + i}:${part}`, i])),
    );
  await client.command('SET', 'user:31337:cart', String.raw`{"id":9007199254740993,"note":"a  \"b\"\n"}`);
  await client.command('SET', `[a]*:${MARKUP}:x`, Buffer.from('found it\xff\0', 'latin1'));
  await client.command(
    'HSET',
    'prices',
    ...numbers(5000).flatMap((i) => [`item-${i}`, i]),
    'long',
    `${'x'.repeat(900)}end`,
  );

  await visitor.go('clusters/cluster/keys');
  await visitor.sees(/^200 k keys, [\d.]+ MiB$/);
  await visitor.press('user:');
  await visitor.sees('1 to 20 of 40 k');
  await visitor.press('Next');
  await visitor.sees('21 to 40 of 40 k');
  await page.evaluate('scrollTo(0, 0)');
  await visitor.inspect('single-tree');
  await visitor.press('user:');

  // Two steps lead to the key of a given user.
  await visitor.fill({ 'Filter by': '31337' });
  await page.getByRole('link', { name: 'user:31337:cart' }).click();
  const value = page.getByRole('group', { name: 'Value', exact: true });
  expect(await value.innerText()).toBe('{\n  "id": 9007199254740993,\n  "note": "a  \\"b\\"\\n"\n}');
  await visitor.inspect('single-json');
  await visitor.press('Delete key');
  await visitor.sees('key user:31337:cart, database 0');
  await visitor.press('Delete key');
  await visitor.sees('The key is deleted');
  await visitor.sees('There is no such key now');
  await page.locator('main:focus').waitFor();
  expect(visitor.faults.splice(0)).toEqual([expect.stringContaining('keys/show')]);
  await visitor.go('clusters/cluster/keys?find=user:31337');
  await visitor.sees('4 keys found');

  await visitor.go('clusters/cluster/keys');
  await page.getByRole('button', { name: '[a]*:' }).press('Enter');
  for (const text of [`[a]*:${MARKUP}:`, `[a]*:${MARKUP}:x`]) {
    await visitor.sees(text);
    await page.keyboard.press('j');
    await page.keyboard.press('Enter');
  }
  expect(await value.locator('mark').innerText()).toBe('ff 00');
  await visitor.inspect('single-bytes');

  await visitor.go('clusters/cluster/keys/prices');
  await visitor.press('Next');
  await visitor.sees('Rows 101 to 200');
  const csv = await visitor.download('Save all as CSV');
  expect([csv.trim().split('\n').length, csv.includes('xend"')]).toEqual([5002, true]);
  await visitor.fill({ 'Search all': 'xend' });
  await page.getByText('Rows 101 to 200').waitFor({ state: 'detached' });
  await visitor.inspect('single-elements');
  await visitor.press('Open (903 B)');
  await visitor.sees(/^x{900}end$/);
  expect(visitor.faults).toEqual([]);
});

test.skipIf(CHROMIUM === '')('on a machine: the backups, and a destination that is gone', LONG, () => {
  const destination = makeFolder();
  return withMachines(
    makeFolder(),
    async ([a]) => {
      const served = a.startCachectl('console', '--port', '0');
      onTestFinished(() => served.end());
      const visitor = await visit(served);
      await visitor.sees(/^\d+ s ago$/);
      await visitor.inspect('single-last-backup');
      await visitor.go('clusters/cluster/control');
      await visitor.sees('Of the data nodes');
      await visitor.inspect('single-machine-settings');
      await visitor.go('clusters/cluster/backups');
      await visitor.press('Choose');
      await visitor.sees(/slotcache backups restore \d{4}-/);
      await visitor.inspect('single-backups');
      renameSync(destination, join(makeFolder(), 'gone'));
      writeFileSync(destination, '');
      await visitor.sees('The backups cannot be listed');
      await visitor.go('clusters/cluster');
      await visitor.sees('Not known');
      expect(visitor.faults).toEqual([]);
    },
    ['--port', '6480', '--backup-destination', destination, '--backup-every', '1m'],
  );
});

test.skipIf(CHROMIUM === '')('on a machine: a new secret, a new shape, and the loss of the others', LONG, () =>
  withMachines(
    makeFolder(),
    async ([a, ...others]) => {
      const open = () => {
        const served = a.startCachectl('console', '--port', '0');
        onTestFinished(() => served.end());
        return visit(served);
      };
      const visitor = await open();
      writeFileSync(join(a.dir, '../secret'), randomUUID());
      for (const { child } of [a, ...others]) await child.says(/accepts only one secret/);
      await change(visitor, 'Change shape', { Groups: '2' }, /the capacity goes from/);
      await visitor.sees('2 groups');
      await a.untilHealthy();
      const client = await others[0].connect();
      await client.pipeline([
        ['CLIENT', 'SETNAME', 'elsewhere'],
        ['MSET', 'a', 1, 'b', 2, 'c', 3],
      ]);
      await visitor.go('clusters/cluster/clients');
      await visitor.sees('elsewhere');
      await client.close();
      await visitor.go('clusters/cluster');
      await visitor.sees('3 keys');
      await visitor.inspect('single-machines');

      for (const machine of others) machine.crash();
      await visitor.sees('These machines do not answer');
      const late = await open();
      await late.sees('3 keys');
      await late.inspect('single-outage');
      await late.go('clusters/cluster/slots');
      await late.sees('Slot rules');
      expect([...visitor.faults, ...late.faults]).toEqual([]);
    },
    ['--port', '6480'],
  ),
);
