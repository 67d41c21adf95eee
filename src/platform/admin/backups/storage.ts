/**
 * The files of backups: `backups/<id>/` in the destination, with `group-<number>.rdb` and `manifest.json`.
 *
 * The manifest is written last and removed first, so a folder that has one is a whole backup, whatever the admin's state
 * says. A folder is removed only if the state has a Removal for it. So an admin with an empty or older state deletes
 * nothing that it does not know, and a removal goes on after a crash or an outage of the destination.
 */
import { createHash } from 'node:crypto';
import { Readable } from 'node:stream';
import { finished } from 'node:stream/promises';
import { destinationOf, Problem, type Destination } from '../../../operations';
import { NAME_PATTERN } from '../../agent';
import { CacheError } from '../../../base';
import type { Platform } from '../platform';
import { Table } from '../store';
import { decodeManifest, encodeManifest, type Manifest } from './manifest';
import { BACKUPS, type Backup } from './records';

export type Storage = Omit<Platform, 'agents'>;
type Folder = Pick<Backup, 'id' | 'isRemote'>;

interface Removal extends Folder {
  /** The folder of an import, which stays if it has got its manifest. */
  readonly isUpload?: true;
}

export interface Scan {
  /** The ids of the backups that the admin did not know. */
  readonly found: string[];
  /** Why other folders with a manifest cannot be used. */
  readonly skipped: string[];
}

export const REMOVALS = new Table<Removal>('backup-removals');
const ROOT = 'backups';
const MANIFEST = 'manifest.json';

export function newFolder({ settings }: Storage, id: string): Folder {
  return { id, isRemote: settings['backup-destination'] !== '' };
}

/** Backups that were made before a destination was set stay in the admin's directory. */
export function placeOf(
  { settings, world }: Pick<Storage, 'settings' | 'world'>,
  { isRemote }: Omit<Folder, 'id'>,
): Destination {
  return destinationOf({ world, settings: isRemote ? settings : { ...settings, 'backup-destination': '' } });
}

export function pathOf({ id }: Folder, ...name: string[]): string {
  return [ROOT, id, ...name].join('/');
}

export async function writeManifest(storage: Storage, backup: Backup, users: readonly string[]): Promise<void> {
  await placeOf(storage, backup).write(pathOf(backup, MANIFEST), [encodeManifest(backup, users)], storage.stopping);
}

export function removeManifest(storage: Storage, folder: Folder): Promise<void> {
  return placeOf(storage, folder).remove(pathOf(folder, MANIFEST), storage.stopping);
}

/** The backup of an older admin has neither settings nor users, and may not have got its manifest yet. */
export async function usersIn(storage: Storage, backup: Backup): Promise<readonly string[]> {
  return backup.controlSettings === undefined ? [] : (await readManifest(storage, backup)).users;
}

/** Throws at the end of a file that differs from what was saved, and marks its backup. */
export async function* readChecked(
  storage: Storage,
  backup: Backup,
  file: Backup['files'][number],
): AsyncIterable<Uint8Array> {
  const hash = createHash('sha256');
  for await (const piece of placeOf(storage, backup).read(pathOf(backup, file.name), storage.stopping)) {
    hash.update(piece);
    yield piece;
  }
  if (hash.digest('hex') === file.sha256) return;
  setFault(storage, backup, 'damaged');
  throw new CacheError('BAD_RDB', `${file.name} of backup ${backup.id} is damaged`);
}

/** Reads the manifest and all files. Rejects if one is damaged, and marks the backup. */
export async function verify(storage: Storage, backup: Backup): Promise<void> {
  await readManifest(storage, backup).catch((error) => {
    if (error instanceof Problem) setFault(storage, backup, 'damaged');
    throw error;
  });
  for (const file of backup.files) await finished(Readable.from(readChecked(storage, backup, file)).resume());
}

/** Succeeds also if the destination does not answer. The files are then removed later. */
export async function deleteBackup(storage: Storage, { id, isRemote = false }: Folder): Promise<void> {
  storage.store.commit(BACKUPS.delete(id), REMOVALS.put(id, { id, isRemote }));
  await finishRemoval(storage, { id, isRemote }).catch((error: Error) =>
    storage.world.log('warning', `The files of backup ${id} will be removed later: ${error.message}`),
  );
}

export async function finishRemoval(storage: Storage, removal: Removal): Promise<void> {
  if (!removal.isUpload || !(await namesIn(storage, removal)).includes(MANIFEST)) {
    await removeManifest(storage, removal);
    await placeOf(storage, removal).remove(pathOf(removal), storage.stopping);
  }
  storage.stopping.throwIfAborted();
  storage.store.commit(REMOVALS.delete(removal.id));
}

/** Notes whether all its files are there, and gives the backup of an older admin its manifest. */
export async function checkFiles(storage: Storage, backup: Backup): Promise<void> {
  const names = await namesIn(storage, backup);
  const isOld = backup.controlSettings === undefined;
  const isWhole = hasAll(names, backup) && (isOld || names.includes(MANIFEST));
  if (isWhole && !names.includes(MANIFEST) && storage.store.get(BACKUPS, backup.id) === backup)
    await writeManifest(storage, backup, []);
  if (!isWhole) setFault(storage, backup, 'missing');
  else if (backup.fault === 'missing') setFault(storage, backup, undefined);
}

/**
 * Checks the backups of the state, and adds those that only have a manifest.
 * @param isBusy whether a task is still making this backup
 */
export async function scan(storage: Storage, isBusy: (id: string) => boolean): Promise<Scan> {
  const { settings, stopping, store } = storage;
  const result: Scan = { found: [], skipped: [] };
  const isWanted = (id: string): boolean => {
    const known = store.get(BACKUPS, id);
    return (known === undefined || known.fault === 'missing') && store.get(REMOVALS, id) === undefined && !isBusy(id);
  };
  for (const backup of store.all(BACKUPS)) await checkFiles(storage, backup);
  for (const isRemote of new Set([settings['backup-destination'] !== '', false])) {
    for (const id of await placeOf(storage, { isRemote }).list(ROOT, stopping)) {
      const folder = { id, isRemote };
      const names = NAME_PATTERN.test(id) && isWanted(id) ? await namesIn(storage, folder) : [];
      if (!names.includes(MANIFEST)) continue;
      try {
        const { users: _users, ...facts } = await readManifest(storage, folder);
        if (!hasAll(names, facts)) throw new Problem('invalid', 'a file is missing');
        if (stopping.aborted || !isWanted(id)) continue;
        store.commit(BACKUPS.put(id, { ...folder, isFound: true, ...facts }));
        result.found.push(id);
      } catch (error) {
        result.skipped.push(`${id}: ${(error as Error).message}`);
      }
    }
  }
  return result;
}

function readManifest(storage: Storage, folder: Folder): Promise<Manifest> {
  return decodeManifest(placeOf(storage, folder).read(pathOf(folder, MANIFEST), storage.stopping));
}

function namesIn(storage: Storage, folder: Folder): Promise<string[]> {
  return placeOf(storage, folder).list(pathOf(folder), storage.stopping);
}

function hasAll(names: readonly string[], { files }: Pick<Backup, 'files'>): boolean {
  return files.length > 0 && files.every(({ name }) => names.includes(name));
}

function setFault({ stopping, store, world }: Storage, { id }: Backup, fault: Backup['fault']): void {
  const backup = store.get(BACKUPS, id);
  if (stopping.aborted || backup === undefined || backup.fault === fault) return;
  store.commit(BACKUPS.put(id, { ...backup, fault }));
  if (fault !== undefined) world.log('warning', `A file of backup ${id} is ${fault}`);
}
