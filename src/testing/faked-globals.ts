/**
 * The globals that a test runner may have replaced by fakes.
 */
import { realTimers } from '../base';

type Schedule = (task: () => void) => void;

const CHECK_EVERY_MS = 20;

/**
 * Keeps the process running, as a port would, until the returned function is called. It also runs the jobs of a faked
 * `process.nextTick`, because Node's sockets and streams stand still without them.
 */
export function keepRunning(): () => void {
  let cancel = realTimers.after(1, check, true);
  function check(): void {
    const { clock } = (process as { nextTick: { clock?: { runMicrotasks(): void } } }).nextTick;
    cancel = realTimers.after(clock === undefined ? CHECK_EVERY_MS : 1, check, true);
    clock?.runMicrotasks();
  }
  return () => cancel();
}

/** Runs a task after a time that the test itself can advance. Returns a function that cancels it. */
export function afterFakedTime(delayMs: number, task: () => void): () => void {
  const clear = clearTimeout;
  const timer = setTimeout(task, delayMs);
  return () => clear(timer);
}

const { nextTick } = process as { nextTick: Schedule };

/** Runs a task in the next real tick, or at the end of the turn if ticks were faked before this file was loaded. */
export const inNextTick: Schedule = isFaked(nextTick) ? (task) => realTimers.endOfTurn(task) : nextTick;

/** No runner fakes promises. They are the second choice, because Jest 29 ends its whole run if such a task throws. */
export const inMicrotask: Schedule = isFaked(queueMicrotask)
  ? (task) => void Promise.resolve().then(task)
  : queueMicrotask.bind(globalThis);

/** The fakes of sinon have a `clock`, and the legacy ones of Jest a `mock`. */
function isFaked(schedule: Schedule): boolean {
  return 'clock' in schedule || 'mock' in schedule;
}
