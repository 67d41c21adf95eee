/**
 * A restore that shows first what it would do: of a past second, or of some keys of a backup.
 */
import {
  partsOfFiles,
  preparePast,
  prepareUndo,
  readHistories,
  RestoreRecord,
  scratchIn,
  secondText,
  type HistoryContext,
  type Layout,
  type PreparedUndo,
  type RdbFile,
  type RestoreContext,
  type UndoOptions,
} from '../../../operations';
import { shellWord } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import { valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { choiceOf } from './choice';
import { localTimeText, secondOf } from './moment';
import { refuseShortage, showOutcome } from './outcome';

export interface Backup {
  readonly name: string;
  readonly files: readonly RdbFile[];
  readonly layout: Layout;
}

export interface Places {
  readonly target: RestoreContext;
  readonly nodes: () => Promise<HistoryContext>;
  readonly folder: string;
}

/** Refuses a wrong time at once. A period is counted back from the time of the cluster. */
export async function momentOf(nodes: HistoryContext, options: VerbOptions) {
  const at = String(options.at);
  secondOf(at, nodes.world.clock.wallMs());
  const members = await readHistories(nodes);
  const { databases, pass } = choiceOf(options);
  return { members, databases, pass, second: secondOf(at, Math.max(...members.map(({ nowMs }) => nowMs))) };
}

export function undoOptionsOf(options: VerbOptions, folder: string): UndoOptions {
  return { ...choiceOf(options), ...scratchIn(folder) };
}

export async function restorePast(context: VerbContext, places: Places, options: VerbOptions): Promise<void> {
  const nodes = await places.nodes();
  const { members, ...moment } = await momentOf(nodes, options);
  const prepared = await preparePast(places.target, nodes, members, {
    ...undoOptionsOf(options, places.folder),
    ...moment,
  });
  const local = localTimeText(moment.second);
  const origin = secondText(moment.second) + (local && ` (${local})`);
  await confirmAndRun(context, places, { origin, prepared }, options);
  if (prepared.gaps.length > 0)
    throw new Failure(
      EXIT.degraded,
      `only a part is restored: ${prepared.gaps.join('; ')}. A backup may have them: restore it with --only-missing`,
    );
}

export async function restoreSome(context: VerbContext, places: Places, backup: Backup, options: VerbOptions) {
  const { folder, target } = places;
  const how = undoOptionsOf(options, folder);
  const prepared = await prepareUndo(target, partsOfFiles(target, backup.files, how), how);
  await confirmAndRun(context, places, { origin: backup.name, prepared, layout: backup.layout }, options);
}

async function confirmAndRun(
  context: VerbContext,
  { nodes, target }: Places,
  { layout, origin, prepared }: { origin: string; prepared: PreparedUndo; layout?: Layout },
  options: VerbOptions,
): Promise<void> {
  context.say([`back to ${origin}:`, ...prepared.lines].join('\n  '));
  if (options.force !== true) refuseShortage(target, prepared.room.shortage, false);
  await context.confirm(options, {
    question: 'Restore them?',
    yesDoes: 'restores them',
    declined: 'nothing was restored',
  });
  // A backup needs no login at the data nodes, and they may keep no history.
  const record = await nodes()
    .then((each) => RestoreRecord.begin(each))
    .catch(() => null);
  const undo = record && undoCommandOf(record, context, options);
  if (undo !== null) context.say(`to undo this restore: ${undo}`);
  const { keptText, ...restored } = await prepared.run({ layout, record: record?.add }).finally(() => record?.write());
  if (restored.kept > 0) context.say(keptText);
  showOutcome(context, { ...restored, ...prepared.counts, undo }, prepared.room, '', options);
}

/** The command that undoes what a record has. It names a single server as this command has. */
export function undoCommandOf(
  { second }: RestoreRecord,
  { login }: VerbContext,
  options: VerbOptions,
  ...more: string[]
): string {
  const { standalone } = valuesOf(options);
  if (standalone !== undefined) more.push('--standalone', shellWord(standalone));
  if (standalone !== undefined && login?.passwordFile !== undefined)
    more.push('--password-file', shellWord(login.passwordFile));
  return [`slotcache backups restore --at ${secondText(second)} --of-restore`, ...more].join(' ');
}
