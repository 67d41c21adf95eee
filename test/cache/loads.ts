/**
 * Shows how far the fetches of open caches have come, so that a loader can end when the others wait for it.
 *
 * Each open cache has one link, and stands for a process. Its requests are those of src/parts/loading/miss.ts.
 */
import { onTestFinished, vi } from 'vitest';
import { Link } from '../../src/cache/link';
import type { Loads } from '../../src/cache/loads';
import type { OpenCache } from '../../src/cache/open-cache';
import { LEASE_SUFFIX } from '../../src/parts/loading';
import type { CommandArgument } from '../../src/resp';

export function loadsOf(cache: object): Loads {
  return (cache as OpenCache<unknown>)['entries']['loads'];
}

/** Counts the requests about leases that the server answers from now on. */
export function watchLeases() {
  const spy = vi.spyOn(Link.prototype, 'send').mockClear();
  onTestFinished(() => spy.mockRestore());
  const answered = (command: string, hasValue: (value: CommandArgument) => boolean = () => true): string[] => {
    const { calls, contexts, settledResults } = spy.mock;
    return calls.flatMap(([name, key, value], i) => {
      const matches = name === command && String(key).endsWith(LEASE_SUFFIX) && hasValue(value);
      return matches && settledResults[i]?.type === 'fulfilled' ? `${contexts.indexOf(contexts[i])} ${key}` : [];
    });
  };
  const attempts = () => answered('SET', (token) => token !== '');
  return {
    /** The attempts to take a lease. */
    attempts: () => attempts().length,
    /** The same, but each process counts once for each key. */
    contenders: () => new Set(attempts()).size,
    /** The processes that have asked who holds a lease, as a fetch does before it waits. */
    askers: () => new Set(answered('GET')).size,
    /** The processes that wait for the outcome of a load in another process. Each counts once for each load. */
    waiters: () => new Set(answered('SET', (token) => token === '')).size,
  };
}
