/**
 * Checks of what a program passes to the library. In plain JavaScript, no compiler finds a wrong argument.
 */
import { CacheError } from '../errors';
import { similarName } from './advice';

/** @throws CacheError BAD_SETTING with the rule, unless it holds */
export function demand(holds: boolean, rule: string): asserts holds {
  if (!holds) throw new CacheError('BAD_SETTING', rule);
}

/** This also recognizes the objects of another realm, such as that of Jest. */
export function isPlainObject(value: unknown): value is object {
  return Object.prototype.toString.call(value) === '[object Object]';
}

/** @param subject what takes the options, such as 'a fault' */
export function checkOptions(subject: string, options: unknown, names: readonly string[]): void {
  // Methods of the caches call this, so a message is only built for a mistake.
  if (!isPlainObject(options))
    throw new CacheError('BAD_SETTING', `${subject} takes an object with the options: ${names.join(', ')}`);
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown === undefined) return;
  const meant = names.find((name) => name === `${unknown}Ms`) ?? similarName(unknown, names);
  const remedy = meant === undefined ? `, only: ${names.join(', ')}` : `; did you mean '${meant}'?`;
  throw new CacheError('BAD_SETTING', `${subject} has no option '${unknown}'${remedy}`);
}
