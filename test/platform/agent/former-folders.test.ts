import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { DAY_MS, realFiles, realWorld, silentLog, type Files } from '../../../src/base';
import { FormerFolders, setAsideNote } from '../../../src/platform/agent/former-folders';
import { makeFolder } from '../../harness/folder';

function newMachine() {
  const directory = makeFolder();
  const given = { wallMs: Date.UTC(2030, 0), runningMs: 0, freeBytes: 1e9, totalBytes: 1e9 };
  const files: Files = Object.assign(Object.create(realFiles), {
    freeBytes: () => given.freeBytes,
    totalBytes: () => given.totalBytes,
  });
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

test('age deletes no folder', async () => {
  const { add, directory, given, restart, run } = newMachine();
  mkdirSync(join(directory, 'former-config-20300101'));
  for (const bytes of [100, 300, 200]) await add('group-1', bytes);
  given.wallMs += 1000 * DAY_MS;
  const former = restart();
  expect(await run(1000)).toEqual([100, 300, 200]);
  expect(setAsideNote('a', former.withData[0])).toMatch(
    /^set-aside: a has 100 B .*'slotcache backups restore --replace \/\S+\d'/,
  );
  expect(readdirSync(directory)).toContain('former-config-20300101');
});

test('a crowded disk takes the oldest folders, but neither the largest nor the last ones with data', async () => {
  const { add, directory, given, restart, run } = newMachine();
  await add('group-3', 100);
  await add('group-1', 500);
  given.wallMs += DAY_MS;
  await add('group-1', 200);
  given.wallMs -= 1000 * DAY_MS;
  await add('group-1', 300);
  await add('group-2', 400);
  await add('group-1', 0);
  given.totalBytes = 4000;
  expect(await run(1)).toEqual([100, 500, 200, 300, 400]);
  given.freeBytes = 1400;
  // In their first month they go only if the nodes need the room. That time outlasts a restart.
  expect(await run(11)).toEqual([100, 500, 200, 300, 400]);
  const former = restart();
  await run(0);
  expect(setAsideNote('a', former.withData[0])).toContain('for 18 more days');
  expect(await run(18)).toEqual([500, 200, 300, 400]);
  await add('group-2', 0);
  writeFileSync(join(directory, 'nodes', 'live'), 'x');
  given.freeBytes = 0;
  expect(await run(1)).toEqual([500, 300, 400]);
});
