/**
 * Waits in real time. Drills and benchmarks use this too, so it needs no test runner.
 */
import { setTimeout as sleep } from 'node:timers/promises';
import { realTimers, within as withinOn } from '../../src/base';

export { sleep };

/** A guard against hanging, not an assertion about speed. */
export const PATIENCE_MS = 90_000;

type Read<Value> = () => Promise<Value> | Value;
type Found<Value> = Promise<Exclude<Awaited<Value>, false | null | undefined>>;

/**
 * Resolves with the first value that is not false, null or undefined. An error of `read` ends the wait. The pauses grow with
 * the time waited, so that a short wait is precise and a long one is cheap. A measurement sets a lower `pauseMsMax`.
 */
export function until<Value>(read: Read<Value>): Found<Value>;
export function until<Value>(what: string, read: Read<Value>, limitMs?: number, pauseMsMax?: number): Found<Value>;
export async function until(what: unknown, read = what as Read<unknown>, limitMs = PATIENCE_MS, pauseMsMax = 100) {
  const startMs = performance.now();
  for (;;) {
    const value = await read();
    if (value !== false && value != null) return value;
    const waitedMs = performance.now() - startMs;
    if (waitedMs > limitMs) throw new Error(`not in time: ${String(what)}`);
    await sleep(Math.min(pauseMsMax, 1 + waitedMs / 10));
  }
}

/** `until` for processes that may be down: an error of `read` counts as "not yet". */
export async function insist<Value>(what: string, read: Read<Value>, limitMs?: number): Found<Value> {
  let lastError = '';
  const attempt = async () => {
    try {
      return await read();
    } catch (error) {
      lastError = ` (${(error as Error).message})`;
      return null;
    }
  };
  return until(what, attempt, limitMs).catch((error: Error) => {
    throw new Error(error.message + lastError);
  }) as Found<Value>;
}

/** Rejects if the promise takes longer than `ms`. */
export function within<T>(promise: Promise<T>, ms: number): Promise<T> {
  return withinOn(realTimers, ms, { message: `no reply within ${ms} ms` }, promise);
}
