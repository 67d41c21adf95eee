/**
 * The installed `slotcache/cache` under node:cluster and pm2, with reloads and with killed workers and servers. Also with
 * Keyv, other runtimes and Yarn.
 */
import { copyFileSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import { serversIn } from '../../cache/local';
import { Child } from '../../harness/child';
import { until } from '../../harness/until';
import { emptyProject, install, pack, run } from './project';

const LAST_RELEASE = process.env['SLOTCACHE_LAST_RELEASE'];
const project = emptyProject();
const ENV = [
  `SLOTCACHE_DIR=${project}`,
  `PM2_HOME=${project}/pm2`,
  'PM2_DISCRETE_MODE=true',
  'PM2_DISABLE_VERSION_CHECK=true',
];
const pm2 = (...args: string[]) => run(project, 'env', ...ENV, 'node_modules/.bin/pm2', ...args);
const events = (kind: string) =>
  readFileSync(join(project, 'events'), 'utf8')
    .split('\n')
    .filter((line) => line.startsWith(kind));

const SUPERVISORS = {
  async 'node:cluster'() {
    const primary = new Child(['env', ...ENV, process.execPath, 'app.cjs', 'primary'], { cwd: project });
    return { reload: async () => primary.child.kill('SIGHUP'), stop: () => primary.end() };
  },
  async pm2() {
    await pm2('start', 'app.cjs', '-i', '4', '--wait-ready');
    return { reload: () => pm2('reload', 'app'), stop: () => pm2('kill').then(() => undefined) };
  },
};

let tarball: string;
beforeAll(async () => {
  tarball = await pack(project);
  await install(
    project,
    tarball,
    '--ignore-scripts',
    'pm2@6',
    'keyv@5',
    'keyv6@npm:keyv@6.3.0',
    '@keyv/test-suite@2.1.2',
  );
  copyFileSync(join(import.meta.dirname, 'shared-cache-program.cjs'), join(project, 'app.cjs'));
});
afterAll(() => rmSync(project, { recursive: true, force: true }));

test.each(Object.entries(SUPERVISORS))(
  'under %s, no call fails, no value is too old, and no process is left',
  async (_, start) => {
    writeFileSync(join(project, 'events'), '');
    const { reload, stop } = await start();
    onTestFinished(stop);
    const works = async (starts: number): Promise<void> => {
      await until(
        `${starts} workers have started`,
        () => events('ready').length >= starts && serversIn(project).length === 1,
      );
      const checks = events('checked').length;
      await until('values were checked', () => events('checked').length >= checks + 20);
      expect(events('fault')).toEqual([]);
    };
    await works(4);
    await reload();
    await works(8);
    expect(new Set(events('ready').map((line) => line.split(' ')[2])).size).toBe(1);
    for (let starts = 9; starts < 14; starts++) {
      process.kill(Number(events('ready').at(-1)!.split(' ')[1]), 'SIGKILL');
      await works(starts);
      process.kill(serversIn(project)[0], 'SIGKILL');
      await works(starts);
    }
    await stop();
    await until('the server has ended', () => serversIn(project).length === 0);
  },
);

test.runIf(LAST_RELEASE).each(['last', 'this'])(
  'the last release shares a local server that %s version has started',
  async (first) => {
    const program = `
    import { setTimeout as sleep } from 'node:timers/promises';
    const paths = { last: '${LAST_RELEASE}/dist/cache/index.js', this: 'slotcache/cache' };
    const open = async (which) => (await import(paths[which])).openCache({ name: '${first}', project: 'p', private: false, lingerMs: 1 });
    await open('${first}');
    const [old, now] = [await open('last'), await open('this')];
    await old.set('theirs', new Date(1));
    await now.fetch('ours', () => ({ a: 1 }), { ttlMs: 60_000, staleMs: 60_000 });
    await now.set('tagged', 'former', { tags: ['x'] });
    const seen = [+(await now.get('theirs')), await old.get('ours'), await now.get('tagged')];
    await now.invalidate('x');
    seen.push(await old.fetch('tagged', () => 'loaded'));
    await old.delete('ours');
    await now.fetch('theirs', () => 'with a tag', { tags: ['x'] });
    await sleep(150);
    console.log(JSON.stringify([...seen, await now.has('ours'), await now.get('theirs')]));`;
    writeFileSync(join(project, 'versions.mjs'), program);
    const seen = JSON.parse(await run(project, 'env', ...ENV, 'node', 'versions.mjs'));
    expect(seen).toEqual([1, { a: 1 }, 'former', 'loaded', false, 'with a tag']);
    await until('the server has ended', () => serversIn(project).length === 0);
  },
);

test("both caches pass Keyv's suite for adapters", async () => {
  const suite = `
    import keyvTestSuite, { keyvIteratorTests } from '@keyv/test-suite';
    import Keyv from 'keyv';
    import * as vitest from 'vitest';
    import { createCache } from 'slotcache';
    import { keyvStore, openCache } from 'slotcache/cache';

    vitest.describe.each([await openCache({ project: 'p', name: 'keyv' }), createCache()])('cache %#', (cache) => {
      for (const define of [keyvTestSuite, keyvIteratorTests]) define(vitest, Keyv, () => keyvStore(cache));
    });`;
  writeFileSync(join(project, 'keyv.test.mjs'), suite);
  expect(await run(project, 'env', ...ENV, 'NO_COLOR=1', 'npx', 'vitest', 'run')).toMatch(
    /Tests +(\d{2,}) passed \(\1\)/,
  );
});

test('both caches are stores of Keyv 5 as they are', async () => {
  const program = `
    import Keyv from 'keyv';
    import { createCache } from 'slotcache';
    import { openCache } from 'slotcache/cache';

    for (const cache of [await openCache({ project: 'five', name: 'keyv', lingerMs: 1 }), createCache()]) {
      const keyv = new Keyv(cache);
      await keyv.set('k', 1);
      const results = await keyv.setMany([{ key: 'l', value: 2 }, { key: 'm', value: 3, ttl: 60_000 }]);
      console.log(results.join(), (await keyv.getMany(['k', 'l', 'm'])).join());
    }`;
  writeFileSync(join(project, 'five.mjs'), program);
  expect(await run(project, 'env', ...ENV, 'node', 'five.mjs')).toBe('true,true 1,2,3\n'.repeat(2));
});

test('Keyv 6 keeps namespaces apart', async () => {
  const program = `
    import Keyv from 'keyv6';
    import { createCache } from 'slotcache';
    import { keyvStore, openCache } from 'slotcache/cache';

    for (const cache of [await openCache({ project: 'six', name: 'keyv', lingerMs: 1 }), createCache()]) {
      const all = [undefined, 'a', 'b'].map((namespace) => new Keyv({ store: keyvStore(cache), namespace }));
      for (const [i, keyv] of all.entries()) await keyv.setMany([{ key: 'k', value: i }, { key: 'l', value: i, ttl: 60_000 }]);
      await all[0].clear();
      const results = [await all[2].deleteMany(['l', 'none']), await all[1].hasMany(['l', 'none'])];
      for (const keyv of all) for await (const entry of keyv.iterator()) results.push(entry.join('='));
      console.log(results.slice(0, 2).join(' '), results.slice(2).sort().join(' '));
    }`;
  writeFileSync(join(project, 'six.mjs'), program);
  expect(await run(project, 'env', ...ENV, 'node', 'six.mjs')).toBe('true,false true,false k=1 k=2 l=1\n'.repeat(2));
});

const ROUND_TRIP = `
  import { openCache } from 'slotcache/cache';

  const cache = await openCache({ project: String(process.pid), name: 'values', lingerMs: 1 });
  await cache.set('k', { date: new Date(7), map: new Map([[1, 'one']]), bytes: Buffer.from('ab') }, { tags: ['t'] });
  const { bytes, date, map } = await cache.get('k');
  await cache.invalidate('t');
  console.log([date.getTime(), map.get(1), bytes, await cache.has('k')].join(' '));`;

test.each([
  ['@oven/bun-linux-x64', '1.5.0', 'bin/bun --no-install'],
  ['@deno/linux-x64-glibc', '2.9.6', 'deno run --allow-all'],
])('a local cache works under %s', async (name, version, command) => {
  await install(project, '--ignore-scripts', `${name}@${version}`);
  writeFileSync(join(project, 'values.mjs'), ROUND_TRIP);
  const words = [...ENV, 'DO_NOT_TRACK=1', 'DENO_NO_UPDATE_CHECK=1', ...`node_modules/${name}/${command}`.split(' ')];
  expect(await run(project, 'env', ...words, 'values.mjs')).toBe('7 one ab false\n');
});

test("a local cache works with Yarn's Plug'n'Play", async () => {
  await install(project, '--ignore-scripts', '@yarnpkg/cli-dist@4.19.0');
  const folder = join(project, 'with yarn');
  const files = { 'package.json': '{}', 'yarn.lock': '', 'values.mjs': ROUND_TRIP };
  mkdirSync(folder);
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  const registry = (await run(project, 'npm', 'config', 'get', 'registry')).trim();
  const settings = [
    `YARN_NPM_REGISTRY_SERVER=${registry}`,
    `YARN_UNSAFE_HTTP_WHITELIST=${new URL(registry).hostname}`,
    `YARN_GLOBAL_FOLDER=${project}/yarn`,
    'YARN_ENABLE_TELEMETRY=0',
  ];
  const yarn = (...args: string[]) => run(folder, 'env', ...ENV, ...settings, '../node_modules/.bin/yarn', ...args);
  await yarn('add', `slotcache@file:${tarball}`);
  expect(await yarn('node', 'values.mjs')).toBe('7 one ab false\n');
});
