/**
 * The built package, imported by its name in a process of its own. test/package/installed has the long tests, which pack it.
 */
import { beforeAll, expect, test } from 'vitest';
import manifest from '../../../package.json';
import { build, ROOT } from '../../harness/daemon';
import { run } from '../installed/project';

const evaluate = (program: string) => run(ROOT, process.execPath, '--input-type=module', '-e', program);

beforeAll(build);

test('each entry point loads and has exports', async () => {
  const names = Object.keys(manifest.exports)
    .filter((path) => path !== './package.json')
    .map((path) => path.replace('.', manifest.name));
  const empty = await evaluate(`
    for (const name of ${JSON.stringify(names)}) if (Object.keys(await import(name)).length === 0) console.log(name);`);
  expect(empty).toBe('');
});

test('its server answers its client, and the process ends after the stop', async () => {
  const output = await evaluate(`
    import { Client, realWorld, startServer } from 'slotcache';
    const server = await startServer();
    const client = await Client.connect(server, realWorld().timers);
    console.log(await client.command('PING'));
    await server.stop();`);
  expect(output).toBe('PONG\n');
});
