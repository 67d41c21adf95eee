/**
 * Decides when a node that has ended by itself is started again, from the times of its recent ends, oldest first.
 */
import { backOffMs } from '../base';

export const FIRST_DELAY_MS = 500;
const DELAY_MS_MAX = 30_000;
const WINDOW_MS = 120_000;
const CRASH_LOOP_ENDS = 5;
/** So many ends are remembered, which is enough to reach the longest delay. */
const ENDS_MAX = 8;

/** Earlier ends are forgotten after a window without any. */
export function withEnd(endsAtMs: readonly number[], nowMs: number): number[] {
  const isRecent = Math.abs(nowMs - (endsAtMs.at(-1) ?? nowMs)) <= WINDOW_MS;
  return [...(isRecent ? endsAtMs : []), nowMs].slice(-ENDS_MAX);
}

export function restartDelayMs(endsAtMs: readonly number[]): number {
  return backOffMs(FIRST_DELAY_MS, DELAY_MS_MAX, endsAtMs.length - 1);
}

export function isCrashLoop(endsAtMs: readonly number[]): boolean {
  return endsAtMs.length >= CRASH_LOOP_ENDS && endsAtMs.at(-1)! - endsAtMs.at(-CRASH_LOOP_ENDS)! <= WINDOW_MS;
}
