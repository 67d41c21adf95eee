/**
 * The test kit and `npx slotcache` of the installed package, in each test runner and module system. A run that leaves
 * something open does not end. The programs of examples/ share this installation.
 */
import { copyFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { buildSync } from 'esbuild';
import { afterAll, beforeAll, expect, onTestFinished, test } from 'vitest';
import manifest from '../../../package.json';
import { Child } from '../../harness/child';
import { connectTo, hasProgram, ROOT } from '../../harness/daemon';
import { freePort } from '../../harness/ports';
import { exampleOf, EXAMPLES } from '../examples/example';
import { blocksOf, textOf } from './pages';
import { emptyProject, install, pack, run } from './project';

const project = emptyProject();
const ALL_PASS = /pass 12\n. fail 0/;
const SINON = `
import { test } from 'node:test';
import sinon from 'sinon';
import { defineExamples } from './examples';

defineExamples(test, () => sinon.useFakeTimers());`;
const FILES = {
  'sinon.ts': SINON,
  'sinon.mts': SINON,
  'mock.cjs': `
    const { mock, test } = require('node:test');
    require('./examples.cjs').defineExamples(test, () => {
      mock.timers.enable({ now: Date.now() });
      return { tick: (ms) => mock.timers.tick(ms), restore: () => mock.timers.reset() };
    });`,
  'early.cjs': `
    require('sinon').useFakeTimers();
    require('slotcache/testing').startCluster().then(async (cluster) => {
      const redis = new (require('ioredis'))(cluster.url);
      console.log(await redis.blpop('a', 0.01), (await redis.time())[0] > 1e9, await redis.quit());
      await cluster.stop();
    });`,
  'kit.test.js': `
    require('./examples.cjs').defineExamples(test, () => {
      jest.useFakeTimers();
      return { tick: jest.advanceTimersByTime, restore: jest.useRealTimers };
    });`,
};
const inProject = (name: string) => join(project, name);
const runLine = (line: string) => run(project, 'timeout', '300', ...line.split(' '));

beforeAll(async () => {
  const clients = (['ioredis', 'redis'] as const).map((name) => `${name}@${manifest.devDependencies[name]}`);
  await install(project, await pack(project), ...clients, 'jest@30', 'sinon@21', 'tsx@4');
  copyFileSync(join(ROOT, 'test/testing/examples.ts'), inProject('examples.ts'));
  for (const [name, text] of Object.entries(FILES)) writeFileSync(inProject(name), text);
  copyFileSync(inProject('kit.test.js'), inProject('second.test.js'));
  buildSync({
    entryPoints: [inProject('examples.ts')],
    outfile: inProject('examples.cjs'),
    format: 'cjs',
    target: 'node26',
  });
});
afterAll(() => rmSync(project, { recursive: true }));

test.each(EXAMPLES)('examples/%s prints what it says, and ends', async (file) => {
  expect(await runLine(`node node_modules/slotcache/examples/${file}`)).toBe(exampleOf(file).output);
});

test('the gateway, the cache and the counter of the pages are strict TypeScript', async () => {
  const guide = textOf('docs/guides/gateway.md');
  const [counter] = blocksOf(textOf('docs/reference/library/raft.md'), 'js');
  expect(textOf('examples/programs/counter.mjs')).toContain(counter);
  const programs = [
    ...['ts', 'typescript'].flatMap((language) => blocksOf(guide, language)),
    counter.replace('(amount)', '(amount: number)'),
    exampleOf('cache.mjs').program,
  ];
  const files = programs.map((_, i) => `strict-${i}.mts`);
  for (const [i, program] of programs.entries()) writeFileSync(inProject(files[i]), program);
  const options = '--noEmit --strict --skipLibCheck --module node16 --types node'.split(' ');
  expect(await run(project, 'node', join(ROOT, 'node_modules/tsgo/bin/tsc'), ...options, ...files)).toBe('');
});

test.each(['--maxWorkers=2', '--detectOpenHandles'])('in Jest with %s', async (flag) => {
  const result = JSON.parse(await runLine(`npx --no -- jest --json --testTimeout=120000 ${flag}`));
  expect(result).toMatchObject({ numPassedTests: 24, openHandles: [] });
});

test.each(['node --test mock.cjs', 'npx --no -- tsx sinon.ts', 'npx --no -- tsx sinon.mts'])('%s', async (line) => {
  expect(await runLine(line)).toMatch(ALL_PASS);
});

test('with timers that sinon has faked before the import', async () => {
  expect(await runLine('node early.cjs')).toBe('null true OK\n');
});

test.each(['cjs', 'esm'] as const)('bundled and minified by esbuild as %s', async (format) => {
  const name = format === 'cjs' ? 'bundle.cjs' : 'bundle.mjs';
  buildSync({
    entryPoints: [inProject('sinon.ts')],
    outfile: inProject(name),
    bundle: true,
    minify: true,
    external: ['ioredis', 'redis', 'sinon'],
    format,
    platform: 'node',
    target: 'node26',
  });
  expect(await runLine(`node ${name}`)).toMatch(ALL_PASS);
});

test.skipIf(process.getuid?.() !== 0 || !hasProgram('setpriv'))(
  'as a user that may not write to the project',
  async () => {
    copyFileSync(process.execPath, inProject('node'));
    expect(await runLine('setpriv --reuid=65534 --regid=65534 --clear-groups ./node mock.cjs')).toMatch(ALL_PASS);
  },
);

test('slotcache starts a cluster whose ports follow --port, and the single programs', async () => {
  const port = freePort(700);
  const cluster = new Child(['node_modules/.bin/slotcache', '--port', `${port}`], { cwd: project });
  onTestFinished(() => cluster.end('SIGTERM'));
  await expect.poll(() => cluster.stdout, { timeout: 30_000 }).toContain('Ctrl-C');
  expect(await (await connectTo(port)).command('INCR', 'a')).toBe(1);
  expect(await runLine(`npx --no -- slotcache --servers 127.0.0.1:${port + 10} groups`)).toContain(
    `:${port + 621} master`,
  );
  for (const name of ['server', 'proxy', 'config', 'mirror'])
    expect(await runLine(`npx --no -- cache-${name} --version`)).toContain(`cache-${name} v=`);
  await expect(runLine('npx --no -- slotcache serve')).rejects.toThrow('Usage');
});
