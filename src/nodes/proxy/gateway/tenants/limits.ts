import { CacheError, checkOptions, KIB } from '../../../../base';
import { LIMIT_NAMES, type LimitName } from '../../../../parts/tenants';

/** What one tenant of `keyPrefix` may use. What is left out has no limit, except for the time of a script. */
export interface TenantLimits {
  /** The memory of its keys and values in all groups, as MEMORY USAGE counts it. */
  readonly bytes?: number | undefined;
  /** Its connections to one gateway. */
  readonly connections?: number | undefined;
  /** Its commands per second at one gateway. So many may also come at once, and further ones are delayed. */
  readonly perSecond?: number | undefined;
  /** The size of one command, or of all commands of a transaction. */
  readonly requestBytes?: number | undefined;
  /** How long one script may run, also one that has written. Without it, only a script that has written nothing is ended, after 1,000 ms. */
  readonly scriptMs?: number | undefined;
}

/** The tenant of a command: its prefix, and the option `limits` of `keyPrefix`. */
export interface Owner {
  readonly text: string;
  readonly limitsOf: ((tenant: { readonly user: string; readonly prefix: string }) => TenantLimits | null) | null;
}

/** A lower number of bytes was probably meant in another unit, and would evict all keys. */
const LOWEST: Record<LimitName, number> = {
  bytes: 4 * KIB,
  connections: 0,
  perSecond: 1,
  requestBytes: 1,
  scriptMs: 1,
};

/** Returns a copy without the limits that are undefined. @throws CacheError BAD_SETTING */
export function checkedLimits(subject: string, given: unknown): TenantLimits {
  if (given instanceof Promise)
    throw new CacheError('BAD_SETTING', `${subject} is a promise; give such limits in login()`);
  checkOptions(subject, given, LIMIT_NAMES);
  const entries = Object.entries(given as object).filter(([, value]) => value !== undefined) as [LimitName, unknown][];
  for (const [name, value] of entries)
    if (typeof value !== 'number' || !(value >= LOWEST[name]))
      throw new CacheError(
        'BAD_SETTING',
        `in ${subject}, '${name}' must be a number from ${LOWEST[name]} on, or Infinity`,
      );
  return Object.fromEntries(entries);
}

/** The owner of a command after a further `keyPrefix`. */
export function nestedOwner(inner: Owner | null, outer: Owner): Owner {
  return inner === null ? outer : { text: outer.text + inner.text, limitsOf: inner.limitsOf ?? outer.limitsOf };
}
