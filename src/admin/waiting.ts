/**
 * Waiting with promises, on the timers of a World.
 */
import { CacheError, type Timers } from '../base';

/** Rejects with the reason of the signal if it aborts first. */
export function pause(timers: Timers, delayMs: number, signal?: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    signal?.throwIfAborted();
    const abort = (): void => {
      cancel();
      reject(signal?.reason as Error);
    };
    const cancel = timers.after(delayMs, () => {
      signal?.removeEventListener('abort', abort);
      resolve();
    });
    signal?.addEventListener('abort', abort, { once: true });
  });
}

/** Rejects with TIMEOUT if the promise does not settle in time. @param what completes "… did not answer" */
export function within<Value>(timers: Timers, limitMs: number, what: string, promise: Promise<Value>): Promise<Value> {
  return new Promise((resolve, reject) => {
    const cancel = timers.after(limitMs, () => reject(new CacheError('TIMEOUT', `${what} did not answer in time`)));
    promise.then(resolve, reject).finally(cancel);
  });
}

/** Lets the event loop serve the sockets in between. */
export function nextTurn(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.endOfTurn(resolve));
}
