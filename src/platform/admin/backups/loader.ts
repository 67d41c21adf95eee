/**
 * Loads the files of a backup, or the history of a cluster, in a process of its own, because decoding a large value takes seconds and much memory.
 *
 * The job has passwords, so it travels over the IPC channel. The process ends when that channel closes, and so does not
 * outlive the admin. Files in S3 are first copied to a scratch folder, one at a time, because their checksum must be right
 * before a key is sent.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, rm } from 'node:fs/promises';
import { freemem } from 'node:os';
import { join, resolve } from 'node:path';
import { CacheError, MINUTE_MS, realWorld, replaceFileLater, SECOND_MS, type World, packagePath } from '../../../base';
import {
  DirectoryDestination,
  findShortage,
  loadRdb,
  notFound,
  prepareUndo,
  Problem,
  readHistories,
  sourcesAt,
  type RdbFile,
  type RestoreContext,
  type Shortage,
} from '../../../operations';
import { accessOf, connectWith, sourceOf } from '../clusters/access';
import { Control } from '../clusters/control';
import { endpointOf, nodesOf, type ClusterRecord } from '../clusters/records';
import type { Undo } from '../plans/plan';
import type { Platform } from '../platform';
import type { Backup } from './records';
import { pathOf, placeOf } from './storage';

export interface LoadJob {
  readonly settings: Platform['settings'];
  readonly backup: Backup;
  readonly cluster: ClusterRecord;
  readonly scratch: string;
  /** With it, the files are only decoded and measured, and nothing is sent. */
  readonly check?: { readonly flushes: boolean };
}

export interface UndoJob extends Pick<LoadJob, 'cluster' | 'scratch'> {
  readonly undo: Undo;
  readonly isPreview: boolean;
}

/** A load counts the keys, and a check looks for a shortage. The preview of an undo has lines, and its run counts evictions. */
type Loaded = Readonly<{ keys: number; shortage: Shortage | null; lines?: readonly string[]; evicted?: number }>;
type Outcome = Loaded | { readonly failure: string; readonly isLasting: boolean };
type LoadMessage = Outcome | { readonly progress: string } | { readonly log: Parameters<World['log']> };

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

/** Resolves when the process has ended. Rejects with a Problem if another try would fail in the same way. */
export async function loadInProcess(
  world: World,
  job: LoadJob | UndoJob,
  signal: AbortSignal,
  report: (progress: string) => void,
): Promise<Loaded> {
  signal.throwIfAborted();
  const child = fork(packagePath('dist', 'bin', 'admin', 'loader.js'), {
    execArgv: [],
    stdio: ['ignore', 'ignore', 'inherit', 'ipc'],
  });
  const kill = (): void => void child.kill('SIGKILL');
  const outcomes: Outcome[] = [];
  signal.addEventListener('abort', kill);
  child.once('spawn', () => child.send(job, () => undefined));
  child.on('message', (message: LoadMessage) => {
    if ('progress' in message) return report(message.progress);
    if ('log' in message) return world.log(...message.log);
    outcomes.push(message);
    kill();
  });
  try {
    await once(child, 'exit');
  } finally {
    signal.removeEventListener('abort', kill);
    await rm(job.scratch, { recursive: true, force: true });
  }
  if (outcomes.length === 0) throw new Error(`the loader has ended with ${child.signalCode ?? child.exitCode}`);
  const [outcome] = outcomes;
  if ('keys' in outcome) return outcome;
  throw outcome.isLasting ? new Problem('refused', outcome.failure) : new Error(outcome.failure);
}

/** Each connection goes to the next proxy. */
export function connectorOf({ timers }: World, cluster: ClusterRecord): RestoreContext['connect'] {
  const proxies = nodesOf(cluster, 'proxy').map((node) => accessOf(cluster, node));
  let connections = 0;
  return (options) =>
    connectWith(timers, proxies[connections++ % proxies.length], { ...options, protocol: 2, limitMs: CONNECT_MS_MAX });
}

/** The work of that process. Never rejects. */
export async function runLoadJob(job: LoadJob | UndoJob, tell: (message: LoadMessage) => void): Promise<void> {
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
  if ('undo' in job)
    return goBack(context, job).then(tell, (error: Error) =>
      tell({ failure: error.message, isLasting: error instanceof Problem || job.isPreview }),
    );
  const { backup, check } = job;
  let keys = 0;
  let done = 0;
  let current = '';
  const files = filesOf(world, job, signal, (name) => (current = name));
  try {
    if (check !== undefined) return tell({ keys, shortage: await findShortage(context, files, check.flushes) });
    for await (const file of files) {
      const loaded = await loadRdb(world, file, connect, signal, (share) =>
        report(`${Math.floor((100 * (done + share)) / backup.files.length)} %`),
      );
      keys += loaded.keys;
      done++;
    }
    tell({ keys, shortage: null });
  } catch (error) {
    // A check gets an error reply if the cluster lacks a database.
    const lasting = ['BAD_RDB', check === undefined ? 'OUT_OF_MEMORY' : 'REPLY'];
    const isLasting = error instanceof CacheError && lasting.includes(error.code);
    const isOfFile = error instanceof CacheError && error.code === 'BAD_RDB';
    const subject = isOfFile ? `${current} of backup ${backup.id} cannot be loaded: ` : '';
    tell({ failure: subject + (error as Error).message, isLasting });
  }
}

async function goBack(target: RestoreContext, { cluster, isPreview, scratch, undo }: UndoJob): Promise<Loaded> {
  const context = { ...target, loginAt: loginsOf(cluster) };
  // An admin that was killed in this step has left its files.
  await rm(scratch, { recursive: true, force: true });
  await mkdir(scratch, { recursive: true, mode: 0o700 });
  const sources = sourcesAt(context, await readHistories(context), undo.atMs / SECOND_MS, scratch);
  const prepared = await prepareUndo(target, sources, { ...undo, folder: scratch, freeBytes: freemem() });
  const { lines, shortage } = prepared;
  if (shortage !== null)
    throw new Problem('refused', `${shortage.text}. No key was restored; raise maxmemory to ${shortage.needed} first`);
  return { shortage, ...(isPreview ? { keys: 0, lines } : await prepared.run()) };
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
