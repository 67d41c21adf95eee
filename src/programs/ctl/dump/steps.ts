/**
 * `slotcache backups restore`: its files and logins. A restore checks all its input before it sends a key.
 */
import { createReadStream, mkdtempSync } from 'node:fs';
import { join } from 'node:path';
import { CacheError, replaceFileLater, type Pieces, type World } from '../../../base';
import {
  badInput,
  checkRdb,
  destinationOf,
  Dumps,
  evictedKeysOf,
  type HistoryContext,
  hasKeys,
  loadRdb,
  logIn,
  NOTHING_LOADED,
  partsOfFiles,
  prepareUndo,
  Problem,
  readManifest,
  recognize,
  restore,
  roomFor,
  setupIn,
  slotFinderOf,
  sumOfLoads,
  STANDALONE_LAYOUT,
  unpack,
  type Layout,
  type NodeLogin,
  type RdbFile,
  type RestoreContext,
  type Setup,
  type Shortage,
} from '../../../operations';
import { bytesText } from '../../../parts/documents';
import { EXIT, Failure } from '../failure';
import { checkedAddress, proxyAccessOf, serverAccessOf, type ConfigLogin } from '../login';
import { countText } from '../move-texts';
import { textOf } from '../present';
import { makeRestoreFolder } from '../temporary-folder';
import { operationOf, valuesOf, type VerbContext, type VerbOptions } from '../verb';
import { choiceOf, isPreviewed } from './choice';
import { hasLostWrites, isUnacknowledged, replayLostWrites } from './lost-writes';
import { refuseShortage, showEvictions, showOutcome } from './outcome';
import { isFolder, snapshotOfFolder } from './set-aside';
import { restoreLayout, restoreSettings, restoreUsers } from './setup';
import { restorePast, restoreSome, undoOptionsOf } from './undo';

interface Input {
  readonly name: string;
  /** Why it may not be the backup that the operator means. */
  readonly doubt?: string | undefined;
  /** @param scratch a folder for temporary files */
  readonly read: (scratch: string) => AsyncIterable<Uint8Array>;
}

interface Unpacked {
  layout: Layout;
  setup: Setup | null;
  readonly files: (RdbFile & { isEmpty: boolean })[];
}

export async function restoreFiles(
  context: VerbContext,
  paths: readonly string[],
  options: VerbOptions,
): Promise<void> {
  choiceOf(options);
  if (isPreviewed(options)) return restoreChosen(context, paths, options);
  const inputs = await inputsOf(context, paths, options);
  const target = await targetOf(context, options);
  const { world } = target;
  const flushes = options.flush === true;
  const isFilled = await hasKeys(target).catch(askForPassword(options, 'the proxy', '--proxy-password-file'));
  if (paths.some(hasLostWrites)) return replay(context, target, paths, options, isFilled);
  if (isFilled && options.replace !== true && !flushes)
    throw new Failure(
      EXIT.refused,
      'there are keys already; --replace replaces those that the backup has too, and --flush deletes all',
    );
  if (isFilled && inputs[0].doubt !== undefined)
    throw new Failure(
      EXIT.refused,
      `the latest backup ${inputs[0].doubt}. To let it replace the present keys, name it in place of 'latest': ${inputs[0].name}`,
    );
  using folder = makeRestoreFolder();
  const { files, layout, setup } = await unpackInto(world, folder.path, inputs, options.skipUnknownKeys === true);
  if (isFilled && flushes && options.force !== true) refuseFlush(target, paths, files);
  const withSettings = options.withSettings === true;
  if (withSettings && (setup === null || target.control === null))
    throw new Failure(
      EXIT.usage,
      '--with-settings needs a cluster, and a dump that has settings; nothing was restored',
    );
  // An application may have begun to write while the backup was unpacked.
  if (withSettings) await restoreLayout(context.control, layout, await hasKeys(target));
  const refused = withSettings ? await restoreSettings(context.control, setup!) : [];
  const replaces = !flushes && (await hasKeys(target));
  const { room, run } = await (replaces ? planOver : planFromEmpty)(target, { files, layout }, folder.path, options);
  if (options.force !== true) refuseShortage(target, room.shortage, !paths.some(isFolder));
  const restored = await run();
  if (restored.kept > 0)
    context.say(`${countText(restored.kept)} keys stay, because clients have written them meanwhile`);
  if (withSettings) await restoreUsers(context, setup!);
  else if (options.backup !== undefined) context.say('users and settings stay as they are; see --with-settings');
  const more = withSettings ? ', with users and settings' : '';
  showOutcome(context, { ...restored }, room, more, options);
  if (refused.length > 0) throw new Failure(EXIT.refused, ['these settings were left out:', ...refused].join('\n  '));
}

