import { chmodSync, readdirSync, statSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, test } from 'vitest';
import { startServer } from '../../../src/nodes/server/start-server';
import { makeFolder } from '../../harness/folder';

test.skipIf(process.platform === 'win32')('a node has private files, also those that 0.5.0 has left', async () => {
  const dir = makeFolder();
  const names = (): string[] => ['.', ...readdirSync(dir, { recursive: true, encoding: 'utf8' })];
  // The lock is an empty file.
  const open = (): string[] => names().filter((name) => (statSync(join(dir, name)).mode & 0o077) !== 0);
  const settings = { dir, appendonly: true, unixsocket: join(dir, 'socket') };
  chmodSync(dir, 0o755);
  const first = await startServer(settings);
  expect(open()).toEqual(['.']);
  await first.stop();

  for (const name of ['notes.txt', 'lost-3.aof', 'slotcache-view.json']) writeFileSync(join(dir, name), '');
  for (const name of names()) chmodSync(join(dir, name), 0o755);
  const second = await startServer(settings);
  expect(open()).toEqual(['.', 'notes.txt']);
  await second.stop();
});
