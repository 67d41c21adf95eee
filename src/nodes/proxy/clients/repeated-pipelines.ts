/**
 * Some client libraries send a whole pipeline or transaction again if one of its replies has a certain error. With one Redis
 * that is safe, because such an error concerns all commands. Behind a proxy it concerns one group, and the writes for the other
 * groups would run twice. So there the error gets the code NOTRUN in front, which no library repeats.
 */

/** By the name that a library gives with CLIENT SETINFO. node-redis does this only in Sentinel mode. */
const REPEATED_AFTER: readonly (readonly [library: RegExp, errors: RegExp])[] = [
  [/^go-redis/, /^(?:CLUSTERDOWN|LOADING|MASTERDOWN|NOREPLICAS|READONLY|TRYAGAIN) /],
  [/^(?:redis|valkey)-py/, /^LOADING /],
  [/^node-redis/, /^READONLY /],
];
/** Redisson and redis-py look for these within the reply to EXEC. */
const REPEATED_IN_EXEC = /^(?:LOADING|READONLY) /;

export function errorInPipeline(error: string, libraryName: string): string {
  const isRepeated = REPEATED_AFTER.some(([library, errors]) => library.test(libraryName) && errors.test(error));
  return isRepeated ? `NOTRUN ${error}` : error;
}

/** For a step of a transaction that other groups have run. */
export function errorInExec(error: string): string {
  return REPEATED_IN_EXEC.test(error) ? `NOTRUN ${error}` : error;
}
