/**
 * Prepares the restore of a past second, for each setup in the same way.
 */
import type { RestoreContext } from '../backup/restore';
import type { HistoryContext, Member } from './members';
import { partsOfSources } from './parts';
import { readRecord } from './record';
import { pastAt, type WantedMoment } from './sources';
import { prepareUndo, type PreparedUndo, type UndoOptions } from './undo';

export interface PastOptions extends UndoOptions, WantedMoment {
  /** Whether it is about just the keys that the restore of that second has changed. Those that it has created go. */
  readonly ofRestore?: boolean | undefined;
}

/** `gaps` names what the history does not cover. The lines of the preview end with them. */
export async function preparePast(
  target: RestoreContext,
  nodes: HistoryContext,
  members: readonly Member[],
  given: PastOptions,
): Promise<PreparedUndo & { readonly gaps: readonly string[] }> {
  const changed = given.ofRestore === true ? await readRecord(nodes, members, given.second) : undefined;
  const pass = given.pass ?? (changed === undefined ? undefined : 'later');
  const { covers, gaps, isAtFlush, sources } = await pastAt(nodes, members, { ...given, pass }, given);
  // No flush deletes a function library, so its undo leaves them alone.
  const options = {
    ...given,
    changed,
    covers,
    keepsLibraries: isAtFlush,
    flushes: given.flushes || (changed !== undefined && !given.onlyMissing && !given.onlyExpiry),
  };
  const prepared = await prepareUndo(target, partsOfSources(target, sources, options), options);
  return { ...prepared, gaps, lines: [...prepared.lines, ...gaps] };
}
