/** Loads a JavaScript file of the user into a daemon, wherever the file is and whichever tool has written it. */
import { spawnSync } from 'node:child_process';
import Module, { createRequire } from 'node:module';
import { dirname, join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { CacheError } from '../../base';

type Exports = Record<string, unknown>;
type Resolve = (name: string, ...rest: unknown[]) => unknown;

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
  const paths = new Map(
    Object.entries(exports).map(([name, files]) => [
      name.replace('.', 'slotcache'),
      join(dirname(manifest), files.import?.default ?? name),
    ]),
  );
  const urls = new Map([...paths].map(([name, path]) => [name, pathToFileURL(path).href]));
  const loader = Module as unknown as { registerHooks?: (hooks: object) => void; _resolveFilename: Resolve };
  if (loader.registerHooks !== undefined) {
    return loader.registerHooks({
      resolve: (name: string, context: unknown, next: Resolve) =>
        urls.has(name) ? { url: urls.get(name), shortCircuit: true } : next(name, context),
    });
  }
  // Before Node 22.15, a hook runs in a thread of its own, and does not see `require`.
  const hook = `export const resolve = (name, context, next) => next(new Map(${JSON.stringify([...urls])}).get(name) ?? name, context);`;
  Module.register(`data:text/javascript,${encodeURIComponent(hook)}`);
  const resolve = loader['_resolveFilename'].bind(Module);
  loader['_resolveFilename'] = (name, ...rest) => paths.get(name) ?? resolve(name, ...rest);
}
