import { demand, packagePath } from '../../base';

/** The options of Next.js that `withSharedCache` adds to. */
interface CacheOptionsOfNext {
  readonly cacheHandler?: string | undefined;
  readonly cacheHandlers?: Readonly<Record<string, string | undefined>> | undefined;
  readonly serverExternalPackages?: readonly string[] | undefined;
}

/**
 * Makes all instances of a Next.js application keep their pages and data in the shared cache `next`. That is a local one, or the
 * one at the environment variable SLOTCACHE_URL. `next dev` keeps its own cache.
 * @throws CacheError BAD_SETTING
 * @example
 * const config = withSharedCache({ output: 'standalone' });
 */
export function withSharedCache<Config extends object>(config: Config): Config {
  demand(
    typeof config === 'object' && config !== null && !('then' in config),
    'withSharedCache() takes the object of next.config. If that is a function, call it inside, on the object that it returns',
  );
  const handler = packagePath('dist/bin/cache/next-handler.js');
  const { cacheHandler = handler, cacheHandlers, serverExternalPackages = [] } = config as CacheOptionsOfNext;
  demand(cacheHandler === handler, 'withSharedCache() sets cacheHandler; remove your own from next.config');
  // The program of a local server is a file of the package, so a bundle could not start it.
  const external = { ...config, serverExternalPackages: [...new Set([...serverExternalPackages, 'slotcache'])] };
  if (process.env['NODE_ENV'] === 'development') return external;
  return { ...external, cacheHandler, cacheHandlers: { default: handler, remote: handler, ...cacheHandlers } };
}
