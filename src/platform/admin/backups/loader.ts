/**
 * Loads the files of a backup, or the history of a cluster, in a process of its own (loader-process.ts).
 *
 * Files in S3 are first copied to a scratch folder, one at a time, because their checksum must be right before a key is sent.
 */
import { mkdir, rm } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { CacheError, MINUTE_MS, realWorld, replaceFileLater, SECOND_MS, type World } from '../../../base';
import {
  DirectoryDestination,
  loadRdb,
  notFound,
  NOTHING_LOADED,
  preparePast,
  Problem,
  readHistories,
  RestoreRecord,
  Room,
  roomFor,
  scratchIn,
  secondText,
  slotFinderOf,
  sumOfLoads,
  type Loaded as LoadedKeys,
  type RdbFile,
  type RestoreContext,
  type Shortage,
} from '../../../operations';
import { shellWord } from '../../../parts/documents';
import { accessOf, connectWith, sourceOf } from '../clusters/access';
import { Control } from '../clusters/control';
import { endpointOf, nodesOf, type ClusterRecord } from '../clusters/records';
import type { Undo } from '../plans/plan';
import type { Platform } from '../platform';
import { LoaderProcess } from './loader-process';
import type { Backup } from './records';
import { pathOf, placeOf } from './storage';

export interface LoadJob {
  readonly settings: Platform['settings'];
  readonly backup: Backup;
  readonly cluster: ClusterRecord;
  readonly scratch: string;
  /** With it, the files are only decoded and measured, and nothing is sent. */
  readonly check?: { readonly flushes: boolean };
  /** Whether the cluster is new or was flushed, so that each key in it is newer than the backup. */
  readonly isEmpty?: boolean;
}

export interface UndoJob extends Pick<LoadJob, 'cluster' | 'scratch'> {
  readonly undo: Undo;
  readonly isPreview: boolean;
}

/** A check looks for a shortage. The preview of an undo has lines, and its run counts the evictions that nobody has expected. */
export type Loaded = LoadedKeys & Readonly<{ shortage: Shortage | null; lines?: readonly string[]; evicted?: number }>;
export type Outcome = Loaded | { readonly failure: string; readonly isLasting: boolean };
export type LoadMessage = Outcome | { readonly progress: string } | { readonly log: Parameters<World['log']> };

const CONNECT_MS_MAX = 10_000;

/** @param id that of a task, or another one that no job has meanwhile */
export function scratchOf({ settings }: Platform, id: string): string {
  return resolve(settings.dir, 'restores', id);
}

/**
 * Refuses a backup that is damaged, or that a cluster in use has no room for. The remedies are in the message, because a task keeps
 * no hints. Returns the shortage that `force` has overruled, or null.
 * @throws Problem refused (rejects)
 */
export async function requireRoom(
  world: World,
  job: LoadJob,
  { flush, force }: Record<'flush' | 'force', boolean>,
  signal: AbortSignal,
): Promise<Shortage | null> {
  const { shortage } = await loadInProcess(world, { ...job, check: { flushes: flush } }, signal, () => undefined);
  if (shortage === null || force) return shortage;
  const { name } = job.cluster.spec;
  const remedies = [
    ...(shortage.fitsCompressed ? [`run 'slotcache settings set value-compression yes --cluster ${name}' first`] : []),
    `run 'slotcache clusters set ${name} --maxmemory ${shortage.needed}' first`,
    ...(shortage.fitsAlone ? ['delete all keys first (--flush)'] : []),
    ...(shortage.evicts ? ['accept evictions (--force)'] : []),
  ];
  throw new Problem('refused', `${shortage.text}. No key was restored; ${remedies.join(', or ')}`);
}

/** Rejects with a Problem if another try would fail in the same way. */
export async function loadInProcess(
  world: World,
  job: LoadJob | UndoJob,
  signal: AbortSignal,
  report: (progress: string) => void,
): Promise<Loaded> {
  signal.throwIfAborted();
  return new LoaderProcess(world, job).result(signal, report);
}

/** Each connection goes to the next proxy. */
export function connectorOf({ timers }: World, cluster: ClusterRecord): RestoreContext['connect'] {
  const proxies = nodesOf(cluster, 'proxy').map((node) => accessOf(cluster, node));
  let connections = 0;
  return (options) =>
    connectWith(timers, proxies[connections++ % proxies.length], { ...options, protocol: 2, limitMs: CONNECT_MS_MAX });
}

/**
 * The work of that process. Never rejects.
 * @param confirmation resolves when the plan of a preview shall run
 */
