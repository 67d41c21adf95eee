/**
 * The guards of `cachectl console`, and its answers without a browser.
 */
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import type { Child } from '../harness/child';
import { build, connectTo, Daemon, endAll, ROOT } from '../harness/daemon';
import { freePort } from '../harness/ports';

const ports = { proxy: freePort(), config: freePort(20), server: freePort(20) };
const CLUSTER = '/clusters/cluster';
let cluster: Daemon;

beforeAll(async () => {
  build();
  const args = Object.entries(ports).flatMap(([name, port]) => [`--${name}-port`, String(port)]);
  cluster = new Daemon('dist/bin/slotcache.js', ['--configs', '1', '--groups', '1', ...args], ROOT);
  await cluster.says(/Ctrl-C/);
});
afterAll(endAll);

const start = (...args: string[]) =>
  new Daemon('dist/bin/cachectl.js', ['--servers', `127.0.0.1:${ports.config}`, 'console', ...args], ROOT);

async function callerOf(printer: Child) {
  await printer.says(/#token=\w+\n/);
  const [, origin, own] = /(http:\/\/127\.0\.0\.1:\d+)\/#token=(\w+)/.exec(printer.stdout)!;
  return async (path: string, body?: object, token = own): Promise<any> => {
    const headers = { authorization: `Bearer ${token}` };
    return (
      await fetch(`${origin}/api/v1${path}`, { headers, ...(body && { method: 'POST', body: JSON.stringify(body) }) })
    ).json();
  };
}

test('it has connections only while somebody with the token looks', async () => {
  const call = await callerOf(cluster);
  const proxy = await connectTo(ports.proxy);
  const count = async () =>
    String(await proxy.command('CLIENT', 'LIST'))
      .trim()
      .split('\n').length;
  for (const token of ['', 'wrong']) expect(await call(CLUSTER, undefined, token)).toMatchObject({ status: 401 });
  expect(await count()).toBe(1);
  await proxy.command('SET', 'greeting', 'hello');
  await expect.poll(() => call(`${CLUSTER}/health`)).toMatchObject({ now: { keys: 1, requests: 0 } });
  expect(await count()).toBe(2);
  await expect.poll(count).toBe(1);
});

test('a read-only console changes nothing, and shows no secret', async () => {
  const call = await callerOf(start('--port', '0', '--read-only'));
  const control = (words: string) => call(`${CLUSTER}/control?words=${JSON.stringify(words.split(' '))}`);
  expect(await call(`${CLUSTER}/keys/show`, { key: 'greeting' })).toMatchObject({ group: 1 });
  expect(await control('STATUS')).toMatchObject({ reply: { groups: 1 } });
  for (const path of ['/changes', ...['control', 'keys/delete', 'keys/expire'].map((each) => `${CLUSTER}/${each}`)])
    expect(await call(path, { key: 'greeting' })).toMatchObject({ status: 403 });
  for (const words of [
    'FAILOVER PAUSE',
    'ONCE id FAILOVER PAUSE',
    'user list',
    'VIEW GET',
    'CONFIG SET loglevel debug',
    'CONFIG GET *',
    'SHUTDOWN',
  ])
    expect(await control(words), words).not.toHaveProperty('reply');
  expect(await control('STATUS')).toMatchObject({ reply: { 'automatic-failover': 'on' } });
});

test('a preview changes nothing, and refuses what the verb would', async () => {
  const call = await callerOf(cluster);
  const preview = (verb: string, args: string[], options = {}) =>
    call('/changes', { verb, args, options, dryRun: true });
  expect(String(await preview('shape', [], { groups: '3', replicas: '0' }))).toMatch(
    /give up 1 .*nodes is 2.*group 2, 3/s,
  );
  expect(await call(`${CLUSTER}/control?words=["SHAPE","GET"]`)).toMatchObject({ reply: { groups: null } });
  expect(await preview('shape', [], { groups: '0' })).toMatchObject({ status: 422 });
  expect(await preview('settings set', ['maxmemory-policy', 'lru'])).toMatchObject({ status: 422 });
  expect(await preview('groups switch', ['7'])).toMatchObject({ status: 422 });
});

test('a setting has its new value and its source right after a change', async () => {
  const call = await callerOf(cluster);
  const rowOf = async (name: string) => (await call('/settings')).find((row: { name: string }) => row.name === name);
  for (const [name, value, of] of [
    ['maxmemory-policy', 'allkeys-lfu', 'data nodes'],
    ['switch-timeout-ms', '4321', 'cluster'],
  ]) {
    expect(await rowOf(name)).toMatchObject({ source: 'default' });
    await call('/changes', { verb: 'settings set', args: [name, value], options: {}, dryRun: false });
    const choices = of === 'cluster' ? undefined : expect.arrayContaining([value, 'noeviction']);
    expect(await rowOf(name)).toEqual({ name, value, of, choices, source: 'settings set', only: [] });
  }
});

test('a proxy that refuses the password is named with the remedy, and is not asked again each second', async () => {
  const proxy = await connectTo(ports.proxy);
  await proxy.command('CONFIG', 'SET', 'requirepass', 'unknown');
  onTestFinished(async () => void (await proxy.command('CONFIG', 'SET', 'requirepass', '')));
  const call = await callerOf(start('--port', '0'));
  const rounds = async () =>
    (await call(`${CLUSTER}/series?metrics=keys&rangeMs=60000&points=60`)).lines[0].values.filter(Boolean).length;
  const refusals = async () =>
    /errorstat_NOAUTH:count=(\d+)/.exec(String(await proxy.command('INFO', 'errorstats')))?.[1];
  await expect.poll(async () => String((await call(CLUSTER)).problems)).toMatch(/NOAUTH.*--proxy-password-file/);
  const [first, refused] = [await rounds(), await refusals()];
  expect(Number(refused)).toBeGreaterThan(0);
  await expect.poll(rounds).toBeGreaterThan(first + 2);
  expect(await refusals()).toBe(refused);
});

test('a port in use is refused with the remedy', async () => {
  const refused = start('--port', String(ports.proxy));
  expect(await refused.ended).toMatchObject({ code: 1 });
  expect(refused.stderr).toContain('see --port');
});

test('without config servers it has no verdict, but groups and keys', async () => {
  const seeds = ['--survivor', `127.0.0.1:${ports.server}`, '--proxy', `127.0.0.1:${ports.proxy}`];
  const call = await callerOf(start('--port', '0', '--servers', `127.0.0.1:${freePort()}`, ...seeds));
  await expect
    .poll(() => call(CLUSTER))
    .toMatchObject({ verdict: null, findings: [{ health: 'no-verdict' }], runningCount: 3 });
  expect(await call(`${CLUSTER}/keys/show`, { key: 'greeting' })).toMatchObject({ group: 1 });
});