type Whole = Pick<Unpacked, 'files' | 'layout'>;

/** The keys that are as in the backup count as restored. */
async function planOver(target: RestoreContext, { files, layout }: Whole, folder: string, options: VerbOptions) {
  const how = { ...undoOptionsOf(options, folder), replacesAll: true };
  const prepared = await prepareUndo(target, partsOfFiles(target, files, how), how);
  const run = async () => {
    const { keptText: _names, ...restored } = await prepared.run({ layout });
    return { ...restored, keys: restored.keys + prepared.counts.same };
  };
  return { room: prepared.room, run };
}

/** In an empty cluster, the backup itself is the plan. The last file comes first, and so wins. */
async function planFromEmpty(target: RestoreContext, { files, layout }: Whole, _folder: string, options: VerbOptions) {
  const { connect, report, signal, world } = target;
  const { flushes, isForced } = choiceOf(options);
  const room = await roomFor(target, files, flushes);
  const load = async () => {
    const how = { isEmpty: true, overdraftBytes: room.overdraftBytes, slotOf: await slotFinderOf(target) };
    let loaded = NOTHING_LOADED;
    for (const [i, file] of files.toReversed().entries()) {
      const progress = (share: number): void => report(`${Math.floor((100 * (i + share)) / files.length)} %`);
      loaded = sumOfLoads(loaded, await loadRdb(world, file, connect, signal, progress, how));
    }
    return loaded;
  };
  return { room, run: () => restore(target, { layout, load, flushes, isForced }) };
}

async function restoreChosen(context: VerbContext, paths: readonly string[], options: VerbOptions): Promise<void> {
  const { at, backup } = valuesOf(options);
  if (at !== undefined && (paths[0] ?? backup) !== undefined)
    throw new Failure(EXIT.usage, '--at takes no backup. If its time has blanks, put it into quotes');
  if (options.withSettings === true || paths.some(hasLostWrites))
    throw new Failure(
      EXIT.usage,
      '--at, --match, --database and --only-missing go with neither --with-settings nor lost writes',
    );
  if (options.onlyMissing === true && [options.flush, options.replace].includes(true))
    throw new Failure(EXIT.usage, '--only-missing goes with neither --flush nor --replace');
  const inputs = at === undefined ? await inputsOf(context, paths, options) : [];
  const target = await targetOf(context, options);
  await hasKeys(target).catch(askForPassword(options, 'the proxy', '--proxy-password-file'));
  using folder = makeRestoreFolder();
  const places = { target, folder: folder.path, nodes: () => membersOf(context, options) };
  if (at !== undefined)
    return await restorePast(context, places, options).catch(
      askForPassword(options, 'the data nodes', '--server-password-file'),
    );
  const unpacked = await unpackInto(target.world, folder.path, inputs, options.skipUnknownKeys === true);
  await restoreSome(context, places, { ...unpacked, name: inputs.map(({ name }) => name).join(' ') }, options);
}

/** `--flush` asks for the state of a backup. These inputs are more likely a mistake than such a state. */
function refuseFlush({ control }: RestoreContext, paths: readonly string[], files: Unpacked['files']): void {
  const isPart = control !== null && paths.some(isFolder);
  if (!isPart && files.some(({ isEmpty }) => !isEmpty)) return;
  const cause = isPart ? 'a folder has the keys of only one group' : 'this backup has no keys';
  throw new Failure(EXIT.refused, `${cause}, and --flush would delete all others. Use --replace, or add --force`);
}

