/**
 * Loads the files of a backup in a process of its own, because decoding a large value takes seconds and much memory.
 *
 * The job has passwords, so it travels over the IPC channel. The process ends when that channel closes, and so does not
 * outlive the admin. Files in S3 are first copied to a scratch folder, one at a time, because their checksum must be right
 * before a key is sent.
 */
import { fork } from 'node:child_process';
import { once } from 'node:events';
import { mkdir, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { CacheError, realWorld, replaceFileLater, type World, packagePath } from '../../../base';
import type { Client } from '../../../net';
import { checkRdb, DirectoryDestination, loadRdb, Problem, type FileSize } from '../../../operations';
import { connectWith, type Access } from '../clusters/access';
import type { Platform } from '../platform';
import type { Backup } from './records';
import { pathOf, placeOf } from './storage';

export interface LoadJob {
  readonly settings: Platform['settings'];
  readonly backup: Backup;
  readonly proxies: readonly Access[];
  readonly scratch: string;
  readonly skipsUnknownKeys: boolean;
  /** Whether the files are only decoded, and nothing is sent. */
  readonly onlyChecks?: boolean;
}

/** A load counts the keys, and a check measures the files. */
type Loaded = { readonly keys: number; readonly sizes: readonly FileSize[] };
type Outcome = Loaded | { readonly failure: string; readonly isLasting: boolean };
type LoadMessage = Outcome | { readonly percent: number } | { readonly log: Parameters<World['log']> };

const CONNECT_MS_MAX = 10_000;

/** Resolves when the process has ended. Rejects with a Problem if another try would fail in the same way. */
export async function loadInProcess(
  world: World,
  job: LoadJob,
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
    if ('percent' in message) return report(`${message.percent} %`);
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
export function connectorOf({ timers }: World, proxies: readonly Access[]): () => Promise<Client> {
  let connections = 0;
  return () => connectWith(timers, proxies[connections++ % proxies.length], { protocol: 2, limitMs: CONNECT_MS_MAX });
}

/** The work of that process. Never rejects. */
export async function runLoadJob(job: LoadJob, tell: (message: LoadMessage) => void): Promise<void> {
  const { backup, proxies, scratch, settings, skipsUnknownKeys } = job;
  const world = realWorld({ log: (...log) => tell({ log }) });
  const { signal } = new AbortController();
  const connect = connectorOf(world, proxies);
  const sizes: FileSize[] = [];
  let told = -1;
  let keys = 0;
  try {
    const place = placeOf({ settings, world }, backup);
    for (const [i, { name, sha256 }] of backup.files.entries()) {
      const isOnDisk = place instanceof DirectoryDestination;
      const path = isOnDisk ? join(place.name, pathOf(backup, name)) : join(scratch, name);
      if (!isOnDisk) {
        await rm(scratch, { recursive: true, force: true });
        await mkdir(scratch, { recursive: true });
        await replaceFileLater(world.files, path, place.read(pathOf(backup, name), signal));
      }
      if (job.onlyChecks) {
        sizes.push(checkRdb(world, path, skipsUnknownKeys));
        continue;
      }
      const loaded = await loadRdb(world, { path, sha256, skipsUnknownKeys }, connect, signal, (share) => {
        const percent = Math.floor((100 * (i + share)) / backup.files.length);
        if (percent !== told) tell({ percent });
        told = percent;
      });
      keys += loaded.keys;
    }
    tell({ keys, sizes });
  } catch (error) {
    const isLasting = error instanceof CacheError && (error.code === 'BAD_RDB' || error.code === 'OUT_OF_MEMORY');
    tell({ failure: (error as Error).message, isLasting });
  }
}
