/**
 * What a step says before it gives history up. The command line, the console and the plans of the platform use the same
 * sentences. Each begins in lower case and has no full stop, like the other lines of a plan.
 */
import { periodMs } from '../../base';

const ALL = 'this gives up the history: afterwards no mistake can be undone, and only a backup can be restored';

/** @param groups the groups that are removed, at least one */
export function historyLossOfGroups(groups: readonly number[]): string {
  const which = `${groups.length === 1 ? 'group' : 'groups'} ${groups.join(', ')}`;
  return `this gives up the history of ${which}: afterwards, an undo to an earlier time restores only the keys that the remaining groups had`;
}

/** Returns null unless this change of a setting of the data nodes shortens or ends the history. */
export function historyLossOfSetting(name: string, before: string, after: string): string | null {
  if (name === 'appendonly') return /^yes$/i.test(before) && !/^yes$/i.test(after) ? ALL : null;
  if (name !== 'history-keep') return null;
  const keptMs = periodMs(after) ?? 0;
  if (keptMs >= (periodMs(before) ?? 0)) return null;
  if (keptMs === 0) return ALL;
  return `this gives up the history that is older than ${after}: an undo then reaches back so far at most, instead of ${before}`;
}
