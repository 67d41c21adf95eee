/**
 * Refusals of commands that do not fit the state. ConfigState turns them into its outcome.
 */
import { CacheError } from '../../base';
import type { ClusterView, Group } from '../../slots';

export function refuse(message: string): never {
  throw new CacheError('BAD_VIEW', message);
}

export function requireGroup(view: ClusterView, group: number): Group {
  return view.group(group) ?? refuse(`there is no group ${group}`);
}
