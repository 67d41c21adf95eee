import { randomUUID } from 'node:crypto';
import { createRequire } from 'node:module';
import { checkOptions, demand, packagePath, realClock } from '../../base';
import { checkProject } from '../options';

/** The options of Next.js that `withSharedCache` reads or adds to. */
interface CacheOptionsOfNext {
  readonly cacheHandler?: string | undefined;
  readonly cacheHandlers?: Readonly<Record<string, string | undefined>> | undefined;
  readonly serverExternalPackages?: readonly string[] | undefined;
  readonly env?: Readonly<Record<string, string | undefined>> | undefined;
  readonly experimental?: { readonly runtimeServerDeploymentId?: boolean | undefined } | undefined;
}

/** What a build tells its servers. Next.js stores `env` with the build, and a standalone server does not run next.config. */
export interface BuildLabel {
  /** The id that Next.js gives a build is often the commit, which several builds may have. */
  readonly id: string;
  readonly beganMs: number;
  readonly project?: string | undefined;
}

/** Older versions ignore the lifetime of a stored page, and cannot be told to make a page anew before they answer. */
const VERSION_MIN = '16.4';

/**
 * Makes all instances of a Next.js application keep their pages and data in the shared cache `next`. That is a local one, or the
 * one that the environment names, as for `openCache`. `next dev` keeps its own cache.
 * @throws CacheError BAD_SETTING, also for Next.js before 16.4
 * @example
 * const config = withSharedCache({ output: 'standalone' }, { project: 'shop' });
 */
export function withSharedCache<Config extends object>(
  config: Config,
  options: { readonly project?: string | undefined } = {},
): Config {
  demand(
    typeof config === 'object' && config !== null && !('then' in config),
    'withSharedCache() takes the object of next.config. If that is a function, call it inside, on the object that it returns',
  );
  checkOptions('withSharedCache()', options, ['project']);
  const { project } = options;
  if (project !== undefined) checkProject(project);
  const version = versionOfNext() ?? VERSION_MIN;
  demand(
    version.localeCompare(VERSION_MIN, 'en', { numeric: true }) >= 0,
    `withSharedCache() needs Next.js ${VERSION_MIN} or later, because ${version} would serve outdated pages from a shared cache`,
  );
  const handler = packagePath('dist/bin/cache/next-handler.js');
  const given = config as CacheOptionsOfNext;
  const { cacheHandler = handler, cacheHandlers, serverExternalPackages = [] } = given;
  demand(cacheHandler === handler, 'withSharedCache() sets cacheHandler; remove your own from next.config');
  demand(
    !given.experimental?.runtimeServerDeploymentId,
    'withSharedCache() cannot tell builds apart with experimental.runtimeServerDeploymentId; remove that from next.config',
  );
  // The program of a local server is a file of the package, so a bundle could not start it.
  const external = { ...config, serverExternalPackages: [...new Set([...serverExternalPackages, 'slotcache'])] };
  // NODE_ENV does not tell, because `next dev` keeps a value that is set.
  if (process.env['__NEXT_DEV_SERVER']) return external;
  const label: BuildLabel = { id: randomUUID(), beganMs: realClock.wallMs(), project };
  return {
    ...external,
    env: { ...given.env, SLOTCACHE_BUILD: JSON.stringify(label) },
    cacheHandler,
    cacheHandlers: { default: handler, remote: handler, ...cacheHandlers },
  };
}

/** The running program is Next.js itself, or a custom server that imports it. */
function versionOfNext(): string | null {
  try {
    return (createRequire(process.argv[1])('next/package.json') as { version: string }).version;
  } catch {
    return null;
  }
}
