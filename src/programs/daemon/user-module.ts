/** Loads a JavaScript file of the user into a daemon, wherever the file is and whichever tool has written it. */
import { spawnSync } from 'node:child_process';
import { createRequire, registerHooks } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CacheError } from '../../base';

type Exports = Record<string, unknown>;

export async function loadUserModule(path: string): Promise<Exports> {
  try {
    createRequire(path).resolve('slotcache');
  } catch {
    lendOwnPackage();
  }
  try {
    const loaded = (await import(pathToFileURL(path).href)) as Exports;
    // A compiler that turns a module into CommonJS sets this mark, and Node returns all of it as the default export.
    const compiled = loaded.default as Exports | undefined;
    return compiled?.['__esModule'] === true ? compiled : loaded;
  } catch (cause) {
    if (!(cause instanceof SyntaxError)) throw cause;
    throw new CacheError('BAD_SETTING', `${placeOf(cause, path)}: ${cause.message}`, { cause });
  }
}

/** For an ES module, Node keeps the place out of the error, and prints it only when a process fails. */
function placeOf(error: SyntaxError, path: string): string {
  const find = (text?: string): string | undefined => /^(?:file:|\/|\w:\\).*:\d+$/m.exec(text ?? '')?.[0];
  const check = (): string => spawnSync(process.execPath, ['--check', path], { encoding: 'utf8' }).stderr;
  return find(error.stack) ?? find(check()) ?? `${path} or a file that it loads`;
}

/** Lets `slotcache` mean the package of this daemon, for a file that has no `node_modules` above it. */
function lendOwnPackage(): void {
  const require = createRequire(import.meta.url);
  const manifest = require.resolve('slotcache/package.json');
  const { exports } = require(manifest) as { exports: Record<string, { import?: { default: string } }> };
  const urls = new Map(
    Object.entries(exports).map(([name, files]) => [
      name.replace('.', 'slotcache'),
      pathToFileURL(join(dirname(manifest), files.import?.default ?? name)).href,
    ]),
  );
  registerHooks({
    resolve(name, context, next) {
      const url = urls.get(name);
      return url === undefined ? next(name, context) : { url, shortCircuit: true };
    },
  });
}
