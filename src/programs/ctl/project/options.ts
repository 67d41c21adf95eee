/** The options by which a verb reaches the local servers of `openRedis` and `openCache`. */
import type { VerbContext, VerbOptions } from '../verb';

export const PROJECT = ['--project <name>', 'instead of a cluster: the local servers of this project'] as const;
export const ONE_OF_PROJECT = [
  ['--project <name>', 'instead of a cluster: the local server of openRedis for this project'],
  ['--cache <name>', 'with --project: this local cache instead'],
] as const;

/** Runs the steps of a verb at the server that these options name, if they do. */
export async function orAtProject(
  context: VerbContext,
  options: VerbOptions,
  steps: (context: VerbContext, options: VerbOptions) => Promise<void>,
): Promise<void> {
  if ((options.project ?? options.cache) === undefined) return steps(context, options);
  return steps(...(await (await import('./servers')).atProject(context, options)));
}
