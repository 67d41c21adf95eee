/**
 * What `cachectl settings set` and `cachectl common unset` refuse, and when they say `done`. With real processes.
 */
import { mkdirSync, rmdirSync } from 'node:fs';
import { join } from 'node:path';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { upTo } from '../../harness/cluster';
import { build } from '../../harness/daemon';
import { askOf, infoOf } from '../../harness/node';
import { until } from '../../harness/until';
import { Stage } from './stage';
import { SERVER_FLAGS } from './trials';

beforeAll(build);

async function open(flags: Record<string, string> = {}) {
  const stage = new Stage({ ...SERVER_FLAGS, ...flags });
  onTestFinished(() => stage.cluster.stop());
  await stage.start();
  const run = async (line: string): Promise<string> => {
    const { code, text } = await stage.cachectl(...line.split(' '));
    return `${code} ${text}`;
  };
  /** Returns when the config servers know the new size. */
  const fill = async (count: number, valueOf: (i: number) => string): Promise<void> => {
    await stage.write(upTo(count).map((i) => ['SET', `more:${i}`, valueOf(i)]));
    const master = await stage.cluster.masterOf(1);
    const usedBytes = async () => Number((await infoOf(master))!.used_memory_dataset);
    await until(async () => (await stage.cluster.rowOf(master)).get('used-bytes') === (await usedBytes()));
  };
  return { cluster: stage.cluster, fill, run, stage };
}

test('each value that takes the room of the data is refused, until the operator accepts that', async () => {
  const { fill, run } = await open();
  await fill(700, () => 'x'.repeat(100_000));
  for (const words of ['maxmemory 50mb', 'repl-backlog-size 80mb', 'repl-diskless-load swapdb'])
    expect(await run(`settings set ${words}`)).toMatch(/^1 .*would not fit.*move-may-evict 1/);
  expect(await run('common list')).not.toContain('setting');
  expect(await run('settings set repl-backlog-size 16mb')).toMatch(/^0 done/);
  await run('settings set move-may-evict 1');
  expect(await run('settings set repl-diskless-load swapdb')).toMatch(/^0 done/);
  for (const words of ['maxmemory 100gb', 'repl-backlog-size 1gb'])
    expect(await run(`settings set ${words}`)).toMatch(/^1 .*has only 300 MiB of memory/);
});

test('a setting is not forgotten while the data need it, and compression can end without a loss', async () => {
  const { fill, run, stage } = await open({ maxmemory: '10mb' });
  expect(await run('settings set maxmemory 40mb')).toMatch(/^0 done/);
  await fill(20_000, (i) => `${i} ${'the same words again and again '.repeat(30)}`);
  expect(await run('common unset setting maxmemory')).toMatch(/^1 .*would not fit into 10 MiB/);
  expect(await run('settings set value-compression yes')).toMatch(/^0 done/);
  await until(async () => (await run('settings set maxmemory 15mb')).startsWith('0 '));
  expect(await run('settings set value-compression no')).toMatch(/^0 done/);
  await stage.restartAndSwitch();
  expect(await askOf(stage.cluster.proxies[0], ['EXISTS', ...upTo(20_000).map((i) => `more:${i}`)])).toBe(20_000);
});

test('done means that each running member has the value, and has stored it', async () => {
  const { cluster, run } = await open();
  const [first, second] = cluster.servers;
  const obstacle = join(second.dir, 'slotcache-settings.json.new');
  mkdirSync(obstacle);
  expect(await run('settings set hz 7 --timeout 2')).toMatch(
    new RegExp(`^1 (waiting for .*\\n)?.*\\n  ${second.address}: .*cannot store it`),
  );
  rmdirSync(obstacle);
  expect(await run('settings set hz 8')).toMatch(/^0 done/);
  const admin = await first.connect();
  await admin.command('ACL', 'SETUSER', 'default', '-config|set');
  // A data node takes the value from its view, so the rights of its users do not matter.
  expect(await run('settings set hz 9 --timeout 2')).toMatch(/^0 done/);
  expect(await askOf(first, ['CONFIG', 'GET', 'hz'])).toEqual(new Map([['hz', '9']]));
  await admin.close();
  await first.kill();
  expect(await run('settings set hz 11 --timeout 30')).toContain(`${first.address} is down, and gets the value`);
  expect(await askOf(second, ['CONFIG', 'GET', 'hz'])).toEqual(new Map([['hz', '11']]));
  expect(await run('settings set rdbchecksum no')).toMatch(/^0 .*kept for the next start/s);
});

test('a value that no daemon takes is not kept, and a risky one is noted', async () => {
  const { run } = await open();
  expect(await run('settings set --proxy maxclients 900')).toMatch(/^0 done/);
  expect(await run('settings set --proxy maxclients 4000000000')).toMatch(/^1 .*stays as it was.*operating system/s);
  expect(await run('settings get --proxy maxclients')).toBe('0 900\nof the proxies; source: settings set\n');
  expect(await run('settings set appendonly no')).toMatch(/^0 With appendonly 'no', .*\ndone/);
  await until(async () => /^0 verdict +healthy.*With appendonly 'no'/s.test(await run('status')));
});
