import { expect, test } from 'vitest';
import { FORMER_CLUSTER_SETTINGS, withSetting } from '../../../src/nodes/config/state/cluster-settings';

test('a lease that is as long as allowed stays so when down-after-ms changes', () => {
  expect(withSetting(FORMER_CLUSTER_SETTINGS, 'down-after-ms', 2000)['lease-ms']).toBe(1600);
});

test('a shorter lease stays as it is, unless it becomes too long', () => {
  const settings = withSetting(FORMER_CLUSTER_SETTINGS, 'lease-ms', 500);
  expect(withSetting(settings, 'down-after-ms', 2000)['lease-ms']).toBe(500);
  expect(withSetting(settings, 'down-after-ms', 400)['lease-ms']).toBe(320);
});

test.each([
  ['lease-ms', 801, 'lease-ms is at most 0.8 times down-after-ms, 800'],
  ['down-after-ms', 299, 'down-after-ms is 300 to 600000'],
  ['down-after-ms', 1.5, 'down-after-ms is 300 to 600000'],
] as const)('refuses %s %d', (name, value, message) => {
  expect(() => withSetting(FORMER_CLUSTER_SETTINGS, name, value)).toThrow(message);
});
