/**
 * Lets `using` and `await using` end an object.
 */

/** Jest's sandbox may lack the symbol. Compilers then use the registered one. */
export const ASYNC_DISPOSE: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');

export function disposable<Thing extends { stop(): Promise<void> }>(thing: Thing): Thing & AsyncDisposable {
  return Object.assign(thing, { [ASYNC_DISPOSE]: () => thing.stop() }) as Thing & AsyncDisposable;
}

/** Lets `using` close a file or a connection. It does not wait for the end. */
export function closing<Thing extends { close(): unknown }>(thing: Thing): Thing & Disposable {
  return Object.assign(thing, { [Symbol.dispose]: () => void thing.close() });
}
