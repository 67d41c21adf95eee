import { expect, test } from 'vitest';
import { nodeFlags } from '../../src/programs/daemon/node-flags';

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
