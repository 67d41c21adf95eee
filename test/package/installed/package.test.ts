/**
 * The package as users get it from the last commit: packed in a fresh clone, or installed from git. It must work with
 * their compiler settings and their test runner.
 */
import { copyFileSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import manifest from '../../../package.json';
import { ROOT } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { PAGES } from './pages';
import { emptyProject, install, pack, run } from './project';

const MODULES = Object.keys(manifest.exports)
  .filter((path) => path !== './package.json')
  .map((path) => path.replace('.', manifest.name));
const PING = `
  const { Client, realWorld, startServer } = require('slotcache');
  async function ping() {
    const server = await startServer();
    const client = await Client.connect(server, realWorld().timers);
    await client.command('BLPOP', 'needs-a-timer', '0.02');
    const reply = await client.command('PING');
    await server.stop();
    return reply;
  }`;

const [fromGit, fromTarball] = [emptyProject(), emptyProject()];

afterAll(() => [fromGit, fromTarball].forEach((project) => rmSync(project, { recursive: true })));

async function expectWorking(project: string): Promise<void> {
  expect(await run(project, 'node', '-e', `${PING} ping().then(console.log)`)).toBe('PONG\n');
  expect(await run(project, 'npx', '--no', '--', 'cache-server', '--version')).toContain(manifest.version);
}

test('installed from git, it works', async () => {
  await install(fromGit, `git+file://${ROOT}`);
  await expectWorking(fromGit);
});

describe('packed in a fresh clone', () => {
  beforeAll(async () => {
    const clone = join(fromTarball, 'clone');
    await run(fromTarball, 'git', 'clone', '--quiet', ROOT, clone);
    const tarball = await pack(fromTarball, clone);
    rmSync(clone, { recursive: true });
    await install(fromTarball, tarball, 'typescript@5.9', '@types/node@20', 'jest@29', 'ioredis@5');
  });

  test('it works, and has no script that runs at its installation', async () => {
    await expectWorking(fromTarball);
    const { packages } = JSON.parse(readFileSync(join(fromTarball, 'package-lock.json'), 'utf8'));
    expect(packages['node_modules/slotcache']).not.toHaveProperty('hasInstallScript');
  });

  test.each([
    ["import('slotcache/cache')", 'import'],
    ["Promise.resolve(require('slotcache/cache'))", 'require'],
  ])('`slotcache trace` finds the line of the source after %s', async (loading, name) => {
    const program = `${loading}.then((cache) => cache.openCache({ name: '/' })).catch(({ stack }) => console.log(stack))`;
    // A terminal on Windows saves its output in this form.
    const stack = (await run(fromTarball, 'node', '-e', program)).replaceAll('\n', '\r\n');
    writeFileSync(join(fromTarball, name), `\ufeff${stack}`, 'utf16le');
    const traced = await run(fromTarball, 'npx', '--no', '--', 'slotcache', 'trace', name);
    const [, path, line] = /at demand \((src\/.*):(\d+)\)/.exec(traced)!;
    expect(readFileSync(join(ROOT, path), 'utf8').split('\n')[Number(line) - 1]).toContain('new CacheError');
  });

  test('it has the pages for users, and not those for contributors', () => {
    const packed = PAGES.filter((page) => existsSync(join(fromTarball, 'node_modules/slotcache', page)));
    expect(packed).toEqual(PAGES.filter((page) => !/^(CONTRIBUTING|docs\/internals)/.test(page)));
  });

  test.each([
    ['node', 'commonjs'],
    ['node16', 'node16'],
    ['bundler', 'esnext'],
  ])('its types compile with moduleResolution %s and without skipLibCheck', async (resolution, module) => {
    writeFileSync(
      join(fromTarball, 'all.ts'),
      MODULES.map((name, i) => `import * as m${i} from '${name}'; export { m${i} };`).join('\n'),
    );
    const options = `--noEmit --strict --target es2022 --types node --module ${module} --moduleResolution ${resolution}`;
    expect(await run(fromTarball, 'npx', '--no', '--', 'tsc', ...options.split(' '), 'all.ts')).toBe('');
  });

  test('its types have no internal members', async () => {
    const source = `import type { DataNode } from 'slotcache';
      import type { Connection } from 'slotcache/net';
      export type Shown = [DataNode['keyspace'], Connection['write']];
      // @ts-expect-error It is not among the public members of its class.
      export type Unlisted = DataNode['replication'];
      // @ts-expect-error It is marked as internal.
      export type Marked = Connection['kernel'];`;
    writeFileSync(join(fromTarball, 'members.ts'), source);
    const options = '--noEmit --strict --skipLibCheck --target es2022 --types node --module node16';
    expect(await run(fromTarball, 'npx', '--no', '--', 'tsc', ...options.split(' '), 'members.ts')).toBe('');
  });

  test.each([
    ['bun', '1.5.0', 'run'],
    ['deno', '2.9.6', 'run --allow-all'],
  ])('it works under %s %s', async (runtime, version, verb) => {
    // These packages hold the programs, and need no script at their installation.
    const [name, path] = runtime === 'bun' ? ['@oven/bun-linux-x64', 'bin/bun'] : ['@deno/linux-x64-glibc', 'deno'];
    await install(fromTarball, `${name}@${version}`);
    copyFileSync(join(import.meta.dirname, 'runtime-program.mjs'), join(fromTarball, 'program.mjs'));
    const program = join(fromTarball, 'node_modules', name, path);
    const output = await run(fromTarball, program, ...verb.split(' '), 'program.mjs', String(freePort()));
    expect(output).toBe('saved 1 50 2 100\n');
  });

  test.each(['before', 'after'])('it works in Jest with timers that are faked %s it is loaded', async (when) => {
    const fake = 'jest.useFakeTimers();';
    const source = `${when === 'before' ? fake + PING : PING + fake} test('ping', async () => expect(await ping()).toBe('PONG'));`;
    writeFileSync(join(fromTarball, 'ping.test.js'), source);
    expect(JSON.parse(await run(fromTarball, 'npx', '--no', '--', 'jest', '--json')).numPassedTests).toBe(1);
  });
});
