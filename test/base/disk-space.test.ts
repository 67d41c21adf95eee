import { statfsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { diskSpaceOf, MIB } from '../../src/base';
import { makeFolder } from '../harness/folder';

const VIRTIOFS = { type: 0x65735546, bsize: MIB, blocks: 1000, bavail: 10 };

test('blocks are counted in fragments, where Node tells their size', () => {
  expect(diskSpaceOf('/missing', { ...VIRTIOFS, frsize: 4096 })).toEqual({ totalBytes: 4_096_000, freeBytes: 40_960 });
});

test.runIf(process.platform === 'linux')('an older Node asks the system for that size', () => {
  const folder = makeFolder();
  expect(diskSpaceOf(folder, VIRTIOFS).freeBytes).toBe(10 * statfsSync(folder).bsize);
});
