/**
 * LuaError: an error of a script. It is not an `Error`, because a stack trace of V8 is slow to make and of no use here.
 */
import { VM } from './machine';
import type { Origin, Site } from './site';
import { typeOf, type LuaValue } from './values';

export const READ_ONLY = 'Attempt to modify a readonly table';

export class LuaError {
  constructor(
    /** What `pcall` returns; usually a message. */
    readonly value: LuaValue,
    readonly site: Site = VM.site,
  ) {}
}

export class MemoryError extends LuaError {
  /** Which limit was reached, if it is one that the host can raise. */
  limit: 'call' | 'heap' | null = null;

  /** @param isFatal the script cannot catch it */
  constructor(readonly isFatal = false) {
    super('not enough memory');
  }
}

/** Throws a message with its position. For a library function, that is the position of its caller. */
export function fail(message: string, site: Site = VM.site): never {
  throw new LuaError(site.prefix + message, site);
}

export function failOnType(action: string, value: LuaValue, origin: Origin | null, site: Site): never {
  const type = `a ${typeOf(value)} value`;
  fail(`attempt to ${action} ${origin === null ? type : `${origin.kind} '${origin.name}' (${type})`}`, site);
}

/** Returns what was thrown as an error that a script may catch; throws anything else again. */
export function catchable(thrown: unknown): LuaError {
  if (thrown instanceof MemoryError && thrown.isFatal) throw thrown;
  if (thrown instanceof LuaError) return thrown;
  if (!isRangeError(thrown)) throw thrown;
  return thrown.message.includes('call stack') ? new LuaError(`${VM.site.prefix}stack overflow`) : new MemoryError();
}

/** Whether a limit of V8 was reached. `instanceof` would fail under Jest, where compiled code is in another realm. */
export function isRangeError(thrown: unknown): thrown is RangeError {
  return (thrown as Error | null | undefined)?.name === 'RangeError';
}
