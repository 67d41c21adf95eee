import { readdirSync } from 'node:fs';
import { expect, test } from 'vitest';
import { claimDirectory } from '../../src/base/directory-claim';
import { makeFolder } from '../harness/folder';

test.runIf(process.platform === 'linux')('the claim of a process in another container counts while it is held', () => {
  const directory = makeFolder();
  const claimAs = (ownId: number) => claimDirectory(directory, { ownId, isAlive: () => false });
  const release = claimAs(999_999_998);
  expect(() => claimAs(999_999_999)).toThrow('process 999999998 uses it');
  release();
  claimAs(999_999_999)();
  expect(readdirSync(directory)).toEqual([]);
});
