/**
 * The installed package in real Next.js applications: two instances of a standalone build, away from the project's node_modules.
 * A third instance of the same build has Next's own cache, for comparison.
 */
import { once } from 'node:events';
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, onTestFinished, test } from 'vitest';
import { openCache } from 'slotcache/cache';
import { startCluster } from 'slotcache/testing';
import { serversIn } from '../../cache/local';
import { Child } from '../../harness/child';
import { freePort } from '../../harness/ports';
import { sleep, until } from '../../harness/until';
import { CLASSIC, COMPONENTS } from './next-apps';
import { emptyProject, install, pack, run } from './project';

const project = emptyProject();
const image = emptyProject();
const versions = new Map<string, number>();
const loads = new Map<string, number>();
/** The source answers for these names only when the promise resolves, with what it had when it was asked. */
const holds = new Map<string, Promise<unknown>>();
const source = createServer(({ url }, response) => {
  const name = decodeURIComponent(url!.slice(1));
  const text = `${name}-${versions.get(name) ?? 0}`;
  loads.set(name, (loads.get(name) ?? 0) + 1);
  void Promise.resolve(holds.get(name)).then(() => response.end(text));
});
const change = (name: string) => versions.set(name, (versions.get(name) ?? 0) + 1);
const environment = () => [
  `SOURCE=http://127.0.0.1:${(source.address() as AddressInfo).port}`,
  `SLOTCACHE_DIR=${image}`,
  'NEXT_TELEMETRY_DISABLED=1',
  'HOSTNAME=127.0.0.1',
];

function writeApp(folder: string, files: Record<string, string>): void {
  for (const [name, text] of Object.entries(files)) {
    mkdirSync(dirname(join(folder, name)), { recursive: true });
    writeFileSync(join(folder, name), text);
  }
}

async function start(port: number, variables: string[], ...command: string[]): Promise<Child> {
  const child = new Child(['env', ...environment(), ...variables, `PORT=${port}`, process.execPath, ...command]);
  await until(() => fetch(`http://127.0.0.1:${port}/none`).then(Boolean, () => false));
  return child;
}

/** Returns the text of a page, or else its status. */
async function textOf(response: Response): Promise<string | number> {
  return /<i>(.*?)<\/i>/.exec(await response.text())?.[1] ?? response.status;
}

let tarball: string;
beforeAll(async () => {
  await once(source.listen(0, '127.0.0.1'), 'listening');
  tarball = await pack(project);
  await install(project, tarball, '--ignore-scripts', 'next@16.5.3', 'react@19', 'react-dom@19');
});
afterAll(() => {
  source.close();
  for (const pid of serversIn(image)) process.kill(pid);
  for (const folder of [project, image]) rmSync(folder, { recursive: true, force: true });
});

