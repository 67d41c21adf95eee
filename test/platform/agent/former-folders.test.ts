import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DAY_MS, realFiles, realWorld, silentLog, type Files } from '../../../src/base';
import { FormerFolders, setAsideNote } from '../../../src/platform/agent/former-folders';
import { makeFolder } from '../../harness/folder';

function newMachine() {
  const directory = makeFolder();
  const given = { wallMs: Date.UTC(2030, 0), runningMs: 0, totalBytes: 1e9 };
  const files: Files = Object.assign(Object.create(realFiles), { totalBytes: () => given.totalBytes });
  const clock = { wallMs: () => given.wallMs++, monotonicMs: () => given.runningMs };
  const world = { ...realWorld({ log: silentLog, clock }), files };
  let former = new FormerFolders(world, directory);
  const add = (node: string, bytes: number): Promise<void> => {
    const folder = join(directory, 'nodes', node);
    mkdirSync(join(folder, 'appendonlydir'), { recursive: true });
    writeFileSync(join(folder, 'appendonlydir', 'appendonly.aof.1.incr.aof'), Buffer.alloc(bytes));
    former.add(node, folder);
    return former.tidy();
  };
  /** Resolves with the sizes of the folders that have data. */
  const run = async (days: number): Promise<number[]> => {
    given.runningMs += days * DAY_MS;
    await former.tidy();
    return former.withData.map(({ bytes }) => bytes);
  };
  const restart = () => (former = new FormerFolders(world, directory));
  return { add, directory, given, restart, run };
}

test('a folder stays for 30 days of running, whatever the clock says', async () => {
  const { add, directory, given, restart, run } = newMachine();
  mkdirSync(join(directory, 'former-config-20300101'));
  await add('group-1', 100);
  expect(await run(20)).toEqual([100]);
  given.wallMs += 1000 * DAY_MS;
  const former = restart();
  expect(await run(9)).toEqual([100]);
  expect(setAsideNote('a', former.withData[0])).toMatch(
    /^set-aside: a has 100 B .* 1 more day.*'slotcache backups restore --replace \/\S+\d'/,
  );
  expect(await run(1)).toEqual([]);
  expect(readdirSync(directory)).toEqual(['former-config-20300101', 'former.json', 'nodes']);
});

test('a short disk takes the oldest folders, but not the last ones with data', async () => {
  const { add, given, run } = newMachine();
  await add('group-1', 100);
  await run(1);
  await add('group-1', 200);
  await run(1);
  given.wallMs -= 1000 * DAY_MS;
  await add('group-1', 300);
  await add('group-2', 400);
  await run(1);
  await add('group-1', 0);
  given.totalBytes = 4 * 950;
  expect(await run(1)).toEqual([200, 300, 400]);
  given.totalBytes = 1;
  expect(await run(1)).toEqual([300, 400]);
});
