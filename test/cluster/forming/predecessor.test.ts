import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { realWorld } from '../../../src/base';
import { awaitPredecessor } from '../../../src/programs/daemon/predecessor';
import { makeFolder } from '../../harness/folder';

test.skipIf(process.platform !== 'linux')('a container waits for its predecessor, and for no other', async () => {
  const directory = makeFolder();
  let log: () => void = () => undefined;
  const waits = new Promise((resolve) => (log = () => resolve('waits')));
  const start = (role: string): Promise<() => void> => awaitPredecessor(realWorld({ log }), directory, role);
  const endFirst = await start('pod-0');
  const endOther = await start('pod-1');
  const second = start('pod-0');
  expect(await Promise.race([waits, second])).toBe('waits');
  endFirst();
  const endSecond = await second;
  endSecond();
  endOther();
  expect(readdirSync(directory)).toEqual([]);
});
