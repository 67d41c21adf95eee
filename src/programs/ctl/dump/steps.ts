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
  secondText,
  type HistoryContext,
  findShortage,
  hasKeys,
  loadAll,
  logIn,
  prepareUndo,
  Problem,
  readManifest,
  recognize,
  restore,
  setupIn,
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
import { hasLostWrites, isUnacknowledged, replayLostWrites } from './lost-writes';
import { isFolder, snapshotOfFolder } from './set-aside';
import { restoreLayout, restoreSettings, restoreUsers } from './setup';
import { awaitUndoPoint, keepsHistory, pastOf, rebuildOptions } from './undo';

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
  if ((options.at ?? options.match ?? options.onlyMissing) !== undefined) return restoreChosen(context, paths, options);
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
  if (options.force !== true) refuseShortage(target, await findShortage(target, files, flushes), !paths.some(isFolder));
  const load = (): Promise<number> => loadAll(target, files);
  const restored = await restore(target, { layout, load, flushes, isForced: options.force === true });
  if (withSettings) await restoreUsers(context, setup!);
  else if (options.backup !== undefined) context.say('users and settings stay as they are; see --with-settings');
  const more = withSettings ? ', with users and settings' : '';
  showOutcome(context, restored, `restored ${countText(restored.keys)} keys${more}`, options);
  if (refused.length > 0) throw new Failure(EXIT.refused, ['these settings were left out:', ...refused].join('\n  '));
}

/** With `--at`, `--match` or `--only-missing`, a restore shows first what it would do. */
async function restoreChosen(context: VerbContext, paths: readonly string[], options: VerbOptions): Promise<void> {
  const { at, backup } = valuesOf(options);
  if (
    options.withSettings === true ||
    paths.some(hasLostWrites) ||
    (at !== undefined && (paths[0] ?? backup) !== undefined)
  )
    throw new Failure(
      EXIT.usage,
      '--at takes no backup, and neither it, --match nor --only-missing goes with --with-settings or lost writes',
    );
  const onlyMissing = options.onlyMissing === true;
  if (onlyMissing && (options.flush === true || options.replace === true))
    throw new Failure(EXIT.usage, '--only-missing goes with neither --flush nor --replace');
  const inputs = at === undefined ? await inputsOf(context, paths, options) : [];
  const target = await targetOf(context, options);
  await hasKeys(target).catch(askForPassword(options, 'the proxy', '--proxy-password-file'));
  using folder = makeRestoreFolder();
  const unpacked = await unpackInto(target.world, folder.path, inputs, options.skipUnknownKeys === true);
  const past =
    at === undefined
      ? null
      : await pastOf(await membersOf(context, options), at, folder.path).catch(
          askForPassword(options, 'the data nodes', '--server-password-file'),
        );
  const origin = past === null ? inputs.map(({ name }) => name).join(' ') : secondText(past.second);
  const sources =
    past?.sources ??
    unpacked.files.map(({ path, skipsUnknownKeys }) => ({
      name: origin,
      base: path,
      logs: [],
      owns: null,
      skipsUnknownKeys,
    }));
  const prepared = await prepareUndo(target, sources, {
    ...rebuildOptions(options, folder.path),
    flushes: options.flush === true,
    onlyMissing,
    isForced: options.force === true,
  });
  context.say([`back to ${origin}:`, ...prepared.lines].join('\n  '));
  refuseShortage(target, prepared.shortage, false);
  await context.confirm(options, {
    question: 'Restore them?',
    yesDoes: 'restores them',
    declined: 'nothing was restored',
  });
  const undo =
    past === null && !(await keepsHistory(target)) ? null : await awaitUndoPoint(target, past?.aheadMs ?? 0, options);
  if (undo !== null) context.say(`to undo this restore: ${undo}`);
  const restored = await prepared.run(past === null ? unpacked.layout : undefined);
  const outcome = { ...restored, ...prepared.counts, undo };
  showOutcome(context, outcome, `restored ${countText(restored.keys)} keys`, options);
}

/** @param mayFlush whether the input is a whole backup, so that `--flush` is a remedy */
function refuseShortage({ control }: RestoreContext, shortage: Shortage | null, mayFlush: boolean): void {
  if (shortage === null) return;
  const { evicts, fitsAlone, fitsCompressed, needed, text } = shortage;
  const set = control === null ? 'CONFIG SET' : 'slotcache settings set';
  const remedies = [
    `run '${set} maxmemory ${needed}' first, with machines that have the memory for it`,
    ...(fitsCompressed ? [`run '${set} value-compression yes' first`] : []),
    ...(fitsAlone && mayFlush ? ['delete all present keys with --flush'] : []),
    ...(evicts ? ['accept evictions with --force'] : []),
  ];
  throw new Failure(EXIT.refused, [`${text}; no key was restored`, ...remedies].join('\n  try: '));
}

/** An estimate may be wrong, and clients may write meanwhile. So evictions are possible although the data seemed to fit. */
function showOutcome(context: VerbContext, outcome: { evicted: number }, text: string, options: VerbOptions): void {
  if (outcome.evicted === 0) return context.show(outcome, text);
  const loss = `${text}, but ${countText(outcome.evicted)} keys were evicted`;
  if (options.force === true) return context.show(outcome, loss);
  throw new Failure(EXIT.degraded, `${loss}. The others stay. To keep all, add memory, and repeat it with --replace`);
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
  showOutcome(context, outcome, `ran ${countText(commands)} commands`, options);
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

/** An RDB file is copied too, because its server may replace it while a restore starts over. */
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
