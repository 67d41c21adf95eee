/**
 * The examples of the test kit in vitest.
 */
import { test, vi } from 'vitest';
import { defineExamples } from './examples';

defineExamples(test, () => {
  vi.useFakeTimers();
  return { tick: (ms) => vi.advanceTimersByTime(ms), restore: () => vi.useRealTimers() };
});
