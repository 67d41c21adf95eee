/**
 * The recipes of docs/guides/testing.md with the installed package: in Jest and Vitest, with both versions of ioredis, and under
 * Bun and Deno. A run that leaves something open does not end.
 */
import { cpSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import manifest from '../../../package.json';
import { ROOT } from '../../harness/daemon';
import { blocksOf, textOf } from './pages';
import { emptyProject, install, pack, run } from './project';

const project = emptyProject();
/** A project within the other one, which has ioredis 5. */
const older = join(project, 'older');
const ENTRY = 'slotcache/testing/ioredis';
const EXAMPLE_COUNT = 10;

/** These packages of `bun` and `deno` have the programs, and need no script at their installation. */
const hasRuntimes = `${process.platform} ${process.arch}` === 'linux x64';
const RUNTIMES = {
  '@oven/bun-linux-x64@1.5.0': 'DO_NOT_TRACK=1 node_modules/@oven/bun-linux-x64/bin/bun --no-install',
  '@deno/linux-x64-glibc@2.9.6': 'DENO_NO_UPDATE_CHECK=1 node_modules/@deno/linux-x64-glibc/deno run -A',
};

const examplesIn = (runner: string) => `
  defineDropInExamples(test, ioredis, () => {
    ${runner}.useFakeTimers();
    return { tick: ${runner}.advanceTimersByTime, restore: ${runner}.useRealTimers };
  });`;
const BY_URL = `
  test('REDIS_URL', async () => {
    expect(process.env.REDIS_URL).toMatch(/^redis:..127.0.0.1:\\d+.1$/);
    const redis = new Redis(process.env.REDIS_URL);
    expect([await redis.client('INFO'), await redis.quit()]).toEqual([expect.stringContaining(' db=1 '), 'OK']);
  });`;
const FILES = {
  'url.test.cjs': `const Redis = require('ioredis'); ${BY_URL}`,
  'url.test.mjs': `import Redis from 'ioredis'; import { expect, test } from 'vitest'; ${BY_URL}`,
  'mapped.test.cjs': `
    jest.useFakeTimers();
    const ioredis = require('ioredis');
    jest.useRealTimers();
    const { defineDropInExamples } = require('./examples.cjs');
    ${examplesIn('jest')}
    test('resetModules', async () => {
      const before = new ioredis({ data: { a: 1 } });
      jest.resetModules();
      expect([await before.get('a'), await new (require('ioredis'))().get('a')]).toEqual(['1', null]);
    });`,
  'deaf.test.cjs': `
    test.each('crypto fs os path net tls timers v8 vm zlib perf_hooks worker_threads util/types'.split(' '))('%s', async (name) => {
      jest.resetModules();
      require('ioredis');
      jest.doMock(name, () => ({}));
      const redis = new (require('${ENTRY}'))();
      const spy = jest.spyOn(Date, 'now').mockReturnValueOnce(1000).mockReturnValueOnce(1250);
      expect([Date.now(), await redis.eval('return 1', 0), Date.now()]).toEqual([1000, 1, 1250]);
      spy.mockRestore();
      jest.dontMock(name);
    });`,
  'mapped.test.mjs': `
    import * as ioredis from 'ioredis';
    import { expect, test, vi } from 'vitest';
    import { defineDropInExamples } from './examples.mjs';
    ${examplesIn('vi')}
    test('resetModules', async () => {
      new ioredis.Redis({ data: { a: 1 } });
      vi.resetModules();
      expect(await new (await import('ioredis')).Redis().get('a')).toBe('1');
    });`,
  // If a replacement failed, its test would otherwise reach a Redis of this machine.
  'guard.cjs': `
    const { prototype } = require('node:net').Socket;
    const { connect } = prototype;
    prototype.connect = function (...args) {
      if (args.flat()[0].port === 6379) throw new Error('ioredis was not replaced');
      return connect.apply(this, args);
    };`,
  'mapper.json': JSON.stringify({ moduleNameMapper: { '^ioredis$': ENTRY } }),
  'alias.mjs': `export default { test: { alias: { ioredis: '${ENTRY}' } } };`,
  'ends.mjs': `
    import { createRequire } from 'node:module';
    import Redis, { serverOf } from '${ENTRY}';
    const redis = new Redis({ data: { a: 1 } });
    new Redis().subscribe('news');
    new Redis().blpop('never', 0);
    const popped = await redis.blpop('jobs', 0.05);
    serverOf(redis).delay(50);
    const Required = createRequire(import.meta.url)('${ENTRY}');
    console.log(JSON.stringify([popped, await new Required().get('a')]));`,
  'types.cts': `
    import type * as real from 'ioredis';
    import Redis, { Cluster, serverOf, type RedisOptions } from '${ENTRY}';
    const options: RedisOptions = { data: { a: 1 }, db: 1 };
    class Mine extends Redis {}
    const redis: Redis = new Mine(1, 'host', options).duplicate();
    export const clients: [real.Redis, real.Cluster] = [redis, new Cluster([1], { redisOptions: { data: {} } })];
    serverOf(clients[0]).fail();
    // @ts-expect-error
    redis.get();`,
};
/** The variables of the Vitest that runs this file must not reach the runners that it starts. */
const runLine = (cwd: string, line: string) =>
  run(cwd, 'timeout', '300', 'env', '-u', 'VITEST_POOL_ID', `XDG_CACHE_HOME=${project}`, ...line.split(' '));

beforeAll(async () => {
  const fixed = (['ioredis', 'ioredis5', 'redis', 'vitest'] as const).map(
    (name) => `${name}@${manifest.devDependencies[name]}`,
  );
  const others = ['jest@30', 'jest-environment-jsdom@30', ...(hasRuntimes ? Object.keys(RUNTIMES) : [])];
  await install(project, await pack(project), ...fixed, ...others);
  mkdirSync(older);
  for (const name of ['slotcache', 'ioredis5'])
    cpSync(join(project, 'node_modules', name), join(older, 'node_modules', name.replace('5', '')), {
      recursive: true,
    });
  const recipes = blocksOf(textOf('docs/guides/testing.md'), 'js').map((code) => [/^\/\/ (\S+)/.exec(code)![1], code]);
  for (const folder of [project, older]) {
    for (const [name, text] of [...recipes, ...Object.entries(FILES)]) writeFileSync(join(folder, name), text);
    writeFileSync(join(folder, 'types.mts'), FILES['types.cts']);
    const entryPoints = [join(ROOT, 'test/testing/drop-in-examples.ts')];
    buildSync({ entryPoints, outfile: join(folder, 'examples.cjs'), format: 'cjs' });
    buildSync({ entryPoints, outfile: join(folder, 'examples.mjs'), format: 'esm' });
  }
});
afterAll(() => rmSync(project, { recursive: true }));

const JEST = 'jest --json -i --testTimeout=120000 --cacheDirectory=.cache --runTestsByPath';
const VITEST = 'vitest run --reporter=json --maxWorkers=1 --testTimeout=120000 --exclude=older/**';

test.each([
  [6, `${JEST} mocked.test.cjs url.test.cjs deaf.test.cjs`, 15],
  [6, `${VITEST} mocked.test.mjs url.test.mjs`, 2],
  [6, `${JEST} mapped.test.cjs -c mapper.json --env=jsdom`, EXAMPLE_COUNT + 1],
  [5, `${JEST} mapped.test.cjs -c mapper.json`, EXAMPLE_COUNT + 1],
  [5, `${VITEST} mapped.test.mjs -c alias.mjs --environment=jsdom`, EXAMPLE_COUNT + 1],
])('with ioredis %i: %s', async (version, line, numPassedTests) => {
  const report = join(project, 'report.json');
  rmSync(report, { force: true });
  await runLine(
    version === 5 ? older : project,
    `NODE_OPTIONS=--require=./guard.cjs ${project}/node_modules/.bin/${line} --outputFile=${report}`,
  );
  expect(JSON.parse(readFileSync(report, 'utf8'))).toMatchObject({ numPassedTests, success: true });
});

test('the types fit those of both versions', async () => {
  const files = 'types.cts types.mts older/types.cts older/types.mts';
  const options = `--noEmit --strict --skipLibCheck --module node16 --types node ${files}`.split(' ');
  expect(await run(project, 'node', join(ROOT, 'node_modules/tsgo/bin/tsc'), ...options)).toBe('');
});

test.each(['node', ...(hasRuntimes ? Object.values(RUNTIMES) : [])])(
  'pending commands finish, and then open clients let the process end: %s',
  async (runtime) => expect(await runLine(project, `${runtime} ends.mjs`)).toBe('[null,"1"]\n'),
);

describe.skipIf(!hasRuntimes).each(Object.entries(RUNTIMES))('under %s', (_, runtime) => {
  const programs = ['README.md', 'docs/guides/testing.md'].flatMap((page) =>
    blocksOf(textOf(page), 'ts').map((code) => [page, code]),
  );
  const overTcp = `
    import assert from 'node:assert/strict';
    import v8 from 'node:v8';
    if ('Bun' in globalThis) v8.getHeapStatistics = () => assert.fail('this call is too slow under Bun');
    const { Client, realWorld, startServer } = await import('slotcache');
    const server = await startServer();
    const client = await Client.connect(server, realWorld().timers);
    const value = 'abcdefg'.repeat(1e6);
    await client.command('SET', 'a', value);
    assert.ok((await client.command('EVAL', "return redis.call('GET', 'a')", 0)) === value);
    assert.match(await client.command('INFO', 'everything'), /used_memory/);
    await server.stop();`;

  test.each([...programs, ['large values', overTcp]])('a program of %s', async (_page, code) => {
    writeFileSync(join(project, 'program.mjs'), code);
    expect(await runLine(project, `${runtime} program.mjs`)).toBe('');
  });
});
