/**
 * Checks of what a test passes to the kit. Many tests are plain JavaScript, where no compiler finds a wrong argument, and
 * one that is ignored would let a test pass for the wrong reason.
 */
import { CacheError, demand, isPlainObject, similarName } from '../base';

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
