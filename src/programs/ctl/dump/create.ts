/**
 * `slotcache backups create`: where its keys come from, and where the dump goes.
 */
import { createReadStream, fstatSync } from 'node:fs';
import { basename, dirname, resolve } from 'node:path';
import { replaceFileLater, type Pieces } from '../../../base';
import {
  backUp,
  contentText,
  DirectoryDestination,
  dumpOf,
  Dumps,
  findSurvivors,
  KEPT_COUNT_MIN,
  lastDropOf,
  pastAt,
  rebuild,
  secondText,
  seriesShelf,
  snapshotOf,
  type HistoryContext,
  type OpenDump,
} from '../../../operations';
import { EXIT, Failure } from '../failure';
import { countText } from '../move-texts';
import { makeRestoreFolder } from '../temporary-folder';
import { operationOf, valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { sparingLarger } from './spare';
import { askForPassword, dumpsOf, loginOf, membersOf } from './steps';
import { momentOf, undoOptionsOf } from './undo';

const STANDARD_OUTPUT = 1;

export async function dump(context: VerbContext, given: string | undefined, options: VerbOptions): Promise<void> {
  const { at, keep, match, standalone, survivor } = valuesOf(options);
  const path = given === '-' ? undefined : given;
  const { backups } = loginOf(context);
  const isPlain = (given ?? at ?? keep ?? standalone ?? survivor) === undefined;
  const isForDestination = isPlain && backups !== undefined && !fstatSync(STANDARD_OUTPUT).isFile();
  if (path === undefined && !isForDestination && context.pipes?.write === undefined)
    throw new Failure(EXIT.usage, 'name a file, or redirect the output (kubectl exec: without -t)');
  if (keep !== undefined && (path === undefined || !/^[1-9]\d*$/.test(keep)))
    throw new Failure(EXIT.usage, '--keep needs a number above 0, and a path with which the names of the files begin');
  if (at === undefined ? match !== undefined : (keep ?? survivor) !== undefined)
    throw new Failure(EXIT.usage, '--match needs --at, and --at goes with neither --keep nor --survivor');
  const members = await membersOf(context, options);
  const open: OpenDump = () => (at === undefined ? openPresent : openPast)(context, members, options);
  const save = async (): Promise<void> => {
    if (keep !== undefined) return addToSeries(context, resolve(path!), Number(keep), open);
    if (isForDestination) {
      const dumps = dumpsOf(context);
      const name = await dumps.addExtra((await context.control.view()).cluster, 'manual', open);
      return context.show({ name }, `${name} is in ${dumps.destination.name}`);
    }
    const { keys, pieces } = await open();
    const { world } = members;
    if (path === undefined) await context.pipes!.write!(pieces as AsyncIterable<Uint8Array>);
    else await replaceFileLater(world.files, path, sparingLarger(world, path, pieces, context.say));
    if (keys !== undefined) context.say(`${countText(keys())} keys are saved`);
  };
  await save().catch(askForPassword(options, 'the data nodes', '--server-password-file'));
  context.say('the dump is complete');
}

async function openPresent(context: VerbContext, nodes: HistoryContext, options: VerbOptions): ReturnType<OpenDump> {
  const { standalone, survivor } = valuesOf(options);
  if ((standalone ?? survivor) === undefined) {
    const sources = await backUp({ ...nodes, control: context.control, prefersReplicas: false });
    return { pieces: dumpOf(sources, context.say), keys: sources.keys };
  }
  const { members, view } =
    survivor === undefined ? { members: [standalone!], view: null } : await findSurvivors(nodes, survivor);
  const snapshots = members.map((member) => ({
    member,
    pieces: snapshotOf(nodes.world, nodes.loginAt(member), nodes.signal, view !== null),
  }));
  return { pieces: dumpOf({ snapshots, view }, context.say) };
}

/** The settings and users in such a dump are those of today. */
async function openPast(context: VerbContext, members: HistoryContext, options: VerbOptions): ReturnType<OpenDump> {
  let keys = 0;
  const view = (await members.control?.view()) ?? null;
  async function* snapshots(): AsyncIterable<{ member: string; pieces: Pieces }> {
    using folder = makeRestoreFolder();
    const { members: listed, ...moment } = await momentOf(members, options);
    const how = { ...undoOptionsOf(options, folder.path), compresses: true };
    const { gaps, sources } = await pastAt(members, listed, moment, how);
    if (gaps.length > 0)
      throw new Failure(EXIT.refused, `the history does not cover ${secondText(moment.second)} in all groups`);
    context.say(`reading the keys of ${secondText(moment.second)}`);
    for await (const source of sources) {
      for await (const { keyspace, save } of rebuild(members, source, how)) {
        for (const { size } of keyspace.usedDatabases()) keys += size;
        yield { member: source.name, pieces: createReadStream(save()) };
      }
    }
  }
  return { pieces: dumpOf({ snapshots: snapshots(), view }, () => undefined), keys: () => keys };
}

/** Only the run that finds a sharp drop fails, because a schedule such as cron has no other way to report it. */
async function addToSeries(context: VerbContext, prefix: string, count: number, open: OpenDump): Promise<void> {
  const operation = operationOf(context);
  const folder = new DirectoryDestination(operation.world.files, dirname(prefix));
  const dumps = new Dumps(folder, operation, seriesShelf(basename(prefix)));
  const history = await dumps.add('', '', open, { keepMs: 0, count, countMin: Math.min(count, KEPT_COUNT_MIN) });
  context.say(`${history[0].name}.dump has ${contentText(history[0])}`);
  context.say(
    `kept: ${history
      .map(({ name }) => `${name}.dump`)
      .reverse()
      .join(' ')}`,
  );
  const drop = lastDropOf(history);
  if (drop === null) return;
  if (drop.before === history[1]) throw new Failure(EXIT.degraded, `the dump is complete. ${drop.text}`);
  context.say(`warning: ${drop.text}`);
}