async function replay(
  context: VerbContext,
  target: RestoreContext,
  paths: readonly string[],
  options: VerbOptions,
  isFilled: boolean,
): Promise<void> {
  if (paths.length > 1 || options.flush === true || options.withSettings === true)
    throw new Failure(EXIT.usage, 'lost writes are restored alone, and without --flush or --with-settings');
  const look = 'To look at them, restore the file into an empty server with --standalone';
  const isForLooking = !isFilled && options.standalone !== undefined;
  if (!isForLooking && options.force !== true && isUnacknowledged(target.world, paths[0]))
    throw new Failure(
      EXIT.refused,
      `no client was told that these writes were done, and they may have been sent again; nothing was restored. ${look}. If the failover was forced, give --force`,
    );
  if (isFilled && options.replace !== true)
    throw new Failure(EXIT.refused, 'there are keys already; --replace adds those that are missing, also deleted ones');
  const requireRoom = (shortage: Shortage | null): void => {
    if (options.force !== true) refuseShortage(target, shortage, false);
  };
  const evictedBefore = await evictedKeysOf(target);
  const { commands, errors, leftOut } = await replayLostWrites(target, paths[0], isFilled, requireRoom);
  const evicted = Math.max(0, (await evictedKeysOf(target)) - evictedBefore);
  const outcome = { commands, failed: errors.length, leftOut, evicted };
  showEvictions(context, outcome, `ran ${countText(commands)} commands`, options.force === true);
  if (errors.length > 0) throw new Failure(EXIT.refused, `${errors.length} of them have failed, first ${errors[0]}`);
  if (leftOut > 0)
    throw new Failure(
      EXIT.refused,
      `${countText(leftOut)} more were left out, because their keys exist or they are not safe to repeat. ${look}`,
    );
}

async function inputsOf(context: VerbContext, paths: readonly string[], options: VerbOptions): Promise<Input[]> {
  const { backup } = valuesOf(options);
  async function* read(path: string, scratch: string): AsyncIterable<Uint8Array> {
    const { world } = operationOf(context);
    const copy = (): string => mkdtempSync(join(scratch, 'folder-'));
    yield* createReadStream(
      isFolder(path) ? await snapshotOfFolder(world, path, copy(), options.force === true) : path,
    );
  }
  if (backup !== undefined) {
    if (paths.length > 0) throw new Failure(EXIT.usage, 'give either files or --backup');
    const dumps = dumpsOf(context);
    const { doubt, name, warnings } = await dumps.find(backup, (await context.control.view()).cluster);
    for (const warning of warnings) context.say(`warning: ${warning}`);
    context.say(`reading ${name}`);
    return [{ name, doubt, read: () => dumps.read(name) }];
  }
  if (paths.length > 0) return paths.map((name) => ({ name, read: (scratch) => read(name, scratch) }));
  if (context.pipes?.read) return [{ name: 'standard input', read: context.pipes.read }];
  throw new Failure(EXIT.usage, 'name a file, or redirect the input (kubectl exec: -i without -t)');
}

export async function listDumps(context: VerbContext): Promise<void> {
  const dumps = dumpsOf(context);
  const all = await dumps.list();
  const rows = all.map(({ atMs, bytes, cluster, keys = null, name }) => ({
    name,
    'at-ms': atMs,
    cluster,
    keys,
    bytes,
  }));
  const shown = rows.map(({ bytes, ...row }) => ({ ...row, size: bytesText(bytes) }));
  context.show(rows, rows.length === 0 ? `${dumps.destination.name} has no scheduled backup yet` : textOf(shown));
}

export async function deleteDump(context: VerbContext, name: string): Promise<void> {
  const dumps = dumpsOf(context);
  const found = (await dumps.list()).find((dump) => dump.name === name);
  if (found === undefined)
    throw new Failure(EXIT.refused, "there is no such backup; 'slotcache backups' has the names");
  await dumps.remove(found);
  context.show({ name }, `${name} is deleted`);
}

export async function acceptDrops(context: VerbContext): Promise<void> {
  const names = await dumpsOf(context).acceptDrops((await context.control.view()).cluster);
  const done = `${names.join(' and ')} will expire as usual. The problem ends within a minute`;
  context.show({ names }, names.length === 0 ? 'the backups of this cluster show no sharp drop' : done);
}

export function dumpsOf(context: VerbContext): Dumps {
  const { backups: settings } = loginOf(context);
  if (settings === undefined)
    throw new Failure(EXIT.usage, "this needs a machine on which 'slotcache node' has a --backup-destination");
  const operation = operationOf(context);
  return new Dumps(destinationOf({ settings, world: operation.world }), operation);
}

