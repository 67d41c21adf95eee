/**
 * The built package, imported by its name in a process of its own. test/package/installed has the long tests, which pack it.
 */
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, test } from 'vitest';
import manifest from '../../../package.json';
import { withSourceLines } from '../../../src/programs/ctl/trace';
import { build, ROOT } from '../../harness/daemon';
import { run } from '../installed/project';

const evaluate = (program: string) => run(ROOT, process.execPath, '--input-type=module', '-e', program);

beforeAll(build);

test('each entry point has the same exports for `import` and for `require`', async () => {
  const names = Object.keys(manifest.exports)
    .filter((path) => path !== './package.json')
    .map((path) => path.replace('.', manifest.name));
  const wrong = await evaluate(`
    const require = process.getBuiltinModule('module').createRequire(process.cwd() + '/');
    for (const name of ${JSON.stringify(names)}) {
      const exported = Object.entries(await import(name));
      const isMissing = ([key, value]) => value === undefined || typeof require(name)[key] !== typeof value;
      if (exported.length === 0 || exported.some(isMissing)) console.log(name);
    }`);
  expect(wrong).toBe('');
});

test.each(["await import('slotcache/cache')", "require('slotcache/cache')"])(
  '`slotcache trace` finds the lines of the source after %s',
  async (loading) => {
    const stack = await evaluate(`
      const require = process.getBuiltinModule('module').createRequire(process.cwd() + '/');
      await (${loading}).openCache({ name: '/' }).catch(({ stack }) => console.log(stack));`);
    const places = [...withSourceLines(stack).matchAll(/\((src\/.*):(\d+)\)/g)];
    const lines = places.map(([, path, line]) => readFileSync(join(ROOT, path), 'utf8').split('\n')[Number(line) - 1]);
    expect(lines.slice(0, 2)).toEqual([expect.stringContaining('new CacheError'), expect.stringContaining('demand(')]);
  },
);

test('its server answers its client, and the process ends after the stop', async () => {
  const output = await evaluate(`
    import { Client, realWorld, startServer } from 'slotcache';
    const server = await startServer();
    const client = await Client.connect(server, realWorld().timers);
    console.log(await client.command('PING'));
    await server.stop();`);
  expect(output).toBe('PONG\n');
});
