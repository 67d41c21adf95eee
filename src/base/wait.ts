import { CacheError } from './errors';
import type { Timers } from './world';

/** Does not keep the process alive. Rejects with the reason of the signal if that aborts first. */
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

/** A pause that keeps the process alive, for code that may be all that the process is doing. */
export function sleep(timers: Timers, delayMs: number): Promise<void> {
  return new Promise((resolve) => timers.after(delayMs, resolve, true));
}

/**
 * Rejects with TIMEOUT if the promise does not settle in time. The limit does not keep the process alive.
 * @param what completes "… did not answer in time", or gives the whole message
 */
export function within<Value>(
  timers: Timers,
  limitMs: number,
  what: string | { readonly message: string },
  promise: Promise<Value>,
): Promise<Value> {
  const message = typeof what === 'string' ? `${what} did not answer in time` : what.message;
  return new Promise((resolve, reject) => {
    const cancel = timers.after(Math.max(0, limitMs), () => reject(new CacheError('TIMEOUT', message)));
    promise.then(resolve, reject).finally(cancel);
  });
}

/** Lets the event loop serve the sockets in between. */
export function nextTurn(timers: Timers): Promise<void> {
  return new Promise((resolve) => timers.endOfTurn(resolve));
}
