/**
 * Lets `await using` stop an object.
 */

/** Jest's sandbox may lack the symbol. Compilers then use the registered one. */
export function disposable<Thing extends { stop(): Promise<void> }>(thing: Thing): Thing & AsyncDisposable {
  const key: typeof Symbol.asyncDispose = Symbol.asyncDispose ?? Symbol.for('Symbol.asyncDispose');
  return Object.assign(thing, { [key]: () => thing.stop() }) as Thing & AsyncDisposable;
}