export async function runLoadJob(
  job: LoadJob | UndoJob,
  tell: (message: LoadMessage) => void,
  confirmation: () => Promise<unknown>,
): Promise<void> {
  const world = realWorld({ log: (...log) => tell({ log }) });
  const { signal } = new AbortController();
  const connect = connectorOf(world, job.cluster);
  let told = '';
  const report = (progress: string): void => {
    if (progress !== told) tell({ progress });
    told = progress;
  };
  const control = new Control(world.timers, job.cluster);
  const context = { connect, control, signal, world, patienceMs: MINUTE_MS, report };
  if ('undo' in job) {
    const confirm = (preview: Loaded): Promise<unknown> => (tell(preview), confirmation());
    return goBack(context, job, confirm).then(tell, (error: Error) =>
      tell({ failure: error.message, isLasting: true }),
    );
  }
  const { backup, check, isEmpty = false } = job;
  let loaded = NOTHING_LOADED;
  let done = 0;
  let current = '';
  const files = filesOf(world, job, signal, (name) => (current = name));
  try {
    if (check !== undefined)
      return tell({ ...loaded, shortage: (await roomFor(context, files, check.flushes)).shortage });
    const { overdraftBytes } = await Room.read(context, true);
    const how = { isEmpty, overdraftBytes, slotOf: await slotFinderOf(context) };
    for await (const file of files) {
      const progress = (share: number): void => report(`${Math.floor((100 * (done + share)) / backup.files.length)} %`);
      loaded = sumOfLoads(loaded, await loadRdb(world, file, connect, signal, progress, how));
      done++;
    }
    tell(loaded.failure === '' ? { ...loaded, shortage: null } : { failure: loaded.failure, isLasting: true });
  } catch (error) {
    // A check gets an error reply if the cluster lacks a database.
    const lasting = ['BAD_RDB', ...(check === undefined ? [] : ['REPLY'])];
    const isLasting = error instanceof CacheError && lasting.includes(error.code);
    const isOfFile = error instanceof CacheError && error.code === 'BAD_RDB';
    const subject = isOfFile ? `${current} of backup ${backup.id} cannot be loaded: ` : '';
    tell({ failure: subject + (error as Error).message, isLasting });
  }
}

async function goBack(
  target: RestoreContext,
  { cluster, isPreview, scratch, undo }: UndoJob,
  confirm: (preview: Loaded) => Promise<unknown>,
): Promise<Outcome> {
  const nodes = { ...target, loginAt: loginsOf(cluster) };
  // An admin that was killed in this step has left its files.
  await rm(scratch, { recursive: true, force: true });
  await mkdir(scratch, { recursive: true, mode: 0o700 });
  const options = { ...undo, ...scratchIn(scratch), second: undo.atMs / SECOND_MS };
  const prepared = await preparePast(target, nodes, await readHistories(nodes), options);
  const { gaps, lines, room } = prepared;
  const { shortage } = room;
  if (shortage !== null && !undo.isForced)
    throw new Problem('refused', `${shortage.text}. No key was restored; raise maxmemory to ${shortage.needed} first`);
  if (isPreview) await confirm({ ...NOTHING_LOADED, shortage, lines });
  const record = await RestoreRecord.begin(nodes);
  const { evicted, keptText, ...loaded } = await prepared.run({ record: record?.add }).finally(() => record?.write());
  const back = record && `slotcache backups restore --at ${secondText(record.second)} --of-restore`;
  const way = back && `to undo this restore: ${back} --cluster ${shellWord(cluster.spec.name)}`;
  target.report([`restored ${loaded.keys} keys`, loaded.kept > 0 && keptText, way].filter(Boolean).join('; '));
  const failure = [loaded.failure, ...gaps].filter(Boolean).join('; ');
  if (failure !== '') return { failure: `only a part is restored: ${failure}`, isLasting: true };
  return { ...loaded, shortage, evicted: room.expectsEvictions ? 0 : evicted };
}

/** Finds the login at a data node by its address. */
export function loginsOf(cluster: ClusterRecord) {
  return (member: string) =>
    sourceOf(accessOf(cluster, cluster.nodes.find((node) => endpointOf(node) === member) ?? notFound('node', member)));
}

/** A file is there only until the next is asked for. */
async function* filesOf(
  world: World,
  job: LoadJob,
  signal: AbortSignal,
  begin: (name: string) => void,
): AsyncIterable<RdbFile> {
  const { backup, cluster, scratch, settings } = job;
  const skipsUnknownKeys = /^yes$/i.test(cluster.spec.settings['skip-unknown-keys'] ?? '');
  const place = placeOf({ settings, world }, backup);
  for (const { name, sha256 } of backup.files) {
    begin(name);
    const isOnDisk = place instanceof DirectoryDestination;
    const path = isOnDisk ? join(place.name, pathOf(backup, name)) : join(scratch, name);
    if (!isOnDisk) {
      await rm(scratch, { recursive: true, force: true });
      await mkdir(scratch, { recursive: true, mode: 0o700 });
      await replaceFileLater(world.files, path, place.read(pathOf(backup, name), signal));
    }
    yield { path, sha256, skipsUnknownKeys };
  }
}
