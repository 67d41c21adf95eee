/**
 * The installed package in real Next.js applications: two instances of a standalone build, away from the project's node_modules.
 */
import { once } from 'node:events';
import { cpSync, mkdirSync, rmSync, writeFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { dirname, join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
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
  const name = url!.slice(1);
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

beforeAll(async () => {
  await once(source.listen(0, '127.0.0.1'), 'listening');
  await install(project, await pack(project), '--ignore-scripts', 'next@16.5.3', 'react@19', 'react-dom@19');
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
  const ports = [freePort(), freePort()];
  const urlOf = (i: number, path: string) => `http://127.0.0.1:${ports[i]}${path}`;

  async function deploy(): Promise<void> {
    await run(join(project, app), 'env', ...environment(), 'npx', 'next', 'build', bundler);
    await Promise.all(instances.map((each) => each.end()));
    rmSync(join(image, app), { recursive: true, force: true });
    cpSync(join(project, app, '.next/standalone'), join(image, app), { recursive: true, verbatimSymlinks: true });
    const variables = [...environment(), `SLOTCACHE_URL=${cluster?.url ?? ''}`];
    const program = join(image, app, app, 'server.js');
    instances = ports.map((port) => new Child(['env', ...variables, `PORT=${port}`, process.execPath, program]));
    for (const i of [0, 1]) await until(() => fetch(urlOf(i, '/none')).then(Boolean, () => false));
  }

  async function shown(i: number, path: string): Promise<string | number> {
    const response = await fetch(urlOf(i, path));
    return /<i>(.*?)<\/i>/.exec(await response.text())?.[1] ?? response.status;
  }

  /** Next.js stores and revalidates after it has answered. */
  const settle = () => sleep(1000);
  const revalidate = (i: number, what: object) =>
    fetch(urlOf(i, '/revalidate'), { method: 'POST', body: JSON.stringify(what) }).then(settle);

  beforeAll(async () => {
    for (const [name, text] of Object.entries({ ...files, 'package.json': `{ "name": "${app}" }` })) {
      mkdirSync(dirname(join(project, app, name)), { recursive: true });
      writeFileSync(join(project, app, name), text);
    }
    if (isAtUrl) cluster = await startCluster({ groups: 2 });
    await deploy();
  });
  afterAll(async () => {
    await Promise.all(instances.map((each) => each.end()));
    await cluster?.stop();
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
      await fetch(urlOf(0, '/api/renew')).then(settle);
      expect(await shown(1, '/props/listed')).toBe(`listed-${versions.get('listed')}`);
    });

  test('a lost cache brings back no page of the build, and a new build serves none of the former', async () => {
    const expectCurrent = async () => {
      for (const i of [0, 1]) expect(await shown(i, '/static/built')).toBe(`built-${versions.get('built')}`);
      await settle();
    };
    change('built');
    await revalidate(0, { tag: 'built' });
    for (const pid of serversIn(image)) process.kill(pid, 'SIGKILL');
    await expectCurrent();
    if (app !== 'classic') return;
    change('built');
    await deploy();
    await expectCurrent();
  });
});
