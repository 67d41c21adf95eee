/**
 * When a node that has ended by itself is started again. It follows from the times of its recent ends, oldest first.
 */

export const FIRST_DELAY_MS = 500;
const DELAY_MS_MAX = 30_000;
const WINDOW_MS = 120_000;
const CRASH_LOOP_ENDS = 5;
/** Enough to reach the longest delay. */
const ENDS_MAX = 8;

/** Earlier ends are forgotten after a window without any. */
export function withEnd(endsAtMs: readonly number[], nowMs: number): number[] {
  const isRecent = Math.abs(nowMs - (endsAtMs.at(-1) ?? nowMs)) <= WINDOW_MS;
  return [...(isRecent ? endsAtMs : []), nowMs].slice(-ENDS_MAX);
}

export function backOffMs(endsAtMs: readonly number[]): number {
  return Math.min(DELAY_MS_MAX, FIRST_DELAY_MS * 2 ** Math.max(0, endsAtMs.length - 1));
}

export function isCrashLoop(endsAtMs: readonly number[]): boolean {
  return endsAtMs.length >= CRASH_LOOP_ENDS && endsAtMs.at(-1)! - endsAtMs.at(-CRASH_LOOP_ENDS)! <= WINDOW_MS;
}