/** How the data nodes are reached. */
export async function membersOf(context: VerbContext, options: VerbOptions): Promise<HistoryContext> {
  const { standalone, survivor } = valuesOf(options);
  const control = (standalone ?? survivor) === undefined ? context.control : null;
  const login = serverAccessOf(loginOf(context), options, (await control?.read('DUALWRITE FACTS')) ?? null);
  const loginAt = (member: string): NodeLogin => ({ ...checkedAddress(member), ...login });
  return { ...operationOf(context), control, standalone, loginAt };
}

/** Stays with a proxy until it refuses a connection. */
export async function targetOf(context: VerbContext, options: VerbOptions): Promise<RestoreContext> {
  const { proxy, standalone } = valuesOf(options);
  const login = loginOf(context);
  const access = proxyAccessOf(login, options);
  const named = standalone ?? proxy;
  const own = named === undefined ? login.proxy : checkedAddress(named);
  const addresses = own === undefined ? (await registeredProxies(context)).map(checkedAddress) : [own];
  const operation = operationOf(context);
  const connect: RestoreContext['connect'] = (more) =>
    logIn(
      operation.world.timers,
      { ...addresses[0], ...access },
      { ...more, protocol: 2, limitMs: context.timeoutMs },
    ).catch((error: unknown) => {
      addresses.push(addresses.shift()!);
      throw error;
    });
  return { ...operation, connect, ...(standalone !== undefined && { control: null }) };
}

/** An RDB file is copied too, because its server may replace it while a restore runs. */
async function unpackInto(
  world: World,
  directory: string,
  inputs: readonly Input[],
  skipsUnknownKeys: boolean,
): Promise<Unpacked> {
  const unpacked: Unpacked = { layout: STANDALONE_LAYOUT, setup: null, files: [] };
  const keep = async (pieces: Pieces): Promise<void> => {
    const path = join(directory, String(unpacked.files.length));
    const { sha256 } = await replaceFileLater(world.files, path, pieces);
    unpacked.files.push({ path, sha256, skipsUnknownKeys, ...checkRdb(world, path, skipsUnknownKeys) });
  };
  for (const { name, read } of inputs) {
    try {
      const { all, kind } = await recognize(read(directory));
      if (kind === 'rdb') {
        await keep(all);
        continue;
      }
      if (kind === 'gzip') throw badInput('is compressed; unpack it with gunzip');
      if (inputs.length > 1) throw badInput('is not an RDB file, and a dump must be restored alone');
      for await (const pieces of unpack(all)) {
        if (unpacked.layout !== STANDALONE_LAYOUT) {
          await keep(pieces);
          continue;
        }
        const { fields, layout } = await readManifest(pieces);
        unpacked.layout = layout;
        unpacked.setup = setupIn(fields);
      }
      if (unpacked.files.length === 0) throw badInput('has no data');
    } catch (error) {
      if (!(error instanceof Problem || (error instanceof CacheError && error.code === 'BAD_RDB'))) throw error;
      throw new Failure(EXIT.usage, `${name}: ${error.message}; nothing was restored`);
    }
  }
  return unpacked;
}

export async function registeredProxies({ control }: VerbContext): Promise<string[]> {
  const proxies = (await control.read('PROXY LIST')).filter((each) => each['lease-left-ms'] > 0);
  if (proxies.length === 0) throw new Failure(EXIT.refused, 'no proxy is running');
  return proxies.map(({ id }) => id.split('/')[0]);
}

export function askForPassword(options: VerbOptions, node: string, option: string): (error: Error) => never {
  const whose = options.standalone === undefined ? `${node} with ${option}` : 'that server with --password-file';
  return (error) => {
    const code = /\b(NOAUTH|WRONGPASS)\b/.exec(error.message)?.[1];
    throw code === undefined ? error : new Failure(EXIT.refused, `${code}: give the password of ${whose}`);
  };
}

export function loginOf({ login }: VerbContext): ConfigLogin {
  if (login === null) throw new Failure(EXIT.usage, "for a cluster of cache-admin, use 'slotcache clusters backups'");
  return login;
}
