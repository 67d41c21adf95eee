/** Renewal: retires dictionaries, so that a sweep compresses their values anew and they can be freed. */
import { MINUTE_MS } from '../../base';
import type { Dictionary } from './dictionary';

/** Dictionaries contain parts of values that may have been deleted since. The page on security states this time. */
const RENEWAL_MS = 12 * 60 * MINUTE_MS;
/** A closed dictionary is not worth its memory if it holds less than this multiple of that. */
const SPARSE_FACTOR = 4;

export class Renewal {
  /** When all dictionaries were last retired, and whether some of those are left. */
  atMs = 0;
  isRunning = false;

  /** Returns which dictionaries are retired: all from now on, only some, or none. */
  retire(dictionaries: readonly Dictionary[], nowMs: number): 'all' | 'some' | 'none' {
    const isDue = Math.abs(nowMs - this.atMs) >= RENEWAL_MS;
    for (const dictionary of dictionaries) {
      const isSparse = dictionary.isClosed && dictionary.heldBytes < dictionary.memoryBytes * SPARSE_FACTOR;
      dictionary.isRetired ||= isDue || isSparse;
    }
    const isAnyRetired = dictionaries.some(({ isRetired }) => isRetired);
    this.isRunning = (isDue || this.isRunning) && isAnyRetired;
    if (isDue) this.atMs = nowMs;
    return isDue ? 'all' : isAnyRetired ? 'some' : 'none';
  }
}
