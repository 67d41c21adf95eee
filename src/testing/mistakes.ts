/**
 * Checks of what a test passes to the kit. Many tests are plain JavaScript, where no compiler finds a wrong argument, and
 * one that is ignored would let a test pass for the wrong reason.
 */
import { CacheError, similarName } from '../base';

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
  const list = names.join(', ');
  demand(isPlainObject(options), `${subject} takes an object with the options: ${list}`);
  const unknown = Object.keys(options).find((name) => !names.includes(name));
  if (unknown === undefined) return;
  const meant = similarName(unknown, names);
  const remedy = meant === undefined ? `, only: ${list}` : `; did you mean '${meant}'?`;
  throw new CacheError('BAD_SETTING', `${subject} has no option '${unknown}'${remedy}`);
}

/** @param otherNames the options that may stand beside the settings */
export function checkSettings(
  settings: { readonly names: readonly string[]; canonicalName(name: string): string | null },
  given: unknown,
  otherNames: readonly string[] = [],
): void {
  demand(isPlainObject(given), "settings are an object, such as { maxmemory: '16mb' }");
  for (const [name, value] of Object.entries(given)) {
    if (value === undefined) continue;
    if (settings.canonicalName(name) === null) {
      const meant = similarName(name, [...otherNames, ...settings.names]);
      const remedy = meant === undefined ? '' : `; did you mean '${meant}'?`;
      throw new CacheError('BAD_SETTING', `there is no setting '${name}'${remedy}`);
    }
  }
}
