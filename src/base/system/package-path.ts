import { createRequire } from 'node:module';
import { dirname, join } from 'node:path';

/** The path of a file of the installed package. It throws in a bundle that has no slotcache beside it. */
export function packagePath(...names: string[]): string {
  return join(dirname(createRequire(import.meta.url).resolve('slotcache/package.json')), ...names);
}
