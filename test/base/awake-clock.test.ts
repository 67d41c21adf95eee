import { expect, test } from 'vitest';
import { AwakeClock } from '../../src/base';

test('counts short gaps in full, and of a long one only the limit', () => {
  const clock = new AwakeClock({ monotonicMs: () => 0 }, 100);
  expect([50, 150, 5150, 5140, 5160].map((nowMs) => clock.nowMs(nowMs))).toEqual([50, 150, 250, 250, 260]);
});
