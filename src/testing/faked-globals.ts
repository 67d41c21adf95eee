/**
 * The globals that a test runner may have replaced by fakes.
 */
import { realTimers } from '../base';

const CHECK_EVERY_MS = 20;

/** The time that the test itself sees. */
export function fakedWallMs(): number {
  return Date.now();
}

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

/** Runs a task in the next tick, or at the end of the turn if ticks are faked. */
export function inNextTick(task: () => void): void {
  if (isFaked((process as { nextTick: object }).nextTick)) realTimers.endOfTurn(task);
  else process.nextTick(task);
}

/** No runner fakes promises. They are the second choice, because Jest 29 ends its whole run if such a task throws. */
export function inMicrotask(task: () => void): void {
  if (isFaked(queueMicrotask)) void Promise.resolve().then(task);
  else queueMicrotask(task);
}

/** The fakes of sinon have a `clock`, and the legacy ones of Jest a `mock`. */
function isFaked(schedule: object): boolean {
  return 'clock' in schedule || 'mock' in schedule;
}
