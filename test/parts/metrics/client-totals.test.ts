import { expect, test } from 'vitest';
import { realClock } from '../../../src/base';
import { clientTotals } from '../../../src/parts/metrics';

test('totals are exact with few clients, and at most 100 ms old with many', () => {
  let nowMs = 0;
  const world = { clock: { ...realClock, monotonicMs: () => nowMs } };
  const node = { world, sessions: { size: 99 } };
  const countOf = clientTotals(({ sessions }: typeof node) => sessions.size);
  const counts = [0, 0, 0, 99, 100].map((atMs) => {
    nowMs = atMs;
    node.sessions.size++;
    return countOf(node);
  });
  expect(counts).toEqual([100, 101, 101, 101, 104]);
  expect(countOf({ world, sessions: { size: 500 } })).toBe(500);
});
