import { setFlagsFromString } from 'node:v8';
import { expect, test, vi } from 'vitest';
import { economise, inlineMore, nodeFlags, preferSmallHeap, tuneV8 } from '../../src/programs/daemon/node-flags';
import { refuseOldNode } from '../../src/programs/daemon/node-version';

vi.mock('node:v8');

test.each([
  [1, '', ['--v8-pool-size=1']],
  [2, '--enable-source-maps', ['--v8-pool-size=1']],
  [4, '', ['--v8-pool-size=3']],
  [5, '', []],
  [2, '--enable-source-maps --v8-pool-size=8', []],
  [2, '--v8_pool_size 8', []],
])('%i cores and NODE_OPTIONS=%j', (cores, nodeOptions, flags) => {
  expect(nodeFlags(cores, nodeOptions)).toEqual(flags);
});

test.each([
  ['26.1.0', true],
  ['27.0.0', false],
  ['28.0.0', false],
])('on Node %s, flags of V8 are set: %s', (node, isTried) => {
  const versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, node });
  vi.mocked(setFlagsFromString).mockClear();
  for (const set of [tuneV8, inlineMore, economise, preferSmallHeap]) set(true);
  versions.mockRestore();
  expect(vi.mocked(setFlagsFromString).mock.calls.length > 0).toBe(isTried);
});

test.each([
  ['24.11.0', true],
  ['26.0.0', false],
  ['28.0.0', false],
])('on Node %s, a program refuses to start: %s', (node, isRefused) => {
  using _versions = vi.spyOn(process, 'versions', 'get').mockReturnValue({ ...process.versions, node });
  using exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  using print = vi.spyOn(console, 'error').mockReturnValue();
  refuseOldNode();
  expect(exit.mock.calls).toEqual(isRefused ? [[1]] : []);
  expect(print.mock.calls.join().includes('needs Node 26')).toBe(isRefused);
});
