/** The options by which a verb reaches the local servers of `openRedis` and `openCache`. */
import { readFileSync } from 'node:fs';
import type { SharedCacheOptions } from '../../../cache/options';
import type { VerbContext, VerbOptions } from '../verb';

export const PROJECT = ['--project <name>', 'instead of a cluster: the local servers of this project'] as const;
export const ONE_OF_PROJECT = [
  ['--project <name>', 'instead of a cluster: the local server of openRedis for this project'],
  ['--cache <name>', 'with --project: this local cache instead'],
] as const;

/** The option `tls` of `openRedis`, from the names of files. It is undefined without any. */
export function tlsOptionsOf(flags: Partial<Record<'cacert' | 'cert' | 'key' | 'servername', string | undefined>>) {
  const { cacert, cert, key, servername } = flags;
  const tls: SharedCacheOptions['tls'] = {
    ...(cacert && { ca: readFileSync(cacert) }),
    ...(cert && { cert: readFileSync(cert) }),
    ...(key && { key: readFileSync(key) }),
    ...(servername && { servername }),
  };
  return Object.keys(tls).length === 0 ? undefined : tls;
}

/** Runs the steps of a verb at the server that these options name, if they do. */
export async function orAtProject(
  context: VerbContext,
  options: VerbOptions,
  steps: (context: VerbContext, options: VerbOptions) => Promise<void>,
): Promise<void> {
  if ((options.project ?? options.cache) === undefined) return steps(context, options);
  return steps(...(await (await import('./servers')).atProject(context, options)));
}