describe.each([
  { app: 'classic', files: CLASSIC, bundler: '--turbopack', isAtUrl: false },
  { app: 'webpack', files: CLASSIC, bundler: '--webpack', isAtUrl: false },
  { app: 'components', files: COMPONENTS, bundler: '--turbopack', isAtUrl: true },
])('$app', ({ app, bundler, files, isAtUrl }) => {
  let cluster: Awaited<ReturnType<typeof startCluster>> | undefined;
  let instances: Child[] = [];
  /** The last is that of the instance with Next's own cache. */
  const ports = [freePort(), freePort(), freePort()];
  const urlOf = (i: number, path: string) => `http://127.0.0.1:${ports[i]}${path}`;
  const shown = (i: number, path: string) => fetch(urlOf(i, path)).then(textOf);
  const placeOf = (copy: string) => join(image, `${app}-${copy}`, app);

  function copyBuild(copy: string): string {
    const folder = dirname(placeOf(copy));
    rmSync(folder, { recursive: true, force: true });
    cpSync(join(project, app, '.next/standalone'), folder, { recursive: true, verbatimSymlinks: true });
    return join(placeOf(copy), 'server.js');
  }

  /** At a URL, the instances have different disks. */
  const copies = isAtUrl ? ['0', '1', 'own'] : ['0', '0', 'own'];

  async function restart(): Promise<void> {
    await Promise.all(instances.map((each) => each.end()));
    const variables = [`SLOTCACHE_URL=${cluster?.url ?? ''}`];
    instances = await Promise.all(
      copies.map((copy, i) => start(ports[i], variables, join(placeOf(copy), 'server.js'))),
    );
  }

  async function deploy(afterBuild?: () => Promise<unknown>): Promise<void> {
    await run(join(project, app), 'env', ...environment(), 'ONLY_IN_BUILD=built', 'npx', 'next', 'build', bundler);
    await afterBuild?.();
    await Promise.all(instances.map((each) => each.end()));
    new Set(copies).forEach(copyBuild);
    for (const name of ['server.js', '.next/required-server-files.json']) {
      const path = join(placeOf('own'), name);
      const text = readFileSync(path, 'utf8');
      writeFileSync(path, text.replaceAll(/"[^"]*next-handler.js"(?=,\s*"|\s*})/g, '""'));
    }
    await restart();
  }

  async function loseCache(): Promise<void> {
    if (cluster) await cluster.flush();
    else for (const pid of serversIn(image)) process.kill(pid, 'SIGKILL');
  }

  /** Starts one more instance for a test, from a fresh copy of the build. Returns how to read its pages. */
  async function another(variables: string[], ...command: string[]) {
    const port = freePort();
    const child = await start(port, variables, ...(command.length > 0 ? command : [copyBuild(String(port))]));
    onTestFinished(() => child.end('SIGTERM'));
    return (path: string, init?: RequestInit) => fetch(`http://127.0.0.1:${port}${path}`, init).then(textOf);
  }

  /** Next.js stores and revalidates after it has answered. */
  const settle = () => sleep(1000);
  const revalidate = (i: number, what: object) =>
    fetch(urlOf(i, '/revalidate'), { method: 'POST', body: JSON.stringify(what) }).then(settle);

  beforeAll(async () => {
    writeApp(join(project, app), { ...files, 'package.json': `{ "name": "${app}" }` });
    if (isAtUrl) cluster = await startCluster({ groups: 2 });
    await deploy();
  });
  afterAll(async () => {
    await Promise.all(instances.map((each) => each.end()));
    await cluster?.stop();
  });

  test("each request gets the same answer as from Next's own cache", async () => {
    const names = ['tag', 'path', 'profile', 'café', 'kept'];
    let paths = ['/', '/none', ...names.map((name) => `/static/${name}`), '/static/later'];
    if (files === CLASSIC) paths.push('/listed/one', '/listed/two', '/handler', '/props/listed', '/draft', '/timed');
    else paths.push('/shell/kept', '/shell/profile', '/shell/tag', '/shell/later');
    const answerOf = async (i: number, path: string) => {
      const response = await fetch(urlOf(i, path));
      const headers = ['cache-control', 'x-nextjs-cache', 'x-nextjs-postponed'].map((name) =>
        response.headers.get(name),
      );
      // Next's own cache lets a CDN keep a stale page as long as a fresh one. We allow a second.
      return [path, await textOf(response), ...headers.slice(headers[1] === 'STALE' ? 1 : 0)].join(' | ');
    };
    // All data change before each round, so each load shows. The instances take turns.
    const compare = async (step: string) => {
      for (const i of [0, 1]) {
        [...names, 'later', 'listed', 'draft', 'timed'].forEach(change);
        const [ours, own] = await Promise.all([i, 2].map((at) => Promise.all(paths.map((path) => answerOf(at, path)))));
        expect.soft(ours, step).toEqual(own);
        await settle().then(settle);
      }
    };
    const onBoth = (act: (i: number) => Promise<unknown>) => Promise.all([1, 2].map(act));
    await compare('the build');
    expect(await shown(0, '/')).toBe('built');
    const changes = [{ tag: 'tag' }, { tag: 'café' }, { tag: 'profile', profile: 'max' }, { path: '/static/path' }];
    await Promise.all([...changes, { path: '/listed/one' }].map((what) => onBoth((i) => revalidate(i, what))));
    if (files === CLASSIC)
      for (const path of ['/draft', '/props/listed']) await onBoth((i) => fetch(urlOf(i, `/api/renew?path=${path}`)));
    await compare('revalidations');
    // Next's own cache forgets the revalidation of a page that is not stored again, and the results of functions.
    paths = paths.filter((path) => !/^\/shell\/(tag|later)/.test(path));
    await restart();
    await compare('a restart');
  });

  test('a lost cache brings back no revalidated page of the build, and keeps the others', async () => {
    const kept = await shown(0, '/static/kept');
    await shown(0, '/failing');
    ['built', 'kept', 'draft'].forEach(change);
    await revalidate(0, { tag: 'built' });
    await loseCache();
    await restart();
    for (const i of [0, 1]) {
      expect(await shown(i, '/static/built')).toBe(`built-${versions.get('built')}`);
      expect([await shown(i, '/'), await shown(i, '/static/kept')]).toEqual(['built', kept]);
      if (files === CLASSIC)
        expect([await shown(i, '/draft'), await shown(i, '/failing')]).toEqual([
          `draft-${versions.get('draft')}`,
          'built',
        ]);
      await settle();
    }
  });

  if (app !== 'webpack')
    test('a cache that cannot be opened fails no page', async () => {
      const wrongLogin = cluster?.url.replace('//', '//nobody:wrong@');
      const show = await another([isAtUrl ? `SLOTCACHE_URL=${wrongLogin}` : `SLOTCACHE_DIR=${tarball}`]);
      expect([await show('/'), await show('/dynamic/unopened')]).toEqual(['built', 'unopened-0']);
      change('kept');
      await show('/revalidate', { method: 'POST', body: '{ "tag": "kept" }' }).then(settle);
      expect(await show('/static/kept')).toBe(`kept-${versions.get('kept')}`);
    });

  if (isAtUrl)
    test('a site at the same server stays apart, and another program reaches only the tags of its project', async () => {
      const { url } = cluster!;
      const show = await another([`SLOTCACHE_URL=${url}`, 'SLOTCACHE_PROJECT=staging']);
      const before = await shown(0, '/static/café');
      const built = await show('/static/café');
      expect(built).not.toBe(before);
      await using cache = await openCache({ name: 'next', project: 'staging', url });
      await Promise.all(Array.from({ length: 10_000 }, (_, i) => cache.invalidate(`user:${i}`)));
      change('café');
      await cache.invalidate('café').then(settle);
      expect([await show('/static/café'), await show('/')]).toEqual([`café-${versions.get('café')}`, 'built']);
      expect(await shown(0, '/static/café')).toBe(before);
    });

  test.each(['static', 'dynamic'])('a %s page is loaded once, and follows its tag and its path', async (kind) => {
    const name = `${app}-${kind}`;
    const path = `/${kind}/${name}`;
    expect(await shown(0, path)).toBe(`${name}-0`);
    await settle();
    change(name);
    await revalidate(0, { tag: 'another' });
    expect([await shown(1, path), await shown(0, path), loads.get(name)]).toEqual([`${name}-0`, `${name}-0`, 1]);
    await revalidate(0, { tag: name });
    expect(await shown(1, path)).toBe(`${name}-1`);
    await settle();
    expect([await shown(0, path), loads.get(name)]).toEqual([`${name}-1`, 2]);
    change(name);
    await revalidate(1, { path });
    expect(await shown(0, path)).toBe(`${name}-2`);
    await settle();
    change(name);
    await revalidate(0, { tag: name, profile: 'max' });
    expect(await shown(1, path)).toBe(`${name}-2`);
    await settle();
    expect([await shown(0, path), loads.get(name)]).toEqual([`${name}-3`, 4]);
  });

  test.each(['static', 'dynamic'])('a %s page that overlaps a revalidation is not kept', async (kind) => {
    const name = `${app}-slow-${kind}`;
    const revalidated = until(() => loads.has(name)).then(() => change(name) && revalidate(1, { tag: name }));
    holds.set(name, revalidated);
    await shown(0, `/${kind}/${name}`);
    await settle();
    for (const i of [1, 0]) expect(await shown(i, `/${kind}/${name}`)).toBe(`${name}-1`);
  });

  test('a page that joins an older load is not kept, and a new path does not load its data again', async () => {
    const name = `${app}-joined`;
    let release = (): void => undefined;
    holds.set(name, new Promise<void>((resolve) => (release = resolve)));
    const first = shown(0, `/static/${name}~1`);
    await until(() => loads.has(name));
    change(name);
    await revalidate(1, { tag: name });
    await Promise.all([first, shown(0, `/static/${name}~2`), settle().then(release)]);
    await settle();
    expect(await shown(1, `/static/${name}~2`)).toBe(`${name}-1`);
    await settle();
    const before = loads.get(name);
    await revalidate(1, { tag: 'another' });
    expect([await shown(0, `/static/${name}~3`), loads.get(name)]).toEqual([`${name}-1`, before]);
  });

  if (files === CLASSIC)
    test('listed pages, the pages router, the edge runtime and openCache work', async () => {
      const paths = ['/listed/one', '/listed/two', '/props/none', '/edge', '/own'];
      for (const i of [0, 1])
        expect(await Promise.all(paths.map((path) => shown(i, path)))).toEqual(['one', 404, 404, 'edge', 'own-0']);
      const before = await shown(1, '/props/listed');
      await settle();
      change('listed');
      expect(await shown(0, '/props/listed')).toBe(before);
      await fetch(urlOf(0, '/api/renew?path=/props/listed')).then(settle);
      expect(await shown(1, '/props/listed')).toBe(`listed-${versions.get('listed')}`);
    });

  if (app !== 'classic') return;

  test('a new build serves nothing of the former, and follows a revalidation from before its start', async () => {
    await shown(0, '/static/later');
    ['later', 'kept', 'tag'].forEach(change);
    await deploy(() => (change('tag'), revalidate(0, { tag: 'tag' })));
    const expected = ['later', 'kept', 'tag'].map((name) => `${name}-${versions.get(name)}`);
    change('kept');
    expect(await Promise.all(['later', 'kept', 'tag'].map((name) => shown(1, `/static/${name}`)))).toEqual(expected);
  });

  test('next start has the fetch results of the build, and next dev works with any NODE_ENV', async () => {
    const [next, folder] = [join(project, 'node_modules/next/dist/bin/next'), join(project, app)];
    const started = await another([], next, 'start', '-H', '127.0.0.1', folder);
    expect(await started('/static/kept~new')).toBe(await shown(0, '/static/kept'));
    const developed = await another(['NODE_ENV=test'], next, 'dev', '-H', '127.0.0.1', folder);
    expect(await developed('/static/developed')).toBe('developed-0');
  });
});

test('version 15 is refused', async () => {
  const folder = emptyProject();
  onTestFinished(() => rmSync(folder, { recursive: true, force: true }));
  await install(folder, tarball, '--ignore-scripts', 'next@15.5.31', 'react@19', 'react-dom@19');
  writeApp(folder, CLASSIC);
  await expect(run(folder, 'env', ...environment(), 'npx', 'next', 'build')).rejects.toThrow(
    'needs Next.js 16.4 or later',
  );
});
