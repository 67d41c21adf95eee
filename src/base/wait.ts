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

/**
 * Like `timers.every`, but every second tick is left out while there is nothing to watch closely. The others then share
 * their wake-up with slower tasks. Returns the cancellation.
 * @param tick gets the interval after which it was due
 * @param isCalm is asked once in two intervals, before the tick
 */
export function everyUnlessCalm(
  timers: Timers,
  intervalMs: number,
  tick: (elapsedMs: number) => void,
  isCalm: () => boolean,
): () => void {
  const startFast = (): (() => void) => timers.every(intervalMs, () => tick(intervalMs));
  let cancelFast: (() => void) | null = null;
  const cancelSlow = timers.every(2 * intervalMs, () => {
    if (cancelFast === null) {
      if (!isCalm()) cancelFast = startFast();
      tick(2 * intervalMs);
    } else if (isCalm()) {
      cancelFast();
      cancelFast = null;
      tick(intervalMs);
    }
  });
  // This timer comes second. Otherwise `isCalm` would always find open what a tick has sent at the same moment.
  cancelFast = startFast();
  return () => {
    cancelSlow();
    cancelFast?.();
  };
}

/** Runs an operation that ends by a callback. */
export function completion(start: (done: (error: Error | null) => void) => unknown): Promise<void> {
  return new Promise((resolve, reject) => start((error) => (error === null ? resolve() : reject(error))));
}

/** A callback for an outcome that does not matter. */
export function ignore(): undefined {}
